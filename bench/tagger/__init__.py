"""The data and the training of the sound tagger. ``bench/train_tagger.py`` runs them."""
