"""Where an edit stands in each shot. Effects, materials, sampling and the page all read it here."""
