"""Recognise the class of a sound over time, without torch.

The *ear* is a small network that scores the classes of AudioSet. A *kind* is a group of classes that get the same effect, such
as crackling and fire. A *passage* is a stretch of a recording with one kind. *Shares* are probabilities that add up to 1.
"""
