"""What is heard in a recording, and what that means for each frame. This needs no torch."""
