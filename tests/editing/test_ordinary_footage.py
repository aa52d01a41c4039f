"""Every way of editing, tried on what ordinary footage has. A parser that goes by colours sees the scene."""

from functools import cache, partial

import cv2
import numpy as np
import pytest

import paper_factory
from lawn import WIDTH, parse_by_colour, view, with_person
from soundini import SoundEditor, load_preset
from soundini.editing.request.edit import preset_for
from soundini.media.sound import Sound
from soundini.scene.parser import SceneParser
from thinning import extra

pytestmark = pytest.mark.long

RATE = 12
NOISE = Sound(np.random.default_rng(0).normal(0, 0.2, (1, 32_000)).astype(np.float32), 16_000)
STILL = {"sound__envelope": "off", "sampling__drift__speed": 0}
DRAWN, PAINTED = (
    load_preset("fast").replace(**STILL),
    preset_for("materials", "fast").replace(**STILL),
)
SAMPLED = load_preset("pipeline").replace(region__size=64, window__stride=4, **STILL)
WAYS = {
    "drawn": ("embedded", {"recipe": DRAWN, "effect": "river"}),
    "figure": ("materials", {"recipe": PAINTED, "text": "marble", "region": "person"}),
    "ground": ("materials", {"recipe": PAINTED, "text": "sand", "region": "ground"}),
    "sampled": ("paper-small", {"recipe": SAMPLED, "heard_as": "dog", "region": "ground"}),
}


@pytest.fixture(scope="module", autouse=True)
def pictures_are_parsed_once():
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(SceneParser, "parse_resized", parse_by_colour)
        yield


def every_way(*in_ci):
    """Try a test in every way, and always in those that are named."""
    return pytest.mark.parametrize(
        "way", [*in_ci, *(extra(way) for way in WAYS if way not in in_ci)]
    )


@pytest.fixture(scope="module")
def edit_in(installed):
    """Return a function that edits frames in a given way."""
    editor_of = cache(SoundEditor.from_pretrained)

    def run(way, frames):
        pack, options = WAYS[way]
        return editor_of(pack)(np.array(frames), NOISE, frame_rate=RATE, **options).frames

    with pytest.MonkeyPatch.context() as patch:
        patch.setenv("SOUNDINI_HOME", str(installed))
        paper_factory.paint_instead_of_sampling(patch)
        yield run


@pytest.fixture
def edit(edit_in, way):
    return partial(edit_in, way)


@pytest.fixture(autouse=True)
def home(installed, monkeypatch):
    monkeypatch.setenv("SOUNDINI_HOME", str(installed))


@pytest.fixture(scope="module")
def plain_in(edit_in):
    return cache(lambda way: edit_in(way, [view()] * 16))


@pytest.fixture
def plain(plain_in, way):
    """The edit of a shot in which nothing happens."""
    return plain_in(way)


def dimmed(frame, factor):
    return np.uint8(np.rint(factor * frame))


def changed(edited, source=None, least=0.08):
    """Return where an edit has another colour than its source. The light that it throws does not count."""
    pair = np.array([edited, view() if source is None else source]) + 1.0
    after, before = pair / pair.sum(-1, keepdims=True)
    return np.abs(after - before).max(-1) > least


def overlap(one, other):
    assert one.mean() > 0.02, "nothing is edited"
    return (one & other).sum() / (one | other).sum()


def strayed(later, first, plain_later, plain_first):
    """Return how differently an edit has gone on than the plain one, relative to all that it changes."""
    inside = changed(plain_later)
    off = np.abs((1.0 * later - first) - (1.0 * plain_later - plain_first))
    return off[inside].mean() / np.abs(1.0 * plain_later - view())[inside].mean()


@every_way("ground", "sampled")
def test_bars_with_captions(edit, plain):
    frame = np.pad(view(), ((60, 60), (0, 0), (0, 0)))
    for row in (30, 50, 155):
        cv2.putText(frame, "LOOK AT IT", (3, row), cv2.FONT_HERSHEY_DUPLEX, 0.65, (255,) * 3, 2)
    edited = edit([frame] * 6)[-1]
    bars = np.r_[:60, -60:0]
    assert np.array_equal(edited[bars], frame[bars])
    assert overlap(changed(plain[5]), changed(edited[60:-60])) > 0.85


@every_way("drawn")
def test_a_logo_that_outlasts_a_fade(edit):
    frames = [dimmed(view(), factor) for factor in (1, 1, 1, 0.75, 0.5, 0.25, 0, 0, 0, 0)]
    for frame in frames:
        cv2.putText(frame, "TV", (104, 14), cv2.FONT_HERSHEY_DUPLEX, 0.45, (255,) * 3)
    edited = edit(frames)
    assert changed(edited[2], frames[2]).mean() > 0.02
    assert np.array_equal(edited[6:], frames[6:])


@every_way("drawn", "figure", "sampled")
def test_a_cut(edit):
    other = view(horizon=40, seed=5, column=90)
    edited = edit([view()] * 6 + [other] * 6)
    assert overlap(changed(edit([other] * 6)[-1], other), changed(edited[6], other)) > 0.9
    assert overlap(changed(edited[4]), changed(edited[5])) > 0.85


@every_way("drawn", "ground", "sampled")
def test_a_flash(edit, plain):
    frames = [view()] * 10
    frames[4] = cv2.convertScaleAbs(view(), beta=160)
    edited = edit(frames)
    assert changed(edited[4], frames[4], 0.01)[changed(plain[4])].mean() > 0.7
    for frame in (3, 5, 6, 9):
        assert overlap(changed(plain[frame]), changed(edited[frame])) > 0.85


@every_way("figure", "sampled")
def test_a_fade(edit, plain):
    factors = (1, 1, 1, 1, 1, 0.8, 0.6, 0.4, 0.2, 0, 0)
    edited = edit([dimmed(view(), factor) for factor in factors])
    assert not edited[9:].any()
    for frame in (6, 7, 8):
        assert strayed(edited[frame] / factors[frame], edited[0], plain[frame], plain[0]) < 0.25


@every_way("drawn", "ground", "sampled")
def test_lights_going_out(edit, plain):
    edited = edit([dimmed(view(), factor) for factor in (1, 1, 1, 1, 0.75, 0.5, *[0.3] * 10)])[-1]
    inside = changed(plain[-1])
    assert edited[inside].mean() < 2 / 3 * plain[-1][inside].mean()
    assert changed(edited, dimmed(view(), 0.3))[inside].mean() > 0.8


@every_way("drawn", "ground", "sampled")
def test_a_tilt(edit):
    ups = [0, 0, 0, 0, 0, 3, 6, 9, 12, 15, 18, 18]
    edited = edit([view(up) for up in ups])
    before, after = changed(edited[4]), changed(edited[-1], view(18))
    assert overlap(before[:-18], after[18:]) > 0.75
    assert not after[:18].any()


@every_way("drawn", "figure", "sampled")
def test_a_passer_by(edit, plain, way):
    frames = [with_person(view(), 24 * frame - 168, 96) for frame in range(16)]
    edited = edit(frames)
    if way != "figure":
        assert changed(edited[7], frames[7])[:54, 4:92].mean() < 0.1, "they are in front"
    assert overlap(changed(plain[-1]), changed(edited[-1])) > 0.85
    assert strayed(edited[-1], edited[0], plain[-1], plain[0]) < 0.25


@every_way("figure", "ground")
def test_someone_who_enters_late(edit, way):
    lefts = [WIDTH] * 9 + [120, 112, 104, 96, 88, 80, 72]
    frames = [with_person(view(), left, 16, np.s_[20:68]) for left in lefts]
    edited = edit(frames)
    for frame in range(11, 16):
        body = changed(edited[frame], frames[frame])[30:54, lefts[frame] + 3 : lefts[frame] + 13]
        assert body.mean() == pytest.approx(1 if way == "figure" else 0, abs=0.1)
