"""Place an edit in its shot, draw or paint it, and composite it into the footage. This package does not need torch."""
