"""What is chosen from the memory that a device has, and what that choice is made of."""

import pytest
import torch

from paper_factory import paper_recipe
from soundini.base import memory
from soundini.base.memory import free_bytes
from soundini.config.recipe import ComputeConfig
from soundini.models.arithmetic import pick_dtype
from soundini.models.priors.denoiser import UNetDenoiser
from soundini.sampling import cost
from soundini.sampling.cost import forecast, ways_to_compute
from soundini.sampling.packs import load_pack
from soundini.sampling.pipeline.config import PipelineConfig
from soundini.sampling.pipeline.footprint import Footprint, footprint, network_bytes
from tiny_unet import tiny_unet

pytestmark = pytest.mark.long

AUTO = ("compute.chunk=auto", "compute.checkpoint=auto", "compute.offload=auto", "window.frames=14")
SIZE = (32, 32)
CONFIG = PipelineConfig().replace(views__views=2)


@pytest.fixture(scope="module")
def taken(packs):
    return footprint(packs["paper-256"], CONFIG, SIZE)


@pytest.fixture
def fit(packs, taken, monkeypatch):
    """What is chosen with so many bytes free; what a step holds is counted once."""
    monkeypatch.setattr(cost, "footprint", lambda *_: taken)
    monkeypatch.setattr(cost, "time_network", lambda _: (1.0, 96))

    def choose(free, *settings):
        monkeypatch.setattr(cost, "free_bytes", lambda _: free)
        compute, _ = forecast(packs["paper-256"], paper_recipe(*AUTO, *settings), frames=14)
        return compute.chunk, compute.checkpoint, compute.offload

    return choose


def test_the_less_memory_the_leaner(fit, taken):
    least = taken.need(14, ComputeConfig(chunk=1, checkpoint=True))
    found, free = [], 2 * taken.need(14, ComputeConfig())
    while free > least:
        found.append(fit(free))
        free = int(free * 0.97)
    order = list(dict.fromkeys(found))
    assert order[0] == (0, False, False)
    assert order[-1] == (1, True, True)
    assert len(order) > 3
    computes = [way.compute for way in ways_to_compute(paper_recipe(*AUTO))]
    ways = [(c.chunk, c.checkpoint, c.offload) for c in computes]
    places = [ways.index(way) for way in order]
    assert places == sorted(places)


def test_what_is_named_stays(fit):
    assert fit(0, "compute.chunk=3") == (3, True, True)
    assert fit(0, "compute.checkpoint=false") == (1, False, True)
    assert fit(10**12, "compute.checkpoint=true") == (0, True, False)


def test_without_a_gradient_through_the_network_nothing_of_it_is_kept(taken):
    lean = ComputeConfig(chunk=1, checkpoint=True)
    assert taken.with_gradient_at(0).need(14, lean) < taken.need(14, lean)
    assert taken.network > taken.network_recomputed > taken.working > 0


def test_the_network_is_counted_as_it_keeps(packs):
    """Against what autograd keeps of a real pass."""
    denoiser = packs["paper-256"].denoiser
    kept, weights = {}, {p.untyped_storage()._cdata for p in denoiser.parameters()}

    def keep(tensor):
        storage = tensor.untyped_storage()
        if storage._cdata not in weights:
            kept[storage._cdata] = storage
        return tensor

    x = torch.zeros(1, 3, *SIZE).requires_grad_()
    with torch.autograd.graph.saved_tensors_hooks(keep, lambda tensor: tensor):
        denoiser.output(x, 5)
    real = sum(storage.nbytes() for storage in kept.values())
    counted, _ = network_bytes(denoiser, SIZE, recompute=False)
    assert 0.7 * real < counted < 1.3 * real


def test_a_labelled_network_is_counted_too(packs):
    assert footprint(packs["paper-512"], CONFIG, SIZE).network > 0


def test_a_network_that_sees_the_source_is_counted_too(debug):
    prior = UNetDenoiser(tiny_unet(4 * 7), debug.denoiser.schedule, unshuffle=2, sees_source=True)
    blind = UNetDenoiser(tiny_unet(), debug.denoiser.schedule, unshuffle=2)
    seeing, plain = (network_bytes(x, SIZE, recompute=False)[0] for x in (prior, blind))
    assert seeing > plain > 0


def test_losses_cost_more_with_more_views(packs, taken):
    more = footprint(packs["paper-256"], CONFIG.replace(views__views=6), SIZE)
    assert more.losses > taken.losses
    assert more.network == taken.network


def test_counting_leaves_the_random_state_and_the_switches_alone(packs):
    before = torch.get_rng_state()
    footprint(packs["paper-256"], CONFIG, SIZE)
    assert torch.equal(torch.get_rng_state(), before)
    assert not packs["paper-256"].denoiser.unet.is_gradient_checkpointing


def test_offload_makes_room_for_what_it_moves():
    taken = Footprint(10, 5, 2, 1, 7)
    apart = [taken.need(2, ComputeConfig(offload=on)) for on in (False, True)]
    assert apart[0] - apart[1] == 7


def test_some_memory_is_free():
    assert free_bytes(torch.device("cpu")) > 2**20


GROUPS = {
    "unified": ("0::/pod/soundini", "", "memory.max", "memory.current", "inactive_file"),
    "first": (
        "4:cpu,memory:/pod/soundini",
        "memory",
        "memory.limit_in_bytes",
        "memory.usage_in_bytes",
        "total_inactive_file",
    ),
}


@pytest.mark.parametrize("version", GROUPS)
@pytest.mark.parametrize("limited", ["pod/soundini", "pod", ""])
def test_a_container_has_what_its_limit_leaves(tmp_path, monkeypatch, version, limited):
    own, mounted, limit, used, cache = GROUPS[version]
    for name in ("pod/soundini", "pod", ""):
        folder = tmp_path / mounted / name
        folder.mkdir(parents=True, exist_ok=True)
        (folder / limit).write_text("3000000" if name == limited else "max")
        (folder / used).write_text("2000000")
        (folder / "memory.stat").write_text(f"anon 5\n{cache} 500000\n")
    (tmp_path / "own").write_text(f"9:name=systemd:/\n{own}\n")
    monkeypatch.setattr(memory, "CGROUPS", tmp_path)
    monkeypatch.setattr(memory, "OWN_CGROUPS", tmp_path / "own")
    assert free_bytes(torch.device("cpu")) == 1_500_000


@pytest.mark.gpu
def test_what_is_counted_is_what_a_gpu_holds(home, gpu):
    """And a pack's U-Net lies in half precision there, and computes what it does in float32."""
    exact = load_pack("paper-256", device=gpu).denoiser
    pack = load_pack("paper-256", device=gpu, dtype=pick_dtype("auto", gpu))
    x = torch.randn(4, 3, 256, 256, generator=torch.Generator().manual_seed(0)).to(gpu)
    with torch.no_grad():
        expected = exact.output(x, 300)
        apart = (pack.denoiser.output(x, 300) - expected).square().mean().sqrt()
    assert apart < 0.05 * expected.std()
    assert free_bytes(gpu) > 2**20
    counted, _ = network_bytes(pack.denoiser, (256, 256), recompute=False)
    if gpu.type != "cuda":
        pytest.skip("only CUDA says what it holds")
    assert {p.dtype for p in pack.denoiser.unet.parameters()} == {torch.float16}
    x.requires_grad_()
    torch.cuda.synchronize()
    before = torch.cuda.memory_allocated()
    out = pack.denoiser.output(x, 300)
    held = (torch.cuda.memory_allocated() - before) / len(x)
    assert out.requires_grad
    assert 0.5 * held < counted < 2 * held


def test_apples_gpu_takes_no_more_than_it_recommends(monkeypatch):
    monkeypatch.setattr(torch.mps, "recommended_max_memory", lambda: 5000)
    monkeypatch.setattr(torch.mps, "current_allocated_memory", lambda: 1000)
    assert free_bytes(torch.device("mps")) == 4000
