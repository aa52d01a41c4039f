"""Print how an edit will be made: its ways and its rough time. Single edits and batches share these lines.

A *way* is one of the three modes of editing: the paper's method, a material or a drawn effect.
"""

from collections.abc import Sequence

from soundini.cli.messages import LABEL_WIDTH, format_span, print_line, shown
from soundini.config.recipe import Recipe
from soundini.editing.request.edit import OWN_METHODS, EditRequest, way_of
from soundini.errors import Message, Option
from soundini.models.ready import READY_PACK

QUICKER_CHOICES = Message(
    "to edit only a part, use {start} and {end}; for an effect that is drawn at once, {preset}",
    {"start": Option("start"), "end": Option("end"), "preset": Option("preset", "fast")},
)


def print_way(
    *requests: EditRequest, width: int = LABEL_WIDTH, fallback: Message | None = None
) -> None:
    """Print the way of each sound and the models: one line for each distinct combination among the requests.

    Args:
        fallback: why this machine cannot run the paper's method. It is appended to the first line.
    """
    for number, line in enumerate(dict.fromkeys(map(_describe_ways, requests))):
        print_line("way", f"{line}; {shown(fallback)}" if fallback and not number else line, width)


def _describe_ways(request: EditRequest) -> str:
    ways = dict.fromkeys(_describe_way(recipe, request.models) for recipe in request.recipes)
    models = ", ".join(filter(None, (request.models, request.prior, request.listener)))
    return f"{'; '.join(ways)}; models: {models}"


def _describe_way(recipe: Recipe, models: str) -> str:
    match way_of(recipe, models):
        case "effect":
            return "an effect, drawn"
        case "material" if models == READY_PACK:
            return "a ready material, painted"
        case "material" if recipe.guidance.words:
            return "a material, sampled"
        case "material":
            return "a material, sampled (a fire, an explosion or a storm is drawn)"
    return "the paper's method" if recipe.method in OWN_METHODS else f"the baseline {recipe.method}"


def is_slow(request: EditRequest) -> bool:
    """Return whether an edit samples frames with real networks."""
    return "paper" in request.ways and request.models != "debug"


def print_wait(guesses: Sequence[float]) -> None:
    """Print the total expected time of slow edits, given the estimated seconds of each. An estimate of 0 means unknown."""
    wait = "it may be long with these models or methods, and the first steps will tell"
    if seconds := sum(guesses):
        wait = f"{'roughly' if all(guesses) else 'more than'} {format_span(seconds)} without a GPU"
    print_line("wait", f"{wait}; {shown(QUICKER_CHOICES)}")
