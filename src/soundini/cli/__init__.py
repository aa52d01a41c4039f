"""The commands. Each is a dataclass that tyro parses, with a method ``run`` that returns the exit code.

The docstrings of these classes and of their fields are the help. Every start imports all commands, so they import NumPy, OpenCV
and torch only when they run. ``options.py`` declares the options that they share.
"""
