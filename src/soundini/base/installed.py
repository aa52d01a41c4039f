"""Check for torch and transformers, which the light installation leaves out, without importing them."""

import os
from collections.abc import Iterator
from contextlib import contextmanager
from importlib.util import find_spec
from pathlib import Path

from soundini.errors import ModelError


def is_installing() -> bool:
    """Return whether ``make web`` is still installing torch. A half-installed package would stay broken once imported."""
    marker = os.environ.get("SOUNDINI_INSTALLING")
    return marker is not None and Path(marker).is_file()


def can_run_network() -> bool:
    """Return whether torch and transformers are installed, which SAM and downloaded models need."""
    return not is_installing() and bool(find_spec("torch") and find_spec("transformers"))


@contextmanager
def transformers_version_errors(*other_errors: type[Exception]) -> Iterator[None]:
    """Turn the errors that an incompatible version of transformers causes into advice on which version to install."""
    try:
        yield
    except (ImportError, AttributeError, TypeError, *other_errors) as error:
        raise ModelError(
            "the installed transformers does not fit the network for objects ({why}); "
            "run: pip install transformers==5.27.1, which can affect other programs or nodes in this Python",
            why=error,
        ) from error
