"""The Python API: a class that holds the models and edits frames, and a function that edits a file."""

from __future__ import annotations  # so that inspect.signature works without importing torch

import warnings
from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from functools import cache, partial
from pathlib import Path
from typing import TYPE_CHECKING, Any, SupportsFloat, cast

import numpy as np

from soundini.base.generators import map_events
from soundini.config.presets import preset_of
from soundini.config.recipe import Recipe
from soundini.config.section import settings_from, with_values
from soundini.config.short_names import EDIT_OPTIONS
from soundini.config.sound import SoundConfig
from soundini.editing.arguments import CALLER_STACKLEVEL, EditWarning, checked
from soundini.editing.arrays import array_clip, chosen_request, placed_sound
from soundini.editing.edit import run_passes
from soundini.editing.files import prepare_edit, run_edit
from soundini.editing.inputs import Reading, check_names, planning
from soundini.editing.models import load_with_objects
from soundini.editing.request.default import Asked, start_of
from soundini.editing.request.edit import (
    NO_SOUND,
    AddedSound,
    EditRequest,
    MaskRequest,
    preset_for,
    recipe_of_next_sound,
)
from soundini.editing.request.outputs import claiming_outputs
from soundini.editing.request.part import check_layer_folder
from soundini.editing.request.paths import sidecar_path
from soundini.editing.request.starting import starting_fields
from soundini.editing.sounds import LoadedSound
from soundini.editing.source import open_source
from soundini.editing.warnings import warnings_of
from soundini.editing.way import choose_ways
from soundini.errors import ConfigError, Message, needing_torch
from soundini.events import EditDone, EditEvent, FileDone, FrameDone, TemporalFigures
from soundini.models.config import EMBEDDED
from soundini.models.pack import Pack, ReadyPack, embedded_pack
from soundini.models.ready import READY_PACK
from soundini.models.store import SMALL_PACK
from soundini.sampling.pipeline.conversion import (
    FramesLike,
    GivenFrames,
    MaskLike,
    SoundLike,
    as_mask,
    as_rate,
    as_sound,
)
from soundini.sampling.windows.steadiness import LazyWarpError
from soundini.sound.track.align import PlacedSound
from soundini.sound.track.hearing import hear

if TYPE_CHECKING:
    from soundini.method.terms import UserTerm
    from soundini.models.packs.pack import ModelPack

Place = str | Sequence[int | float | str]
Marks = str | Sequence[int | float | str | Sequence[int | float]]
Corrections = str | Path | Sequence[int | float] | Sequence[Marks | Path]
During = str | Sequence[float] | Sequence[Sequence[float]]
Times = str | Sequence[float]
_SETTINGS_OF_EACH_SOUND = (
    "effect",
    "text",
    "amount",
    "strength",
    "heard_as",
    "place",
    "size",
    "times",
    "during",
)
_MASK_ARGUMENTS = ("region", "object", "keep", "add")


@dataclass(frozen=True, eq=False)
class EditResult:
    """An edited clip.

    Args:
        frames: in the form in which they were given.
        seconds: wall time of sampling, or else of drawing.
        temporal: temporal consistency, computed lazily; None for a single frame.
        losses: the values of the guidance terms at the last guided step.
    """

    frames: Any
    seconds: float
    temporal: TemporalFigures | None
    losses: Mapping[str, float]


class SoundEditor:
    """Edits frames inside a mask so that they follow a sound.

    Args:
        pack: the models; see :meth:`from_pretrained`.
        terms: guidance terms in addition to the recipe's: a :class:`~soundini.WeightedTerm`, or a function
            that makes one for each window from its ``WindowInputs`` (source frames, mask, sound
            embeddings).

    Example:
        >>> import numpy as np
        >>> from soundini import Sound, SoundEditor, load_preset
        >>> editor = SoundEditor.from_pretrained("debug")  # without a name, the paper's method
        >>> frames = np.zeros((4, 48, 64, 3), np.uint8)
        >>> mask = np.zeros((48, 64))
        >>> mask[8:40, 16:48] = 1
        >>> noise = Sound(np.random.default_rng(0).normal(0, 0.1, (1, 8000)).astype(np.float32), 16_000)
        >>> recipe = load_preset("fast").replace(sampling__steps=2, region__size=32)
        >>> result = editor(frames, noise, mask=mask, frame_rate=8, recipe=recipe, seed=7)
        >>> result.frames.shape
        (4, 48, 64, 3)
        >>> bool((result.frames[:, :4] == frames[:, :4]).all())  # outside the mask nothing changes
        True
    """

    def __init__(self, pack: Pack, *, terms: Sequence[UserTerm] = ()) -> None:
        self._pack = pack
        self._models: str | None = pack.models
        self._load: Callable[[str], ModelPack] = cache(_load_pack)
        self._device = self._sound_encoder = "auto"
        self.terms = tuple(terms)

    @classmethod
    def from_pretrained(
        cls,
        name: str | Path | None = None,
        *,
        device: str = "auto",
        dtype: str = "auto",
        flow: str = "auto",
        sound_encoder: str = "auto",
        terms: Sequence[UserTerm] = (),
    ) -> SoundEditor:
        """Load models.

        Args:
            name: ``paper-small`` (the paper's method), ``embedded`` (drawn effects), ``materials`` (ready-made),
                ``paper-cpu`` (new materials), ``paper-256``, ``paper-512``, ``paper-512-uncond``, ``debug`` (tiny and random),
                or a model pack's folder. Without a name, each edit loads what it needs, and a sound gets the paper's method.
                If PyTorch or CLIP is missing, that edit is drawn, with a warning.
            device: ``auto``, ``cpu``, ``cuda``, ...
            dtype: ``auto``, ``float32``, ``float16`` or ``bfloat16``: precision of the diffusion model.
            flow: ``auto``, ``dis`` or ``raft``.
            sound_encoder: the sound encoder for the paper's method; ``auto`` picks the first that is installed.
            terms: additional guidance terms, see the class.

        Raises:
            ModelError: the pack is missing or damaged.
            ConfigError: the device does not exist.
        """
        options = {"device": device, "dtype": dtype, "flow": flow, "encoder": sound_encoder}
        load = cache(partial(_load_pack, **options))
        models = None if name is None else str(name)
        if models in (None, EMBEDDED, READY_PACK):
            if device not in ("auto", "cpu"):
                _check_device(device)
            pack = ReadyPack() if models == READY_PACK else embedded_pack()
        else:
            pack = load(models)
        editor = cls(pack, terms=terms)
        editor._load, editor._models = load, models and pack.models
        editor._device, editor._sound_encoder = device, sound_encoder
        return editor

    @property
    def pack(self) -> ModelPack:
        """The diffusion models. If the editor holds only the embedded models, ``paper-small`` is loaded lazily."""
        is_embedded = self._pack.models == EMBEDDED
        return self._load(SMALL_PACK) if is_embedded else cast("ModelPack", self._pack)

    @pack.setter
    def pack(self, pack: ModelPack) -> None:
        self._pack, self._models = pack, pack.models

    def _pack_for(self, request: EditRequest) -> Pack:
        if request.models == self._pack.models:
            return self._pack
        return ReadyPack() if request.models == READY_PACK else self._load(request.models)

    def __call__(
        self,
        frames: FramesLike,
        sound: SoundLike | None = None,
        *,
        mask: MaskLike | None = None,
        region: str | None = None,
        object: Marks | None = None,
        keep: Corrections = (),
        add: Corrections = (),
        frame_rate: SupportsFloat = 24.0,
        sample_rate: int | None = None,
        recipe: Recipe | str | None = None,
        seed: int | None = None,
        heard_as: str | None = None,
        effect: str | None = None,
        text: str | None = None,
        place: Place | None = None,
        size: float | None = None,
        times: Times | None = None,
        during: During | None = None,
    ) -> EditResult:
        """Edit a clip; see :meth:`stream` for the arguments.

        Returns:
            The edited frames and the metrics of the edit.
        """
        given = {name: value for name, value in locals().items() if name != "self"}
        video = GivenFrames(frames)
        out = video.rgb.copy()
        given["frames"] = video.rgb
        end: EditDone | None = None
        for event in self.stream(**given):
            if isinstance(event, FrameDone):
                out[event.index] = event.rgb
            elif isinstance(event, EditDone):
                end = event
        assert end is not None
        return EditResult(video.restore(out), end.seconds, end.temporal, end.losses)

    def stream(
        self,
        frames: FramesLike,
        sound: SoundLike | None = None,
        *,
        mask: MaskLike | None = None,
        region: str | None = None,
        object: Marks | None = None,
        keep: Corrections = (),
        add: Corrections = (),
        frame_rate: SupportsFloat = 24.0,
        sample_rate: int | None = None,
        recipe: Recipe | str | None = None,
        seed: int | None = None,
        heard_as: str | None = None,
        effect: str | None = None,
        text: str | None = None,
        place: Place | None = None,
        size: float | None = None,
        times: Times | None = None,
        during: During | None = None,
    ) -> Iterator[EditEvent]:
        """Edit a clip and yield typed events. Stop iterating to cancel.

        Args:
            frames: RGB, as a list of PIL images, an array or a tensor, of ``uint8`` or floats. Events hold ``uint8 [H, W, 3]``.
            sound: a file, a :class:`~soundini.Sound`, soundfile, scipy or torchaudio output, or samples with ``sample_rate``.
            mask: one image or array for all frames, or one for each. Areas that are white, 1, labelled or coloured are edited.
                The recipe's ``region`` inverts, dilates, feathers and tracks the mask. Without a mask, the effect is placed
                automatically. An all-white mask means ``whole_frame``, see :func:`soundini.edit_file`.
            region: parts of the scene by name instead, such as ``"sky"`` or ``"person,animal"``.
            object: an object to track and edit instead, as in :func:`soundini.edit_file`.
            keep: something to protect from the edit, as in :func:`soundini.edit_file`.
            add: something to add to the region, in the same form as ``keep``.
            frame_rate: frames per second.
            sample_rate: Hz, when ``sound`` is an array.
            recipe: settings, or the name of a preset; by default the models' preset. ``"fast"`` draws an effect, unless the
                editor was loaded with a diffusion model.
            seed: overrides the recipe's seed.
            heard_as: overrides the class of the sound (``"rain"``), see :attr:`soundini.config.recipe.SoundConfig.heard_as`.
            effect: name of the effect to draw, whatever the sound is. Then the sound may be left out.
            text: a material or a description, as in :func:`soundini.edit_file`, for models that can show it.
            place: position of the effect; with ``size``, ``times`` and ``during``, as in :func:`soundini.edit_file`.

        Shape:
            ``frames``: ``[T, H, W, 3]``; ``mask``: ``[H, W]`` or ``[T, H, W]``. Channels may come first or last, also in a sound.

        Raises:
            MediaError: frames or sound of the wrong kind.
            MaskError: the mask is empty or of another size.
            ConfigError: ``heard_as`` cannot be parsed, or names a class that the models do not know.
        """
        given = dict(locals())
        mask_request = settings_from({name: given[name] for name in _MASK_ARGUMENTS}, MaskRequest)
        asked = Asked(sound is not None, _settings_in(given))
        request, fallback = chosen_request(
            asked, mask_request, self._models, recipe, has_terms=bool(self.terms)
        )
        settings = request.recipe
        if settings.compute.device == "auto":
            settings = settings.replace(compute__device=self._device)
        if settings.joint.sound_encoder == "auto" and request.models not in (EMBEDDED, READY_PACK):
            settings = settings.replace(joint__sound_encoder=self._sound_encoder)
        request = request.with_recipes([settings])
        rgb, frame_rate = GivenFrames(frames).rgb, as_rate(frame_rate, "frame_rate")
        clip = array_clip(rgb, frame_rate, request.models)
        heard = None if sound is None else as_sound(sound, sample_rate)
        placed = placed_sound(heard, settings, len(rgb), frame_rate)
        array = None if mask is None else as_mask(mask, rgb.shape[:3])
        if array is not None and array.min() == 1 and not request.mask.has_region:
            whole = request.mask.model_copy(update={"whole_frame": True})
            array, request = None, request.model_copy(update={"mask": whole})
        if fallback:
            warnings.warn(str(fallback), EditWarning, stacklevel=2)
        pack = self._pack_for(request)
        check_names(request, clip)
        notes: list[Message] = []
        clips, span = [(clip, [LoadedSound(placed)])], (0.0, len(rgb) / frame_rate)
        work = planning(request, clips, span, lambda: pack, notes, self.terms, array)
        request, (planned,) = yield from map_events(work, lambda e: e if e.is_following else None)
        for note in warnings_of([planned], request, notes):
            warnings.warn(str(note), EditWarning, stacklevel=2)
        warp_error = LazyWarpError() if len(rgb) > 1 else None
        for event in run_passes([planned], rgb):
            if warp_error is not None and isinstance(event, FrameDone):
                warp_error.add(rgb[event.index], event.rgb, planned.region.masks[event.index])
            elif warp_error is not None and isinstance(event, EditDone):
                event = replace(event, temporal=warp_error)
            for note in event.warnings if isinstance(event, EditDone) else ():
                warnings.warn(str(note), EditWarning, stacklevel=2)
            yield event

    def hear(
        self,
        sound: SoundLike,
        *,
        frame_rate: SupportsFloat = 24.0,
        sample_rate: int | None = None,
        recipe: Recipe | str | None = None,
    ) -> tuple[dict[str, float], np.ndarray]:
        """Classify a sound and measure its level.

        Args:
            sound: as in :meth:`stream`.
            frame_rate: frames per second.
            sample_rate: Hz, when ``sound`` is an array.
            recipe: settings, or the name of a preset. They control how the level follows the loudness.

        Returns:
            The share of each class, the likeliest first (empty if the models have no classes), and the level of the effect at
            each frame, 0 to 1.

        Raises:
            MediaError: the sound is silent.
        """
        heard, frame_rate = as_sound(sound, sample_rate), as_rate(frame_rate, "frame_rate")
        if not isinstance(recipe, Recipe):
            recipe = preset_for(self._pack.models, recipe or preset_of(self._models or SMALL_PACK))
        settings = recipe.sound
        middles = (np.arange(max(1, round(heard.duration * frame_rate))) + 0.5) / frame_rate
        aligned = PlacedSound.alone(heard, settings).along(middles, (0, heard.duration))
        track = hear(heard, self._pack.listener, settings)
        return track.mean_predicted, aligned.strength()[1]

    def describe(self, sound: SoundLike, *, sample_rate: int | None = None) -> str:
        """Return a text prompt that suits a sound, for use with other models: "a pond with lily pads" for frogs.

        The text is empty for speech and silence, and if the models have no descriptions.
        """
        return hear(as_sound(sound, sample_rate), self._pack.listener, SoundConfig()).phrase


def _check_device(name: str) -> None:
    with needing_torch():
        from soundini.models.compute import pick_device

        pick_device(name)


def _load_pack(
    name: str, device: str = "auto", dtype: str = "auto", flow: str = "auto", encoder: str = "auto"
) -> ModelPack:
    with needing_torch():
        from soundini.models.arithmetic import check_sampling, pick_dtype
        from soundini.models.compute import pick_device
        from soundini.sampling.packs import load_pack

        chosen = pick_device(device)
        check_sampling(chosen)
        arithmetic = pick_dtype(dtype, chosen)
        return load_pack(name, device=chosen, dtype=arithmetic, flow=flow, sound_encoder=encoder)


@checked
def edit_file(
    video: str | Path,
    sound: str | Path = NO_SOUND,
    output: str | Path | None = None,
    *,
    layer: str | Path | None = None,
    mask: str | Path | Mapping[int, str | Path] | None = None,
    box: str | Sequence[float] | None = None,
    ellipse: str | Sequence[float] | None = None,
    polygon: str | Sequence[float] | None = None,
    whole_frame: bool = False,
    region: str | Sequence[str] | None = None,
    object: Marks | None = None,
    keep: Corrections = (),
    add: Corrections = (),
    start: int | float | str | None = None,
    end: int | float | str | None = None,
    preset: str | None = None,
    recipe: Recipe | str | None = None,
    seed: int | None = None,
    amount: float | None = None,
    strength: float | None = None,
    heard_as: str | None = None,
    effect: str | None = None,
    text: str | None = None,
    place: Place | None = None,
    size: float | None = None,
    times: Times | None = None,
    during: During | None = None,
    driven_by: str | Path | None = None,
    models: str | Path | None = None,
    prior: Any = None,
    listener: str | Path | None = None,
    encoder: Any = None,
    terms: Sequence[Any] = (),
    also: Sequence[Mapping[str, Any]] = (),
) -> Path:
    """Edit a video file, as ``soundini edit`` does.

    The paper's method is the default, unless a preset, a recipe, models, an effect or a ready-made material is named. If PyTorch
    or CLIP is missing, the default falls back to a drawn effect, with a warning.

    Give at most one of ``mask``, ``box``, ``ellipse``, ``polygon``, ``region``, ``object`` and ``whole_frame``. Without any, the
    effect is placed automatically. The command's warnings go to :func:`warnings.warn`.

    Args:
        video: any video that FFmpeg reads, or a photograph, which becomes a video as long as the sound.
        sound: an audio file, a video with an audio track, or ``"self"`` for the video's own.
        output: the MP4 to write; None if only ``layer`` is wanted.
        layer: where to write the effect alone, with an alpha channel; over the source it reproduces the edit. Either a ``.mov``
            (ProRes 4444), a ``.webm`` (VP9) or a folder of PNGs.
        mask: a still image, a video or a folder of images, white = edit; or stills by their frame, ``{0: "a.png", 48: "b.png"}``.
        box: x, y, width and height in pixels, or in fractions of the frame.
        ellipse: centre x, centre y, radius x, radius y.
        polygon: x1, y1, x2, y2, ...
        whole_frame: edit everything. If frames are sampled, the subject stays and its surroundings are replaced.
        region: parts of the scene by name: ``"sky"``, ``"ground"``, ``"water"``, ``"plants"``, ``"building"``, ``"mountain"``,
            ``"person"``, ``"animal"``, ``"vehicle"``; several in a list, or joined by commas.
        object: an object to track through its shot: a point ``(x, y)`` or a box ``(x, y, width, height)`` on the first
            frame, ``"0.4,0.6@2s"`` at a time, ``"not:0.4,0.3"`` to exclude a point, or ``"subject"``; several in a list.
        keep: something to protect, which stays in front of the edit and is only lit by it: an object given as for ``object``,
            parts of the scene such as ``"animal"``, or a mask file; several in a list.
        add: something to add to the region, in the same form as ``keep``.
        start: where the edit begins: a frame as an ``int`` (48), seconds as a ``float`` (2.0), or either as text
            (``"48"``, ``"2.0s"``). None: at the first frame.
        end: where it ends, in the same form; that frame is not included. None: at the last frame.
        preset: ``"pipeline"`` is the paper's method, and ``"fast"`` or ``"quality"`` draws an effect. A pack's name chooses that
            pack too.
        recipe: settings, instead of a preset; see :class:`soundini.Recipe`. A string names a preset.
        seed: overrides the settings' seed, 0 or more.
        amount: how much of the effect there is: 0.5 is half the flames; overrides ``effect.amount``.
        strength: the noise level at which sampling starts, from 0 to 1, as in diffusers; overrides ``sampling.start``.
        heard_as: the class of the sound (``"rain"``); overrides ``sound.heard_as``.
        effect: name of the effect to draw, whatever the sound is; ``soundini effects`` lists them. Then ``sound`` is optional.
        text: a material that ``soundini effects`` lists, or a description, which needs CLIP. Then ``sound`` is optional.
        place: position of a fire, an explosion or a bolt: ``(x, y)`` in fractions of the frame, or ``(x, y, moment)`` with a
            moment like ``start``. It is anchored to the scene. Overrides ``effect.place``, and accepts that setting's syntax.
        size: factor on the size of the effect; overrides ``effect.settings.size``.
        times: seconds of the video at which the effect hits, instead of the detected onsets or beats; ``[]`` for none.
            Overrides ``sound.times``.
        during: seconds of the video in which the effect and its sound are active: ``(0, 3)``, ``[(0, 3), (5, 8)]`` or
            ``"0s-3s"``. Overrides ``sound.during``.
        driven_by: a second sound that sets the strength of the effect, while ``sound`` chooses what is shown.
        models: the name or the folder of a pack. By default, ``"paper-small"`` runs the paper's method, ``"embedded"`` draws
            effects, ``"materials"`` paints ready materials, and ``"paper-cpu"`` samples others.
        prior: another diffusion model: a folder, ``"owner/model"`` that was fetched from the Hub, or a :class:`~soundini.Prior`.
            Like ``encoder`` and ``terms``, it implies the paper's method. A recipe cannot store a Python object. Stable
            Diffusion has never run with real weights.
        listener: a CLAP model as the sound classifier: a folder or a name on the Hub. CLAP has only run with random weights.
        encoder: a :class:`~soundini.models.joint.protocol.JointSpace` in place of CLIP and its phrases.
        terms: additional guidance terms, as for :class:`SoundEditor`.
        also: more sounds, each with its region: ``[{"sound": "rain.wav", "region": "ground"}]``. They are composited by their
            depth in the scene. Each takes its own ``driven_by``, ``amount``, ``heard_as``, ``effect``, ``text``, ``place``,
            ``size``, ``times``, ``during`` and one of the region arguments.

    Returns:
        The path of the recipe, which is written next to the output.

    Raises:
        SoundiniError: an argument is wrong or an input cannot be used; the message says what to do, in one line.

    Example:
        >>> from soundini import edit_file
        >>> edit_file(
        ...     "street.mp4", "fire.wav", "burning.mp4", box=(0.2, 0.2, 0.6, 0.6), end=3, models="debug"
        ... ).name
        'burning.recipe.json'
    """
    given = dict(locals())
    if any(more.keys().isdisjoint(("sound", "effect", "text")) for more in also):
        raise ConfigError("edit_file: each of also names a sound of its own")
    written = output if output is not None else layer
    if written is None:
        raise ConfigError("edit_file: name an output, a layer, or both")
    if preset is not None and recipe is not None:
        raise ConfigError("give either a preset or a recipe, not both")
    preset = recipe if isinstance(recipe, str) else preset
    is_named = isinstance(prior, str | Path)
    has_objects = bool(terms) or encoder is not None or not (is_named or prior is None)
    stored = {"recipe": recipe} if isinstance(recipe, Recipe) else None
    sounds = [Asked(bool(x.get("sound")), _settings_in(x)) for x in (given, *also)]
    named, has_parts = str(models) if models else None, is_named or has_objects
    begin = start_of(sounds, named, preset, has_own_parts=has_parts, stored=stored).here()
    fields = starting_fields(
        begin.models,
        begin.preset,
        str(prior) if is_named else None,
        listener and str(listener),
        stored,
    )
    where = MaskRequest.model_fields.keys() - {"paths"}
    own = {name: given[name] for name in ("sound", "driven_by", "mask", *where)}
    first = _added_sound(with_values(fields["recipe"], sounds[0].values), **own)
    request = EditRequest(
        **dict(first),
        video=Path(video),
        output=Path(written),
        layer=None if layer is None else Path(layer),
        models=fields["models"],
        prior=fields["prior"],
        listener=fields["listener"],
        start=_moment_as_text(start),
        end=_moment_as_text(end),
        also=tuple(_added_sound(recipe_of_next_sound(first.recipe), **more) for more in also),
    )
    with claiming_outputs(request):
        check_layer_folder(request, open_source)
        loaded: list[LoadedSound] = []
        request = choose_ways(request, may_switch_models=begin.may_switch_models, loaded=loaded)
        if begin.fallback:
            warnings.warn(str(begin.fallback), EditWarning, stacklevel=CALLER_STACKLEVEL)
        pack = (
            load_with_objects(request, None if is_named else prior, encoder)
            if has_objects
            else None
        )
        for event in run_edit(prepare_edit(request, pack, tuple(terms), Reading(sounds=loaded))):
            for note in event.warnings if isinstance(event, FileDone) else ():
                warnings.warn(str(note), EditWarning, stacklevel=CALLER_STACKLEVEL)
    return sidecar_path(request.output)


def _settings_in(given: Mapping[str, Any]) -> dict[str, Any]:
    """Pick the arguments that are short for settings, and return them under the settings' dotted names."""
    return {
        EDIT_OPTIONS[name]: v for name, v in given.items() if name in EDIT_OPTIONS and v is not None
    }


def _added_sound(
    recipe: Recipe,
    *,
    sound: str | Path = NO_SOUND,
    driven_by: str | Path | None = None,
    mask: str | Path | Mapping[int, str | Path] | None = None,
    **others: Any,
) -> AddedSound:
    """Build a sound with its mask and settings from the arguments of :func:`edit_file`."""
    paths = [] if mask is None else [mask]
    if isinstance(mask, Mapping):
        paths = [f"{frame}={path}" for frame, path in mask.items()]
    own = {name: others.pop(name, None) for name in _SETTINGS_OF_EACH_SOUND}
    return AddedSound(
        sound=str(sound),
        driven_by=None if driven_by is None else str(driven_by),
        mask=settings_from({"paths": tuple(map(str, paths)), **others}, MaskRequest),
        recipe=with_values(recipe, _settings_in(own)),
    )


def _moment_as_text(bound: int | float | str | None) -> str | None:
    """Format a frame or a time as text: ``48``, ``2.0s``."""
    if isinstance(bound, float):
        return f"{bound:.6f}".rstrip("0").rstrip(".") + "s"
    return None if bound is None else str(bound)
