"""Recognise the class of a sound over time, without torch."""
