"""Migrate the *recipe* of one sound, which holds all its settings.

An old recipe does not record its sampler, so that is inferred from its values and its models. The recipe then gets the current
preset for the same kind of edit, plus the user's changes that still have an effect.
"""

from dataclasses import dataclass
from functools import cached_property
from typing import Any, Literal

from soundini.config.migration.old_values import (
    LAST_OF_FORMAT_3,
    LAST_OF_FORMAT_4,
    Raw,
    Release,
    adapted_values,
    is_gone,
    is_latent,
    usual_values,
    without_former_defaults,
)
from soundini.config.presets import PAPER, PIPELINE, load_preset
from soundini.config.reading import is_read
from soundini.config.recipe import GuidanceConfig, Recipe, SamplingConfig, is_tuning
from soundini.config.section import merge_settings, nest

type Sampler = Literal["effect", "ready", "material", "pipeline", "paper", "retired"]
"""How a sound was rendered: as a drawn ``effect``, a ``ready``-made or a sampled ``material``, by the current ``pipeline``, by an
older sampler with the ``paper``'s loss weights, or by a ``retired`` sampler with loss weights on another scale."""

_FRAME_SAMPLERS = ("pipeline", "paper", "retired")
_MATERIAL_SAMPLERS = ("ready", "material")

EMBEDDED = "embedded"
SMALL_PACK = "paper-small"
_MATERIAL_PACKS = ("materials", "paper-cpu")
_LARGE_PACKS = ("paper-256", "paper-512", "paper-512-uncond")
_ALL_SECTIONS = {"sampling", "guidance", "sound", "region", "window", "compute", "output"}
"""Sections present in every machine-written recipe. A user's own file has only the settings that they changed."""
_QUALITY_MARKS = {
    "effect.exposures": 3,
    "effect.figures": "followed",
    "region.detail": 1920,
    "output.x264_preset": "medium",
}
"""Values of the preset ``quality``, by which it is recognised in a recipe that names no preset."""
_REPLACED = {
    "effect.look": (7, {"sampling.aids": False}),
    "window.chained": (True, {"method": "soundini"}),
}
"""For a retired setting: one of its old values, and the current settings that are equivalent to that value."""
_IGNORED_BY_PIPELINE = (
    *("sampling.method", "sampling.eta", "sampling.class_label", "sampling.cfg_scale"),
    "guidance.gradient",
)
_READ_AS_SHARED_NOISE = ("independent", "evolving")
_SAME_IN_ALL_SAMPLERS = (
    *("sampling.steps", "sampling.start", "sampling.coarse", "guidance.gradient"),
    *("guidance.augment.", "region.size", "window.frames"),
)
"""Sampling settings that have the same meaning in the current pipeline as in the retired samplers."""
_SAME_WITH_OWN_PRIOR = ("sampling.method", "sampling.eta", "sampling.cfg_scale")
# Today's changes to a preset for Stable Diffusion, for the paper's large packs, and for the pack ``debug``.
_FOR_LATENTS = {"guidance.smooth": 0, "guidance.flow_on": "predicted", "guidance.limit": 0.1}
_FOR_LARGE_PACKS = {"guidance.lambda_sound": 1000, "guidance.lambda_text": 1000}
_FOR_DEBUG = {"sampling.coarse": 0, "guidance.augment.views": 3, "region.size": 64}


@dataclass(frozen=True)
class StoredRecipe:
    """The settings of a sound as a release up to format 4 wrote them.

    Args:
        models: the name of the edit's model pack; empty if unknown.
        has_prior: whether the user gave a diffusion model of their own.
        is_moved: whether the edit switches to the pack ``paper-small``, because its own pack no longer samples frames.
        is_beside_sampled: whether another sound of the edit was sampled with the same preset. A named effect then shared that
            sound's settings, and still does.
    """

    recipe: Raw
    release: Release
    models: str = ""
    has_prior: bool = False
    is_moved: bool = False
    is_beside_sampled: bool = False

    @cached_property
    def values(self) -> Raw:
        """The settings by their dotted names."""
        return without_former_defaults(_flattened(self.recipe), self.release)

    @cached_property
    def base(self) -> str:
        """The old preset that the recipe was derived from. A pack's own preset took the place of ``fast`` and ``quality``."""
        values = self.values
        if values.get("window.chained"):
            return PIPELINE if values.get("window.rate") else SMALL_PACK
        if values.get("guidance.rule") == PAPER:
            return PAPER
        is_texture = values.get("sampling.method") == "ddpm" and values.get("region.tight")
        if is_texture or (self.models in _MATERIAL_PACKS and values.get("method") != "drawn"):
            return "paper-cpu"
        return self._plain_preset

    @property
    def _plain_preset(self) -> str:
        if "preset" in self.recipe:
            return "quality" if self.recipe["preset"] == "quality" else "fast"
        marks = sum(self.values.get(name) == value for name, value in _QUALITY_MARKS.items())
        return "quality" if marks > 1 else "fast"

    @property
    def _had_diffusion_over_drawing(self) -> bool:
        """Whether a diffusion step ran over a drawn effect. Since format 4, such an edit is only drawn."""
        is_plain = self.base in ("fast", "quality") and self.values.get("method") == "soundini"
        return is_plain and self.release < LAST_OF_FORMAT_4 and self.models in (EMBEDDED, "")

    @property
    def _names_effect(self) -> bool:
        is_ours = self.models in (EMBEDDED, "", SMALL_PACK, *_MATERIAL_PACKS, *_LARGE_PACKS)
        return is_ours and bool(self.values.get("effect.name"))

    @cached_property
    def sampler(self) -> Sampler:
        """How the sound was rendered."""
        values, models = self.values, self.models
        method = values.get("method", "auto")
        is_drawn = self._names_effect and not self.is_beside_sampled
        if is_drawn or method == "drawn" or self._had_diffusion_over_drawing:
            return "effect"
        paints = models in _MATERIAL_PACKS or (not models and self.base == "paper-cpu")
        if paints and method in ("auto", "soundini") and not (self.has_prior or self.is_moved):
            return "ready" if models == "materials" else "material"
        if self.base == PIPELINE:
            return "pipeline"
        if method == "auto" and models in (EMBEDDED, "") and self.base != SMALL_PACK:
            return "effect"
        return "paper" if self.base == PAPER else "retired"

    @property
    def way(self) -> str:
        if self._names_effect or self.sampler == "effect":
            return "effect"
        return "material" if self.sampler in _MATERIAL_SAMPLERS else "paper"

    @property
    def needs_small_pack(self) -> bool:
        return self.way == "paper" and self.models in (EMBEDDED, *_MATERIAL_PACKS)

    def migrated(self, dropped: list[str]) -> Raw:
        """Return the current preset for the same kind of edit, plus the user's changes that still have an effect."""
        if not is_complete_old_recipe(self.recipe):
            return _nested(without_retired(_flattened(self.recipe), dropped))
        values, sampler = dict(self.values), self.sampler
        if self._had_diffusion_over_drawing and self.release >= (0, 6):
            dropped.append("method")
        if sampler == "pipeline":
            if values.get("sampling.noise") in _READ_AS_SHARED_NOISE:
                dropped.append("sampling.noise")
            values = as_pipeline_read_them(values)
        if self.base == PIPELINE and values.get("effect.look") == 7:
            values |= {"effect.look": 10, "sampling.aids": False}
        if self.base == PIPELINE and self.release < (0, 26) and not values.get("sound.second_ear"):
            values.pop("joint.sound_encoder", None)  # soundini set it when Whisper was missing
        preset, adapted_today = self._todays_preset()
        kept = dict(adapted_today)
        adapted = adapted_values(values, self.base, self.models, has_prior=self.has_prior)
        usual = usual_values(self.base, self.release, adapted)
        for name, value in values.items():
            is_changed = value not in usual[name] and (name, value) not in adapted_today.items()
            if not still_has_effect(name, values, sampler, has_prior=self.has_prior):
                if is_changed:
                    dropped.append(name)
            elif is_changed or not (is_tuning(name) or sampler in _FRAME_SAMPLERS):
                kept[name] = value
        filled = load_preset("paper-cpu" if sampler in _MATERIAL_SAMPLERS else preset)
        kept |= {"preset": preset, "method": self._todays_method()}
        return merge_settings(filled.model_dump(mode="json"), _nested(kept))

    def _todays_preset(self) -> tuple[str, Raw]:
        """Return today's preset, and the changes that the models or the prior make to it."""
        models, plain = self.models, self._plain_preset
        if self.sampler in ("effect", "ready"):
            return plain, {}
        if self.sampler == "material":
            is_plain = models and (plain == "quality" or self.recipe.get("preset") == "fast")
            return plain if is_plain else "paper-cpu", {}
        if self.sampler == "pipeline":
            changes = _FOR_LARGE_PACKS if models in _LARGE_PACKS else {}
            return PIPELINE, {n: v for n, v in changes.items() if self.values.get(n) == v}
        if self.has_prior and is_latent(self.values):
            return PIPELINE, _FOR_LATENTS
        if (pack := models or self.recipe.get("preset")) in _LARGE_PACKS:
            size = self.values.get("region.size")  # kept even if the preset ``paper`` gave it
            return str(pack), {"region.size": size} if size and self.sampler == "paper" else {}
        if self.sampler == "paper":
            return PAPER, {}
        if models == "debug":
            return plain, _FOR_DEBUG | {"sampling.steps": 4 if plain == "quality" else 1}
        return PIPELINE, {}

    def _todays_method(self) -> Any:
        method = self.values.get("method", "auto")
        if self.sampler == "effect":
            stays_embedded = self.models in (EMBEDDED, "") and not self.is_moved
            return "auto" if stays_embedded and method != "drawn" else "drawn"
        if self.sampler in _MATERIAL_SAMPLERS:
            return "auto"
        return "soundini" if method == "auto" else method


def migrate_recipe(recipe: Raw, dropped: list[str]) -> Raw:
    """Migrate a file that holds only settings. Since format 4, such a file states its preset."""
    release = LAST_OF_FORMAT_4 if "preset" in recipe else LAST_OF_FORMAT_3
    return StoredRecipe(recipe, release).migrated(dropped)


def is_complete_old_recipe(recipe: Raw) -> bool:
    """Return whether a release up to format 4 wrote a recipe, rather than a person or a later release."""
    retired = {"guidance.rule", "window.fade"}
    return recipe.keys() >= _ALL_SECTIONS and retired <= _flattened(recipe).keys()


def still_has_effect(name: str, values: Raw, sampler: Sampler, *, has_prior: bool = False) -> bool:
    """Return whether the current replacement of ``sampler`` still reads the setting ``name``, with the same meaning."""
    if is_gone(name, values[name]) or (sampler == "pipeline" and name in _IGNORED_BY_PIPELINE):
        return False
    drops_text = name == "guidance.lambda_text" and not values[name]
    same = _SAME_IN_ALL_SAMPLERS + (_SAME_WITH_OWN_PRIOR if has_prior else ())
    means_the_same = drops_text or name.startswith(same)
    if sampler == "retired" and is_tuning(name) and not means_the_same:
        return False
    reader = Recipe.model_construct(  # not validated, since the record may be damaged
        method=values.get("method"),
        sampling=SamplingConfig.model_construct(method=values.get("sampling.method")),
        guidance=GuidanceConfig.model_construct(
            text=values.get("guidance.text", ""), lambda_text=values.get("guidance.lambda_text", 1)
        ),
    )
    return is_read(
        name,
        reader,
        samples_frames=sampler in _FRAME_SAMPLERS,
        samples_textures=sampler == "material",
    )


def as_pipeline_read_them(values: Raw) -> Raw:
    """Replace values that the old pipeline treated as aliases with the values that it actually used."""
    read = {}
    if values.get("sampling.noise") in _READ_AS_SHARED_NOISE:
        read["sampling.noise"] = "shared"
    if values.get("guidance.smooth") in range(2, 65):
        read["guidance.smooth"] = 1
    return values | read


def without_retired(values: Raw, dropped: list[str]) -> Raw:
    """Remove the retired settings and values from settings that a user gave by their dotted names."""
    kept: Raw = {}
    for name, value in values.items():
        if name in _REPLACED and value == _REPLACED[name][0]:
            kept = _REPLACED[name][1] | kept
        elif is_gone(name, value):
            dropped.append(name)
        else:
            kept[name] = value
    return kept


def _flattened(section: Raw, prefix: str = "") -> Raw:
    values: Raw = {}
    for name, value in section.items():
        is_section = not prefix or prefix + name in ("sampling.drift", "guidance.augment")
        if is_section and value and isinstance(value, dict):
            values |= _flattened(value, f"{prefix}{name}.")
        else:
            values[prefix + name] = value
    return values


def _nested(values: Raw) -> Raw:
    recipe: Raw = {}
    for name, value in values.items():
        recipe = merge_settings(recipe, nest(name.split(".", 2), value))
    return recipe
