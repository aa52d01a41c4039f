"""``SoundiniPipeline``, which runs the paper's loop on frames in memory, and the heuristics that we add to that loop."""
