"""Hand the examples to visitors, and draw what they look like."""

from collections.abc import Callable, Generator
from dataclasses import dataclass
from functools import partial
from pathlib import Path
from threading import Lock

from soundini.web.examples import PAPER, bring_example, write_film, write_picture
from soundini.web.form import EXAMPLE, EditForm
from soundini.web.uploads import Uploads

_OWNER = "examples"
"""Owner of the files from which their pictures are drawn."""


@dataclass(frozen=True)
class Examples:
    """The examples of one server.

    Args:
        play: see :meth:`soundini.web.service.EditService.play`.
        drawing: held by whoever writes a film for a visitor to look at.
    """

    uploads: Uploads
    folder: Path
    play: Callable[..., Generator[tuple[int, bytes]]]
    drawing: Lock

    def bring(self, owner: str, name: str) -> EditForm:
        """Add the files of an example to the owner's, each once, and return the form that edits them."""
        with self.drawing:
            return bring_example(
                name,
                self.folder,
                lambda kind, path: self.uploads.keep(owner, kind, path.read_bytes(), path.name),
            )

    def drawn(self, name: str, suffix: str) -> tuple[Path, Path]:
        """Return the picture (``jpg``) or the film (``mp4``) of an example's edit, which is drawn once, and its source."""
        form = self.bring(_OWNER, name)
        source = self.uploads.find(_OWNER, form.video).path
        if name == PAPER:
            form = form.model_copy(update={"film": EXAMPLE})
        stem = f"{form.preset if form.is_generated else name}-{form.video}"  # its clip may change
        path = self.folder / "examples" / f"{stem}.{suffix}"
        with self.drawing:
            if not path.exists():
                write = write_film if suffix == "mp4" else write_picture
                write(source, form, partial(self.play, _OWNER), path)
        return path, source
