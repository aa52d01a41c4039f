"""Decide where an edit goes in each shot. Effects, materials, sampling and the web app all use these decisions."""
