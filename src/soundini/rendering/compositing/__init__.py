"""Composite sampled effects and materials into the frames, at the positions that ``placement/`` chooses. Needs no torch."""
