"""``soundini doctor``: print what is installed, and how fast this machine is. It also runs without torch.

A *pack* is a set of models that are used together, and its *prior* is the diffusion model.
"""

import os
import sys
import time
from dataclasses import dataclass
from importlib.util import find_spec
from pathlib import Path
from typing import TYPE_CHECKING, Annotated

from soundini.base.generators import finish
from soundini.base.memory import free_bytes
from soundini.cli.fetching import offer_models
from soundini.cli.files import check_picture, write_png
from soundini.cli.messages import shown
from soundini.cli.options import Device, Force, Output, OwnModel, option
from soundini.config.presets import preset_of
from soundini.editing.request.edit import EditRequest, preset_for
from soundini.editing.request.mattes import chosen_mattes
from soundini.editing.request.record import MATTES, follower_versions, versions
from soundini.editing.request.starting import starting_fields
from soundini.errors import SoundiniError, message_of
from soundini.models.config import EMBEDDED
from soundini.models.ready import READY_PACK
from soundini.models.store import RECOMMENDED, SMALL_PACK, SOUND_HEAD, fetched_as, status_of

if TYPE_CHECKING:
    from soundini.models.packs.pack import ModelPack

_LOWEST_DRIVERS = {"11": 450, "12": 525, "13": 580}
"""Minimum NVIDIA driver for each major version of CUDA on Linux (docs.nvidia.com, CUDA Compatibility)."""
_NO_DRIVER = "no NVIDIA driver"
"""Substring of torch's error message when it finds no driver."""
_MAX_RELATIVE_ERROR = 0.01
"""Maximum relative difference between the results of a device and those of the CPU."""


@dataclass(frozen=True)
class Doctor:
    """Print versions, devices, weights, codecs, and roughly how long an edit takes."""

    models: Annotated[str | None, option("PACK")] = None
    """The model pack to check and to time; by default paper-small, if CLIP is installed."""
    prior: OwnModel = None
    """Sample one picture of a fire with this diffusion model instead, and say whether CLIP names it. Stable
    Diffusion has never run with real weights, so this is its first test."""
    output: Output = None
    """The PNG for the picture that --prior samples; by default prior.png."""
    force: Force = False
    """Replace a picture that soundini did not write."""
    device: Device = "auto"
    """The device to check and to time. A Mac's GPU, mps, is tried against the CPU in any case."""

    def run(self) -> int:
        """Print the report. Anything that is missing gets a line of its own."""
        from soundini.editing.request.default import DEFAULT

        if self.prior:
            return self._try_prior(self.prior)
        print("versions")
        for name, version in versions().items():
            _print_row(name, version)
        _print_codecs()
        _print_downloads()
        default_edit = DEFAULT.here()
        _print_row("a plain edit", shown(default_edit.fallback or "runs the paper's method"))
        names_sampling_pack = self.models not in (None, EMBEDDED, READY_PACK)
        if find_spec("torch") is None and not names_sampling_pack:
            print("compute")
            _print_row(
                "torch",
                'none, so effects are only drawn; to sample, run in your clone: pip install ".[paper]"',
            )
            return 0
        import torch

        from soundini.models.arithmetic import pick_dtype
        from soundini.models.compute import pick_device
        from soundini.sampling.packs import load_pack

        device = pick_device(self.device)
        _print_compute(self.device)
        if not (name := self.models if names_sampling_pack else default_edit.models):
            return 0
        if torch.backends.mps.is_available():
            _print_row("Apple's GPU", compare_with_cpu(name, "mps"))
        pack = load_pack(name, device=device, dtype=pick_dtype("auto", device))
        _print_weights(pack)
        _print_speed(pack)
        return 0

    def _try_prior(self, name: str) -> int:
        """Sample one image of a fire with a prior. Return 1 if CLIP classifies it as something else."""
        output = check_picture(self.output or Path("prior.png"), [], force=self.force)
        offer_models(name)
        fields = starting_fields(prior=name)
        recipe = fields["recipe"].replace(compute__device=self.device)
        from soundini.cli.progress import EditProgress
        from soundini.editing.models import ModelCache
        from soundini.models.packs import with_prior
        from soundini.sampling.trial import OTHERS, WANTED, try_prior

        request = EditRequest.model_validate(
            {"video": "", "output": "", **fields, "recipe": recipe}
        )
        pack = with_prior(ModelCache().open(request))
        print(f"prior {pack.name}")
        way = f"{recipe.sampling.method}, cfg_scale {recipe.sampling.cfg_scale:g}"
        _print_row("sampling", f"{way}, {recipe.region.size} pixels, on {pack.device}")
        began = time.perf_counter()
        with EditProgress() as progress:
            trial = finish(try_prior(pack, recipe), progress.show)
        write_png(output, trial.picture)
        _print_row("picture", f"{output}, in {time.perf_counter() - began:.1f} s")
        _print_row("asked for", WANTED)
        verdict = "right" if trial.named == WANTED else "WRONG"
        _print_row("CLIP names it", f"{trial.named}, of {1 + len(OTHERS)} phrases: {verdict}")
        _print_row("", "look at it too: without a prompt, the same CLIP leads the sampling")
        return int(trial.named != WANTED)


def _print_row(name: str, value: object) -> None:
    print(f"  {name:<24} {value}")


def _print_compute(name: str = "auto") -> None:
    """Print the device, the GPUs, the precision and the memory that torch would use."""
    import torch

    from soundini.models.arithmetic import pick_dtype
    from soundini.models.compute import cuda_fault, pick_device

    device = pick_device(name)
    print("compute")
    _print_row(f"device ({name})", device)
    if sys.platform != "darwin":
        check_cuda()
    # A driver that is too old still counts its GPUs, but asking for their properties fails.
    for i in range(0 if cuda_fault() else torch.cuda.device_count()):
        gpu = torch.cuda.get_device_properties(i)
        _print_row(
            f"cuda:{i}",
            f"{gpu.name}, {gpu.total_memory / 2**30:.0f} GiB, compute capability {gpu.major}.{gpu.minor}",
        )
    _print_row("dtype (auto)", pick_dtype("auto", device) or torch.float32)
    _print_row("free memory", f"{free_bytes(device) / 2**30:.1f} GiB")
    _print_row("threads", f"{torch.get_num_threads()} of {os.cpu_count()} cores")
    _print_row("cpu capability", torch.backends.cpu.get_cpu_capability())


def compare_with_cpu(models: str, name: str) -> str:
    """Compare results and speed of the networks and two sampling steps on a device and on the CPU. Return advice."""
    import torch

    from soundini.base.boxes import round_side
    from soundini.models.arithmetic import check_sampling
    from soundini.sampling.cost import TIMED_SIDE
    from soundini.sampling.packs import load_pack
    from soundini.sampling.trial import try_loop

    def trial(device: str) -> tuple[float, list[torch.Tensor]]:
        check_sampling(torch.device(device))
        pack = load_pack(models, device=device)
        side = round_side(TIMED_SIDE, pack.denoiser.stride)
        noise = torch.randn(1, 3, side, side, generator=torch.Generator().manual_seed(0))
        frames = noise.to(device).requires_grad_()
        views = torch.nn.functional.interpolate(frames, pack.joint.image_size)
        outputs = pack.denoiser.output(frames, 500), pack.joint.embed_images(views)
        gradients = [torch.autograd.grad(output.exp().sum(), frames)[0] for output in outputs]
        seconds, sampled = try_loop(pack)
        results = *outputs, *gradients, *sampled
        return seconds, [result.detach().cpu() for result in results]

    cpu_seconds, expected = trial("cpu")
    try:
        seconds, found = trial(name)
    except (RuntimeError, TypeError, SoundiniError) as error:
        return f"fails, so use the CPU: {message_of(error)}"
    if not all(
        (a - b).norm() <= _MAX_RELATIVE_ERROR * a.norm()
        for a, b in zip(expected, found, strict=True)
    ):
        return "computes other results than the CPU, so use the CPU"
    advice = f"use --device {name}" if seconds < cpu_seconds else "use the CPU"
    return f"agrees with the CPU and is {cpu_seconds / seconds:.1f} times as fast, so {advice}"


def check_cuda() -> None:
    """Print which driver this build of torch needs, and why it does not use a GPU that is present."""
    import torch

    from soundini.models.compute import cuda_fault

    version = torch.version.cuda
    if version is None:
        _print_row("CUDA of torch", "none; pytorch.org names a torch for NVIDIA GPUs")
        return
    driver = _LOWEST_DRIVERS.get(version.split(".")[0], "a recent version")
    _print_row("CUDA of torch", f"{version}, needs NVIDIA's driver {driver} or newer")
    fault = cuda_fault()
    if fault and _NO_DRIVER not in fault:
        _print_row("GPU not used", fault)
        _print_row("", "for older GPUs and drivers, pytorch.org names a torch with an older CUDA")


def _print_codecs() -> None:
    import av

    print("media")
    for name, version in sorted(av.library_versions.items()):
        _print_row(name, ".".join(map(str, version)))
    for name in ("libx264", "aac"):
        try:
            av.Codec(name, "w")
            _print_row(f"{name} encoder", "available")
        except ValueError:
            _print_row(f"{name} encoder", "MISSING: install PyAV from PyPI (pip install av)")


def _print_downloads() -> None:
    print("downloads")
    for entry in fetched_as(RECOMMENDED):
        remedy = f"missing; run: soundini weights fetch {RECOMMENDED}"
        _print_row(entry.name, "ready" if status_of(entry).state == "ready" else remedy)
    _print_row("best mattes", chosen_mattes("auto", True, []))
    for name, value in follower_versions().items():
        _print_row("outlines of objects" if name == MATTES else name, value)


def _print_weights(pack: ModelPack) -> None:
    from soundini.models.perceptual import load_perceptual

    print(f"weights ({pack.name})")
    files = pack.weight_files()
    for name, path in files.items():
        _print_row(name, f"{path.stat().st_size / 2**20:.1f} MiB in {path.parent}")
    if not files:
        _print_row("none", "the models are random")
        return
    if pack.sound_encoder:
        trained = f"; {SOUND_HEAD} for the pipeline" if pack.name == SMALL_PACK else ""
        _print_row("sound encoder (auto)", pack.sound_encoder + trained)
    _print_row("flow (auto)", _describe_network(pack.flow, "RAFT"))
    perceptual = load_perceptual("auto", pack.perceptual_folder)
    _print_row("perceptual (auto)", _describe_network(perceptual, "LPIPS"))


def _describe_network(network: object, best: str) -> str:
    name = type(network).__name__
    return (
        name if name.upper().startswith(best) else f"{name}; {best} is used where its weights are"
    )


def _print_speed(pack: ModelPack) -> None:
    """Print the memory-saving settings that the pack needs on this machine, and how long sampling takes."""
    from soundini.sampling.cost import forecast

    preset = preset_of(pack.models)
    recipe = preset_for(pack.models, preset)
    compute, seconds = forecast(pack, recipe, frames=100)
    print("speed")
    if compute != recipe.compute:
        free = free_bytes(pack.device) / 2**30
        layout = f"chunk={compute.chunk} checkpoint={compute.checkpoint} offload={compute.offload}"
        _print_row("memory", f"{free:.1f} GiB free: {layout.lower()}")
    _print_row(f"sampling 100 frames, preset {preset}", f"about {seconds / 60:.1f} min")
