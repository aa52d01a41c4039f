"""The built-in effects, one file each, and the registry of all effects. They are made of :mod:`soundini.kit`."""
