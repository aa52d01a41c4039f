import shutil
import subprocess
import sys
from importlib import resources

import cv2
import numpy as np
import pytest
from numpy.testing import assert_allclose

from soundini.demo.sounds import bubbles, crackle
from soundini.errors import ModelError
from soundini.hearing.listener import NO_EFFECT, NetworkListener, embedded_listener
from soundini.hearing.mel import log_mel
from soundini.media.sound import resample

FILES = ("prototypes.safetensors", "sound_network.safetensors", "sound_head.safetensors")


def hiss(samples):
    return np.random.default_rng(0).uniform(-0.5, 0.5, samples).astype(np.float32)


@pytest.mark.parametrize("samples", [0, 1, 300, 5000, 100_000])
def test_any_sound_has_probabilities_at_any_time(samples):
    listener = embedded_listener()
    assert NO_EFFECT in listener.classes
    for waveform in (hiss(samples), np.zeros(samples)):
        shares = listener(waveform, np.array([-1.0, 0.0, 1.0, 60.0]))
        assert shares.shape == (4, len(listener.classes))
        assert_allclose(shares.sum(1), 1, atol=1e-5)
    assert listener(hiss(samples), np.empty(0)).shape == (0, len(listener.classes))


def test_a_change_of_class_is_heard_within_half_a_second():
    listener = embedded_listener()
    sounds = [resample(make(5.0), listener.sample_rate).samples[0] for make in (crackle, bubbles)]
    times = np.arange(0.1, 10, 0.05)
    names = np.array(listener.classes)[listener(np.concatenate(sounds), times).argmax(1)]
    assert set(names[times < 4.5]) == {"fire"}
    assert set(names[times > 5.5]) == {"underwater"}


def test_a_long_sound_is_processed_in_parts_that_fit_together():
    listener = embedded_listener()
    power = np.random.default_rng(0).random((96, 2096), np.float32)
    whole = listener.network(log_mel(power).T)
    assert_allclose(listener.listen(power).features, whole, atol=1e-5, rtol=1e-4)


def test_the_number_of_opencv_threads_changes_no_bit():
    before = cv2.getNumThreads()
    results = []
    try:
        for threads in (1, 2, 5):
            cv2.setNumThreads(threads)
            results.append(embedded_listener()(hiss(200_000), np.arange(5.0)).tobytes())
    finally:
        cv2.setNumThreads(before)
    assert len(set(results)) == 1


@pytest.mark.parametrize("name", FILES)
@pytest.mark.parametrize("kept_bytes", [None, 0, 100, -100])
def test_a_missing_or_truncated_file_is_named_in_one_line(tmp_path, name, kept_bytes):
    for each in FILES:
        shutil.copy(resources.files("soundini.packs") / "embedded" / "joint" / each, tmp_path)
    path = tmp_path / name
    if kept_bytes is None:
        path.unlink()
    else:
        path.write_bytes(path.read_bytes()[:kept_bytes])
    with pytest.raises(ModelError, match=name) as caught:
        NetworkListener.load(tmp_path)
    assert "\n" not in str(caught.value)


def test_hearing_and_parsing_load_without_torch_and_print_nothing():
    code = """
import sys
from soundini.hearing.listener import embedded_listener
from soundini.parsing.parser import embedded_parser
embedded_listener()
embedded_parser()
assert "torch" not in sys.modules
"""
    ended = subprocess.run([sys.executable, "-c", code], capture_output=True, text=True)
    assert (ended.returncode, ended.stdout, ended.stderr) == (0, "", "")
