"""An edit of a long clip analyses only the frames near its sounds, and copies the others."""

import tracemalloc
from contextlib import closing
from pathlib import Path

import av
import numpy as np
import pytest

import media_factory as make
import strange_media as strange
from soundini import MaskError, MediaError, load_preset, load_sound
from soundini.base.generators import finish
from soundini.editing.files import prepare_edit, run_edit
from soundini.editing.inputs import Reading
from soundini.editing.jobs.job import Job
from soundini.editing.reach import Reach
from soundini.editing.request.edit import AddedSound, EditRequest, MaskRequest
from soundini.events import FrameDone, MasksReady, StepDone
from soundini.main import main
from soundini.media import sound as sound_module
from soundini.media.synthetic.sounds import shower, write_wav
from soundini.media.video import Video
from soundini.scene.masks import clip as clip_module

RAIN = load_preset("fast").replace(effect__name="rain", mattes="quick")


@pytest.fixture(autouse=True)
def rain(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    write_wav(Path("rain.wav"), shower(2.0))


def clip(seconds, name="a.mp4", **options):
    """A still scene at one frame a second."""
    return make.write_video(Path(name), [make.texture(36, 64)] * seconds, fps=1, **options)


def request_of(video, sound="rain.wav", mask=None, start=None, **settings):
    recipe, mask = RAIN.replace(**settings), mask or MaskRequest()
    return EditRequest(
        video=video, output=Path("out.mp4"), sound=sound, recipe=recipe, mask=mask, start=start
    )


@pytest.mark.parametrize(
    ("options", "frames"),
    [
        ({"sound__during": "50s-52s"}, range(46, 56)),
        ({"sound__during": "50s-52s", "start": "48s"}, range(48, 56)),
        ({"sound__during": "20s-22s,50s-"}, range(16, 100)),
        ({"sound__at": "50s"}, range(45, 63)),
        ({}, range(13)),
        ({"sound__loop": True}, range(100)),
        ({"sound__envelope": "off"}, range(100)),
        ({"sound__during": "200s-202s"}, range(100)),
        ({"sound__during": "50s-52s", "region__track": True}, range(46, 56)),
        ({"sound__during": "50s-52s", "effect__place": "0.5,0.5@80s"}, range(46, 84)),
        ({"sound__during": "50s-52s", "mask": MaskRequest(object="0.5,0.5")}, range(46, 56)),
        ({"sound__during": "50s-52s", "mask": MaskRequest(object="0.5,0.5@50s")}, range(46, 56)),
    ],
)
def test_the_reach_holds_all_that_the_edit_refers_to(options, frames):
    with Video(clip(100)) as video:
        (reach,) = Reach.of(request_of(video.info.path, **options), video)
    assert reach.frames == frames


def frames_of(edit):
    with closing(edit):
        events = edit.run(frame.rgb for frame in edit.sources())
        return np.array([event.rgb for event in events if isinstance(event, FrameDone)])


def far_apart(video, **settings):
    """Rain at both ends of a clip, and snow with the same sound in its middle."""
    snow = RAIN.replace(effect__name="snow", sound__during="70s-72s")
    request = request_of(video, sound__during="2s-4s,140s-142s", **settings)
    return request.model_copy(update={"also": (AddedSound(sound="rain.wav", recipe=snow),)})


@pytest.mark.long
def test_sounds_far_apart_give_the_picture_of_one_reach_without_the_frames_between():
    request = far_apart(clip(150, options={"crf": "0"}))  # noise would move the camera
    edit, whole = (prepare_edit(request, reading=Reading(reads_all=x)) for x in (False, True))
    reaches = [(x.number, x.footage.frames) for x in edit.passes]
    assert reaches == [(0, range(8)), (1, range(66, 76)), (0, range(136, 146))]
    assert not any("outside" in warning for warning in edit.warnings)
    difference = np.abs(frames_of(edit).astype(int) - frames_of(whole)).max()
    assert difference <= 2  # the loudness is measured on another grid


@pytest.mark.long
@pytest.mark.parametrize("has_sound", [True, False])
def test_sounds_far_apart_are_seen_and_heard_at_their_times(has_sound):
    source = clip(150, audio=make.tone(150.0, 200, level=0.01) if has_sound else None)
    with (
        closing(prepare_edit(far_apart(source, output__crf=0))) as edit,
        Job.create(edit, Path("job")) as job,
    ):
        list(job.run(finish(job.preparing())))
    with Video(source) as before, Video("out.mp4") as after:
        pairs = zip(before.frames(), after.frames(), strict=True)
        seen = [b.time for a, b in pairs if not np.array_equal(a.rgb, b.rgb)]
    sound = load_sound("out.mp4")
    levels = np.std(np.split(sound.samples[0, : 150 * sound.sample_rate], 150), 1)
    assert seen == np.flatnonzero(levels > 0.02).tolist() == [2, 3, 70, 71, 140, 141]


@pytest.mark.long
@pytest.mark.parametrize(
    "options",
    [
        {"sound__at": "2s"},
        {"mask": MaskRequest(paths=("mask.mp4",))},
    ],
    ids=["silent", "without a mask"],
)
def test_a_reach_in_which_nothing_can_show_is_no_error(options):
    half = np.uint8(255 * (np.indices((36, 64, 3))[0] < 18))
    make.write_video(Path("mask.mp4"), [half] * 30 + [0 * half] * 50, fps=1)
    with closing(
        prepare_edit(request_of(clip(80), sound__during="2s-4s,70s-72s", **options))
    ) as edit:
        assert sum(x.edited_frames for x in edit.passes) == 2


@pytest.mark.long
@pytest.mark.parametrize("has_cut", [False, True])
@pytest.mark.parametrize(
    "mask", [MaskRequest(box="8,14,20,20"), MaskRequest(object="8,14,20,20")], ids=["box", "mark"]
)
def test_what_is_marked_at_the_start_is_followed_to_a_far_reach(monkeypatch, mask, has_cut):
    monkeypatch.setattr(clip_module, "_BLOCK_FRAMES", 10)
    monkeypatch.setattr(clip_module, "_OVERLAP_FRAMES", 8)
    frames = [make.texture(54, 96, int(has_cut and n >= 20)) // 2 for n in range(50)]
    for n, frame in enumerate(frames):
        frame[14:34, 8 + n : 28 + n] = make.texture(20, 20, 5) // 4 + np.uint8([190, 0, 0])
    video = make.write_video(Path("a.mp4"), frames, fps=1)
    request = request_of(video, mask=mask, sound__during="44s-46s", region__track=bool(mask.box))
    if has_cut:
        with pytest.raises(MaskError, match="not seen from frame 40 on"):
            prepare_edit(request)
        return
    edit, whole = (prepare_edit(request, reading=Reading(reads_all=x)) for x in (False, True))
    assert edit.analysed == 10
    assert edit.passes[0].region.bounds[4].x == pytest.approx(52, abs=4)
    assert edit.warnings == whole.warnings
    assert np.array_equal(edit.passes[0].region.masks[4], whole.passes[0].region.masks[44])
    edit.close()
    whole.close()


@pytest.mark.long
@pytest.mark.parametrize("has_sound", [True, False])
def test_the_output_has_all_frames_and_the_sound_in_its_place(has_sound):
    source = clip(45, audio=make.tone(45.0, 200, level=0.01) if has_sound else None)
    request = request_of(source, start="5s", sound__during="30s-32s", output__crf=0)
    events = list(run_edit(prepare_edit(request)))
    assert isinstance(events[0], MasksReady)
    assert events[0].frames == events[-2].frames == 40
    assert [event.index for event in events if isinstance(event, FrameDone)] == [*range(40)]
    with Video(source) as before, Video("out.mp4") as after:
        pairs = zip(before.frames(5), after.frames(), strict=True)
        assert [b.time for a, b in pairs if not np.array_equal(a.rgb, b.rgb)] == [25, 26]
    sound = load_sound("out.mp4")
    assert sound.duration == pytest.approx(40, abs=0.05)
    levels = [x.std() for x in np.array_split(sound.samples[0, : 40 * sound.sample_rate], 40)]
    assert np.flatnonzero(np.array(levels) > 0.02).tolist() == [25, 26]
    assert (min(levels) > 0.005) == has_sound


@pytest.mark.long
def test_the_videos_own_sound_is_changed_only_during_its_span():
    source = clip(45, audio=make.tone(45.0, 200, level=0.2))
    list(
        run_edit(
            prepare_edit(request_of(source, "self", sound__during="20s-23s", sound__volume=0.1))
        )
    )
    levels = [x.std() for x in np.array_split(load_sound("out.mp4").samples[0], 45)]
    assert levels[21] < 0.02
    assert min(levels[:19] + levels[24:]) > 0.13


@pytest.mark.long
def test_memory_follows_the_edit_and_not_the_clip():
    def peak(seconds):
        request = request_of(clip(seconds, f"{seconds}.mp4"), sound__during="4s-6s")
        tracemalloc.start()
        try:
            prepare_edit(request).close()
            return tracemalloc.get_traced_memory()[1]
        finally:
            tracemalloc.stop()

    peak(11)  # loads the models
    assert peak(600) < 1.3 * peak(10)


@pytest.mark.long
@pytest.mark.parametrize("settings", [{"sound__during": "1s-2s,3s-4s"}, {"sound__loop": True}])
def test_only_the_played_part_of_a_long_recording_is_loaded(monkeypatch, settings):
    make.write_sound(Path("long.wav"), make.tone(25.0), 4000)
    monkeypatch.setenv("SOUNDINI_MAX_SOUND_SECONDS", "200")
    with closing(prepare_edit(request_of(clip(5), "long.wav", **settings))) as edit:
        assert edit.passes[0].edited_frames


def test_a_recording_whose_level_is_known_is_read_only_as_far_as_needed(monkeypatch):
    measured = load_sound("rain.wav", start=0.2, end=0.5)
    decode, ends = sound_module.decode, []
    monkeypatch.setattr(
        sound_module, "decode", lambda *args: (ends.append(x.end) or x for x in decode(*args))
    )
    again = load_sound("rain.wav", start=0.2, end=0.5, level=measured.stretch.level)
    assert np.array_equal(again.samples, measured.samples)
    assert again.stretch == measured.stretch
    assert max(ends) < 1


@pytest.mark.long
def test_the_warning_of_a_short_sound_counts_the_whole_output():
    with closing(prepare_edit(request_of(clip(100), sound__at="50s"))) as edit:
        assert any("after 52.0 s of 100.0 s" in warning for warning in edit.warnings)


@pytest.mark.long
@pytest.mark.parametrize("reads_all", [True, False])
def test_a_job_resumes_with_the_frames_that_it_began_with(tmp_path, reads_all):
    request = request_of(tmp_path / clip(45), sound__during="20s-22s")
    with (
        closing(prepare_edit(request, reading=Reading(reads_all=reads_all))) as edit,
        Job.create(edit, tmp_path / "job") as job,
        closing(finish(job.preparing())) as resumed,
    ):
        assert resumed.analysed == edit.analysed == (45 if reads_all else 10)
        assert len(resumed.frames) == 45


@pytest.mark.long
def test_a_job_that_began_with_other_reaches_starts_again(tmp_path):
    request = request_of(tmp_path / clip(45), sound__during="20s-22s")
    with closing(prepare_edit(request)) as edit, Job.create(edit, tmp_path / "job") as job:
        job.update(frames=26)
        with closing(finish(job.preparing())) as resumed:
            assert any("started again" in note for note in resumed.notes)
        assert job.record.frames == 10


@pytest.mark.parametrize("more", [["-o", "out.mp4"], ["-o", "out.mp4", "--dry-run"]])
def test_a_part_that_is_too_long_is_refused_before_any_work(monkeypatch, capsys, more):
    monkeypatch.setenv("SOUNDINI_MAX_SOUND_SECONDS", "50")
    video = clip(100)
    monkeypatch.setattr(Video, "frames", None)
    assert main(["edit", str(video), "-s", "rain.wav", "--preset", "fast", *more]) == 2
    assert "choose a shorter one with --start and --end" in capsys.readouterr().err
    with pytest.raises(MediaError, match="more than the limit of 50 seconds"):
        prepare_edit(request_of(video))


@pytest.mark.long
@pytest.mark.parametrize("name", ["lost.ts", "remuxed.mp4"])
def test_a_lost_packet_is_concealed_and_its_time_is_named(name):
    data = make.write_video(Path("a.ts"), 24, fps=12, options={"crf": "12", "bf": "0"}).read_bytes()
    packets = [data[at : at + 188] for at in range(0, len(data), 188)]
    inner = [n for n, packet in enumerate(packets) if packet[1:3] == b"\1\0"]
    del packets[inner[len(inner) * 8 // 10]]
    Path("lost.ts").write_bytes(b"".join(packets))
    strange.copy_packets(Path("remuxed.mp4"), Path("lost.ts"))
    *_, done = run_edit(prepare_edit(request_of(Path(name), sound__during="0s-0.2s")))
    assert any("is damaged at " in warning for warning in done.warnings)
    assert len(Video("out.mp4")) == 24


@pytest.mark.long
def test_the_web_apps_copy_of_the_source_and_its_progress_cover_the_whole_part(tmp_path):
    from soundini.web.job_runner import SOURCE, _with_source

    edit = prepare_edit(request_of(clip(45), sound__during="20s-22s"))
    steps = [x for x in _with_source(edit, run_edit(edit), tmp_path) if isinstance(x, StepDone)]
    assert steps[-1].step == steps[-1].total == len(Video(tmp_path / SOURCE)) == 45


@pytest.mark.long
def test_a_damaged_mask_is_refused_and_not_guessed():
    frames = [np.where(x > 128, 255, 0).astype(np.uint8) for x in make.moving_frames(12)]
    data = bytearray(make.write_video(Path("mask.mp4"), frames, options={"g": "1"}).read_bytes())
    with av.open("mask.mp4") as container:
        at = [packet.pos for packet in container.demux()][6]
    data[at : at + 4] = b"\xff" * 4
    Path("mask.mp4").write_bytes(data)
    video = make.write_video(Path("a.mp4"), 12)
    with pytest.raises(MediaError, match=r"mask\.mp4: decoding failed at frame"):
        prepare_edit(request_of(video, mask=MaskRequest(paths=("mask.mp4",))))
