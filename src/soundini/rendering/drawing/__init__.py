"""Draw effects into frames, by a cue sheet. This needs no torch."""
