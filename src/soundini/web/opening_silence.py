"""Skip the silence with which the recordings of a form open, by saying so in its settings."""

from collections.abc import Sequence
from pathlib import Path

from soundini.config.recipe import Recipe
from soundini.editing.request.edit import NO_SOUND, SELF, EditRequest
from soundini.editing.request.silence import note_of_silence, skipped_silence
from soundini.errors import Message
from soundini.web.form import EditForm, FurtherSound
from soundini.web.limits import about
from soundini.web.syntheses import synthesis_of
from soundini.web.uploads import Uploads


def opening_silence(uploads: Uploads, owner: str, form: EditForm, recipe: Recipe) -> float:
    """Return the seconds that a command would skip of a form's first sound. A synthetic one hits where it was asked to."""
    facts = uploads.facts(owner, form.video)
    if form.sound in (SELF, NO_SOUND) or facts.is_photograph:
        return 0.0
    with about("sound"):
        file = uploads.find(owner, form.sound)
        request = EditRequest(video=Path(), sound=str(file.path), output=Path(), recipe=recipe)
        return 0.0 if synthesis_of(file) else skipped_silence(request, facts.seconds)


def without_silence(
    uploads: Uploads, owner: str, form: EditForm, recipes: Sequence[Recipe]
) -> tuple[EditForm, list[Message]]:
    """Return a form whose recordings begin where they are heard, and the notes of its job."""
    notes: list[Message] = []
    sounds: list[FurtherSound] = []
    for one, alone, recipe in zip((form, *form.also), form.each, recipes, strict=True):
        seconds = opening_silence(uploads, owner, alone, recipe)
        offset = [f"sound.offset={-seconds}"] if seconds else []
        sounds.append(one.model_copy(update={"settings": (*one.settings, *offset)}))
        if seconds:
            notes.append(note_of_silence(uploads.find(owner, alone.sound).label, seconds))
    first, *also = sounds
    return form.model_copy(update={"settings": first.settings, "also": tuple(also)}), notes
