"""An edit of a long clip analyses only the frames near its sounds, and copies the others."""

import tracemalloc
from contextlib import closing
from pathlib import Path

import av
import numpy as np
import pytest

import media_factory as make
import strange_media as strange
from soundini import MediaError, load_preset, load_sound
from soundini.base.generators import finish
from soundini.editing.files import prepare_edit, run_edit
from soundini.editing.inputs import Reading
from soundini.editing.jobs.job import Job
from soundini.editing.reach import Reach
from soundini.editing.request.edit import EditRequest, MaskRequest
from soundini.events import FrameDone, MasksReady, StepDone
from soundini.main import main
from soundini.media import sound as sound_module
from soundini.media.synthetic.sounds import shower, write_wav
from soundini.media.video import Video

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
        ({"sound__during": "50s-52s", "region__track": True}, range(100)),
        ({"sound__during": "50s-52s", "effect__place": "0.5,0.5@80s"}, range(46, 84)),
        ({"sound__during": "50s-52s", "mask": MaskRequest(object="0.5,0.5")}, range(56)),
        ({"sound__during": "50s-52s", "mask": MaskRequest(object="0.5,0.5@50s")}, range(46, 56)),
    ],
)
def test_the_reach_holds_all_that_the_edit_refers_to(options, frames):
    with Video(clip(100)) as video:
        assert Reach.of(request_of(video.info.path, **options), video).frames == frames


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
        assert resumed.frames == edit.frames
        assert len(resumed.written.frames) == 45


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
