import numpy as np
import pytest

from cue_factory import track_of
from soundini.config.sound import SoundConfig
from soundini.media.sound import Sound
from soundini.models.packs.debug import debug_pack
from soundini.sampling.pipeline.targets import embed_track
from soundini.sound.track.timeline import plays_of


def heard(sound, times, seconds, config):
    return track_of(sound, times, seconds, config, debug_pack().listener)


def test_a_short_clip_hears_what_a_long_one_hears_at_the_same_moment():
    """A window reaches past the ends of the video into what the sound has there."""
    noise = np.random.default_rng(0).standard_normal((1, 6 * 44_100)).astype(np.float32)
    sound = Sound(noise * np.linspace(0.1, 1, noise.shape[1], dtype=np.float32), 44_100)
    long = heard(sound, [3.05], 6.0, SoundConfig())
    short = heard(sound, [0.05], 0.1, SoundConfig(offset=-3.0))
    alone = Sound(sound.samples[:, 3 * 44_100 : int(3.1 * 44_100)], 44_100)
    cut = heard(alone, [0.05], 0.1, SoundConfig())
    apart = [
        np.linalg.norm(track.predicted_effects.shares - long.predicted_effects.shares)
        for track in (short, cut)
    ]
    assert apart[0] < 0.3 * apart[1], apart
    assert short.sound.duration == pytest.approx(0.1)


@pytest.mark.parametrize("offset", [0.0, 3.0])
def test_silence_around_a_short_sound_does_not_change_what_is_heard(offset):
    alone = heard(noise(2.0), [1.0], 2.0, SoundConfig())
    within = heard(noise(2.0), [offset + 1.0], 9.0, SoundConfig(offset=offset))
    assert np.allclose(within.predicted_effects.shares, alone.predicted_effects.shares, atol=1e-3)


def noise(seconds):
    samples = np.random.default_rng(0).normal(0, 0.2, (1, int(44_100 * seconds)))
    return Sound(samples.astype(np.float32), 44_100)


def laid(times, duration, **settings):
    return heard(noise(4.0), times, duration, SoundConfig(**settings))


def likeliest(classes):
    return [classes.names[column] for column in classes.shares.argmax(1)]


def test_what_the_user_says_replaces_what_is_heard_and_nothing_else():
    as_heard, said = (laid([1.0, 2.0], 4.0, heard_as=text) for text in ("", "one"))
    np.testing.assert_array_equal(said.predicted_effects.shares, as_heard.predicted_effects.shares)
    np.testing.assert_array_equal(said.strength, as_heard.strength)
    np.testing.assert_array_equal(said.sound.samples, as_heard.sound.samples)
    assert (said.is_labelled, as_heard.is_labelled) == (True, False)
    assert likeliest(said.chosen_effects) == ["one", "one"]
    joint = debug_pack().joint
    targets = embed_track(said, joint)
    assert (targets @ joint.prototypes["one"] > 0.95).all()


def test_a_timeline_is_in_seconds_of_the_sound_wherever_that_is_laid():
    text = "0s:one,2s:two"
    plain = laid([1.0, 2.0, 3.0], 4.0, heard_as=text)
    assert likeliest(plain.chosen_effects)[::2] == ["one", "two"]
    assert plain.chosen_effects[[1]].mean["one"] == pytest.approx(0.5, abs=1e-3)
    late = laid([2.0, 4.0], 5.0, heard_as=text, offset=1.0)
    assert likeliest(late.chosen_effects) == ["one", "two"]
    looped = laid([3.0, 5.0, 7.0], 8.0, heard_as=text, loop=True)
    assert likeliest(looped.chosen_effects) == ["two", "one", "two"]


def test_the_end_of_a_repeated_sound_does_not_echo_into_its_beginning():
    samples = np.random.default_rng(0).uniform(-1, 1, (1, 44_100)).astype(np.float32)
    samples[:, :8820] = 0
    config = SoundConfig(loop=True, offset=1.0, during="1s-4s")
    first, bang, second = heard(Sound(samples, 44_100), [1.02, 1.5, 2.02], 4.0, config).strength
    assert first == 0
    assert min(bang, second) > 0.5


def test_a_sound_that_is_long_enough_is_not_repeated(hiss):
    times = [(i + 0.5) / 10 for i in range(5)]
    tracks = [heard(hiss, times, 0.5, SoundConfig(loop=loop)) for loop in (False, True)]
    assert np.array_equal(tracks[0].predicted_effects.shares, tracks[1].predicted_effects.shares)
    assert np.array_equal(tracks[0].strength, tracks[1].strength)


@pytest.mark.parametrize(
    ("settings", "own", "start"),
    [
        ({}, False, 10),
        ({"offset": -2}, False, 8),
        ({}, True, 0),
        ({"begin": "3s"}, True, 3),
        ({"at": "48", "offset": 1}, False, 3),
        ({"at": "0:05"}, True, 5),
        ({"loudest_at": "5s"}, False, 3.5),
    ],
)
def test_a_sound_starts_with_the_part_unless_it_is_placed_or_the_videos_own(settings, own, start):
    config = SoundConfig(**settings)
    assert plays_of(config, 10.0, lambda frame: frame / 24, lambda: 1.5, own=own) == [
        (start, np.inf)
    ]
