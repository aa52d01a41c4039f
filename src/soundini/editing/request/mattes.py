"""Resolve the setting ``mattes`` to ``quick`` (the small scene parser) or ``fine`` (with DINOv2).

Fine mattes are slower and need a download, so ``auto`` takes them only where the edges of the scene's parts will be visible.
"""

from soundini.config.recipe import Recipe
from soundini.editing.request.edit import EditRequest, MaskRequest, way_of
from soundini.errors import Message
from soundini.models.store import LARGE_PARSER, converted_file

NO_FINE_MATTES = Message(
    "the mattes are quick; for fine ones, run: soundini weights fetch recommended"
)


def has_large_parser() -> bool:
    return converted_file(LARGE_PARSER).is_file()


def fills_outlines(recipe: Recipe, mask: MaskRequest, models: str) -> bool:
    """Return whether a sound needs accurate outlines: it names parts of the scene, paints a material, or samples frames."""
    is_named = any(each.region for each in (mask, *mask.corrections))
    return is_named or way_of(recipe, models) == "material" or recipe.samples_frames


def needs_fine(request: EditRequest, *, covers_ground: bool = False) -> bool:
    """Return whether any sound :func:`fills_outlines`, or has an effect that covers the ground."""
    return covers_ground or any(
        fills_outlines(r.recipe, r.mask, r.models) for r in request.per_sound
    )


def parser_device(request: EditRequest) -> str:
    """Return the GPU on which DINOv2 runs, or ``cpu``.

    An edit that samples no frames does not load torch for this. Torch aborts if two threads use Apple's GPU.
    """
    if not any(recipe.samples_frames for recipe in request.recipes):
        return "cpu"
    from soundini.models.compute import pick_device

    device = pick_device(request.recipe.compute.device)
    return "cpu" if device.type in ("cpu", "mps") else str(device)


def chosen_mattes(asked: str, is_needed: bool, notes: list[Message]) -> str:
    """Resolve the setting ``mattes``, falling back to ``quick`` with a warning if DINOv2 is not downloaded."""
    if asked == "quick" or (asked == "auto" and not is_needed):
        return "quick"
    if has_large_parser():
        return "fine"
    notes.append(NO_FINE_MATTES)
    return "quick"


def with_mattes(
    request: EditRequest, notes: list[Message], *, covers_ground: bool = False
) -> EditRequest:
    """Return a request whose recipes all name the mattes that will run. The first recipe chooses for all."""
    is_needed = needs_fine(request, covers_ground=covers_ground)
    mattes = chosen_mattes(request.recipe.mattes, is_needed, notes)
    return request.with_recipes([recipe.replace(mattes=mattes) for recipe in request.recipes])
