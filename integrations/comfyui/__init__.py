"""Nodes for ComfyUI: edit a video by a sound, classify a sound, and mask parts of a scene by name."""

import logging
import time
from collections.abc import Iterator
from contextlib import closing, contextmanager
from functools import cache, lru_cache
from typing import Any

import comfy.model_management
import comfy.utils
import numpy as np
import torch
from PIL import Image

from soundini import MediaError, Recipe, Sound, SoundEditor, layer
from soundini.base.files import file_hash, files_in
from soundini.base.generators import finish
from soundini.config.presets import PIPELINE
from soundini.editing.arrays import array_clip, array_request, chosen_request
from soundini.editing.inputs import making_masks
from soundini.effects.registry import all_effects
from soundini.errors import Message
from soundini.events import FrameDone, MasksReady, StepDone
from soundini.models.config import EMBEDDED
from soundini.models.ready import READY_PACK
from soundini.models.store import LAPTOP_PACKS, UNETS
from soundini.editing.request.default import Asked
from soundini.editing.request.edit import MaskRequest
from soundini.editing.request.mattes import has_large_parser, with_mattes
from soundini.editing.request.starting import PLAIN_PRESETS
from soundini.scene.objects.following import load_network

_STRENGTH = (
    "How much of the effect there is: 0.5 is half the flames, 1 as much as the sound asks for."
)
_MAX_AMOUNT = 4.0
"""Limit of ``effect.amount``. A larger strength in a ComfyUI graph is lowered to it."""
_AUDIO = "The sound; loud is strong, silence is nothing. A chosen effect needs none."
_BY_SOUND = "as heard"
_EFFECT = "The effect to draw. By default the sound chooses it."
_OBJECT = (
    "Instead of a mask, a thing that is followed: a point 0.4,0.6, a box x,y,w,h, or subject. @2s names a time."
    " It is rough without soundini's extra 'objects' and its network."
)
_KEEP = (
    "What stays in front of the edit, one a line: an object as above, parts of the scene such as animal,"
    " or the path of a mask."
)
_MASK = "White is edited; one for all frames, or one each. All white makes a world around the subject."
_ADD = "What joins the region, named in the same way."
_MATTES = (
    ["auto", "quick", "fine"],
    {"tooltip": "Fine mattes are slower, and need: soundini weights fetch recommended"},
)
_AUTO = "auto"
_PRESET = (
    "With auto or pipeline, a sound gets the paper's method. That takes minutes, and needs: soundini weights fetch recommended."
    " Without that download, auto draws. fast and quality draw an effect at once."
)
_MODELS = "Leave it empty, or name embedded, materials, paper-small, paper-cpu, or a folder."
_KEEP_LOADED = "Keep soundini's models in memory for the next run."
PARTS = "sky, ground, water, plants, building, mountain, person, animal, vehicle"
_PREVIEW = 512
"""Longest side in pixels of the previews."""
_PREVIEW_SHARE = 0.08
"""Most of the time that they may take."""
_SMALL_BYTES = 4 * 2**30
"""GPU memory to free for following, or sampling with the models for laptops: ample, not measured. Other packs get all."""
_ALL_BYTES = 1e30


class EditBySound:
    """Edit a video so that it follows a sound."""

    DESCRIPTION = (
        "Fire crackles: the video burns. The effect goes where it belongs and follows the sound."
    )
    CATEGORY = "soundini"
    FUNCTION = "edit"
    RETURN_TYPES = ("IMAGE", "MASK", "IMAGE")
    RETURN_NAMES = ("images", "layer_mask", "layer")
    OUTPUT_TOOLTIPS = (
        "The edited frames.",
        "How opaque the layer is.",
        "The effect by itself: composited over the source with layer_mask, it gives the edit.",
    )

    @classmethod
    def INPUT_TYPES(cls) -> dict[str, Any]:  # noqa: N802
        fps = {"default": 24.0, "min": 1.0, "max": 240.0, "step": 0.01}
        strength = {"default": 1.0, "min": 0.0, "max": 10.0, "step": 0.05}
        return {
            "required": {
                "images": ("IMAGE", {"tooltip": "The frames of a video."}),
                "fps": ("FLOAT", {**fps, "tooltip": "Frames a second."}),
                "strength": ("FLOAT", {**strength, "tooltip": _STRENGTH}),
                "seed": ("INT", {"default": 0, "min": 0, "max": 2**53 - 1}),
                "preset": ([_AUTO, "fast", "quality", PIPELINE], {"tooltip": _PRESET}),
            },
            "optional": {
                "audio": ("AUDIO", {"tooltip": _AUDIO}),
                "mask": ("MASK", {"tooltip": _MASK}),
                "region": ("STRING", {"default": "", "tooltip": f"Instead of a mask: {PARTS}."}),
                "heard_as": ("STRING", {"default": "", "tooltip": "What the sound is: rain."}),
                "models": ("STRING", {"default": "", "tooltip": _MODELS}),
                "keep_loaded": ("BOOLEAN", {"default": True, "tooltip": _KEEP_LOADED}),
                "text": ("STRING", {"default": "", "tooltip": "What to show, in words."}),
                "effect": ([_BY_SOUND, *all_effects()], {"tooltip": _EFFECT}),
                "object": ("STRING", {"default": "", "tooltip": _OBJECT}),
                # Stored workflows hold their values by position, so new inputs come last.
                "keep": ("STRING", {"default": "", "multiline": True, "tooltip": _KEEP}),
                "add": ("STRING", {"default": "", "multiline": True, "tooltip": _ADD}),
                "mattes": _MATTES,
            },
        }

    @classmethod
    def IS_CHANGED(cls, keep: str | None = "", add: str | None = "", **_: object) -> str:  # noqa: N802
        """Describe the mask files that are named, so that ComfyUI edits again when one of them has changed."""
        named = MaskRequest(keep=_lines(keep or ""), add=_lines(add or "")).files
        files = (file for path in named for file in (files_in(path) if path.is_dir() else [path]))
        return " ".join(file_hash(file) for file in files if file.is_file())

    def edit(
        self,
        images: torch.Tensor,
        fps: float,
        strength: float,
        seed: int,
        preset: str,
        audio: dict[str, Any] | None = None,
        mask: torch.Tensor | None = None,
        region: str = "",
        heard_as: str = "",
        models: str = "",
        keep_loaded: bool = True,
        text: str = "",
        effect: str = _BY_SOUND,
        object: str = "",
        keep: str = "",
        add: str = "",
        mattes: str = "auto",
    ) -> tuple[torch.Tensor, torch.Tensor, torch.Tensor]:
        """Edit frames, and return them, the alpha of the effect and its colours."""
        chosen = None if effect == _BY_SOUND else effect
        has_sound = audio is not None or not (chosen or text.strip())
        asked = MaskRequest(object=object.strip() or None, keep=_lines(keep), add=_lines(add))
        values = {"effect.amount": min(strength, _MAX_AMOUNT), "mattes": mattes, "seed": seed}
        values |= {"effect.name": chosen or "", "guidance.text": text.strip()}
        models, recipe = _way(Asked(has_sound, values), asked, models.strip(), preset)
        follows = asked.follows_objects or recipe.effect.figures == "followed"
        recipe = _on_comfys_device(recipe, follows=follows or models == READY_PACK or bool(region))
        with _gradients(), _editor(models, keep_loaded) as editor:
            source = _frames(images)
            edited = images[..., :3].cpu().float().clone()
            colours, alpha = torch.zeros_like(edited), torch.zeros(edited.shape[:3])
            events = editor.stream(
                source,
                _sound(audio) if has_sound else None,
                mask=None if mask is None else _fitted(mask, source.shape[1:3]),
                region=region.strip() or None,
                object=asked.object,
                keep=asked.keep,
                add=asked.add,
                frame_rate=fps,
                recipe=recipe,
                heard_as=heard_as.strip() or None,
            )
            bar, steps, step, done = comfy.utils.ProgressBar(len(source)), 0, 0, 0
            preview = _Preview()
            with closing(events):
                for event in events:
                    comfy.model_management.throw_exception_if_processing_interrupted()
                    picture = None
                    if isinstance(event, MasksReady):
                        steps = event.steps
                    elif isinstance(event, StepDone):
                        step = event.step
                        picture = preview.of(event)
                    elif isinstance(event, FrameDone):
                        i, done = event.index, event.index + 1
                        change = event.rgb.astype(np.float32) - source[i]
                        edited[i] += torch.from_numpy(change / 255)
                        rgba = torch.from_numpy(layer(source[i], event.rgb, event.hidden)) / 255
                        colours[i], alpha[i] = rgba[..., :3], rgba[..., 3]
                    bar.update_absolute(step + done, steps + len(source), picture)
            return edited.clamp_(0, 1), alpha, colours


class _Preview:
    """Shows steps as they will look in the frame. Compositing one takes as long as a step, so most are left out."""

    def __init__(self) -> None:
        self._due = 0.0

    def of(self, event: StepDone) -> tuple[str, Image.Image, int] | None:
        if (began := time.monotonic()) < self._due:
            return None
        picture = event.in_scene()[1] if event.in_scene else event.preview
        self._due = began + (time.monotonic() - began) / _PREVIEW_SHARE
        return "JPEG", Image.fromarray(picture), _PREVIEW


class HearSound:
    """Classify a sound, and measure how loud it is at each frame."""

    DESCRIPTION = "What a sound is heard as, and the curve by which an edit follows it."
    CATEGORY = "soundini"
    FUNCTION = "hear"
    RETURN_TYPES = ("STRING", "FLOATS", "STRING")
    RETURN_NAMES = ("heard_as", "loudness", "phrase")
    OUTPUT_TOOLTIPS = (
        "Kinds and their shares, such as fire=0.83,wind=0.12; the edit takes it as heard_as.",
        "A list with a value from 0 to 1 for each frame.",
        "Words for what would suit the sound, as a prompt for other models; empty for speech.",
    )

    @classmethod
    def INPUT_TYPES(cls) -> dict[str, Any]:  # noqa: N802
        fps = {"default": 24.0, "min": 1.0, "max": 240.0, "step": 0.01}
        return {"required": {"audio": ("AUDIO",), "fps": ("FLOAT", fps)}}

    def hear(self, audio: dict[str, Any], fps: float) -> tuple[str, list[float], str]:
        """Return the kinds of sound with their shares, the strength at each frame, and a phrase."""
        editor = _drawing_editor()
        sound = _sound(audio)
        shares, strength = editor.hear(sound, frame_rate=fps)
        likely = {name: share for name, share in shares.items() if share >= 0.05}
        heard_as = ",".join(f"{name}={share:.2f}" for name, share in likely.items())
        return heard_as, strength.tolist(), editor.describe(sound)


class RegionByName:
    """Mask parts of a scene."""

    DESCRIPTION = f"Masks parts of a scene by name, steady in time: {PARTS}."
    CATEGORY = "soundini"
    FUNCTION = "find"
    RETURN_TYPES = ("MASK",)

    @classmethod
    def INPUT_TYPES(cls) -> dict[str, Any]:  # noqa: N802
        region = {"default": "sky", "tooltip": f"One or several, joined by commas: {PARTS}."}
        required = {"images": ("IMAGE",), "region": ("STRING", region)}
        return {"required": required, "optional": {"mattes": _MATTES}}

    def find(self, images: torch.Tensor, region: str, mattes: str = "auto") -> tuple[torch.Tensor]:
        """Return a mask for each frame, as ``soundini mask export`` does."""
        notes: list[Message] = []
        recipe = _on_comfys_device(Recipe().replace(mattes=mattes, region__feather=0), follows=True)
        request = with_mattes(array_request(recipe, MaskRequest(region=region), "embedded"), notes)
        clip = array_clip(_frames(images), 24, request.models)
        _, found = finish(making_masks(request, clip, notes))
        for note in notes:
            logging.getLogger("soundini").warning(note)
        bar, masks = comfy.utils.ProgressBar(len(images)), []
        for mask in found:
            comfy.model_management.throw_exception_if_processing_interrupted()
            masks.append(torch.from_numpy(mask))
            bar.update(1)
        return (torch.stack(masks),)


@cache
def _drawing_editor() -> SoundEditor:
    """Load what hears and draws, which is small and stays on the CPU."""
    return SoundEditor.from_pretrained("embedded", device="cpu")


@lru_cache(maxsize=1)
def _sampling_editor(models: str) -> SoundEditor:
    """Load the models onto ComfyUI's device. They stay loaded for the next run."""
    return SoundEditor.from_pretrained(models, device=_device())


@contextmanager
def _editor(models: str, keep_loaded: bool) -> Iterator[SoundEditor]:
    """Provide an editor. If it samples, let ComfyUI unload models of its own first, and free what the edit used."""
    if models in (EMBEDDED, READY_PACK):
        is_ready = models == READY_PACK
        yield SoundEditor.from_pretrained(models, device="cpu") if is_ready else _drawing_editor()
        return
    needed = _SMALL_BYTES if models in LAPTOP_PACKS else _ALL_BYTES
    comfy.model_management.free_memory(needed, comfy.model_management.get_torch_device())
    try:
        yield _sampling_editor(models)
    finally:
        if not keep_loaded:
            _sampling_editor.cache_clear()
        comfy.model_management.soft_empty_cache()


@contextmanager
def _gradients() -> Iterator[None]:
    """Switch gradients on, which guide the edit. ComfyUI runs its nodes without them."""
    with torch.inference_mode(False), torch.enable_grad():
        yield


def _device() -> str:
    """Name ComfyUI's device if it is a CUDA one, and otherwise the CPU."""
    device = comfy.model_management.get_torch_device()
    return str(device) if device.type == "cuda" else "cpu"


def _on_comfys_device(recipe: Recipe, *, follows: bool) -> Recipe:
    """Keep all networks on ComfyUI's device, and ask for room there if SAM will follow something."""
    if follows and _device() != "cpu" and load_network() is not None:
        comfy.model_management.free_memory(_SMALL_BYTES, comfy.model_management.get_torch_device())
    return recipe.replace(compute__device=_device())


def _way(asked: Asked, mask: MaskRequest, models: str, preset: str) -> tuple[str, Recipe]:
    """Return the models and the settings. A pack of the paper ignores ``fast`` and ``quality``, and takes its own preset."""
    is_own = preset == _AUTO or (models in UNETS and preset in PLAIN_PRESETS)
    request, fallback = chosen_request(asked, mask, models or None, None if is_own else preset)
    if fallback:
        logging.getLogger("soundini").warning("soundini: %s", fallback)
    return request.models, request.recipe


def _lines(text: str) -> tuple[str, ...]:
    return tuple(line.strip() for line in text.splitlines() if line.strip())


def _frames(images: torch.Tensor) -> np.ndarray:
    levels = images[..., :3].cpu().float().clamp(0, 1).mul(255).round()
    return levels.to(torch.uint8).numpy()


def _fitted(mask: torch.Tensor, size: tuple[int, ...]) -> np.ndarray:
    """Resize a mask to the size of the frames."""
    mask = mask.cpu().float().reshape(-1, 1, *mask.shape[-2:])
    fitted = torch.nn.functional.interpolate(mask, size, mode="bilinear", antialias=True)[:, 0]
    return (fitted[0] if len(fitted) == 1 else fitted).clamp(0, 1).numpy()


def _sound(audio: dict[str, Any] | None) -> Sound:
    if audio is None:
        raise MediaError("there is no sound: connect Load Audio, or choose an effect")
    samples = audio["waveform"][0].cpu().float()
    if len(samples) > 2:  # surround
        samples = samples.mean(0, keepdim=True)
    return Sound(samples.numpy().copy(), int(audio["sample_rate"]))


NODE_CLASS_MAPPINGS = {
    "SoundiniEdit": EditBySound,
    "SoundiniHear": HearSound,
    "SoundiniRegion": RegionByName,
}
NODE_DISPLAY_NAME_MAPPINGS = {
    "SoundiniEdit": "Edit Video by Sound",
    "SoundiniHear": "Hear Sound",
    "SoundiniRegion": "Region by Name",
}
if not has_large_parser():
    logging.getLogger("soundini").info(
        "soundini: mattes are quick; for fine ones, run: soundini weights fetch recommended"
    )
