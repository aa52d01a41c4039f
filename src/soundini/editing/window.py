"""The documented place of the inputs of a guidance term, which :mod:`soundini.sampling.window` defines."""

from soundini.sampling.window import OwnTerm, WindowInputs

__all__ = ["OwnTerm", "WindowInputs"]
