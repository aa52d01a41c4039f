"""Train the *ear*, soundini's sound classifier: read public recordings, distil YAMNet on mixtures of them, and fit a head."""
