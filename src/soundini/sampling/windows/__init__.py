"""Split a video into windows, and sample, store and join them."""
