"""Sample what a sound shows, such as a sea or a fire, into a video of any length. Each way to show it has a renderer."""
