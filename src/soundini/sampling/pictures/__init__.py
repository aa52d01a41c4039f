"""Sample the pictures of a video of any length, by the loop of the pipeline."""
