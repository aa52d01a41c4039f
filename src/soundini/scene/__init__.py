"""Analyse the source video: its shots, the camera's motion, and the parts and figures in each frame."""
