"""What each frame is to show of its sound."""
