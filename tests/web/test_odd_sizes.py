"""What is played on the page of videos that have an odd size."""

import av
import numpy as np
import pytest

import media_factory as make
from soundini.media.video import Video
from soundini.web.browser_copies import playable_result
from soundini.web.form import EditForm
from thinning import extra

from .conftest import ME, QUICK, overlay_of, wait

pytestmark = pytest.mark.long

LUMA = np.array([0.299, 0.587, 0.114])
"""Colours are halved in the copy; brightness is not."""
SHARES = (0.25, 0.2, 0.4, 0.6)


def read(path):
    with Video(path) as reader:
        return [(frame.time, frame.duration, frame.rgb @ LUMA) for frame in reader.frames()]


def edited(service, media, video, *settings, **fields):
    ids = {}
    for kind, path in (("video", video), ("sound", media / "fire.wav")):
        with path.open("rb") as stream:
            ids[kind] = service.uploads.add(ME, kind, stream, path.name).id
    form = EditForm(**ids, box=SHARES, settings=(*QUICK, *settings), **fields)
    job_id = service.submit(ME, form)
    assert wait(service, ME, job_id).state == "done"
    return job_id, form


@pytest.mark.parametrize("size", [extra((65, 97)), (64, 97), (65, 96)])
def test_odd_sizes_are_kept_on_request_and_even_copies_are_shown(service, media, tmp_path, size):
    video = make.write_video(
        tmp_path / "odd.mp4", 3, size=size, audio=make.tone(1.0), pixel_format="yuv444p"
    )
    job_id, form = edited(service, media, video, "output.pixel_format=source")
    result = service.result(ME, job_id)
    assert Video(result.source).info.pixel_format == "yuv420p"
    assert playable_result(result.source) == result.source
    for film, view in ((result.video, playable_result(result.video)), (video, result.source)):
        kept, shown = Video(film).info, Video(view).info
        assert (kept.height, kept.width) == size
        assert (shown.height, shown.width) == tuple(side + side % 2 for side in size)
        assert shown.pixel_format == "yuv420p"
        assert shown.has_audio
        assert shown.sample_aspect_ratio == kept.sample_aspect_ratio
        inner = slice(size[0]), slice(size[1])
        pairs = zip(read(film), read(view), strict=True)
        for (*times, kept_luma), (*shown_times, luma) in pairs:
            assert times == shown_times
            assert np.abs(kept_luma - luma[inner]).mean() < 3
            assert np.abs(luma[size[0] - 1] - luma[-1]).mean() < 4
            assert np.abs(luma[:, size[1] - 1] - luma[:, -1]).mean() < 4

    film = overlay_of(service, form)
    assert Video(film).info.pixel_format == "yuv420p"


def test_even_sizes_are_shown_as_they_are(service, media):
    job_id, _ = edited(service, media, media / "clip.mp4", scope="frame")
    result = service.result(ME, job_id)
    assert playable_result(result.video) == result.video
    assert list(result.video.parent.glob("*view*")) == []


def test_a_lossless_result_is_shown_in_a_profile_that_phones_play(service, media):
    job_id, _ = edited(service, media, media / "clip.mp4", "output.crf=0", scope="frame")
    with av.open(playable_result(service.result(ME, job_id).video)) as container:
        assert container.streams.video[0].profile == "High"


def test_a_copy_grows_frame_by_frame(tmp_path, monkeypatch):
    from soundini.web import browser_copies

    video = make.write_video(tmp_path / "odd.mp4", 12, size=(65, 97), pixel_format="yuv444p")
    held, most = 0, 0

    class Counted(Video):
        def frames(self, *arguments):
            nonlocal held, most
            for frame in super().frames(*arguments):
                held += 1
                most = max(most, held)
                yield frame

    class Wrote(browser_copies.VideoWriter):
        def write(self, *arguments):
            nonlocal held
            super().write(*arguments)
            held -= 1

    monkeypatch.setattr(browser_copies, "Video", Counted)
    monkeypatch.setattr(browser_copies, "VideoWriter", Wrote)
    browser_copies.write_playable_result(video)
    assert most == 1
    with av.open(str(playable_result(video))) as container:
        assert sum(1 for _ in container.decode(video=0)) == 12
