"""Fill in what a form leaves to the server: its way of editing, and how much leading silence its recordings skip.

A *way* is drawing an effect, painting a material, or sampling by diffusion (the paper's method). A job stores the completed
form, so it resumes in the same way even if the installed packages change.
"""

from pathlib import Path

from soundini.config.presets import PIPELINE
from soundini.editing.request.default import Asked, Start, start_of
from soundini.editing.request.edit import NO_SOUND, SELF, EditRequest
from soundini.editing.request.silence import note_of_silence, skipped_silence
from soundini.editing.request.starting import PLAIN_PRESETS
from soundini.errors import Message
from soundini.models.store import SMALL_PACK
from soundini.web.errors import blaming
from soundini.web.form import EditForm, settings_of, update_sounds
from soundini.web.resolved_form import ResolvedForm
from soundini.web.synthetic_sounds import synthesis_of


def with_way(form: EditForm, models: str | None) -> tuple[EditForm, tuple[Message, ...]]:
    """Set ``generate`` for the sounds that get the paper's method. Also return a note if the server has to draw instead.

    Args:
        models: the pack that the server was started with, if any.
    """
    start = _default_start(form, models).here()
    if start.fallback is not None:
        return form.model_copy(update={"preset": "fast"}), (start.fallback,)
    if start.models != SMALL_PACK or not any(map(_can_be_sampled, form.per_sound)):
        return form, ()
    generated = {"generate": True, "description": ""}
    form = update_sounds(form, [generated if _can_be_sampled(x) else {} for x in form.per_sound])
    return form.model_copy(update={"preset": form.preset or PIPELINE}), ()


def as_preview(form: EditForm, models: str | None) -> EditForm:
    """Replace diffusion with drawn effects where :func:`with_way` would choose it, because the live preview only draws."""
    if _default_start(form, models).models != SMALL_PACK:
        return form
    preset = form.preset if form.preset in PLAIN_PRESETS else "fast"
    return form.model_copy(update={"preset": preset, "method": "drawn"})


def _default_start(form: EditForm, models: str | None) -> Start:
    """Choose the default models and preset, unless a description, ``generate`` or a ``film`` already determines the way."""
    if form.is_described or form.is_generated or form.film:
        return Start()
    with blaming("settings"):
        sounds = [Asked(bool(single.sound), settings_of(single)) for single in form.per_sound]
        return start_of(sounds, models, form.preset or None)


def _can_be_sampled(form: EditForm) -> bool:
    values = settings_of(form)
    return bool(form.sound) and not values.get("effect.name") and values.get("method") != "drawn"


def opening_silence(edit: ResolvedForm) -> float:
    """Return the seconds of silence to skip at the start of the first sound. A synthetic sound is never shifted."""
    if edit.facts.is_photograph or edit.form.sound in (SELF, NO_SOUND):
        return 0.0
    file = edit.sound_file
    request = EditRequest(video=Path(), sound=str(file.path), output=Path(), recipe=edit.recipe)
    with blaming("sound"):
        return 0.0 if synthesis_of(file) else skipped_silence(request, edit.facts.seconds)


def without_silence(edit: ResolvedForm) -> tuple[EditForm, list[Message]]:
    """Give each recording that opens with silence a ``sound.offset``. Also return a note for each."""
    changes, notes = [], []
    for sound, single in zip(
        edit.form.all_sounds, map(edit.with_form, edit.form.per_sound), strict=True
    ):
        offset = []
        if seconds := opening_silence(single):
            offset.append(f"sound.offset={-seconds}")
            notes.append(note_of_silence(single.sound_file.label, seconds))
        changes.append({"settings": (*sound.settings, *offset)})
    return update_sounds(edit.form, changes), notes
