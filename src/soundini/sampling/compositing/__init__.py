"""Composite sampled pictures into their scene. The pipeline and keyframes share this."""
