"""The cue sheet: what happens at each frame of an edit, worked out before anything is drawn or sampled."""
