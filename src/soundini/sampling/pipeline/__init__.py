"""Edit a video of any length by the loop of the pipeline."""
