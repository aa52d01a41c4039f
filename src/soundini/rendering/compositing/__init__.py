"""Lay pictures into the footage, where the staging says that they go. This needs no torch."""
