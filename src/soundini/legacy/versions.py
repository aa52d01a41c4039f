"""Tell by its ``effect.look`` what a stored recipe expects. This imports nothing, so lower packages may ask it."""

FIRST_PIPELINE = {"effect.look": 5, "effect.figures": "parsed", "guidance.min_change": 0.05}
"""How the preset ``pipeline`` of release 0.18 differed from today's."""


def has_first_effects(look: int) -> bool:
    """Return whether it is of release 0.4 or earlier, which had other effects, no objects and no chains."""
    return look < 2


def lacks_tagger(look: int) -> bool:
    """Return whether another sound encoder than ours had to do without the tagger."""
    return look < 4


def has_earlier_plans(look: int) -> bool:
    return look < 5


def has_first_pipeline(look: int) -> bool:
    """Return whether its windows are those of release 0.18, which had other crops, no foam and no trained sound encoder."""
    return look < 6


def aids_every_pack(look: int) -> bool:
    """Return whether the pipeline gives its aids to the paper's own networks too, as it did until release 0.20."""
    return look < 7


def earlier_pipeline(look: int) -> dict[str, object]:
    """Return the values that a stored recipe has from the preset ``pipeline`` of its release, and not from its user."""
    return {"compute.chunk": 0, **(FIRST_PIPELINE if has_first_pipeline(look) else {})}
