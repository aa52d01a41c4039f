"""The loop that file edits run on one window of frames, and what the pipeline shares with it."""
