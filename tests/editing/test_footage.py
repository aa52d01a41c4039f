"""What ordinary footage has: bars, fades, a tilting camera, no colours, a logo, wide pixels, long frames, its own sound."""

from contextlib import closing
from dataclasses import replace
from fractions import Fraction

import cv2
import numpy as np
import pytest

import media_factory as make
from cue_factory import cues_of, footage, path_of, turned
from soundini import SoundEditor
from soundini.config.presets import load_preset, override
from soundini.editing.files import prepare_edit, run_edit
from soundini.editing.request.edit import EditRequest, MaskRequest
from soundini.effects import registry
from soundini.events import FrameDone
from soundini.kit import effect
from soundini.media.sound import Sound, load_sound
from soundini.rendering.compositing.compositor import composited
from soundini.rendering.compositing.stream import Frame
from soundini.rendering.drawing.draw import Drawing
from soundini.rendering.drawing.settings import effect_settings
from soundini.scene.footage import attach_mattes
from soundini.scene.postproduction import WHOLE, monochrome_tones, within
from thinning import extra

pytestmark = pytest.mark.long

HEIGHT, WIDTH = SIZE = 72, 128
SCENE = make.texture(*SIZE, 1) // 2 + 60
RECIPE = load_preset("fast").replace(method="drawn")


@pytest.fixture(autouse=True)
def spots(monkeypatch):
    """Add an effect that is easy to find again: two round red spots at one height."""

    @effect("spots", needs={"layout"}, edge="none")
    def draw(scene, canvas):
        height, width = scene.size
        for column in (0.3, 0.7):
            middle = round(column * width), height // 2
            cv2.circle(canvas.picture, middle, height // 8, (1, 0, 0), -1)

    monkeypatch.setattr("soundini.sound.hearing.triggers._registered", {})
    registry.register(draw)


def seen_frames(pictures, cues):
    for seen in attach_mattes(
        footage(1).mattes, pictures, cues.frame_infos([True] * len(pictures))
    ):
        yield Frame(seen.picture, np.ones(seen.picture.shape[:2], np.float32), seen.picture, seen)


def drawn(name, pictures, recipe=RECIPE):
    cues = cues_of([name], [[1.0]] * len(pictures), pictures=pictures)
    size = pictures[0].shape[:2]
    settings = effect_settings(cues.effects.values(), recipe.effect.settings)
    frames = seen_frames(pictures, cues)
    return np.array([f.edited for f in Drawing(recipe, settings, size, size).run(frames, cues)])


def red(picture):
    """Return the middle and the box of each spot, from left to right."""
    is_red = (picture[..., 0] > 200) & (picture[..., 1] < 40)
    _, _, boxes, middles = cv2.connectedComponentsWithStats(is_red.astype(np.uint8))
    order = middles[1:, 0].argsort()
    return middles[1:][order], boxes[1:][order]


def framed(picture, bars, black=3):
    return np.pad(picture, (*bars, (0, 0)), constant_values=black)


@pytest.mark.parametrize("bars", [((9, 9), (0, 0)), ((0, 0), (70, 70)), ((0, 14), (5, 21))])
def test_bars_stay_and_the_picture_is_edited_as_without_them(bars):
    alone = drawn("snow_wind", [SCENE])[0]
    assert np.array_equal(drawn("snow_wind", [framed(SCENE, bars)])[0], framed(alone, bars))


def test_the_edge_of_a_bar_is_found_in_a_small_copy_and_despite_subtitles():
    frame = framed(cv2.resize(SCENE, (1920, 802)), ((139, 139), (0, 0)), 12)
    cv2.putText(frame, "We should have left", (600, 1030), cv2.FONT_HERSHEY_PLAIN, 4, (255,) * 3, 5)
    small = cv2.resize(frame, (640, 360), interpolation=cv2.INTER_AREA)
    assert within(path_of([small]).shots[0].edges, frame.shape) == np.s_[139:941, 0:1920]


def test_a_night_sky_is_no_bar():
    skyline = 25 + 10 * np.sin(np.arange(WIDTH) / 9)
    night = SCENE * (np.arange(HEIGHT)[:, None] > skyline)[..., None]
    assert path_of([night]).shots[0].edges == WHOLE


@pytest.mark.parametrize("veil", [0, 255])
def test_effects_fade_with_the_picture(veil):
    shown = [0, 0, 0.2, 0.5, 0.8, 1, 1, 0.6, 0.3, 0, 0, 0.3, 0.6, 1, 1, 0.5, 0]
    scenes = [SCENE] * 10 + [SCENE[::-1]] * 7
    frames = [
        np.uint8(veil + f * (s - np.float32(veil))) for f, s in zip(shown, scenes, strict=True)
    ]
    assert path_of(frames).cuts == (11,)
    change = np.abs(drawn("spots", frames) - np.float32(frames)).mean((1, 2, 3))
    assert change / change[[5] * 10 + [13] * 7] == pytest.approx(shown, abs=0.04)


def test_a_clip_that_is_all_black_keeps_its_effect_in_colour():
    assert len(red(drawn("spots", [0 * SCENE] * 2)[0])[0]) == 2


def test_what_lies_in_the_scene_turns_with_it():
    edited = drawn("spots", [turned(SCENE, 2 * i, 1.3) for i in range(-3, 4)])
    for frame, degrees in ((0, -6), (3, 0), (6, 6)):
        right, down = np.diff(red(edited[frame])[0], axis=0)[0]
        assert np.degrees(np.arctan2(down, right)) == pytest.approx(degrees, abs=1)


@pytest.mark.parametrize("tone", [(1, 1, 1), (1, 0.85, 0.6)])
def test_a_monochrome_film_stays_so_unless_a_colour_is_named(tone):
    film = np.uint8(SCENE[..., :1] * np.array(tone))

    def foreign(*settings):
        edited = drawn("underwater", [film], override(RECIPE, settings))[0]
        assert np.abs(edited - np.float32(film)).mean() > 3
        return np.abs(edited - edited[..., :1] * np.array(tone)).mean()

    assert foreign() < 2
    assert foreign("effect.settings.color=#1080c0") > 8
    assert foreign("effect.tones=own") > 8
    assert foreign("effect.tones=footage", "effect.settings.color=#1080c0") < 2


def test_sepia_with_clipped_highlights_is_monochrome():
    light = np.tile(np.linspace(0, 255, 192), (108, 1))
    light[:30, ::8] = 255
    sepia = np.uint8(np.minimum(light[..., None] * (1.35, 1.2, 0.94), 255))
    assert monochrome_tones([sepia]) is not None


def test_sepia_is_known_in_spite_of_coloured_fringes():
    light = np.tile(np.linspace(20, 180, 192), (108, 1))[..., None]
    fringes = np.zeros((108, 192, 3))
    fringes[:8] = (5, 0, -5)
    fringes[8:16] = (-5, 0, 5)
    assert monochrome_tones([np.uint8(light * (1.35, 1.2, 0.94) + fringes)]) is not None
    assert monochrome_tones([np.uint8(light + fringes)]) is None


def test_effects_can_take_the_tones_of_a_film_that_has_some_colour():
    tone = np.array((1, 0.85, 0.6))
    film = np.uint8(SCENE[..., :1] * tone)
    film[:8, :16] = (200, 30, 30)
    for tones, is_toned in (("auto", False), ("footage", True)):
        edited = drawn("underwater", [film], override(RECIPE, [f"effect.tones={tones}"]))[0][8:]
        assert (np.abs(edited - edited[..., :1] * tone).mean() < 3) == is_toned


def test_a_warning_says_that_an_effect_takes_the_tones(tmp_path):
    video = make.write_video(tmp_path / "in.mp4", [SCENE[..., [0, 0, 0]]])
    for tones, count in (("auto", 1), ("own", 0), ("footage", 0)):
        asked = request(video, "effect.name=fire", f"effect.tones={tones}")
        with closing(prepare_edit(asked)) as edit:
            assert sum("monochrome" in str(each) for each in edit.warnings) == count


def test_sampling_adds_nothing_to_bars_black_frames_and_grey():
    film = framed(SCENE[..., [0, 0, 0]], ((9, 9), (0, 0)))
    sources = [0 * film, film]
    cues = cues_of(["rain"], [[1.0]] * 2, pictures=sources)

    def reddened(frames):
        return (replace(frame, edited=frame.source + np.uint8((40, 20, 0))) for frame in frames)

    frames = composited(seen_frames(sources, cues), reddened, cues, RECIPE, is_filmed=False)
    black, grey = (frame.edited for frame in frames)
    assert not black.any()
    assert np.array_equal(grey[:9], film[:9])
    assert np.ptp(grey, axis=-1).max() <= 1


def test_two_clips_get_other_bolts():
    dark, bright = (cues_of(["thunderstorm"], [[1.0]], pictures=[p]) for p in (SCENE, SCENE + 40))
    assert dark.strikes[0] != bright.strikes[0]


def request(video, *settings, **fields):
    recipe = override(RECIPE, settings)
    return EditRequest(video=video, output=video.with_name("out.mp4"), recipe=recipe, **fields)


def source_and_edit(asked):
    with closing(prepare_edit(asked)) as edit:
        source = [frame.rgb for frame in edit.sources()]
        return source[0], next(e.rgb for e in edit.run(source) if isinstance(e, FrameDone))


def test_what_a_mask_leaves_out_stays_and_the_rest_is_as_without_it(tmp_path):
    video = make.write_video(tmp_path / "in.mp4", [SCENE])
    storm = "effect.name=thunderstorm"
    logo = MaskRequest(box="100,6,16,10")
    source, edited = source_and_edit(request(video, storm, "region.invert=true", mask=logo))
    assert np.array_equal(edited[8:14, 102:114], source[8:14, 102:114])
    _, whole = source_and_edit(request(video, storm))
    assert np.abs(edited[16:] - np.float32(whole[16:])).max() <= 2


@pytest.mark.parametrize("aspect", [Fraction(64, 45), Fraction(3, 4)])
def test_round_things_are_round_in_a_player(tmp_path, aspect):
    video = make.write_video(tmp_path / "in.mp4", [SCENE], aspect=aspect)
    asked = request(video, "effect.name=spots")
    with closing(prepare_edit(asked)) as edit:
        shown = edit.info.as_shown(source_and_edit(asked)[1])
    assert shown.shape[1] == round(WIDTH * aspect)
    _, _, wide, high, _ = red(shown)[1][0]
    assert wide == pytest.approx(high, abs=2)


def test_a_long_frame_is_warned_of(tmp_path):
    video = make.write_video(tmp_path / "in.mp4", [SCENE] * 4, pts=[0, 1, 73, 74])
    with closing(prepare_edit(request(video, "effect.name=rain"))) as edit:
        (warning,) = edit.warnings
    assert "stands still for 3.0 s from 0.0 s on" in str(warning)


def test_bursts_follow_the_sound_that_drives_them(tmp_path):
    video = make.write_video(tmp_path / "in.mp4", [SCENE] * 12, fps=6)
    bang = make.write_sound(tmp_path / "bang.wav", make.clicks(2.0, (0.05,)))
    beat = make.write_sound(tmp_path / "beat.wav", make.clicks(2.0, (0.55, 1.55)))
    asked = request(video, "effect.name=explosion", sound=str(bang), driven_by=str(beat))
    with closing(prepare_edit(asked)) as edit:
        assert set(edit.passes[0].cues.onsets.tolist()) == {0, 3, 9}


@pytest.mark.parametrize("fps", [8, extra(24)])
def test_lightning_on_a_clap_is_bright_at_any_frame_rate(fps):
    claps = Sound(make.clicks(1.5, (0.1, 1.01)), make.RATE)
    recipe = override(RECIPE, ["effect.name=thunderstorm"])
    frames = np.stack([make.field()[::2, ::2]] * (fps + 3))
    edited = SoundEditor.from_pretrained()(frames, claps, recipe=recipe, frame_rate=fps)
    assert np.diff(edited.frames.mean((1, 2, 3))[fps - 2 :]).max() > 40


@pytest.mark.parametrize(
    ("name", "setting", "factor"),
    [
        ("self", "output.audio=guide", 1),
        ("self", "output.audio=mix", 1),
        ("in.mp4", "output.audio=mix", 1),
        ("self", "sound.offset=0.01", 1),
        ("self", "sound.gain=2", 2),
    ],
)
def test_the_own_sound_keeps_its_level(tmp_path, name, setting, factor):
    quiet = 0.05 * make.tone(0.5)
    video = make.write_video(tmp_path / "in.mp4", [SCENE[:32, :32]] * 3, fps=6, audio=quiet)
    sound = name if name == "self" else str(video)
    asked = request(video, "effect.name=rain", setting, sound=sound)
    list(run_edit(prepare_edit(asked)))
    before, after = (load_sound(path).samples.std() for path in (video, asked.output))
    assert after / before == pytest.approx(factor, rel=0.1)
