"""Keyframes, which are frozen: they keep working, and get no new work."""
