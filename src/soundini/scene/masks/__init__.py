"""Masks from shapes, files, and the parts and objects of a scene."""
