from dataclasses import replace

import numpy as np
import open_clip
import pytest
import torch
from PIL import Image

import media_factory as make
from paper_factory import CLIP
from soundini.base.generators import finish
from soundini.errors import MediaError
from soundini.models.checkpoints.files import random_tensors
from soundini.models.checkpoints.formats import clip_format
from soundini.models.joint.paper import ClipTowers
from soundini_lab.loop import ONE_PROCESS
from soundini_lab.sound_encoder import VggSoundClip, clip_image, embed_targets, middle_frame


def towers(seed=0):
    return ClipTowers(dict(random_tensors(clip_format("clip", CLIP).layout(), seed)))


@pytest.fixture(scope="module")
def clip():
    return towers()


def write_clip(folder, name, colour=(200, 40, 20), label="fire", **options):
    frames = [np.full((48, 64, 3), colour, np.uint8)] * 6
    options = {"audio": make.tone(0.25)} | options
    path = make.write_video(folder / f"{name}_000001.mp4", frames, **options)
    return VggSoundClip(name, 1, label, path, path)


@pytest.fixture
def clips(tmp_path):
    return [write_clip(tmp_path, "a"), write_clip(tmp_path, "b", (10, 60, 220), "sea")]


@pytest.fixture
def embed(clip, tmp_path, monkeypatch):
    """Embed clips with one cache. Return the targets, the number of frames that CLIP saw, and the lines for the user."""
    embed_images = clip.embed_images

    def call(clips):
        events, seen = [], []
        monkeypatch.setattr(clip, "embed_images", lambda x: seen.append(x) or embed_images(x))
        targets = finish(
            embed_targets(clips, clip, tmp_path / "cache", ONE_PROCESS, 2), events.append
        )
        return targets, len(seen), [event for event in events if isinstance(event, str)]

    return call


def test_embeddings_are_clips_and_are_computed_once(clip, clips, embed):
    assert embed(clips)[1:] == (2, [])
    targets, seen, _ = embed(clips[::-1])
    assert ([each.youtube_id for each in targets.clips], seen) == (["b", "a"], 0)
    images = [clip_image(middle_frame(f.video), clip.image_size) for f in clips[::-1]]
    image, text = clip.embed_images(torch.stack(images)), clip.embed_text(["sea", "fire"])
    torch.testing.assert_close(targets.image, image)
    torch.testing.assert_close(targets.text, text)
    assert not torch.allclose(image[0], image[1], atol=1e-3)


def test_a_new_label_a_new_file_and_a_damaged_cache_are_noticed(clips, embed, tmp_path):
    old, _, _ = embed(clips)
    stored = next((tmp_path / "cache").iterdir())
    stored.write_bytes(stored.read_bytes()[:-8])
    relabelled, seen, _ = embed([replace(clips[0], label="an explosion"), clips[1]])
    assert seen == 1
    assert not torch.equal(relabelled.text[0], old.text[0])
    new, seen, _ = embed([write_clip(tmp_path, "a", (0, 255, 0), audio=make.tone(0.5)), clips[1]])
    assert seen == 1
    assert not torch.equal(new.image[0], old.image[0])


def test_clips_that_cannot_be_used_are_told_apart(clips, embed, tmp_path):
    silent = write_clip(tmp_path, "c", audio=np.zeros((1, 12_000), np.float32))
    mute = write_clip(tmp_path, "d", audio=None)
    cut = write_clip(tmp_path, "e")
    whole = cut.video.read_bytes()
    cut.video.write_bytes(whole[: len(whole) // 2])
    everything = [*clips, silent, mute, cut]
    targets, _, (line,) = embed(everything)
    assert len(targets.clips) == len(targets.image) == len(targets.text) == 2
    assert "3 damaged (c_000001, d_000001, e_000001" in line
    for unusable, word in ((silent, "silent"), (mute, "sound"), (cut, "incomplete")):
        with pytest.raises(MediaError, match=f"none of 1 clips can be used; the first: .*{word}"):
            embed([unusable])
    cut.video.write_bytes(whole)  # downloaded again
    assert len(embed(everything)[0].clips) == 3


@pytest.mark.parametrize("size", [(60, 90), (90, 60), (20, 20)])
def test_pictures_are_prepared_as_clips_authors_do(size):
    rgb = make.texture(*size)
    theirs = open_clip.transform.image_transform(
        32, is_train=False, mean=(0.5,) * 3, std=(0.5,) * 3
    )(Image.fromarray(rgb))
    ours = clip_image(rgb, 32)
    assert (ours - theirs).abs().max() < 0.03
    assert (ours - theirs).abs().mean() < 0.005


def test_the_middle_frame_is_in_the_middle(tmp_path):
    frames = [np.full((48, 64, 3), 20 * i, np.uint8) for i in range(9)]
    path = make.write_video(tmp_path / "ramp.mp4", frames)
    assert abs(int(middle_frame(path).mean()) - 80) < 5
