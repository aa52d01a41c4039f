"""Paint objects and surfaces with materials. This needs no torch."""
