"""Keep diffusers and transformers from printing while they load a model."""

import sys
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager


@contextmanager
def quiet_loading() -> Iterator[None]:
    """Switch off the progress bars and warnings of both libraries, and restore their settings afterwards."""
    with ExitStack() as stack:
        for library in ("diffusers", "transformers"):
            if (logging := sys.modules.get(f"{library}.utils.logging")) is None:
                continue
            stack.callback(logging.set_verbosity, logging.get_verbosity())
            logging.set_verbosity_error()
            if logging.is_progress_bar_enabled():
                stack.callback(logging.enable_progress_bar)
                logging.disable_progress_bar()
        yield
