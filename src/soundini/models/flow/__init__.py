"""Estimate and smooth optical flow, and propagate frames and noise along it."""
