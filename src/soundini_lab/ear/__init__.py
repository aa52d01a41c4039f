"""Train the ear: read public recordings, distil YAMNet on mixtures of them, and fit a head on their labels."""
