"""An effect from another package, which a test can install and uninstall."""

from contextlib import contextmanager
from importlib.metadata import EntryPoint
from types import SimpleNamespace
from unittest.mock import patch

from soundini.kit import effect
from soundini.sound.hearing import triggers

MISSING = "the effect dusk comes from the package evening 1.2, which is not installed; install it"
RECORDED = {"dusk": {"package": "evening", "version": "1.2"}}


@effect("dusk")
def dusk(scene, canvas):
    canvas.grade(gain=(0.5, 0.5, 0.7))


@contextmanager
def installed():
    entry = EntryPoint("dusk", f"{__name__}:dusk", triggers.ENTRY_POINTS)
    vars(entry)["dist"] = SimpleNamespace(name="evening", version="1.2")
    try:
        with patch.object(triggers, "entry_points", return_value=[entry]):
            triggers._plugins.cache_clear()
            yield
    finally:
        triggers._plugins.cache_clear()
