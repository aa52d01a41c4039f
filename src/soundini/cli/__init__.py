"""The commands. Each is a dataclass that tyro parses, with a method ``run`` that returns the exit code.

The docstrings of these classes and of their fields are the help. All commands are imported at startup, so they import NumPy,
OpenCV and torch lazily. ``options.py`` declares the options that they share.
"""
