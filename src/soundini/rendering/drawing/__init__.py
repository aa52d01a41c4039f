"""Draw effects into the frames of an edit, as its cue sheet says. Nothing here needs torch."""
