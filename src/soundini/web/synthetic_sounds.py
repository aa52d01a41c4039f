"""Synthesise a sound for an effect, for visitors who have no recording.

The parameters are stored next to the sound and exported with a recipe, so that anybody can regenerate the file.
"""

import threading
from contextlib import suppress
from pathlib import Path
from typing import Annotated

from pydantic import Field

from soundini.base.files import write_atomically
from soundini.effects.registry import find_effect
from soundini.media.synthetic.sounds import write_wav
from soundini.media.synthetic.synthetic import SYNTHETIC, file_name, sound_of
from soundini.web.uploads import SYNTHESIS, StoredFile, Uploads
from soundini.web.views import JsonRecord

SYNTHESES = "syntheses"
"""Key under which an exported recipe holds these parameters, by the sha256 of each sound."""
MAX_SECONDS = 120
MAX_ONSETS = 500
_MAX_SHARED_SECONDS = 10
"""Maximum length of a sound without custom onsets. All visitors share these files."""
_SOUND_FOR_PLUG_INS = "music"
"""The fallback sound for effects without their own. Music has beats and is never silent, so any effect reacts to it."""
_SYNTHESISING = threading.Lock()


class Synthesis(JsonRecord):
    """The parameters of a synthetic sound. ``hits`` are the seconds of its onsets."""

    effect: str
    seconds: Annotated[int, Field(ge=1, le=MAX_SECONDS)]
    hits: Annotated[tuple[float, ...], Field(max_length=MAX_ONSETS)] = ()


def add_synthetic_sound(uploads: Uploads, owner: str, synthesis: Synthesis) -> StoredFile:
    """Add a synthetic sound to the owner's files. Onsets outside of it are dropped."""
    effect, seconds = find_effect(synthesis.effect).name, synthesis.seconds
    onsets = tuple(second for second in synthesis.hits if 0 <= second < seconds)
    with uploads.scratch_folder() as folder:
        if onsets:
            path = folder / file_name(_sound_name(effect))
            write_wav(path, sound_of(_sound_name(effect), seconds, onsets, 0))
        else:
            path = shared_sound(effect, min(seconds, _MAX_SHARED_SECONDS), uploads.root)
        file = uploads.find(owner, uploads.keep(owner, "sound", path.read_bytes(), path.name))
    parameters = Synthesis(effect=effect, seconds=seconds, hits=onsets).model_dump_json()
    write_atomically(file.path.with_name(SYNTHESIS), parameters.encode())
    return file


def shared_sound(effect: str, seconds: int, server_folder: Path) -> Path:
    """Return a WAV file that suits an effect. It is written once for all visitors."""
    path = server_folder / "examples" / f"{seconds}s" / file_name(_sound_name(effect))
    with _SYNTHESISING:
        if not path.exists():
            path.parent.mkdir(parents=True, exist_ok=True)
            write_wav(path, SYNTHETIC[_sound_name(effect)](seconds))
    return path


def synthesis_of(file: StoredFile) -> Synthesis | None:
    """Return the parameters of a synthetic sound, or None for a recording."""
    with suppress(OSError, ValueError):
        return Synthesis.model_validate_json(file.path.with_name(SYNTHESIS).read_bytes())
    return None


def _sound_name(effect: str) -> str:
    return effect if effect in SYNTHETIC else _SOUND_FOR_PLUG_INS
