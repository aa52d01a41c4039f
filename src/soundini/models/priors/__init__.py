"""The diffusion models."""
