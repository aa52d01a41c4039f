"""Music: stage lights, a neon outline, a pulse or a glitch, on the beat and in the colours of the harmony."""

import math
from collections.abc import Iterator
from typing import Literal

import cv2
import numpy as np

from soundini.base.pixels import LUMA, scale, screen, tint
from soundini.effects.music import distortion
from soundini.effects.music.neon import in_neon
from soundini.effects.music.stage_lights import on_stage
from soundini.kit import Canvas, Factor, Layer, Scene, Settings, effect, lerp, rgb, smoothstep
from soundini.kit.music import Music

PALETTES = {
    "club": ("#ff1fb4", "#14c8ff"),
    "violet": ("#8a2bff", "#ff3d8b"),
    "sunset": ("#ff6e1e", "#e01eff"),
    "gold": ("#ff9628", "#1e64ff"),
    "aurora": ("#14ffb4", "#7a3cff"),
    "ice": ("#2864ff", "#28f0ff"),
}
"""Pairs of colours, in their order around the circle of fifths. None is a saturated red, whose flashes do most harm."""

DRUMS = 4.5  # punch from which a recording is driven by drums
HARD_DRUMS = 6.5
DEEP = 0.125  # depth from which it is driven by its bass

PUNCH = 0.15  # seconds in which zoom and exposure fall back; if they differed, one hit would flash twice
MOVES = {"lights": (0.022, 0), "neon": (0.022, 0), "pulse": (0.1, 11), "glitch": (0.035, 4)}
"""Fraction by which a hit zooms in, and units by which it shakes, in each style."""


class MusicSettings(Settings):
    style: Literal["auto", "lights", "neon", "pulse", "glitch"] = "auto"
    """Stage lights, a neon outline, a pulse or a glitch; ``auto`` chooses by drums and bass, or neon for an object."""
    palette: Literal["auto", "club", "violet", "sunset", "gold", "aurora", "ice"] = "auto"
    """Pair of colours; ``auto`` follows the harmony."""
    shake: Factor = 1.0
    """How hard each hit zooms and shakes the picture. Under a mask it does not."""


@effect(
    "music",
    moves_picture=True,
    labels={"ko": "음악"},
    color="#e879f9",
    edge="none",
    needs={"music", "layout"},
    takes_things=True,
    settings=MusicSettings,
)
def music(scene: Scene[MusicSettings], canvas: Canvas) -> Iterator[Layer]:
    """Light the scene like a stage, outline it in neon, or let it pulse or glitch, on the beat."""
    chosen = scene.settings.style
    suited = "neon" if scene.thing else style_of(scene.moment.music)
    style = suited if chosen == "auto" else chosen
    amount = 1 - (1 - scene.amount) ** 2  # the house lights stay down through a softer bar
    colors = _colors(scene)
    if style in ("lights", "neon"):
        dark, light = (on_stage if style == "lights" else in_neon)(scene, colors)
        canvas.picture = cv2.addWeighted(dark, amount, scene.picture, 1 - amount, 0)
        yield "light"
        cv2.accumulateProduct(
            light, cv2.addWeighted(dark, -amount, dark, 0, amount), canvas.picture
        )
    yield "lens"
    picture = canvas.picture
    if style == "glitch":
        picture = _glitched(scene, picture, colors, amount)
    elif style == "pulse":
        picture = cv2.addWeighted(_pulsed(scene, picture, colors), amount, picture, 1 - amount, 0)
    force = 0 if scene.is_masked else amount * scene.settings.shake
    canvas.picture = _punched(picture, scene, force, style)


def style_of(music: Music) -> str:
    """Choose a style from the whole recording, so that it is the same in every part of it."""
    if music.depth >= DEEP and music.punch >= DRUMS:
        return "pulse" if music.punch >= HARD_DRUMS else "glitch"
    return "neon" if music.punch >= HARD_DRUMS else "lights"


def _colors(scene: Scene[MusicSettings]) -> np.ndarray:
    """Return two colours, ``[2, 3]``."""
    if scene.settings.palette != "auto":
        return np.array([rgb(color) for color in PALETTES[scene.settings.palette]])
    music = scene.moment.music
    pairs = np.array([[rgb(color) for color in pair] for pair in PALETTES.values()])
    number, fraction = divmod(music.harmony * len(pairs), 1)
    before, after = pairs.take([int(number), int(number) + 1], 0, mode="wrap")
    soft = 0.5 - 0.49 * music.clarity  # mixtures are paler, and only needed where colours glide
    mixed = lerp(before, after, smoothstep(fraction, 0.5 - soft, 0.5 + soft))
    return mixed / mixed.max(1, keepdims=True)


def _punched(picture: np.ndarray, scene: Scene, force: float, style: str) -> np.ndarray:
    """Zoom in at each hit, through a build-up and with a swell, and shake."""
    music = scene.moment.music
    zoom, shake = MOVES[style]
    kick = force * music.pulse(PUNCH)
    smear = 0.06 * force * (music.pulse(0.09) + 0.5 * music.build**3)
    if style == "pulse" and smear > 0.004:
        picture = distortion.rushing(picture, smear)
    zoom *= kick + force * (1.2 * music.build**2 + 0.7 * music.swell)
    if zoom < 1e-4:
        return picture
    way = scene.draws("punch", music.hit).rng.uniform(0, 2 * np.pi)
    shift = shake * kick * complex(math.cos(way), math.sin(way))
    return distortion.zoomed(picture, 1 + zoom, 0.12 * shift.real, scene.unit * shift)


def _pulsed(scene: Scene, picture: np.ndarray, colors: np.ndarray) -> np.ndarray:
    """Return a contrasty picture whose exposure leaps at each hit, while colour leaks in from its corners."""
    music = scene.moment.music
    rows, columns = scene.coarse_grid
    across = 2 * columns / scene.size[1] - 1
    corners = smoothstep(np.hypot(across, 2 * rows / scene.size[0] - 1), 0.4, 1.5)
    # Contrast about the picture's own mean, so that dark scenes stay visible.
    slope = 0.45 * (picture - np.float32(0.4 * scene.brightness))
    graded = cv2.transform(
        picture + slope * picture * (1 - picture) * 3, 1.1 * np.eye(3) - 0.1 * LUMA
    )
    lit = scale(graded, scene.enlarged(0.9 - (0.6 + 0.25 * music.build) * corners))
    flash = 0.85 * music.pulse(PUNCH) + 0.5 * music.swell
    screen(lit, np.float32(flash) * lit)
    side = smoothstep(across * scene.draws("leak", music.bar).rng.choice([-1, 1]), -0.6, 0.6)
    leak = corners * (0.08 + 0.6 * music.pulse(PUNCH) + 0.3 * music.swell) + 0.4 * music.rush(0.25)
    screen(lit, scene.enlarged(tint(leak * side, colors[0]) + tint(leak * (1 - side), colors[1])))
    return lit


def _glitched(scene: Scene, picture: np.ndarray, colors: np.ndarray, amount: float) -> np.ndarray:
    """Return the picture on a failing monitor: each hit parts its colours, tears it, and leaves ghosts of figures."""
    music = scene.moment.music
    restless = 0.35 * music.build**2 + 0.3 * music.swell
    force = amount * min(1.0, 1.2 * music.pulse(0.15) + restless)
    gain = 1 + amount * (0.06 * colors[0] + 0.03)
    lift = amount * (0.07 * colors[1] - 0.08)
    picture = cv2.transform(picture, np.column_stack([np.diag(gain), lift]))
    rng = scene.draws("glitch", music.hit if music.clarity else music.bar).rng
    way = scene.unit * complex(rng.choice([-1, 1]), rng.uniform(-0.2, 0.2))
    picture = distortion.haunted(picture, scene.subject, 55 * force * way, colors)
    picture = distortion.split(picture, (1.5 * amount + 8 * force) * way)
    distortion.tear(picture, rng, force, colors)
    picture *= distortion.scan_lines(scene, 0.06 * amount + 0.06 * force)
    return picture
