"""The effect ``music``: stage lights, a neon outline, a pulse or a glitch, on the beat and in the colours of the harmony.

``scene.moment.music`` holds the music's state, see :class:`~soundini.kit.music.Music`. The first two styles have modules of
their own. A *unit* is a pixel of a frame that is 540 pixels high.
"""

import math
from collections.abc import Iterator
from typing import Literal

import cv2
import numpy as np

from soundini.base.pixels import LUMA, lerp, scale, screen, smoothstep, tint
from soundini.effects.music.distortion import (
    add_ghosts,
    scan_lines,
    split_channels,
    tear,
    transform,
    zoom_blur_with_fringes,
)
from soundini.effects.music.neon import render_neon
from soundini.effects.music.stage_lights import render_stage_lights
from soundini.kit import Canvas, Factor, Layer, Scene, Settings, effect, rgb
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

DRUMS_PUNCH = 4.5  # minimum Music.punch of a recording that is driven by drums
HARD_DRUMS_PUNCH = 6.5
BASS_DEPTH = 0.125  # minimum Music.depth of a recording that is driven by its bass

PULSE_DECAY_SECONDS = 0.15  # shared by zoom and exposure, or one onset would flash twice
ZOOM_AND_SHAKE = {
    "lights": (0.022, 0),
    "neon": (0.022, 0),
    "pulse": (0.1, 11),
    "glitch": (0.035, 4),
}
"""For each style: the zoom at an onset as a fraction, and the shake in units."""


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
    automatic = "neon" if scene.thing else choose_style(scene.moment.music)
    style = automatic if chosen == "auto" else chosen
    amount = 1 - (1 - scene.amount) ** 2  # keeps the scene dark through a quieter bar
    colors = _choose_colors(scene)
    if style in ("lights", "neon"):
        dark, light = (render_stage_lights if style == "lights" else render_neon)(scene, colors)
        canvas.picture = cv2.addWeighted(dark, amount, scene.picture, 1 - amount, 0)
        yield "light"
        headroom = cv2.addWeighted(dark, -amount, dark, 0, amount)  # amount * (1 - dark)
        cv2.accumulateProduct(light, headroom, canvas.picture)
    yield "lens"
    image = canvas.picture
    if style == "glitch":
        image = _glitch(scene, image, colors, amount)
    elif style == "pulse":
        image = cv2.addWeighted(_pulse(scene, image, colors), amount, image, 1 - amount, 0)
    force = 0 if scene.is_masked else amount * scene.settings.shake
    canvas.picture = _move_camera(image, scene, force, style)


def choose_style(music: Music) -> str:
    """Choose a style from statistics of the whole recording, so that the style never changes midway."""
    if music.depth >= BASS_DEPTH and music.punch >= DRUMS_PUNCH:
        return "pulse" if music.punch >= HARD_DRUMS_PUNCH else "glitch"
    return "neon" if music.punch >= HARD_DRUMS_PUNCH else "lights"


def _choose_colors(scene: Scene[MusicSettings]) -> np.ndarray:
    """Return the two colours of the user's palette, or of the current harmony: ``[2, 3]``."""
    if scene.settings.palette != "auto":
        return np.array([rgb(color) for color in PALETTES[scene.settings.palette]])
    music = scene.moment.music
    pairs = np.array([[rgb(color) for color in pair] for pair in PALETTES.values()])
    number, fraction = divmod(music.harmony * len(pairs), 1)
    before, after = pairs.take([int(number), int(number) + 1], 0, mode="wrap")
    softness = 0.5 - 0.49 * music.clarity  # mixtures are paler, so cross-fade only without a beat
    mixed = lerp(before, after, smoothstep(fraction, 0.5 - softness, 0.5 + softness))
    return mixed / mixed.max(1, keepdims=True)


def _move_camera(image: np.ndarray, scene: Scene, force: float, style: str) -> np.ndarray:
    """Zoom in and shake at each onset. Also zoom in slowly through a build-up, and while music without a beat swells."""
    music = scene.moment.music
    zoom, shake = ZOOM_AND_SHAKE[style]
    kick = force * music.pulse(PULSE_DECAY_SECONDS)
    smear = 0.06 * force * (music.pulse(0.09) + 0.5 * music.build**3)
    if style == "pulse" and smear > 0.004:
        image = zoom_blur_with_fringes(image, smear)
    zoom *= kick + force * (1.2 * music.build**2 + 0.7 * music.swell)
    if zoom < 1e-4:
        return image
    angle = scene.draws("punch", music.hit).rng.uniform(0, 2 * np.pi)
    shift = shake * kick * complex(math.cos(angle), math.sin(angle))
    return transform(image, 1 + zoom, 0.12 * shift.real, scene.unit * shift)


def _pulse(scene: Scene, image: np.ndarray, colors: np.ndarray) -> np.ndarray:
    """Return a high-contrast image whose exposure jumps at each onset, with coloured light leaks in its corners."""
    music = scene.moment.music
    rows, columns = scene.coarse_grid
    across = 2 * columns / scene.size[1] - 1
    corners = smoothstep(np.hypot(across, 2 * rows / scene.size[0] - 1), 0.4, 1.5)
    # Contrast about the frame's own mean, so that dark scenes stay visible.
    slope = 0.45 * (image - np.float32(0.4 * scene.brightness))
    graded = cv2.transform(image + slope * image * (1 - image) * 3, 1.1 * np.eye(3) - 0.1 * LUMA)
    lit = scale(graded, scene.enlarged(0.9 - (0.6 + 0.25 * music.build) * corners))
    flash = 0.85 * music.pulse(PULSE_DECAY_SECONDS) + 0.5 * music.swell
    screen(lit, np.float32(flash) * lit)
    side = smoothstep(across * scene.draws("leak", music.bar).rng.choice([-1, 1]), -0.6, 0.6)
    level = 0.08 + 0.6 * music.pulse(PULSE_DECAY_SECONDS) + 0.3 * music.swell
    leak = corners * level + 0.4 * music.rush(0.25)
    screen(lit, scene.enlarged(tint(leak * side, colors[0]) + tint(leak * (1 - side), colors[1])))
    return lit


def _glitch(scene: Scene, image: np.ndarray, colors: np.ndarray, amount: float) -> np.ndarray:
    """Return the image on a failing monitor: each onset splits its colours, tears it, and leaves ghosts of people."""
    music = scene.moment.music
    restless = 0.35 * music.build**2 + 0.3 * music.swell
    force = amount * min(1.0, 1.2 * music.pulse(0.15) + restless)
    gain = 1 + amount * (0.06 * colors[0] + 0.03)
    lift = amount * (0.07 * colors[1] - 0.08)
    image = cv2.transform(image, np.column_stack([np.diag(gain), lift]))
    rng = scene.draws("glitch", music.hit if music.clarity else music.bar).rng
    direction = scene.unit * complex(rng.choice([-1, 1]), rng.uniform(-0.2, 0.2))
    image = add_ghosts(image, scene.subject, 55 * force * direction, colors)
    image = split_channels(image, (1.5 * amount + 8 * force) * direction)
    tear(image, rng, force, colors)
    image *= scan_lines(scene, 0.06 * amount + 0.06 * force)
    return image
