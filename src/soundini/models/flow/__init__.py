"""Estimate optical flow, smooth it, and follow it."""
