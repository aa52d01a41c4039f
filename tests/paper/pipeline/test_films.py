"""The aids that make films. The networks are tiny, so the kind of sound is given instead of recognised."""

from dataclasses import replace

import numpy as np
import pytest
import torch

import media_factory as make
from paper_factory import Blur
from soundini import MediaError, Sound, SoundiniPipeline, WeightedTerm
from soundini.media.synthetic import demo_clip
from soundini.media.video import Video
from soundini.method.flow import FlowPairs
from soundini.sampling.packs import load_pack
from soundini.sampling.pipeline import memory, timeline
from soundini.sampling.pipeline.aids import smooth_clouds
from soundini.sampling.pipeline.config import PipelineConfig
from soundini.sampling.pipeline.flames import with_sparks
from soundini.sampling.pipeline.footprint import Footprint
from soundini.sampling.pipeline.heat import heat_of
from soundini.sampling.pipeline.inputs import MaskedVideo, read_audio
from soundini.sampling.pipeline.motion import add_own_motion, find_cuts
from soundini.sampling.pipeline.sound import hear_audio, make_timeline
from soundini.sampling.pipeline.timeline import TILE_SIDE
from soundini.scene.parts import PARTS
from soundini.sound.hearing.looks import ShownLooks
from soundini.sound.hearing.table import MOTIONS, read_table
from thinning import extra

pytestmark = pytest.mark.long

RATE = 16_000
STILL = make.texture(64, 96, 0)
BOX = np.pad(np.ones((48, 60)), ((10, 6), (18, 18)))
DISC = np.hypot(*np.mgrid[-32:32, -48:48]) < 28
Z = torch.eye(512)
SHOWN = {row.treatment: row for row in reversed(list(read_table().values()))}


@pytest.fixture(scope="module")
def pack(installed):
    with pytest.MonkeyPatch.context() as patch:
        patch.setenv("SOUNDINI_HOME", str(installed))
        return replace(load_pack("paper-small"), denoiser=Blur())


@pytest.fixture
def hear(monkeypatch):
    def hear(kinds):
        def choose(track, *_):
            rows = np.broadcast_to(kinds, len(track.strength))
            return ShownLooks(SHOWN, 1.0 * (rows[:, None] == list(SHOWN)))

        monkeypatch.setattr("soundini.sampling.pipeline.sound.choose_looks", choose)

    hear("water")
    return hear


@pytest.fixture
def pipe(pack, hear, monkeypatch):
    monkeypatch.setattr(memory, "footprint", lambda *_, **__: Footprint(1, 1, 0, 1, 0))
    pipe = SoundiniPipeline(pack)
    pipe.config = pipe.config.replace(
        size=32, num_inference_steps=6, views__views=2, lambda_sound=300
    )
    pipe.encode_audio = lambda _, frames, fps: Z[[0] * frames]
    return pipe


def hiss(onset=0.0, before=0.07):
    samples = np.random.default_rng(0).normal(size=(1, 3 * RATE)).astype(np.float32)
    samples[:, : round(onset * RATE)] *= before
    return Sound(samples, RATE)


def film(pipe, sound=None, mask=DISC, **arguments):
    return pipe([STILL] * 6, sound or hiss(), mask, fps=12, **arguments).frames.astype(float)


def timeline_of(pipe, sound, fps, frames):
    track = hear_audio(pipe.pack, pipe.config, *read_audio(sound, None, fps, frames))
    return make_timeline(pipe.pack, pipe.config, track, Z[:frames])


def start_of(pipe, sound, fps, frames, mask=BOX):
    clip = MaskedVideo([STILL] * frames, mask, pipe.config.replace(size=96), 8)
    heard = timeline_of(pipe, sound, fps, frames)
    return clip.make_start(clip.size, heard, pipe.pack, pipe.config), clip


def test_clouds_lose_their_grain_but_neither_their_bolt_nor_water_its_ripples(pipe, hear):
    hear(["thunderstorm", "water"])
    heard = timeline_of(pipe, hiss(), 2, 2)
    x = 0.01 * torch.randn(2, 3, 32, 32, generator=torch.Generator().manual_seed(0))
    x[..., 28] = 1
    clouds, water = smooth_clouds(x, heard)
    assert clouds[..., :12].std() < 0.004
    assert clouds[..., 28].min() > 0.98
    assert torch.equal(water, x[1])


def test_warped_noise_and_the_flow_loss_each_steady_a_film(pipe):
    def flicker(**settings):
        pipe.config = still.replace(**settings)
        return np.abs(np.diff(film(pipe), axis=0)).mean()

    still = pipe.config.replace(natural_motion=False)
    usual = flicker()
    assert usual < 0.6 * flicker(warped_noise=False)
    assert flicker(lambda_flow=50_000) < usual < flicker(lambda_flow=0)


def test_the_encoder_sees_a_third_of_the_frames_and_guides_all(pipe, monkeypatch):
    embed, seen = pipe.pack.joint.embed_images, []
    monkeypatch.setattr(pipe.pack.joint, "embed_images", lambda x: seen.append(len(x)) or embed(x))
    guided, plain = (
        film(pipe, num_inference_steps=1, lambda_sound=x, lambda_flow=0) for x in (300, 0)
    )
    assert seen[-1] == 2 * pipe.config.views.views
    changes = np.abs(guided - plain).mean((1, 2, 3))
    assert changes.min() > 0.5 * changes.max() > 0


def test_all_four_losses_act(pipe):
    pipe.encode_audio = lambda *_, fps: Z[:6]
    pipe.config = pipe.config.replace(num_inference_steps=3)
    usual = film(pipe)
    assert (film(pipe) == usual).all()
    for name in ("sound", "directional", "flow", "background"):
        assert (film(pipe, **{f"lambda_{name}": 0}) != usual).any(), name


def test_the_stages_share_the_steps_and_a_users_code_sees_every_frame(pipe):
    class DarkSecondFrame:
        name = "dark"

        def __init__(self, window):
            self.weights = window.mask * torch.eye(6)[1].view(6, 1, 1, 1)

        def __call__(self, context):
            return (self.weights * context.pred_xstart).mean((1, 2, 3))

    seen = []
    dark = film(
        pipe,
        lambda_flow=0,
        lambda_sound=0,
        terms=[lambda window: WeightedTerm(500, DarkSecondFrame(window))],
        callback_on_step_end=lambda _, i, t, x: seen.append((i, *x["latents"].shape[::3])),
    )
    assert seen == [(i, 6, 32 if i < 3 else 56) for i in range(6)]
    change = (dark - film(pipe, lambda_flow=0, lambda_sound=0)).mean((1, 2, 3))
    assert change[1] < -2
    assert np.abs(np.delete(change, 1)).max() < 0.2


@pytest.mark.parametrize(("event", "shared"), [("nothing", True), ("cut", False), ("onset", False)])
def test_nothing_is_carried_back_across_a_cut_or_an_onset(pipe, hear, monkeypatch, event, shared):
    hear("thunderstorm" if event == "onset" else "water")
    cuts = (torch.arange(5) == 2) & (event == "cut")
    monkeypatch.setattr("soundini.sampling.pipeline.motion.find_cuts", lambda _: cuts)
    films = []
    for later in (1, 2):
        pipe.encode_audio = lambda *_, fps, later=later: Z[[0] * 3 + [later] * 3]
        films.append(film(pipe, hiss(0.245 * (event == "onset"))))
    assert (films[0][0] != STILL).any()
    assert (films[0] != films[1]).any((1, 2, 3)).tolist() == [shared] * 3 + [True] * 3


@pytest.mark.parametrize("step", [1, 3])
def test_a_cut_is_found_among_a_few_frames(step):
    with Video(demo_clip()) as clip:
        frames = np.stack([frame.rgb for frame in clip.frames(216, 216 + 6 * step)])[::step]
        assert not find_cuts(frames).any()
        frames[3:] = [frame.rgb for frame in clip.frames(0, 3)]
    assert find_cuts(frames).tolist() == [False, False, True, False, False]


@pytest.mark.parametrize("fps", [4, extra(12), 30])
def test_a_bolt_comes_at_the_clap_and_goes_within_a_third_of_a_second(pipe, hear, fps):
    hear("thunderstorm")
    start, _ = start_of(pipe, hiss(0.5), fps, fps)
    lit = np.flatnonzero(start.streaks.amax((1, 2, 3)) > 0.3)
    assert lit[0] / fps == pytest.approx(0.5, abs=0.04)
    assert (lit[-1] + 1 - lit[0]) / fps <= 1 / 3


@pytest.mark.parametrize(("kind", "sign"), [("fire", -1), ("water", 1)])
def test_flames_rise_and_water_travels_alike_at_any_rate(pipe, hear, kind, sign):
    hear(kind)
    speeds = []
    for fps in (6, 24):
        start, _ = start_of(pipe, hiss(), fps, fps + 1)
        motion = add_own_motion(FlowPairs.still(start.matte[1:]), start.matte, start.timeline)
        speeds.append(sign * float(motion.flow_fwd[:, 1, 34, 48].sum()))
    assert speeds[0] == pytest.approx(speeds[1], rel=0.1)
    assert speeds[0] > 0.5 * TILE_SIDE * MOTIONS["surge"].velocity[1] * start.matte[0].sum() ** 0.5


def test_an_explosion_waits_for_its_bang_and_expands(pipe, hear):
    hear("explosion")
    start, _ = start_of(pipe, hiss(0.245), 12, 8)
    areas = start.matte.sum((1, 2, 3))
    assert not areas[:3].any()
    assert (areas[2:].diff() > 0).all()
    assert areas[-1] > 2 * areas[3]
    motion = add_own_motion(FlowPairs.still(start.matte[1:]), start.matte, start.timeline)
    assert motion.flow_fwd[3, 0, 45, 38] < -1 < 1 < motion.flow_fwd[3, 0, 45, 58]
    hear(["other"] + ["explosion"] * 7)
    assert torch.equal(start_of(pipe, hiss(0.245), 12, 8)[0].timeline.targets[:3], Z[[0, 0, 0]])


@pytest.mark.parametrize("mask", [BOX, DISC, np.ones((64, 96))])
def test_only_the_flames_of_a_fire_reach_the_video(pipe, hear, mask):
    hear("fire")
    start, clip = start_of(pipe, hiss(), 12, 1, mask)
    sampled = torch.full_like(start.source, -0.9)
    with pytest.warns(UserWarning, match="changed no frame"):
        assert (clip.paste(sampled, start) == STILL).all()
    sampled[:, 0], sampled[:, 1] = 1, 0
    burns = np.abs(clip.paste(sampled, start)[0] / 1 - STILL).max(2) > 20
    assert 0.4 < burns.sum() / mask.sum() < 0.95
    assert not (burns & (np.diff(1.0 * mask, axis=0, prepend=1) > 0)).any()


@pytest.mark.parametrize("kind", timeline.TUNINGS)
def test_frames_without_a_mask_stay_as_they_are(pipe, hear, kind):
    hear(kind)
    masked = [False, True, True, False, True, False]
    frames = film(pipe, mask=np.multiply.outer(masked, BOX))
    assert (frames != STILL).any((1, 2, 3)).tolist() == masked


def test_holding_the_region_keeps_the_subject_from_pure_noise(pipe):
    distances = []
    for holds in (True, False):
        pipe.config = PipelineConfig(
            hold_region=holds, perceptual="none", lambda_sound=0, num_inference_steps=6
        )
        frames = pipe([STILL], hiss(), 1 + 0 * BOX, fps=1, lambda_background=2e4).frames
        distances.append(np.abs(frames / 1 - STILL).mean())
    assert distances[0] < 0.8 * distances[1]


def test_the_edit_of_a_whole_frame_spares_figures(pipe, monkeypatch):
    parts = np.zeros((len(PARTS), 8, 12), np.float32)
    parts[PARTS.index("person"), :, :6] = 1
    monkeypatch.setattr("soundini.scene.mattes.ParsedMattes.parts", lambda *_: parts)
    start, clip = start_of(pipe, hiss(), 12, 1, 1 + 0 * BOX)
    stripes = 0.3 * torch.arange(96).sin()
    shown = np.abs(clip.paste(start.frames + stripes, start) / 1 - clip.paste(start.frames, start))
    assert shown[:, :, :40].mean() < 0.3 * shown[:, :, 56:].mean()


def test_a_storm_over_a_whole_frame_leaves_a_face_readable(pipe):
    start, _ = start_of(pipe, hiss(), 12, 1, 1 + 0 * BOX)
    shares = {name: np.array([float(name == "thunderstorm")]) for name in start.timeline.shares}
    dark = torch.full_like(start.frames, -0.5)
    start = replace(start, frames=dark, timeline=replace(start.timeline, shares=shares))
    face = start.composite(dark - 0.2, torch.ones_like(start.matte))[0]
    assert (face + 1).mean() > 0.7 * (start.source + 1).mean()
    assert face.std() > 0.7 * start.source.std()


def test_a_quiet_opening_is_refused(pipe):
    with pytest.raises(MediaError, match="quiet opening"):
        film(pipe, hiss(1.0, before=1e-3))


def test_a_crop_without_a_margin_is_no_whole_frame(pipe):
    pipe.config = pipe.config.replace(padding_mask_crop=0)
    change = np.abs(film(pipe, mask=BOX) - STILL)
    assert change[:, 10:13, 18:21].max() < 2
    assert change[:, 35:45, 40:55].mean() > 10


@pytest.mark.parametrize(
    ("kind", "given", "steps"), [extra("still", None, 56), ("soft", None, 28), ("still", 14, 14)]
)
def test_still_and_soft_pictures_take_more_steps_unless_they_are_given(
    pipe, hear, kind, given, steps
):
    hear(kind)
    pipe.config, widths = pipe.config.replace(num_inference_steps=14, views__views=1), []
    pipe(
        [STILL],
        hiss(),
        DISC,
        fps=8,
        num_inference_steps=given,
        callback_on_step_end=lambda *x: widths.append(x[3]["latents"].shape[3]),
    )
    assert (len(widths), len(set(widths))) == (steps, 3)


def swelling():
    """Return a sound whose second second is 14 dB louder than its first and its third."""
    samples = hiss().samples
    samples[:, RATE : 2 * RATE] *= 5
    return Sound(samples, RATE)


def test_loud_water_starts_from_foam_and_travels_faster(pipe, monkeypatch):
    monkeypatch.setitem(SHOWN, "water", read_table()["Waves, surf"])
    start, _ = start_of(pipe, swelling(), 8, 16)
    soft, loud = ((start.frames[i].amin(0) > 0.4) * start.matte[i, 0] for i in (5, 13))
    assert soft.sum() < 1 < 0.08 * start.matte[13].sum() < loud.sum()
    ways = np.linalg.norm(np.diff(start.timeline.sound.travel, axis=0), axis=1)
    assert ways[13] > 3 * ways[5]


def test_a_fire_flares_and_throws_sparks_at_its_onset(pipe, hear):
    hear("fire")
    pipe.config = pipe.config.replace(padding_mask_crop=None)
    start, _ = start_of(pipe, swelling(), 8, 16)
    calm = replace(start.timeline, sound=replace(start.timeline.sound, push=None))
    unpushed = heat_of(torch.from_numpy(BOX).float().expand(16, 1, -1, -1), calm, 0, moves=True)
    areas, usual = ((x > 0.3).sum((1, 2, 3)) for x in (start.heat, unpushed))
    assert areas[13] / areas[5] > 1.5 * usual[13] / usual[5]
    dark = -torch.ones_like(start.frames)
    sparks = (with_sparks(dark, start.heat, start.timeline) > 0).sum((1, 2, 3))
    assert sparks[:8].sum() == 0 < sparks[8:10].min()


def test_a_drip_makes_a_ring_that_spreads(pipe, monkeypatch):
    monkeypatch.setitem(SHOWN, "water", read_table()["Drip"])
    start, _ = start_of(pipe, swelling(), 8, 16)
    rings = start.grade(0 * start.frames) - start.grade(0 * start.frames)[0]
    widths = (rings.abs().amax((1, 2)) > 0.02).sum(1)
    assert widths[:8].sum() == 0 < widths[8] < widths[10] < widths[12]


def test_without_natural_motion_the_sound_moves_nothing(pipe):
    pipe.config = pipe.config.replace(natural_motion=False)
    assert timeline_of(pipe, swelling(), 8, 16).sound.push is None


def test_a_caller_may_wrap_the_pipeline_in_autocast(pipe, monkeypatch):
    monkeypatch.setitem(SHOWN, "water", replace(SHOWN["water"], colour=()))
    with torch.autocast("cpu"):
        assert (film(pipe) != STILL).any()
