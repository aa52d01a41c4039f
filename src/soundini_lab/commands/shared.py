"""What the commands that measure have in common."""

from collections.abc import Iterable, Iterator
from pathlib import Path
from typing import TYPE_CHECKING

from soundini.cli.options import print_warning
from soundini.errors import ConfigError, ModelError

if TYPE_CHECKING:
    from soundini.events import ItemMeasured
    from soundini_lab.judge import Judge
    from soundini_lab.runs import Figures


def open_judge(*, download: bool = True) -> Judge | None:
    """Load the judge, or print a warning and return None if it is not available."""
    from soundini_lab.judge import Judge

    try:
        return Judge.from_pretrained(download=download)
    except ModelError as error:
        print_warning(error.message)
        return None


def check_page(page: Path, kind: str = "Markdown", suffix: str = ".md") -> None:
    if page.suffix.lower() != suffix:
        raise ConfigError(
            "{page}: the page is {kind}; choose a name that ends in {suffix}",
            page=page,
            kind=kind,
            suffix=suffix,
        )


def with_progress(events: Iterable[ItemMeasured]) -> Iterator[Figures]:
    """Show the progress of a run, and yield the figures of its tasks."""
    from soundini.cli.progress import counter

    with counter() as progress:
        bar = progress.add_task("measuring", total=None)
        for event in events:
            progress.update(bar, description=event.part, completed=event.done, total=event.total)
            yield dict(event.figures)
