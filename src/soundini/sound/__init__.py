"""Classify a recording, and derive the level, class and onsets of each video frame from it, without torch."""
