"""How the materials of things take light. A target has the finish that CLIP finds nearest; its colours and texture are sampled.

The table was written by a language model.
"""

from __future__ import annotations

from dataclasses import dataclass


@dataclass(frozen=True)
class Finish:
    """The physical part of a material. Weights are 0 to 1, and lengths are in sizes of the thing.

    Args:
        phrases: materials that have it.
        metal: how much it mirrors in its own colour.
        gloss: how much it mirrors under a varnish.
        clear: how much is seen through it.
        glow: how much light it gives off.
        heat: how much of that light has the colour of embers, rather than the sampled one.
        crust: how much of it comes from cracks, rather than from the thing's outline and folds.
        colour: how much of the sampled colour it shows.
        pattern: contrast of the sampled texture.
        bump: slope that this texture gives the surface.
        detail: how much of the thing's finest details it keeps.
        veins: darkness of veins.
        stitches: depth of knitted stitches.
        cracks: brightness of cracks.
        fuzz: how far tufts stand out.
        waves: slope of the waves that run down it.
        speed: of these waves, or of its glow, in sizes a second.
    """

    phrases: tuple[str, ...]
    metal: float = 0.0
    gloss: float = 0.0
    clear: float = 0.0
    glow: float = 0.0
    heat: float = 0.0
    crust: float = 0.0
    colour: float = 1.0
    pattern: float = 1.0
    bump: float = 0.0
    detail: float = 1.0
    veins: float = 0.0
    stitches: float = 0.0
    cracks: float = 0.0
    fuzz: float = 0.0
    waves: float = 0.0
    speed: float = 0.0


FINISHES = {
    "metal": Finish(
        ("gold", "chrome", "silver", "bronze", "brass", "copper", "polished steel", "a mirror"),
        metal=1.0,
        pattern=0.12,
        detail=0.6,
    ),
    "water": Finish(
        ("water", "clear blue water", "ocean waves", "liquid", "red wine", "honey", "slime"),
        gloss=1.0,
        clear=0.92,
        pattern=0.15,
        detail=0.4,
        waves=0.4,
        speed=0.55,
    ),
    "glass": Finish(
        ("glass", "crystal", "diamond", "ruby", "emerald", "amber", "jelly", "soap bubbles"),
        gloss=1.0,
        clear=0.95,
        pattern=0.2,
        detail=0.5,
    ),
    "ice": Finish(
        ("ice", "frost", "frozen"), gloss=0.9, clear=0.6, pattern=0.6, bump=0.3, cracks=0.6
    ),
    "molten": Finish(
        ("lava", "fire", "flames", "glowing embers", "magma"),
        gloss=0.25,
        glow=1.0,
        heat=0.85,
        crust=1.0,
        pattern=0.5,
        bump=0.8,
        speed=0.12,
    ),
    "electric": Finish(
        ("electricity", "blue electricity", "lightning", "plasma"),
        gloss=0.5,
        glow=1.0,
        crust=0.7,
        pattern=0.5,
        waves=0.3,
        speed=0.9,
    ),
    "neon": Finish(("neon light", "a hologram", "laser beams"), gloss=0.6, glow=1.0, pattern=0.3),
    "stone": Finish(
        ("marble", "white marble", "onyx", "alabaster"),
        colour=0.25,
        gloss=0.5,
        pattern=0.25,
        detail=0.6,
        veins=0.8,
    ),
    "glazed": Finish(
        ("porcelain", "chocolate", "plastic", "candy", "stained glass", "scales", "jade"),
        gloss=0.8,
        bump=0.15,
        detail=0.6,
    ),
    "soft": Finish(
        (
            "moss",
            "grass",
            "leaves",
            "flowers",
            "fur",
            "feathers",
            "snow",
            "clouds",
            "straw",
        ),
        bump=0.2,
        detail=0.6,
        fuzz=1.0,
    ),
    "knitted": Finish(
        ("wool", "knitted wool", "yarn", "crochet"),
        pattern=0.25,
        detail=0.4,
        stitches=1.0,
        fuzz=0.4,
    ),
    "dull": Finish(
        ("wood", "rust", "stone", "sand", "clay", "bricks", "paper", "cloth", "gears", "stripes"),
        gloss=0.1,
        bump=0.2,
    ),
}
