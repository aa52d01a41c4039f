"""Plan a chain of keyframes, and render those that are sampled in the frame."""
