"""Remember how each synthetic sound was made, so that an export brings it back to somebody who never had its file."""

from contextlib import suppress
from typing import Annotated

from pydantic import Field

from soundini.base.files import write_whole
from soundini.web.uploads import SYNTHESIS, StoredFile
from soundini.web.views import JsonRecord

SYNTHESES = "syntheses"
"""Key of an exported recipe under which they stand, by the sha256 of their sounds."""
LONGEST, MOST_HITS = 120, 500


class Synthesis(JsonRecord):
    """All that a synthetic sound is made from."""

    effect: str
    seconds: Annotated[int, Field(ge=1, le=LONGEST)]
    hits: Annotated[tuple[float, ...], Field(max_length=MOST_HITS)] = ()


def note_synthesis(file: StoredFile, synthesis: Synthesis) -> None:
    write_whole(file.path.with_name(SYNTHESIS), synthesis.model_dump_json().encode())


def synthesis_of(file: StoredFile) -> Synthesis | None:
    """Return None for a recording."""
    with suppress(OSError, ValueError):
        return Synthesis.model_validate_json(file.path.with_name(SYNTHESIS).read_bytes())
    return None
