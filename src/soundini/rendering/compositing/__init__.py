"""Composite sampled pictures and materials into the frames, where ``placement/`` says that they go. This needs no torch."""
