import re

import pytest
import torch

import media_factory as make
from small_judge import measure_with_small_networks
from soundini.config.presets import load_preset

from .conftest import SUITE, assert_refused, rows

pytestmark = pytest.mark.long


@pytest.fixture(autouse=True)
def _small(monkeypatch):
    measure_with_small_networks(monkeypatch)


def test_a_sweep_and_a_changing_sound_are_measured(benchmark, folder):
    make.write_sound(folder / "tone.wav", make.tone(0.5))
    suite = SUITE.split("  - {clip: two")[0] + "sounds: {fire-to-rain: [noise.wav, tone.wav]}\n"
    suite += "variants: {ours: [sampling.steps=2, region.size=32, guidance.lambda_background=1]}\n"
    suite += "sweep: {setting: guidance.lambda_flow, values: [0, 7000]}\nframes: 5\n"
    (folder / "suite.yaml").write_text(suite)
    page = folder / "run" / "report.html"
    assert benchmark()[0] == 0
    found = rows(folder)
    assert [r["variant"] for r in found] == ["ours", "lambda_flow-0"]
    assert all(-1 <= float(r["follows_turn"]) <= 1 for r in found)
    assert len({r["motion"] for r in found}) == 2
    text = page.read_text()
    assert "follows the turn" in text
    assert "Coherence against motion" in (folder / "run" / "report.html").read_text()
    (sound,) = {p.read_bytes() for p in (folder / "run").glob("*/turning.wav")}
    assert len(sound) > 2 * 5 * 44100 * 2


def test_fvd_is_measured_with_weights_of_i3d(benchmark, folder, monkeypatch):
    """Only the last layer computes here; tests/lab/test_i3d.py runs the whole network."""
    from safetensors.torch import save_file

    from soundini.models.checkpoints.files import layout_of
    from soundini_lab.metrics import I3D

    def last_layer(network, clip):
        cells = torch.nn.functional.adaptive_avg_pool2d(clip, 32).mean((0, 1))
        return network.logits(cells.reshape(1, -1, 1, 1, 1)).flatten().detach()

    monkeypatch.setattr(I3D, "forward", last_layer)
    generator = torch.Generator().manual_seed(0)
    state = {
        key: 0.05 * torch.randn(shape, generator=generator).abs()
        for key, shape in layout_of(I3D().state_dict()).items()
    }
    save_file(state, folder / "i3d.safetensors")
    weights = ("--i3d", folder / "i3d.safetensors")
    assert_refused(benchmark(*weights), "FVD needs at least two clips of at least 9 frames")
    for seed, name in enumerate(("one", "two")):
        make.write_video(folder / f"{name}.mp4", make.moving_frames(9, seed=seed))
    suite = SUITE.split("variants:")[0] + "variants: {ours: [sampling.steps=2, region.size=32]}\n"
    (folder / "suite.yaml").write_text(f"{suite}frames: 9\n")
    assert_refused(benchmark("--i3d", folder / "noise.wav"), "noise.wav")
    page = folder / "run" / "report.html"
    assert benchmark(*weights)[0] == 0
    text = page.read_text()
    assert re.search(r"ours</th><td>\d+\.\d</td><td>2</td><td>2</td>", text.split("(FVD)")[1])


@pytest.mark.parametrize(
    ("old", "new", "words"),
    [
        ("one.mp4", "gone.mp4", "gone.mp4 does not exist"),
        (
            "{fire: noise.wav}",
            "{fire-to-bees: [noise.wav, noise.wav]}",
            "unknown sound class fire-to-bees",
        ),
        ("noise.wav", "gone.wav", "gone.wav does not exist"),
        ("{fire: noise.wav}", "{bees: noise.wav}", "unknown sound class bees"),
        ("sampling.steps=3", "sampling.stepz=3", "variant ours: unknown setting sampling.stepz"),
        ("frames: 5", "frames: 0", "frames"),
        ("ours:", "../ours:", "use only letters"),
        ("shown: [two]", "shown: [three]", "unknown clip three"),
        ("clip: two.mp4", "clip: one.mp4", "two clips are called one"),
        ("clips:", "clipz:", "clipz"),
        ("clips:", "clips: [", "cannot read"),
    ],
)
def test_a_wrong_suite_is_refused_before_any_work(benchmark, folder, old, new, words):
    (folder / "suite.yaml").write_text(SUITE.replace(old, new))
    assert_refused(benchmark(), words)
    assert not (folder / "run").exists()


def test_a_missing_suite_and_a_page_of_another_kind_are_refused(benchmark, folder):
    assert_refused(benchmark("--page", folder / "page.html"), "ends in .md")
    assert_refused(benchmark(suite="none.yaml"), "none.yaml")


def test_evaluations_of_a_shared_picture_are_split_among_the_frames(benchmark, folder):
    text = (folder / "suite.yaml").read_text()
    start, end = text.index("  ours:"), text.index("frames: 5")
    atlases = (
        "  atlases: [sampling.steps=3, region.size=32, method=layered-atlases, atlases.steps=3]\n"
    )
    suite = (text[:start] + atlases + text[end:]).replace("shown: [two]", "")
    one = "\n".join(line for line in suite.splitlines() if "clip: two" not in line)
    (folder / "atlases.yaml").write_text(one)
    assert benchmark(suite="atlases.yaml")[0] == 0
    assert [float(r["evaluations"]) for r in rows(folder)] == [3 / 5]


def test_the_builtin_suite_is_always_the_same(tmp_path):
    from soundini_lab.builtin import make_builtin
    from soundini_lab.suite import load_suite

    suites = [make_builtin(tmp_path / name) for name in ("a", "b")]
    for one in suites[0].parent.iterdir():
        assert one.read_bytes() == (suites[1].parent / one.name).read_bytes(), one.name
    suite = load_suite(suites[0], suites[0].parent)
    assert len(suite.clips) == 3
    kept = {p: p.stat().st_mtime_ns for p in suites[0].parent.iterdir()}
    (lost := suites[0].parent / "pond.mp4").write_bytes(b"damaged")
    assert make_builtin(suites[0].parent) == suites[0]
    assert lost.read_bytes() == (suites[1].parent / "pond.mp4").read_bytes()
    assert {p: p.stat().st_mtime_ns for p in suites[0].parent.iterdir() if p != lost} == {
        p: time for p, time in kept.items() if p != lost
    }
    ours, blended, coded, atlases = map(suite.recipe, suite.variants)
    assert ours == load_preset("pipeline").replace(window__stride=1, sampling__steps=8)
    budgets = (
        blended.sampling.steps * blended.blended.candidates,
        coded.vqgan.iterations,
        atlases.sampling.steps,
    )
    assert set(budgets) == {ours.sampling.steps}
    assert {each.window for each in (blended, coded, atlases)} == {ours.window}
