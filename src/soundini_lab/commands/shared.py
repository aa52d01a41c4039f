"""What the commands ``measure`` and ``benchmark`` share."""

from typing import TYPE_CHECKING

from soundini.cli.options import print_warning
from soundini.errors import ModelError

if TYPE_CHECKING:
    from soundini_lab.judge import Judge


def open_judge(*, download: bool = True) -> Judge | None:
    """Load SigLIP, which judges what an edit shows, or print a warning and return None if it is not available."""
    from soundini_lab.judge import Judge

    try:
        return Judge.from_pretrained(download=download)
    except ModelError as error:
        print_warning(error.message)
        return None
