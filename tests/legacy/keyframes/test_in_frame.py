"""What the losses see and aim at, and what is sampled only once."""

from copy import copy
from dataclasses import replace

import numpy as np
import pytest
import torch
import torch.nn.functional as F

import media_factory as make
from paper_factory import paint_instead_of_sampling
from soundini import SoundEditor, WeightedTerm, load_preset
from soundini.events import FrameDone, StepDone
from soundini.hearing.tagger import Tagger
from soundini.media.synthetic.sounds import crackle, surf
from soundini.paper.guidance.further import RangeGuidance
from soundini.sampling.packs import with_objects
from soundini.scene import store
from thinning import extra

RECIPE = load_preset("paper-small").replace(
    sampling__steps=2,
    guidance__augment__views=1,
    region__size=32,
    region__feather=0,
    window__stride=2,
    sound__envelope="off",
)
FIRE, SURF = crackle(3.0), surf(2.0)
MASK = np.zeros((64, 96), np.float32)
MASK[8:56, 24:72] = 1
LOSSES = ("sound", "directional", "flow", "background")


@pytest.fixture
def asked(monkeypatch):
    return paint_instead_of_sampling(monkeypatch)


def edit(pack, sound, count=3, *, terms=(), rate=10, scene=0, **settings):
    """Return the frames, the losses that acted in each place, and the number of steps."""
    green = make.texture(64, 96, scene) // 4 + np.uint8([0, 120, 0])
    editor, recipe = SoundEditor(pack, terms=terms), RECIPE.replace(**settings)
    *events, end = editor.stream(
        np.stack([green] * count), sound, mask=MASK, recipe=recipe, frame_rate=rate
    )
    frames = np.stack([event.rgb for event in events if isinstance(event, FrameDone)])
    return frames, end.sampled, sum(isinstance(event, StepDone) for event in events)


def shows_the_video(inputs):
    red, green, _ = inputs.source.mean((0, 2, 3))
    return bool(0.8 < green - red < 1.1 and inputs.source.std((2, 3)).min() > 0.01)


@pytest.mark.long
def test_each_loss_reaches_the_frames_of_a_fire(tiny_pack):
    dying = {"sound__envelope": "0s:1,0.3s:0.6"}
    usual, sampled, _ = edit(tiny_pack, FIRE, **dying)
    assert set(sampled["frame"]) >= set(LOSSES)
    for name in LOSSES:
        frames, sampled, _ = edit(tiny_pack, FIRE, **dying, **{f"guidance__lambda_{name}": 0})
        assert name not in sampled["frame"]
        assert (frames != usual).any(), name


@pytest.mark.parametrize("heard_as", ["fire", extra("explosion")])
def test_one_plate_is_the_draft_of_keyframes_in_the_frame(pack, asked, heard_as):
    edit(pack, FIRE, 5, sound__heard_as=heard_as)
    assert list(map(shows_the_video, asked)) == [False, True, True, True]
    assert [inputs.indices for inputs in asked[1:]] == [(0,), (2,), (4,)]
    plate, *keyframes = (inputs.drafts[:, 0].max() for inputs in asked)
    assert min(keyframes) > 0.5
    brightness = 0.6 if heard_as == "fire" else 1  # flames start dimmed, so that they get gaps
    assert 0.75 < (plate + 1) / 2 / brightness < 1.05


@pytest.mark.long
def test_the_plate_of_an_explosion_is_a_fireball_after_a_cut_too(pack, asked):
    shot = np.stack([make.texture(64, 96, 0) // 4] * 9)
    frames = np.concatenate([shot, 255 - shot[:, ::-1]])
    recipe = RECIPE.replace(sound__heard_as="explosion", window__stride=8)
    SoundEditor(pack)(frames, FIRE, mask=MASK, recipe=recipe, frame_rate=6, times=[0])
    torch.testing.assert_close(*(inputs.sound_embeds for inputs in asked if inputs.renewal == 1))


@pytest.mark.long
def test_flames_move_as_much_at_a_keyframe_as_between_two(pack, asked):
    frames, *_ = edit(pack, FIRE, 19, rate=25, window__stride=6, region__size=64)
    changes = np.abs(np.diff(frames / 1, axis=0)).mean((1, 2, 3))
    assert 0.5 * changes.mean() < changes.min() < changes.max() < 1.5 * changes.mean()


@pytest.mark.long
@pytest.mark.parametrize("sound", [extra(FIRE), SURF], ids=["fire", "surf"])
def test_a_users_loss_sees_the_video_and_the_loudness(tiny_pack, sound):
    seen = []

    def term(inputs):
        seen.append(inputs)
        return WeightedTerm(1, RangeGuidance())

    edit(tiny_pack, sound, terms=[term], sound__envelope="0s:0.6")
    assert [inputs.indices for inputs in seen] == [(0,), (2,)]
    assert all(map(shows_the_video, seen))
    assert float(seen[-1].strength) == pytest.approx(0.6, abs=0.1)


@pytest.mark.long
def test_only_a_prior_that_needs_a_tile_gets_one_unasked(pack, asked):
    prior = copy(pack.denoiser)
    prior.needs = frozenset()
    other = replace(pack, denoiser=prior)
    assert [list(edit(other, sound)[1]) for sound in (FIRE, SURF)] == [["frame"]] * 2
    assert all(map(shows_the_video, asked))
    assert list(edit(other, SURF, region__fill=True)[1]) == list(edit(pack, SURF)[1]) == ["tile"]


class _Clock:
    dim, image_size, sample_rate, window_seconds = 3, 32, 16_000, 0.5

    def embed_images(self, images):
        return F.normalize(images.mean((2, 3)))

    def embed_sound(self, waveform, times, window_seconds=None):
        return F.normalize(torch.stack([0 * times, 1 + 0 * times, times], 1)).float()


@pytest.mark.long
@pytest.mark.parametrize("heard_as", [*map(extra, ("fire", "explosion", "sea")), "thunderstorm"])
def test_another_encoder_changes_only_the_targets(pack, asked, heard_as):
    plans = []
    for each in (pack, with_objects(pack, None, _Clock())):
        asked.clear()
        edit(each, FIRE, 5, sound__heard_as=heard_as)
        plans.append([(x.indices, x.renewal, x.source.shape, shows_the_video(x)) for x in asked])
    assert plans[0] == plans[1]
    assert not torch.cat([inputs.sound_embeds for inputs in asked])[:, 0].any()


@pytest.mark.long
@pytest.mark.parametrize("name", [extra("Thunderstorm"), "Explosion", extra("Ocean")])
def test_a_users_phrases_reach_every_target(pack, asked, name):
    targets = []
    for phrase in ("purple", "painted by van Gogh"):
        asked.clear()
        table = f"class,effect,phrases\n{name},{pack.listener.table[name].effect},{phrase}"
        edit(pack, FIRE, 5, rate=2, sound__heard_as=name, sound__table=table)
        targets.append(torch.cat([inputs.sound_embeds for inputs in asked]))
    assert (targets[0] - targets[1]).norm(dim=1).min() > 0.02


@pytest.mark.long
def test_the_target_follows_the_sound_within_a_passage_but_no_single_guess(
    pack, asked, monkeypatch
):
    def shares(tagger, waveform, times, window):
        is_fall = (times > 4) | (abs(times - 1) < 0.2) if window else 0 * times
        names = np.where(is_fall, "Waterfall", "Stream")
        return np.float32(names[:, None] == np.array(tagger.classes))

    monkeypatch.setattr(Tagger, "__call__", shares)
    edit(pack, surf(6.0), 23, rate=4, window__stride=1)
    moves = torch.stack([inputs.sound_embeds[0] for inputs in asked]).diff(dim=0).norm(dim=1)
    assert not moves[:5].any()
    assert moves[6:].max() > RECIPE.guidance.min_change


@pytest.mark.long
def test_a_tile_serves_another_video_of_another_length_with_the_same_frames(tiny_pack, monkeypatch):
    alone, told, steps = edit(tiny_pack, SURF, 6, scene=1)
    store.clear()
    assert edit(tiny_pack, SURF, 11)[2] > steps
    frames, *rest = edit(tiny_pack, SURF, 6, scene=1)
    assert rest == [told, 0]
    np.testing.assert_array_equal(frames, alone)
    for file in store.folder().glob("canvas-*/*"):
        file.write_bytes(b"damaged")
    assert edit(tiny_pack, SURF, 1)[2] > 0
    monkeypatch.setattr(store, "LIMIT", 4 * store.size() + 1000)
    for seed in range(1, 6):
        assert edit(tiny_pack, SURF, 1, seed=seed)[2] > 0
    assert store.LIMIT / 2 < store.size() <= store.LIMIT
