"""Decide where an edit stands in each shot. Effects, materials, sampling and the web app all read that here."""
