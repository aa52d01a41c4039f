"""Guided diffusion, the method of the paper. ``README.md`` in this folder maps its equations to the code."""
