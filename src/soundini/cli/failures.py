"""Print each error as one line on stderr, and let a command with several files go on after a bad one."""

import sys
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from soundini.cli.messages import shown
from soundini.errors import SoundiniError

MAX_MESSAGE_CHARS = 1000
"""Longer messages are shortened; they may repeat input of any length."""


class Failures:
    """Reports the errors of a command that takes several files. ``exit_code`` is 0 until a file fails."""

    exit_code = 0

    @contextmanager
    def reported(self, path: Path) -> Iterator[None]:
        """Catch an error in the block, print it with the file's name, and continue after the block."""
        try:
            yield
        except SoundiniError as error:
            text = shown(error.message)
            message = text if str(path) in text else f"{path}: {text}"
            self.exit_code = fail(message, error.exit_code, error)


def fail(
    message: str, code: int = 2, error: BaseException | None = None, kind: str = "error: "
) -> int:
    """Print a message with the notes of an error, which say how to continue. Return the exit code."""
    if len(message) > MAX_MESSAGE_CHARS:
        message = f"{message[: MAX_MESSAGE_CHARS // 2]} ... {message[-MAX_MESSAGE_CHARS // 2 :]}"
    words = "; ".join([message, *getattr(error, "__notes__", [])])
    print(f"soundini: {kind}{' '.join(words.split())}", file=sys.stderr)
    return code
