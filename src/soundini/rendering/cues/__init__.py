"""The cue sheet: the strength and timing of effects in each frame, computed before anything is drawn or sampled."""
