"""Each way crossed with each option of place, time and region: it acts as documented, or one line says that it cannot."""

from contextlib import closing
from functools import cache

import cv2
import numpy as np
import pytest

import media_factory as make
import paper_factory
from lawn import PERSON, SIZE, parse_by_colour, view
from soundini.config.presets import override
from soundini.config.short_names import EDIT_OPTIONS, MASK_OPTIONS
from soundini.editing.files import prepare_edit
from soundini.editing.models import ModelCache
from soundini.editing.request.edit import EditRequest, MaskRequest, preset_for
from soundini.errors import Option
from soundini.events import FrameDone
from soundini.scene.parser import SceneParser
from thinning import extra

pytestmark = pytest.mark.long

RATE, COUNT = 5, 8
WAYS = {
    "drawn fire": ("embedded", ["effect.name=fire"]),
    "drawn explosion": ("embedded", ["effect.name=explosion"]),
    "drawn sea": ("embedded", ["effect.name=sea"]),
    "drawn night": ("embedded", ["effect.name=night"]),
    "tiled material": ("materials", ["guidance.text=lava"]),
    "shaded material": ("materials", ["guidance.text=gold"]),
    "pipeline fire": ("paper-small", ["sound.heard_as=fire", "region.size=32"]),
    "pipeline explosion": ("paper-small", ["sound.heard_as=explosion", "region.size=32"]),
    "pipeline sea": ("paper-small", ["sound.heard_as=sea", "region.size=32"]),
}
SETTINGS = MASK_OPTIONS | EDIT_OPTIONS
OF_OTHER_THINGS = {
    *("video", "sound", "output", "layer", "driven_by", "mask", "recipe", "models", "prior", "listener", "also"),
    *("seed", "method", "effect", "amount", "strength", "text", "text_weight", "noise", "heard_as", "sound_track"),
    *("envelope", "band", "gain", "volume", "audio", "stride", "device", "memory", "mattes"),
}  # fmt: skip
"""Declared options that say nothing of place, time or region."""

RIGHT, LEFT = np.s_[:, 40:66, 72:120], np.s_[:, 40:66, 44:64]
BOX = {"box": "72,40,48,26"}
LAWN = np.s_[:, view().argmax(-1) == 1]
LOW = {"box": "0,30,128,42"}


def outside(box, margin=6):
    mask = np.ones((1, *SIZE), np.uint8)
    mask[box] = 0
    return cv2.erode(mask[0], np.ones((2 * margin + 1,) * 2)) > 0


def only_in(box):
    return lambda new, _: new[box].mean() > 3 and not new[:, outside(box)].any()


def differs(new, old):
    return np.abs(new - old).max() > 8


def is_larger(new, old):
    return (new > 8).sum() > (old > 8).sum()


def column_of(change):
    return np.average(np.arange(SIZE[1]), weights=(change**3).sum((0, 1)))


def is_at_the_person(new, _):
    """Return whether the person or what is near gets more new structure than the far side, which only gets light."""
    detail = np.abs(np.diff(new, axis=2))
    return max(detail[:, *PERSON].mean(), detail[:, :, :48].mean()) > 2 * detail[:, :, 120:].mean()


def comes_later(new, old):
    return not new[:3].any() and old[:3].any() and new[5:].any()


def is_only_lit(change, box):
    """Return whether each pixel of a box changes by about the same share of its brightness as the next."""
    shares = change[box] / view().max(-1)[box[1:]]
    return np.abs(np.diff(shares)).mean((1, 2)).max() < 0.02


CASES = {
    "paths": [({}, "right.png", only_in(RIGHT))],
    "box": [({}, BOX["box"], only_in(RIGHT))],
    "ellipse": [({}, "96,53,24,13", only_in(RIGHT))],
    "polygon": [({}, "72,40,120,40,120,66,72,66", only_in(RIGHT))],
    "object": [({}, BOX["box"], lambda new, old: differs(new, old) and new[RIGHT].mean() > 3)],
    "region": [({}, "person", is_at_the_person)],
    "whole_frame": [(BOX, True, is_larger)],
    "keep": [(LOW, "right.png", lambda new, old: differs(new, old) and is_only_lit(new, RIGHT))],
    "add": [
        (
            {"box": "44,40,20,26"},
            "right.png",
            lambda new, old: new[RIGHT].mean() > old[RIGHT].mean() + 3,
        ),
        ({}, "person,ground", differs),
    ],
    "mask_label": [({"paths": "labels.png"}, 2, only_in(RIGHT)), ({}, 2, differs)],
    "track": [
        (
            {"paths": "right.png", "video": "pan.mp4"},
            True,
            lambda new, old: column_of(new) < column_of(old) - 2,
        ),
        ({}, True, differs),
    ],
    "dilate": [(BOX, 8, is_larger), ({}, 8, differs)],
    "feather": [(BOX, 0.5, differs), ({"region": "ground"}, 0.5, differs), ({}, 0.5, differs)],
    "invert": [(BOX, True, lambda new, _: new.any() and not new[:, 46:60, 78:114].any())],
    "spread": [({"paths": "lawn.png"}, True, differs), ({}, True, differs)],
    "place": [
        (base, "0.85,0.9", lambda new, old: column_of(new) > column_of(old) + 30)
        for base in ({"place": "0.3,0.9"}, LOW)
    ],
    "size": [(base, 0.4, lambda new, old: is_larger(old, new)) for base in ({}, LOW)],
    "during": [({}, "0.8s-", comes_later)],
    "transition": [({"during": "0.3s-1.2s"}, 0, differs)],  # a bang only fades out
    "times": [({}, "1", differs)],
    "offset": [({}, 0.8, comes_later)],
    "sound_at": [({}, "0.8s", comes_later)],
    "loudest_at": [({}, "1.2s", comes_later)],
    "sound_from": [({"sound": "rising.wav"}, "1.2s", differs)],
    "sound_to": [({"sound": "rising.wav"}, "0.4s", differs)],
    "start": [({}, "4", lambda new, _: len(new) == COUNT - 4 and new.any())],
    "end": [({}, "3", lambda new, _: len(new) == 3 and new.any())],
}
"""For each option: other options, its value, and what must be true of the change that it makes beside the one without it."""

IN_CI = {
    "paths": ["drawn night", "tiled material", "pipeline sea"],
    "box": list(WAYS),
    "ellipse": ["drawn sea"],
    "polygon": ["tiled material"],
    "object": ["pipeline fire", "drawn fire", "drawn night", "shaded material"],
    "region": ["drawn fire", "tiled material", "pipeline explosion"],
    "whole_frame": ["drawn fire", "tiled material", "pipeline fire"],
    "keep": ["pipeline sea", "drawn fire", "tiled material", "pipeline fire"],
    "add": ["drawn fire", "drawn sea", "drawn night", "tiled material", "pipeline fire"],
    "mask_label": ["drawn night"],
    "track": ["drawn fire", "tiled material", "pipeline sea"],
    "dilate": ["drawn sea", "shaded material", "pipeline fire"],
    "feather": ["drawn night", "tiled material", "pipeline sea"],
    "invert": ["drawn fire", "shaded material", "pipeline sea"],
    "spread": ["drawn fire", "drawn sea", "tiled material", "pipeline fire"],
    "place": ["drawn fire", "drawn night", "tiled material", "pipeline fire"],
    "size": ["drawn fire", "tiled material", "pipeline fire"],
    "during": ["pipeline sea", "drawn night", "tiled material"],
    "transition": ["pipeline sea", "pipeline fire", "drawn night", "tiled material"],
    "times": ["pipeline explosion", "drawn explosion", "drawn night", "shaded material"],
    "offset": ["drawn fire", "shaded material", "pipeline fire"],
    "sound_at": ["drawn sea"],
    "loudest_at": ["drawn explosion"],
    "sound_from": ["drawn fire"],
    "sound_to": ["drawn fire"],
    "start": ["drawn sea", "shaded material", "pipeline explosion"],
    "end": ["tiled material"],
}
"""The ways in which each option is always tried. One is enough for another means of giving a mask or a time."""


def test_the_table_has_every_declared_option():
    declared = {*EditRequest.model_fields, *MaskRequest.model_fields, *SETTINGS}
    assert declared - OF_OTHER_THINGS == CASES.keys()
    assert all(ways and set(ways) <= WAYS.keys() for ways in IN_CI.values())


@pytest.fixture(scope="module", autouse=True)
def pictures_are_parsed_once():
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(SceneParser, "parse_resized", parse_by_colour)
        yield


@pytest.fixture(autouse=True)
def home(installed, monkeypatch):
    monkeypatch.setenv("SOUNDINI_HOME", str(installed))


@pytest.fixture(scope="module")
def edit(tmp_path_factory, installed):
    """Return a function that gives the change which an edit makes to each pixel, and the options that its messages name."""
    folder = tmp_path_factory.mktemp("options")
    make.write_video(folder / "in.mp4", [view()] * COUNT, fps=RATE)
    make.write_video(
        folder / "pan.mp4", [np.roll(view(), -2 * n, 1) for n in range(COUNT)], fps=RATE
    )
    noise = np.random.default_rng(0).normal(0, 0.2, (1, 48_000)) * np.geomspace(1, 0.1, 48_000)
    make.write_sound(folder / "noise.wav", noise.astype(np.float32), 16_000)
    make.write_sound(folder / "rising.wav", np.float32(noise[:, 26_000::-1] ** 3), 16_000)
    cv2.imwrite(str(folder / "lawn.png"), np.uint8(255 * (view().argmax(-1) == 1)))
    labels = np.zeros((1, *SIZE), np.uint8)
    labels[LEFT], labels[RIGHT] = 1, 2
    cv2.imwrite(str(folder / "labels.png"), labels[0])
    cv2.imwrite(str(folder / "right.png"), np.uint8(255 * (labels[0] == 2)))

    packs = ModelCache()

    @cache
    def run(way, options):
        (models, settings), options = WAYS[way], dict(options)
        own = [
            f"{SETTINGS[name]}={str(options.pop(name)).lower()}"
            for name in SETTINGS.keys() & options
        ]
        mask = {name: options.pop(name) for name in MaskRequest.model_fields.keys() & options}
        mask |= {"paths": [mask["paths"]]} if "paths" in mask else {}
        preset = "pipeline" if way.startswith("pipeline") else "fast"
        recipe = override(preset_for(models, preset), [*settings, *own, "mattes=quick"])
        fields = {"video": "in.mp4", "sound": "noise.wav", "output": "out.mp4"} | options
        request = EditRequest(**fields, mask=mask, models=models, recipe=recipe)
        with closing(prepare_edit(request, packs.open(request))) as prepared:
            sources = [frame.rgb for frame in prepared.sources()]
            frames = [event.rgb for event in prepared.run(sources) if isinstance(event, FrameDone)]
            return np.abs(np.float32(frames) - sources).max(-1), prepared.warnings

    with pytest.MonkeyPatch.context() as patch:
        patch.chdir(folder)
        patch.setenv("SOUNDINI_HOME", str(installed))
        paper_factory.paint_instead_of_sampling(patch)
        yield lambda way, options: run(way, frozenset(options.items()))


def said_of(option, messages):
    """Return the templates of the messages that begin with an option."""
    name = SETTINGS.get(option, option)
    return " ".join(
        m.template for m in messages if next(iter(m.values.values()), "") in (name, Option(name))
    )


@pytest.mark.parametrize(
    ("way", "option"),
    [(way, name) if way in IN_CI[name] else extra(way, name) for way in WAYS for name in CASES],
)
def test_an_option_acts_or_says_that_it_cannot(edit, way, option):
    for base, value, is_as_documented in CASES[option]:
        others = {} if option == "whole_frame" else base
        old, (new, warnings) = edit(way, base)[0], edit(way, others | {option: value})
        said = said_of(option, warnings)
        if "changes nothing" in said:
            np.testing.assert_array_equal(new, old, f"it is said to change nothing, with {base}")
        elif "changes little" in said:
            assert only_in(LAWN)(new, old), f"it is said to stay in its region, with {base}"
        else:
            assert is_as_documented(new, old), f"with {base}"
