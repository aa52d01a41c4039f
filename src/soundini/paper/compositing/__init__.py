"""Lay what was sampled apart from the frame into the scene. Nothing here is sampled, and nothing needs torch."""
