"""A process keeps to its share of the cores, however many the machine has."""

import os

import cv2
import numpy as np
import pytest
import torch

import media_factory as make
from soundini import SoundEditor, load_preset
from soundini.base.threads import one_thread
from soundini.config.recipe import Recipe
from soundini.media.video import Video
from soundini.rendering.drawing.draw import Drawing


@pytest.fixture(scope="module")
def pictures_are_parsed_once():
    """Run the parser every time, or these tests would compare a result with itself."""


def test_each_thread_draws_one_frame(monkeypatch):
    monkeypatch.setattr(os, "cpu_count", lambda: 64)
    taken = []
    for threads in (1, 3):
        monkeypatch.setattr(torch, "get_num_threads", lambda count=threads: count)
        taken.append(Drawing(Recipe(), {}, (540, 960), (540, 960)).bytes)
    assert taken[1] == 3 * taken[0]


def test_overlapping_limits_of_opencv_end_with_the_last():
    before = cv2.getNumThreads()
    cv2.setNumThreads(3)
    job, player = one_thread(), one_thread()
    job.__enter__()
    player.__enter__()
    job.__exit__(None, None, None)
    during = cv2.getNumThreads()
    player.__exit__(None, None, None)
    after = cv2.getNumThreads()
    cv2.setNumThreads(before)
    assert (during, after) == (1, 3)


def test_the_decoder_takes_that_share_also_while_frames_are_drawn(tmp_path, monkeypatch):
    monkeypatch.setattr(torch, "get_num_threads", lambda: 3)
    monkeypatch.setattr(os, "cpu_count", lambda: 64)
    with Video(make.write_video(tmp_path / "a.mp4", 4)) as reader, one_thread():
        frames = reader.frames()
        next(frames)
        (container,) = reader._containers
        assert container.streams.video[0].codec_context.thread_count == 3
        frames.close()


@pytest.mark.long
def test_drawn_frames_do_not_depend_on_the_number_of_threads(monkeypatch, clip, hiss):
    frames = clip.repeat(8, 1).repeat(8, 2)
    editor = SoundEditor.from_pretrained("embedded")
    recipe = load_preset("fast").replace(effect__name="rain")
    edits = []
    for threads in (1, 3):
        monkeypatch.setattr(torch, "get_num_threads", lambda count=threads: count)
        edits.append(editor(frames, hiss, recipe=recipe).frames)
    assert np.array_equal(*edits)
    assert not np.array_equal(edits[0], frames)
