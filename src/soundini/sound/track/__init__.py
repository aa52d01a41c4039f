"""The sound of each frame: its timing, class, level, push and onsets."""
