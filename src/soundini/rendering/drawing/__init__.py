"""Draw procedural effects into the frames of an edit, following its cue sheet. This package does not need torch."""
