"""The built-in effects, each in the module of its name, and the registry of all effects.

An effect is a function that draws one frame with the tools of :mod:`soundini.kit`. ``docs/plug-ins.md`` explains how.
"""
