"""Place an edit in its shot, draw or paint it, and lay it into the footage. This needs no torch."""
