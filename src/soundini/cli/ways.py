"""Print the first line of an edit: its ways and its models."""

from soundini.config.recipe import Recipe
from soundini.editing.request.edit import OWN_METHODS, EditRequest, way_of
from soundini.models.ready import READY_PACK


def print_way(*requests: EditRequest, width: int = 12, fallback: str = "") -> None:
    """Print the way of each sound and the models: one line for each request that differs in them.

    Args:
        fallback: why plain edits are drawn, for the end of the first line.
    """
    for number, line in enumerate(dict.fromkeys(map(_describe_ways, requests))):
        why = f"; {fallback}" if fallback and not number else ""
        print(f"{'way':{width}}{line}{why}", flush=True)


def _describe_ways(request: EditRequest) -> str:
    ways = dict.fromkeys(_describe_way(recipe, request.models) for recipe in request.recipes)
    models = ", ".join(filter(None, (request.models, request.prior, request.listener)))
    return f"{'; '.join(ways)}; models: {models}"


def _describe_way(recipe: Recipe, models: str) -> str:
    way = way_of(recipe, models)
    if way == "effect":
        return "an effect, drawn"
    if way == "material" and models == READY_PACK:
        return "a ready material, painted"
    if way == "material":
        if not recipe.guidance.words:
            return "a material, sampled (a fire, an explosion or a storm is drawn)"
        return "a material, sampled"
    if recipe.method not in OWN_METHODS:
        return f"the baseline {recipe.method}"
    return "the paper's method"
