"""What a text chooses to draw. tests/weights/test_real_networks.py does it with CLIP itself."""

import zlib
from contextlib import closing

import numpy as np
import pytest
import torch
import torch.nn.functional as F

import media_factory as make
from soundini import load_preset
from soundini.editing.files import prepare_edit
from soundini.editing.request.edit import EditRequest, recipe_of_next_sound
from soundini.sound.track.names import described_kind


class SharedWords:
    """A space in which texts are alike if they share words."""

    image_size = 64

    def embed_images(self, images):
        raise AssertionError("drawing compares no pictures")

    def embed_text(self, texts):
        return F.normalize(torch.stack([sum(map(self.embed_word, set(t.split()))) for t in texts]))

    def embed_word(self, word):
        return torch.randn(512, generator=torch.Generator().manual_seed(zlib.crc32(word.encode())))


@pytest.fixture
def prepared(tmp_path, monkeypatch):
    """Prepare an edit of a clip by a crackling, with the given text and settings."""
    monkeypatch.setattr("soundini.models.packs.pack.clip_file", lambda: None)
    monkeypatch.setattr("soundini.models.packs.pack.load_clip", lambda _: SharedWords())
    noise = np.random.default_rng(0).uniform(-0.6, 0.6, (1, 24_000)).astype(np.float32)
    video = make.write_video(tmp_path / "in.mp4", 3)
    sound = make.write_sound(tmp_path / "rain.wav", noise)

    def prepare(text, **settings):
        recipe = load_preset("fast").replace(method="drawn", guidance__text=text, **settings)
        request = EditRequest(
            video=video, sound=str(sound), output=tmp_path / "out.mp4", recipe=recipe
        )
        return closing(prepare_edit(request))

    return prepare


@pytest.mark.parametrize(
    ("text", "kind"),
    [("burning flames", "fire"), ("snow and wind", "snow_wind"), ("purple elephants", "")],
)
def test_a_text_describes_the_kind_whose_words_it_is_like(text, kind):
    assert described_kind(text, SharedWords().embed_text) == kind


def drawn(edit):
    """The effect with the largest share."""
    return next(iter(edit.track.mean_chosen))


def test_the_text_chooses_what_is_drawn(prepared):
    with prepared("burning flames") as edit:
        assert drawn(edit) == "fire"
        assert not edit.surprises


def test_a_kind_that_the_user_names_counts_more(prepared):
    with prepared("burning flames", sound__heard_as="sea") as edit:
        assert drawn(edit) == "sea"


def test_a_text_without_weight_changes_nothing(prepared):
    with prepared("burning flames", guidance__lambda_text=0.0) as edit, prepared("") as plain:
        assert np.array_equal(edit.passes[0].cues.shares, plain.passes[0].cues.shares)
        assert edit.surprises == plain.surprises


def test_a_text_of_something_else_leaves_the_choice_to_the_sound_and_says_so(prepared):
    with prepared("purple elephants") as edit, prepared("") as plain:
        assert np.array_equal(edit.passes[0].cues.shares, plain.passes[0].cues.shares)
        assert "the text describes no effect that can be drawn" in str(edit.surprises[-2])


def test_the_text_of_the_first_sound_does_not_choose_the_effect_of_the_next():
    recipe = load_preset("fast").replace(guidance__text="burning flames")
    assert recipe_of_next_sound(recipe).guidance.text == ""
