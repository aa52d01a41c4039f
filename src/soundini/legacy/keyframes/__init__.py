"""Keyframes, with their tiles and plates. ``README.md`` in this folder explains them."""
