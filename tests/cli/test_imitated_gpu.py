"""Whole edits on an imitated GPU: no tensors of different devices meet, and the result is that of the CPU."""

import json
import subprocess
import sys
from pathlib import Path

import numpy as np
import pytest

import imitated_gpu
import media_factory as make
import paper_factory
from soundini.media.synthetic import START, demo_clip
from soundini.media.video import Video
from soundini.models.store import OBJECTS, converted_file
from thinning import extra

pytestmark = pytest.mark.long

RUNNER = """
import contextlib, json, sys, traceback, imitated_gpu
imitated_gpu.install()
for line in sys.stdin:
    try:
        with contextlib.redirect_stdout(sys.stderr):
            exec(json.loads(line), {})
        print("passed", flush=True)
    except Exception:
        traceback.print_exc()
        print("failed", flush=True)
"""
MISTAKES = """
import pytest, torch
there = torch.ones(2).to("gpu")
assert (2 * there).tolist() == [2, 2]
with pytest.raises(RuntimeError, match="two devices"):
    there + torch.ones(2)
with pytest.raises(TypeError, match="cannot become an array"):
    there.numpy()
with pytest.raises(TypeError, match="float64"):
    there.double()
with pytest.raises(RuntimeError, match="sizes that divide"):
    torch.nn.functional.adaptive_avg_pool2d(torch.ones(1, 1, 5, 5).to("gpu"), 3)
"""
OWN_NETWORKS = """
import numpy as np, torch
from soundini import SoundEditor, SoundiniPipeline, load_preset
from soundini.media.synthetic.sounds import crackle
from soundini.sampling.packs import with_encoder_object

class Encoder(torch.nn.Linear):
    dim, image_size, sample_rate, window_seconds = 3, 32, 16_000, 0.5
    def embed_images(self, images):
        return torch.nn.functional.normalize(images.mean((2, 3)))
    def embed_sound(self, waveform, times, window_seconds=None):
        return torch.nn.functional.normalize(self(waveform[:4] + times.float()[:, None]))

video, mask, sound = np.full((2, 32, 32, 3), 99, np.uint8), np.tri(32), crackle(1.0)
pipe = SoundiniPipeline.from_pretrained("paper-small").to("gpu")
pipe.config = pipe.config.replace(size=32, views__views=2)
assert pipe.pack.device.type != "cpu"
assert (pipe(video, sound.samples, mask, sample_rate=44100, fps=5, num_inference_steps=1).frames != 99).any()
recipe = load_preset("paper-small").replace(sampling__steps=2, region__size=32, guidance__augment__views=2)
editor = SoundEditor(with_encoder_object(pipe.pack, Encoder(4, 3)))
assert editor(video, sound, mask=mask, recipe=recipe).losses["sound"] > 0
own = SoundiniPipeline(with_encoder_object(pipe.pack, Encoder(4, 3)))
assert own.encode_audio(sound, 2, fps=5).device == pipe.device

said = "0s:storm,0.1s:fire,0.18s:explosion,0.26s:sea"
pipe.config = pipe.config.replace(size=16, num_inference_steps=6, views__views=1)
assert (pipe(video[[0] * 4], np.sin(np.arange(44100)), mask, sample_rate=44100, fps=12, heard_as=said).frames != 99).any()

pipe.unet.half()  # as on CUDA
assert (pipe(video[[0] * 4], sound, mask, fps=5, num_inference_steps=1).frames != 99).any()
"""
SAM = """
import numpy as np
from soundini.models.sam import Sam, empty_model

sam = Sam(empty_model(), "gpu")
seen = sam.encode(np.zeros((64, 64, 3), np.uint8), 64)
memory = sam.remember(seen, sam.propose(seen, [(0.5, 0.5, 1)])[0])
assert np.isfinite(sam.propose(seen, [], [memory])[0].logits).all()
"""
DINO = """
import numpy as np, torch
from transformers import Dinov2Config, Dinov2Model
from safetensors.torch import save_file
from soundini.scene.large_network import Backbone

model = Dinov2Model(Dinov2Config(hidden_size=384, num_attention_heads=6, image_size=70))
save_file(model.state_dict(), {file!r})
image = np.random.default_rng(0).integers(0, 256, (42, 70, 3), np.uint8)
there, here = (Backbone({file!r}, device)(image, 15) for device in ("gpu", "cpu"))
np.testing.assert_allclose(there, here, atol=1e-3)
"""
WITH_SAM = """
import threading
from unittest.mock import patch
from soundini.main import main
from soundini.models.sam import Sam

used, tensor = set(), Sam._tensor

def noted(sam, values):
    used.add((threading.current_thread() is threading.main_thread(), sam._device.type))
    return tensor(sam, values)

with patch.object(Sam, "_tensor", noted):
    assert main({words}) == 0
assert (False, "gpu") in used, used
"""
FETCHED = converted_file(OBJECTS)
"""Every test has an empty home instead of this machine's."""


@pytest.fixture(scope="module")
def run_there(tmp_path_factory):
    """Run code with a given home in the one process that has the GPU."""
    log = tmp_path_factory.mktemp("gpu") / "log"
    command, folder = [sys.executable, "-c", RUNNER], Path(imitated_gpu.__file__).parent
    pipes = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE, "text": True}
    with (
        log.open("w") as file,
        subprocess.Popen(command, cwd=folder, stderr=file, **pipes) as process,
    ):

        def call(code, home):
            code = f"import os; os.environ['SOUNDINI_HOME'] = {str(home)!r}\n{code}"
            print(json.dumps(code), file=process.stdin, flush=True)
            assert process.stdout.readline() == "passed\n", log.read_text()

        yield call
        process.kill()


def frames_of(path):
    with Video(path) as reader:
        return np.stack([frame.rgb for frame in reader.frames()])


def test_it_refuses_what_a_gpu_refuses(run_there, home):
    run_there(MISTAKES, home)


def test_sam_runs_there(run_there, home):
    run_there(SAM, home)


def test_dinov2_computes_there_what_opencv_does(run_there, home):
    run_there(DINO.format(file=str(home / "dinov2.safetensors")), home)


def test_the_pipeline_and_an_encoder_with_weights_run_there(run_there, installed):
    run_there(OWN_NETWORKS, installed)


@pytest.mark.parametrize(
    ("models", "way", "heard"),
    [
        ("paper-cpu", "object", ""),
        ("paper-small", "box", "fire"),
        extra("paper-small", "box", "sea"),
    ],
)
def test_a_whole_edit_is_that_of_the_cpu(
    run, run_there, video, sound, tmp_path, home, models, way, heard
):
    paper_factory.import_tiny_clip(home)
    asked = ["edit", video, "--sound", sound, f"--{way}", "24,12,40,40", "--spread"]
    asked += ["--models", models, "--stride", "3", "--set", "guidance.augment.views=2"]
    settings = ["region.size=32", "compute.dtype=float32", "output.crf=0"]
    if heard:
        asked += ["--heard-as", heard]
        settings += ["sampling.coarse=16", "window.frames=2", "guidance.lambda_sound=300"]
    for setting in (*settings, f"sampling.steps={6 if heard else 2}"):
        asked += ["--set", setting]
    words = [*map(str, asked), "--device", "gpu", "-o", str(tmp_path / "gpu.mp4")]
    run_there(f"from soundini.main import main; assert main({words}) == 0", home)
    assert run(*asked, "--device", "cpu", "-o", tmp_path / "cpu.mp4")[0] == 0
    on_gpu, on_cpu = frames_of(tmp_path / "gpu.mp4"), frames_of(tmp_path / "cpu.mp4")
    assert make.psnr(on_gpu, on_cpu) > 50
    assert make.psnr(on_gpu, frames_of(video)) < 40


@pytest.mark.skipif(not FETCHED.is_file(), reason="run: soundini weights fetch objects")
def test_a_default_edit_runs_there_with_sam_in_its_threads(run_there, sound, tmp_path, home):
    paper_factory.import_tiny_clip(home)
    converted_file(OBJECTS).parent.mkdir()
    converted_file(OBJECTS).symlink_to(FETCHED)
    with Video(demo_clip()) as reader:
        video = make.write_video(
            tmp_path / "in.mp4",
            [x.rgb[::2, ::2] for x in reader.frames(int(START), int(START) + 3)],
        )
    words = ["edit", str(video), "--sound", str(sound), "--heard-as", "sea"]
    words += ["--set", "sampling.steps=2", "--set", "region.size=32", "--device", "gpu"]
    words += ["-o", str(tmp_path / "gpu.mp4")]
    run_there(WITH_SAM.format(words=words), home)
    assert make.psnr(frames_of(tmp_path / "gpu.mp4"), frames_of(video)) < 40
