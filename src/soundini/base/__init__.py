"""Small tools that every package may use. They know nothing of videos, sounds or edits."""
