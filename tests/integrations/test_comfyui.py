"""The nodes with plain tensors. A stub has the few names that ComfyUI provides."""

import importlib.util
import sys
import tomllib
from pathlib import Path
from types import ModuleType, SimpleNamespace
from unittest.mock import Mock, patch

import numpy as np
import pytest
import torch

import media_factory as make
from soundini import MaskError, MediaError, SoundEditor, load_preset
from soundini.editing.request.default import Asked
from soundini.editing.request.edit import MaskRequest
from soundini.effects.registry import all_effects
from soundini.events import StepDone
from soundini.media.synthetic.sounds import shower
from soundini.models.pack import embedded_pack
from soundini.models.store import LARGE_PARSER, converted_file
from soundini.scene.large_parser import LargeParser
from soundini.scene.parts import PARTS

pytestmark = pytest.mark.long

NODES = Path(__file__).parents[2] / "integrations" / "comfyui" / "__init__.py"


class StoppedError(Exception):
    """What ComfyUI raises when its user presses cancel."""


@pytest.fixture
def comfy(monkeypatch):
    """The values of the progress bar, the cancel button, and the requests for memory."""
    state = SimpleNamespace(bars=[], cancelled=False, freed=[], emptied=0)

    def check():
        if state.cancelled:
            raise StoppedError

    class ProgressBar:
        def __init__(self, total):
            self.value = 0

        def update(self, value):
            self.value += value

        def update_absolute(self, value, total, preview=None):
            state.bars.append(value / total)

    def empty():
        state.emptied += 1

    program, utils, management = map(ModuleType, ("comfy", "comfy.utils", "comfy.model_management"))
    utils.ProgressBar, management.throw_exception_if_processing_interrupted = ProgressBar, check
    management.get_torch_device = lambda: torch.device("cpu")
    management.free_memory = lambda size, device: state.freed.append((size, device.type))
    management.soft_empty_cache = empty
    program.utils, program.model_management = utils, management
    for module in (program, utils, management):
        monkeypatch.setitem(sys.modules, module.__name__, module)
    return state


@pytest.fixture
def module(comfy):
    spec = importlib.util.spec_from_file_location("soundini_nodes", NODES)
    module = importlib.util.module_from_spec(spec)
    spec.loader.exec_module(module)
    return module


@pytest.fixture
def nodes(module, comfy, debug, monkeypatch):
    """The node classes by name, with the tiny random models."""
    loaded = []

    def load(name, device):
        loaded.append((name, device))
        return SoundEditor(debug)

    monkeypatch.setattr(module.SoundEditor, "from_pretrained", load)
    comfy.loaded = loaded
    return module.NODE_CLASS_MAPPINGS


@pytest.fixture
def inputs(clip, hiss):
    """As ComfyUI hands them over."""
    with torch.inference_mode():
        images = torch.from_numpy(clip).float() / 255 + 1e-3
        return images, {"waveform": torch.from_numpy(hiss.samples)[None], "sample_rate": 44_100}


def do(node, *inputs, **optional):
    """Run a node as ComfyUI does, with the names that it declares."""
    declared = node.INPUT_TYPES()
    names = [*declared["required"], *declared.get("optional", ())]
    assert optional.keys() <= set(names)
    with torch.inference_mode():
        named = dict(zip(declared["required"], inputs, strict=True))
        return getattr(node(), node.FUNCTION)(**named, **optional)


def edit(nodes, images, audio, strength=1.0, preset="fast", **optional):
    return do(nodes["SoundiniEdit"], images, 8.0, strength, 3, preset, audio=audio, **optional)


@pytest.fixture
def briefly(module, monkeypatch):
    """Sample in few steps, and small."""
    way = module._way

    def brief(*asked):
        models, recipe = way(*asked)
        return models, recipe.replace(sampling__steps=2, region__size=32)

    monkeypatch.setattr(module, "_way", brief)


@pytest.mark.usefixtures("briefly")
def test_edit_gives_frames_and_a_layer_that_makes_them(nodes, comfy, inputs):
    images, audio = inputs
    mask = torch.zeros(1, 24, 32)
    mask[:, 4:20, 8:24] = 1
    edited, alpha, colours = edit(nodes, images, audio, mask=mask)
    assert edited.shape == images.shape == colours.shape
    assert not torch.equal(edited, images.clamp(0, 1))
    assert torch.equal(edited[:, :4], images[:, :4].clamp(0, 1))
    shown = alpha[..., None]
    assert (images * (1 - shown) + colours * shown - edited).abs().max() < 0.006
    assert comfy.bars == sorted(comfy.bars)
    assert comfy.bars[-1] == 1


@pytest.mark.usefixtures("briefly")
def test_strength_is_how_much_of_the_effect_there_is(nodes, inputs):
    images, audio = inputs
    changes = []
    for strength in (0.0, 0.5, 1.0, 10.0):
        edited, *_ = edit(nodes, images, audio, strength)
        changes.append((edited - images.clamp(0, 1)).abs().mean().item())
    assert changes[0] == 0
    assert changes == sorted(changes)
    assert changes[1] < 0.8 * changes[2]


def test_without_clip_default_inputs_only_draw(module, comfy, inputs, monkeypatch):
    monkeypatch.delattr("soundini.sampling.packs.load_pack")
    declared = module.EditBySound.INPUT_TYPES()
    defaults = {
        name: kind[0] if isinstance(kind, list) else options[0]["default"]
        for name, (kind, *options) in (declared["required"] | declared["optional"]).items()
        if name not in ("images", "audio", "mask")
    }
    module.EditBySound().edit(images=inputs[0], audio=inputs[1], **defaults)
    assert set(comfy.bars) == {done / 8 for done in range(9)}, "frames, and no steps"
    assert comfy.freed == [], "ComfyUI keeps its own models"


def test_a_chosen_effect_is_drawn_with_or_without_a_sound(module, inputs):
    nodes = module.NODE_CLASS_MAPPINGS
    images, audio = inputs
    choices, _ = module.EditBySound.INPUT_TYPES()["optional"]["effect"]
    assert choices[1:] == [*all_effects()]
    chosen, *_ = edit(nodes, images, audio, effect="underwater")
    said, *_ = edit(nodes, images, audio, heard_as="underwater")
    assert torch.equal(chosen, said)
    _, alpha, _ = edit(nodes, images, None, effect="underwater")
    assert alpha.mean() > 0.1
    with pytest.raises(MediaError, match="or choose an effect"):
        edit(nodes, images, None)


def test_cancel_stops_an_edit(nodes, comfy, inputs):
    comfy.cancelled = True
    with pytest.raises(StoppedError):
        edit(nodes, *inputs)
    assert comfy.bars == []


def test_sampling_asks_comfyui_for_memory_and_returns_it(nodes, comfy, inputs):
    comfy.cancelled = True
    for keep_loaded in (True, False, True):
        with pytest.raises(StoppedError):
            edit(nodes, *inputs, models="debug", keep_loaded=keep_loaded)
    assert comfy.freed == [(1e30, "cpu")] * 3
    assert comfy.emptied == 3
    assert comfy.loaded == [("debug", "cpu")] * 2, "loaded again once they were let go"


def test_a_small_pack_leaves_comfyui_its_models(nodes, comfy, inputs):
    comfy.cancelled = True
    with pytest.raises(StoppedError):
        edit(nodes, *inputs, preset="pipeline")
    assert comfy.freed == [(4 * 2**30, "cpu")]


def test_a_preview_shows_the_frame_and_not_the_crop(module):
    frame, crop = np.zeros((48, 64, 3), np.uint8), np.zeros((8, 8, 3), np.uint8)
    step = StepDone(0, 1, 2, {}, crop, in_scene=lambda: (0, frame))
    assert module._Preview().of(step)[1].size == (64, 48)


def test_hear_gives_a_value_for_each_frame(nodes, inputs, module, monkeypatch):
    monkeypatch.setattr(module, "_drawing_editor", lambda: SoundEditor(embedded_pack()))
    rain = {"waveform": torch.from_numpy(shower(2.0).samples)[None], "sample_rate": 44_100}
    assert "rain" in do(nodes["SoundiniHear"], rain, 8.0)[2]
    heard, loudness, _ = do(nodes["SoundiniHear"], inputs[1], 8.0)
    assert isinstance(heard, str)
    assert len(loudness) == 8
    assert 0 <= loudness[0] < loudness[-1] <= 1
    assert np.isfinite(loudness).all()


def test_a_region_is_masked_by_name(nodes):
    images = torch.from_numpy(np.stack([make.field()] * 2)).float() / 255
    (mask,) = do(nodes["SoundiniRegion"], images, "sky")
    assert mask.shape == images.shape[:3]
    assert mask[:, :40].mean() > 0.9
    assert mask[:, 80:].mean() < 0.1


def test_a_region_takes_the_mattes_that_an_edit_takes(nodes, monkeypatch):
    def parse(parser, picture):
        parts = np.zeros((len(PARTS), *parser.output_size(picture)[::-1]), np.float32)
        parts[PARTS.index("sky")] = 1
        return parts

    converted_file(LARGE_PARSER).parent.mkdir(parents=True)
    converted_file(LARGE_PARSER).touch()
    monkeypatch.setattr(LargeParser, "parse_resized", parse)
    images = torch.from_numpy(np.stack([make.field()] * 2)).float() / 255
    assert do(nodes["SoundiniRegion"], images, "sky")[0].mean() > 0.99
    assert do(nodes["SoundiniRegion"], images, "sky", mattes="quick")[0].mean() < 0.7


def test_a_ready_material_leaves_comfyui_its_models(module, comfy, inputs):
    asked = {"models": "materials", "text": "gold", "mask": torch.ones(1, 24, 32)}
    _, alpha, _ = edit(module.NODE_CLASS_MAPPINGS, inputs[0], None, **asked)
    assert alpha.mean() > 0.1
    assert comfy.freed == []


@pytest.mark.parametrize("preset", ["fast", "quality"])
def test_a_pack_of_the_paper_gets_its_own_preset(module, preset):
    _, recipe = module._way(Asked(True, {}), MaskRequest(), "paper-256", preset)
    assert recipe == load_preset("paper-256")


def test_the_preset_pipeline_takes_the_models_of_the_papers_method(nodes, comfy, module, inputs):
    asked = Mock(side_effect=KeyboardInterrupt)
    with patch.object(SoundEditor, "stream", asked), pytest.raises(KeyboardInterrupt):
        edit(nodes, *inputs, preset="pipeline", models="embedded")
    assert comfy.loaded == [("paper-small", "cpu")]
    assert asked.call_args.kwargs["recipe"] == load_preset("pipeline").replace(
        compute__device="cpu", seed=3
    )


def test_stored_workflows_find_their_values_at_the_same_positions(module):
    declared = module.EditBySound.INPUT_TYPES()
    assert [*declared["required"], *declared["optional"]][:14] == [
        *("images", "fps", "strength", "seed", "preset", "audio", "mask", "region", "heard_as"),
        *("models", "keep_loaded", "text", "effect", "object"),
    ]


def test_the_nodes_ask_no_package_index_for_soundini():
    """It is unpublished, so its name there could be a stranger's."""
    about = tomllib.loads(NODES.with_name("pyproject.toml").read_text())
    assert about["project"]["dependencies"] == []
    assert not NODES.with_name("requirements.txt").exists()


def test_an_object_is_marked_in_words(nodes, inputs):
    images, audio = inputs[:2]
    with pytest.raises(MaskError, match="the object 9000,5 is outside"):
        edit(nodes, images, audio, object="9000,5")


def test_a_changed_mask_file_is_a_changed_input(nodes, tmp_path):
    def state():
        return nodes["SoundiniEdit"].IS_CHANGED(keep=f"sky\n{tmp_path}/a.png", add=None, seed=1)

    missing = state()
    make.write_image(tmp_path / "a.png", make.disc_mask())
    first, same = state(), state()
    make.write_image(tmp_path / "a.png", make.disc_mask(radius=9))
    assert first == same
    assert len({missing, first, state()}) == 3


def test_a_list_of_levels_does_not_fit_an_input_for_one_number(nodes):
    kind = dict(
        zip(nodes["SoundiniHear"].RETURN_NAMES, nodes["SoundiniHear"].RETURN_TYPES, strict=True)
    )
    assert kind["loudness"] != nodes["SoundiniEdit"].INPUT_TYPES()["required"]["strength"][0]


def test_sam_is_only_asked_for_on_comfyuis_device(module, inputs, monkeypatch):
    devices = []
    for user in (
        "editing.inputs",
        "scene.masks.objects",
        "scene.objects.followed",
        "scene.objects.outlined",
    ):
        monkeypatch.setattr(
            f"soundini.{user}.load_network", lambda device="auto": devices.append(device)
        )
    nodes, images = module.NODE_CLASS_MAPPINGS, inputs[0]
    edit(nodes, images, None, models="materials", text="gold", object="0.3,0.3,0.4,0.5")
    making = Mock(wraps=module.making_masks)
    monkeypatch.setattr(module, "making_masks", making)
    do(nodes["SoundiniRegion"], images, "background")
    devices.append(making.call_args.args[0].recipe.compute.device)
    assert set(devices) == {"cpu"}
