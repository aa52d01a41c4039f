"""Sample the *picture* of a sound, such as a sea or a fire, into a video of any length. Each way to show one has a renderer."""
