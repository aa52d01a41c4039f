"""Sample frames by guided diffusion: the paper's method, and the baselines."""
