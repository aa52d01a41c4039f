from collections.abc import Iterator
from contextlib import nullcontext
from types import SimpleNamespace

import pytest
import torch

from soundini import SoundEditor
from soundini.cli import doctor
from soundini.errors import ConfigError
from soundini.models.arithmetic import check_sampling, pick_dtype
from soundini.models.compute import cuda_fault, has_native_bfloat16, pick_device

CPU = torch.device("cpu")


@pytest.mark.parametrize("unit", ["_is_amx_tile_supported", "_is_avx512_bf16_supported"])
def test_auto_takes_bfloat16_where_the_cpu_has_instructions_for_it(
    unit: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    for name in ("_is_amx_tile_supported", "_is_avx512_bf16_supported"):
        monkeypatch.setattr(torch.cpu, name, lambda found=name == unit: found, raising=False)
    assert pick_dtype("auto", CPU) is torch.bfloat16


def test_auto_takes_float32_on_other_cpus(monkeypatch: pytest.MonkeyPatch) -> None:
    for name in ("_is_amx_tile_supported", "_is_avx512_bf16_supported"):
        monkeypatch.setattr(torch.cpu, name, lambda: False, raising=False)
    assert pick_dtype("auto", CPU) is None


def test_a_torch_that_cannot_tell_means_float32(monkeypatch: pytest.MonkeyPatch) -> None:
    for name in ("_is_amx_tile_supported", "_is_avx512_bf16_supported"):
        monkeypatch.delattr(torch.cpu, name, raising=False)
    assert pick_dtype("auto", CPU) is None


@pytest.mark.parametrize(
    ("card", "expected"),
    [
        ("Tesla T4", torch.float16),
        ("NVIDIA GeForce RTX 3060", torch.float16),
        ("NVIDIA RTX A2000", torch.float16),
        ("NVIDIA GeForce GTX 1660 SUPER", None),
        ("NVIDIA GeForce MX450", None),
        ("Quadro T1000 with Max-Q Design", None),
    ],
)
def test_auto_is_float16_on_gpus_that_compute_it(
    card: str, expected: torch.dtype | None, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(torch.cuda, "is_available", lambda: True)
    monkeypatch.setattr(torch.cuda, "get_device_name", lambda _: card)
    assert pick_dtype("auto", torch.device("cuda")) is expected


@pytest.mark.parametrize(("capability", "expected"), [((7, 5), False), ((8, 6), True)])
def test_which_gpus_multiply_bfloat16(
    capability: tuple[int, int], expected: bool, monkeypatch: pytest.MonkeyPatch
) -> None:
    """A T4 does not, an RTX 3090 does."""
    facts = SimpleNamespace(major=capability[0], minor=capability[1])
    monkeypatch.setattr(torch.cuda, "device", lambda _: nullcontext())
    monkeypatch.setattr(torch.cuda, "is_available", lambda: True)
    monkeypatch.setattr(torch.cuda, "current_device", lambda: 0)
    monkeypatch.setattr(torch.cuda, "get_device_properties", lambda _: facts)
    assert has_native_bfloat16(torch.device("cuda")) is expected


def test_a_dtype_that_is_named_is_taken() -> None:
    assert pick_dtype("float32", CPU) is None
    assert pick_dtype("bfloat16", CPU) is torch.bfloat16
    assert pick_dtype("float16", CPU) is torch.float16


def test_an_unknown_device_is_refused_in_one_line() -> None:
    with pytest.raises(ConfigError, match=r"there is no device 'abacus' here; use compute\.device"):
        pick_device("abacus")


@pytest.fixture
def broken_gpu(monkeypatch: pytest.MonkeyPatch) -> Iterator[None]:
    """A GPU that torch finds, and has no kernels for."""

    def fail(*_: object, device: object = None) -> torch.Tensor:
        if str(device) == "cpu":
            return torch.zeros(1)
        raise RuntimeError("CUDA error: no kernel image is available for execution. Compile with")

    cuda_fault.cache_clear()
    monkeypatch.setattr(torch.cuda, "is_available", lambda: True)
    monkeypatch.setattr(torch, "ones", fail)
    yield
    cuda_fault.cache_clear()


@pytest.mark.usefixtures("broken_gpu")
def test_auto_leaves_a_gpu_that_runs_no_kernel() -> None:
    assert pick_device() == CPU
    with pytest.raises(ConfigError, match="there is no device 'cuda' here"):
        pick_device("cuda")


@pytest.mark.usefixtures("broken_gpu")
def test_doctor_says_which_driver_is_needed_and_what_is_wrong(
    monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.setattr(torch.version, "cuda", "13.0")
    doctor.check_cuda()
    out = capsys.readouterr().out
    assert "13.0, needs NVIDIA's driver 580 or newer" in out
    assert "GPU not used             CUDA error: no kernel image is available" in out


@pytest.mark.usefixtures("broken_gpu")
def test_doctor_goes_on_after_a_driver_that_is_too_old(
    monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    def start_cuda(_: int) -> None:
        raise RuntimeError("The NVIDIA driver on your system is too old")

    monkeypatch.setattr(torch.cuda, "device_count", lambda: 1)
    monkeypatch.setattr(torch.cuda, "get_device_properties", start_cuda)
    doctor._print_compute()
    assert "cpu capability" in capsys.readouterr().out


def test_a_torch_that_cannot_warp_on_mps_is_refused(monkeypatch: pytest.MonkeyPatch) -> None:
    def warp(*_: object, **__: object) -> None:
        raise RuntimeError("MPS: Unsupported Border padding mode")

    monkeypatch.setattr(torch.Tensor, "to", lambda tensor, _: tensor)
    check_sampling(torch.device("mps"))
    monkeypatch.setattr(torch.nn.functional, "grid_sample", warp)
    with pytest.raises(ConfigError, match=r"install torch 2\.14 or newer"):
        check_sampling(torch.device("mps"))
    monkeypatch.setattr("soundini.models.compute.pick_device", torch.device)
    with pytest.raises(ConfigError, match=r"install torch 2\.14 or newer"):
        SoundEditor.from_pretrained("debug", device="mps")
