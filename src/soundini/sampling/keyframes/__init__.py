"""Keyframes, with their tiles and plates. This package is frozen: it keeps working, and gets no new work."""
