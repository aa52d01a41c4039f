"""Cue sheets and sound tracks, without a video."""

import hashlib
from copy import deepcopy
from functools import cache

import cv2
import numpy as np

from soundini.config.recipe import Recipe
from soundini.config.sound import SoundConfig
from soundini.rendering.compositing.stream import Frame
from soundini.rendering.cues.sheet import write_cues
from soundini.rendering.placement.placement import Placements
from soundini.scene.camera import CameraPath
from soundini.scene.footage import Footage, Seen
from soundini.scene.mattes import Mattes, ParsedMattes
from soundini.scene.parser import SceneParser, load_parser
from soundini.sound.track.align import AlignedSound, PlacedSound
from soundini.sound.track.hearing import Classes, listen

RATE = 24.0
GREY = np.full((18, 32, 3), 128, np.uint8)


def path_of(frames):
    path = CameraPath()
    for frame in frames:
        path.add(frame)
    return path


@cache
def _still_path(count):
    return path_of([GREY] * count)


class Parser(SceneParser):
    """Sees the same parts in every picture, and counts them."""

    def __init__(self, shares):
        self.shares = shares
        self.fingerprint = hashlib.sha256(shares.tobytes()).hexdigest()
        self.count = 0

    def output_size(self, picture):
        return self.shares.shape[:0:-1]

    def parse_resized(self, picture):
        self.count += 1
        return self.shares


def footage(count, first=0, pictures=None, parser=None):
    camera = deepcopy(_still_path(count)) if pictures is None else path_of(pictures)
    mattes = ParsedMattes(parser or load_parser())
    return Footage(
        range(first, first + count), (first + np.arange(count + 1)) / RATE, camera, mattes
    )


def layouts_of(film, effects, place=""):
    return Placements(film, Recipe().replace(effect__place=place)).layouts(effects)


def frame_of(picture, mask=None, parts=None):
    """Return a frame of the first pass."""
    mask = np.ones(picture.shape[:2], np.float32) if mask is None else mask
    mattes = Mattes(load_parser()(picture) if parts is None else parts)
    return Frame(picture, mask, picture, Seen(picture, mattes))


def cues_of(names, shares, *, first=0, strength=None, sound=None, pictures=None, recipe=None):
    """Write the cues of effects whose shares are given for each frame."""
    count = len(shares)
    strength = np.ones(count, np.float32) if strength is None else np.float32(strength)
    classes = Classes(tuple(names), np.float32(shares))
    recipe = recipe or Recipe()

    class Given(AlignedSound):
        loudness = sound, strength

    driver = Given(
        sound, recipe.sound, (np.arange(count) + 0.5) / RATE, count / RATE, shows_onsets=True
    )
    return write_cues(Placements(footage(count, first, pictures), recipe), classes, driver, recipe)


def steady(name, count=4, **options):
    return cues_of([name], [[1.0]] * count, **options)


def aligned(sound, times, seconds, config=None):
    return PlacedSound.alone(sound, config or SoundConfig()).along(times, (0, seconds))


def track_of(sound, times, seconds, config=None, listener=None):
    config = config or SoundConfig()
    return listen(aligned(sound, times, seconds, config), listener, config.heard_as)


def turned(picture, degrees, zoom=1.0):
    """Turn a picture clockwise around its middle, and enlarge it."""
    height, width = picture.shape[:2]
    way = cv2.getRotationMatrix2D(((width - 1) / 2, (height - 1) / 2), -degrees, zoom)
    return cv2.warpAffine(picture, way, (width, height), borderMode=cv2.BORDER_REFLECT)
