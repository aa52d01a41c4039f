"""Tell by its ``effect.look`` what a stored recipe expects. This imports nothing, so lower packages may ask it."""


def has_first_effects(look: int) -> bool:
    """Return whether it is of release 0.4 or earlier, which had other effects, no objects and no chains."""
    return look < 2


def lacks_tagger(look: int) -> bool:
    """Return whether another sound encoder than ours had to do without the tagger."""
    return look < 4


def has_earlier_plans(look: int) -> bool:
    return look < 5
