"""Report a release of ``transformers`` whose inner modules are not those that the network calls."""

from collections.abc import Iterator
from contextlib import contextmanager

from soundini.errors import ModelError


@contextmanager
def fitting_library(*others: type[Exception]) -> Iterator[None]:
    """Say what to install if a name or a signature has changed, or on one of some other errors."""
    try:
        yield
    except (ImportError, AttributeError, TypeError, *others) as error:
        raise ModelError(
            "the installed transformers does not fit the network for objects ({why}); in your clone of soundini, "
            'run: pip install -c constraints.txt ".[objects]"',
            why=error,
        ) from error
