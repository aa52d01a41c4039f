"""Give each frame of a video the class, the level and the onsets of its sound."""
