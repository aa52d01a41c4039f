"""Ask which optional packages are installed, without importing them."""

import os
from collections.abc import Iterator
from contextlib import contextmanager
from importlib.util import find_spec
from pathlib import Path

from soundini.errors import ModelError


def is_installing() -> bool:
    """Return whether ``make web`` still installs torch. What is imported half unpacked stays broken until Python ends."""
    marker = os.environ.get("SOUNDINI_INSTALLING")
    return marker is not None and Path(marker).is_file()


def can_run_network() -> bool:
    """Return whether torch and transformers are installed, for SAM and other people's models."""
    return not is_installing() and bool(find_spec("torch") and find_spec("transformers"))


@contextmanager
def fitting_library(*others: type[Exception]) -> Iterator[None]:
    """Say what to install if a name or a signature of transformers has changed, or on one of some other errors."""
    try:
        yield
    except (ImportError, AttributeError, TypeError, *others) as error:
        raise ModelError(
            "the installed transformers does not fit the network for objects ({why}); "
            "run: pip install transformers==5.27.1, which can affect other programs or nodes in this Python",
            why=error,
        ) from error
