"""How a window is sampled: by the paper's method, or by one of the three that it compares with."""
