"""Ask which optional packages are installed, without importing them."""

from importlib import metadata
from importlib.util import find_spec


def can_run_network() -> bool:
    """Return whether torch and a recent enough transformers are installed, which follow objects."""
    if not (find_spec("torch") and find_spec("transformers")):
        return False
    try:
        return int(metadata.version("transformers").partition(".")[0]) >= 5
    except metadata.PackageNotFoundError:  # pip is still unpacking it, beside ``make web``
        return False
