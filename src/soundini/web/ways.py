"""Make a form say which way it takes, where it leaves that to the server."""

from soundini.config.presets import PIPELINE
from soundini.editing.request.default import Asked, Start, start_of
from soundini.editing.request.starting import PLAIN_PRESETS
from soundini.errors import Message
from soundini.models.store import SMALL_PACK
from soundini.web.form import EditForm, FurtherSound, values_of
from soundini.web.limits import about


def with_way(form: EditForm, models: str | None) -> tuple[EditForm, tuple[Message, ...]]:
    """Return a form in which the sounds that get the paper's method have ``generate``, and the notes of its job.

    A job stores this form, so it resumes in the same way whatever is installed meanwhile.

    Args:
        models: those that the server was started with, if any.
    """
    start = _start_of(form, models).here()
    if start.fallback is not None:
        return form.model_copy(update={"preset": "fast"}), (start.fallback,)
    sampled = [_takes_method(alone) for alone in form.each] if start.models == SMALL_PACK else []
    if not any(sampled):
        return form, ()
    generated = {"generate": True, "description": ""}
    sounds: tuple[FurtherSound, ...] = (form, *form.also)
    first, *also = (
        one.model_copy(update=generated if is_sampled else {})
        for one, is_sampled in zip(sounds, sampled, strict=True)
    )
    chosen = {"generate": first.generate, "description": first.description, "also": tuple(also)}
    return form.model_copy(update={**chosen, "preset": form.preset or PIPELINE}), ()


def sketched(form: EditForm, models: str | None) -> EditForm:
    """Return a form whose sounds are drawn if :func:`with_way` would generate them. Playing samples nothing."""
    if _start_of(form, models).models != SMALL_PACK:
        return form
    preset = form.preset if form.preset in PLAIN_PRESETS else "fast"
    return form.model_copy(update={"preset": preset, "method": "drawn"})


def _start_of(form: EditForm, models: str | None) -> Start:
    """Ask for the default, unless a description, ``generate`` or a ``film`` has named the way already."""
    if form.is_described or form.is_generated or form.film:
        return Start()
    with about("settings"):
        sounds = [Asked(bool(alone.sound), values_of(alone)) for alone in form.each]
        return start_of(sounds, models, form.preset or None)


def _takes_method(alone: EditForm) -> bool:
    values = values_of(alone)
    return bool(alone.sound) and not values.get("effect.name") and values.get("method") != "drawn"
