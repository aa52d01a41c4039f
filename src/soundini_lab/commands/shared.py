"""Helpers shared by the commands ``measure``, ``benchmark`` and ``study``."""

from pathlib import Path
from typing import TYPE_CHECKING

from soundini.cli.messages import print_warning
from soundini.errors import ConfigError, ModelError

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


def check_page(page: Path, kind: str, suffix: str) -> None:
    """Refuse a name for a page that does not end in the suffix of its format."""
    if page.suffix.lower() != suffix:
        raise ConfigError(
            "{page}: the page is {kind}; choose a name that ends in {suffix}",
            page=page,
            kind=kind,
            suffix=suffix,
        )
