"""Effects drawn into frames: where, at what size, and what an edit makes of them."""

import cv2
import numpy as np
import pytest

from cue_factory import frame_of, steady
from soundini import SoundEditor, load_preset
from soundini.config.presets import override
from soundini.errors import ConfigError
from soundini.kit import effect
from soundini.media.sound import Sound
from soundini.models.pack import embedded_pack
from soundini.rendering.drawing.draw import Drawing
from soundini.rendering.drawing.settings import effect_settings
from thinning import crossed

pytestmark = pytest.mark.long

RATE = 24.0


@pytest.fixture(scope="module")
def pack():
    return embedded_pack()


def street(side):
    """Soft blocks, the same at every size, ``uint8``."""
    blocks = np.random.default_rng(2).uniform(50, 200, (6, 6, 3)).astype(np.float32)
    picture = cv2.resize(blocks, (side, side), interpolation=cv2.INTER_CUBIC)
    return np.rint(picture).clip(0, 255).astype(np.uint8)


def changes(name, side, strength=(1.0,), mask=None, **settings):
    """Return what one effect changes in successive frames."""
    source = street(side)
    frame = frame_of(source, mask)
    recipe = load_preset("fast").replace(**{"seed": 3, **settings})
    cues = steady(name, len(strength), first=24, strength=strength)
    chosen = effect_settings(cues.effects.values(), recipe.effect.settings)
    drawing = Drawing(recipe, chosen, (side, side), (side, side))
    drawn = drawing.run(iter([frame] * len(strength)), cues)
    return np.stack([frame.edited for frame in drawn]).astype(np.float32) - source


def test_silence_and_what_is_outside_the_mask_stay():
    mask = np.zeros((96, 96), np.float32)
    mask[20:80, 20:80] = 1
    silent, loud = changes("rain", 96, (0.0, 1.0), mask)
    assert not silent.any()
    assert not loud[mask == 0].any()
    assert np.abs(loud[mask == 1]).mean() > 3


def test_an_effect_gets_the_settings_that_it_declares():
    plain = changes("rain", 96)
    assert not np.array_equal(changes("rain", 96, effect__settings={"wind": 1}), plain)
    assert np.array_equal(changes("rain", 96, effect__settings={"smoke": 2}), plain)


@pytest.mark.parametrize(
    ("given", "words"),
    [({"wnd": 1}, "the nearest is wind"), ({"size": 900}, r"effect\.settings\.size: .* less than")],
)
def test_a_wrong_setting_is_named(given, words):
    with pytest.raises(ConfigError, match=words):
        changes("rain", 96, effect__settings=given)


@pytest.mark.parametrize("trait", ["darkens", "jolts"])
def test_a_lower_amount_weakens_an_effect_that_is_strong_at_a_low_level(trait):
    def brightening(amount, **traits):
        veil = effect("rain", **traits)(lambda scene, canvas: canvas.paint(0.5, "white"))
        recipe = load_preset("fast").replace(effect__amount=amount)
        drawing = Drawing(recipe, {"rain": None}, (32, 32), (32, 32), instead={"rain": veil})
        frame = frame_of(street(32))
        (drawn,) = drawing.run(iter([frame]), steady("rain", 1))
        return drawn.edited.mean() - frame.source.mean()

    assert brightening(1, **{trait: True}) == brightening(0.3)
    assert 0 < brightening(0.3, **{trait: True}) < 0.8 * brightening(0.3)


def edited(pack, frames, *settings):
    noise = np.random.default_rng(0).normal(0, 0.3, (1, 22050)).clip(-1, 1).astype(np.float32)
    recipe = override(
        load_preset("fast"),
        [
            "sound.heard_as=rain",
            "sound.envelope=off",
            "region.pad=0",
            "region.feather=0",
            *settings,
        ],
    )
    mask = np.ones(frames.shape[1:3], np.float32)
    sound = Sound(noise, 22050)
    return SoundEditor(pack)(frames, sound, mask=mask, frame_rate=RATE, recipe=recipe).frames


def test_a_large_region_has_finer_drops(pack):
    frames = np.stack([street(256)])
    fine, coarse = (edited(pack, frames, f"region.detail={detail}") for detail in (256, 64))

    def sharpness(picture):
        return np.abs(np.diff(picture[0].astype(float).mean(-1), axis=1)).mean()

    assert sharpness(fine) > 1.3 * sharpness(coarse)


@pytest.mark.parametrize(
    ("size", "kind"), crossed([(2, 1000), (200, 2)], ["fire", "river", "underwater"])
)
def test_a_very_thin_video_is_edited(pack, size, kind):
    rng = np.random.default_rng(0)
    frames = np.stack([rng.integers(0, 255, (*size, 3), np.uint8)] * 2)
    recipe = load_preset("fast").replace(
        method="drawn", sound__heard_as=kind, sound__envelope="off"
    )
    sound = rng.uniform(-0.5, 0.5, 8000)
    edited = SoundEditor(pack)(frames, sound, sample_rate=16_000, frame_rate=RATE, recipe=recipe)
    assert edited.frames.shape == frames.shape
    assert kind == "fire" or (edited.frames != frames).any()  # flames may find no room
