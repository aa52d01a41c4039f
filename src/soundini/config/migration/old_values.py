"""Tables of the preset values of earlier releases, and of the settings that were removed.

A stored recipe lists every setting, whether or not the user changed it. A value in these tables came from a preset, so the
migration replaces it with the current one. Any other value is the user's, and is kept or reported as dropped. The
values of releases before 0.6 are known only as a set, so a user's change from one of them to another goes unreported.
"""

from collections import defaultdict
from collections.abc import Mapping
from typing import Any

type Raw = dict[str, Any]  # JSON that has not been validated
type Release = tuple[int, ...]  # major and minor version number

LAST_OF_FORMAT_3: Release = (0, 35)
"""The last release that wrote format 3. It is also assumed for old records that name no release."""
LAST_OF_FORMAT_4: Release = (0, 36)

_RETIRED_DEFAULTS: Raw = {
    "effect.look": 5,
    "sound.second_ear": "auto",
    "sampling.draft": 0.25,
    "sampling.clip": True,
    "sampling.repeats": 1,
    "sampling.repeat_from": 0.8,
    "sampling.repeat_to": 0.5,
    "sampling.noise_period": 30,
    "sampling.condition": 1.25,
    "sampling.see": True,
    "sampling.drift.fire": [0, -0.9],
    "sampling.drift.explosion": [0, -0.25],
    "sampling.drift.thunderstorm": [0, 0],
    "sampling.drift.rain": [0.15, 1.8],
    "sampling.drift.snow_wind": [0.12, 0.35],
    "sampling.drift.sea": [0.12, 0],
    "sampling.drift.river": [0, 0.7],
    "sampling.drift.underwater": [0, -0.18],
    "guidance.strength": 0.003,
    "guidance.rule": "normalised",
    "guidance.until": 0.22,
    "guidance.clamp": 4,
    "guidance.flow_ramp": True,
    "guidance.settle": 2,
    "guidance.blend_background": True,
    "window.overlap": 2,
    "window.fade": 6,
    "window.chained": False,
    "window.warm": False,
    "atlases.points": 2000,
    "atlases.learning_rate": 0.005,
    "atlases.bootstrap": 0.3,
    "atlases.lambda_edges": 1,
    "atlases.lambda_rigidity": 0.03,
    "atlases.lambda_flow": 0.06,
    "atlases.lambda_alpha": 0.1,
    "atlases.lambda_sparsity": 0.02,
    "vqgan.step": 0.1,
    "vqgan.init": "previous",
}
"""The removed settings, with their last defaults."""
_RETIRED_VALUES = {
    "sampling.method": ("dpmpp_2m",),
    "sampling.noise": ("evolving",),
    "guidance.gradient": ("secondary",),
    "guidance.smooth": range(2, 65),
}

_FAST: Raw = _RETIRED_DEFAULTS | {
    "effect.tones": "auto",
    "effect.figures": "parsed",
    "sampling.method": "ddim",
    "sampling.steps": 8,
    "sampling.start": 0.98,
    "sampling.coarse": 0,
    "sampling.eta": 0,
    "sampling.noise": "evolving",
    "sampling.class_label": "random",
    "sampling.cfg_scale": 1,
    "sampling.aids": True,
    "sampling.drift.speed": 1,
    "guidance.gradient": "fast",
    "guidance.lambda_sound": 1,
    "guidance.lambda_directional": 0.01,
    "guidance.min_change": 0.01,
    "guidance.lambda_text": 1,
    "guidance.lambda_flow": 20,
    "guidance.lambda_background": 0,
    "guidance.lambda_range": 2,
    "guidance.smooth": 14,
    "guidance.flow_on": "source",
    "guidance.perceptual": "auto",
    "guidance.augment.views": 3,
    "guidance.augment.min_scale": 0.4,
    "guidance.augment.max_scale": 1,
    "guidance.augment.rotation": 10,
    "guidance.augment.shift": 0.1,
    "guidance.augment.local": False,
    "guidance.augment.size": 0,
    "guidance.augment.noise": 0,
    "sound.envelope": "loudness",
    "sound.attack": 0.05,
    "sound.release": 0.4,
    "sound.envelope_curve": 1.7,
    "sound.window": 0,
    "region.size": 128,
    "region.pad": 0.06,
    "region.feather": 0.1,
    "region.tight": False,
    "region.fill": False,
    "window.frames": 14,
    "window.stride": 1,
    "window.rate": 0,
    "blended.candidates": 3,
    "atlases.steps": 500,
    "vqgan.iterations": 60,
    "vqgan.weights": "auto",
    "compute.chunk": 0,
    "compute.checkpoint": False,
    "compute.offload": False,
}
"""The defaults of format 4 for all sampling settings, and for any other setting that differed between presets."""
# The next five tables are changes that several presets shared.
_DDPM: Raw = _FAST | {
    "sampling.method": "ddpm",
    "sampling.draft": 0,
    "sampling.condition": 0,
    "guidance.until": 0,
}
_UNSMOOTHED: Raw = {"guidance.gradient": "exact", "guidance.smooth": 0, "guidance.settle": 0}
_ON_CPU: Raw = {
    "guidance.perceptual": "none",
    "guidance.augment.local": True,
    "sound.envelope_curve": 0.8,
    "region.tight": True,
    "window.frames": 3,
    "window.overlap": 1,
}
_CHAINED: Raw = {
    **_ON_CPU,
    "effect.tones": "own",
    "sampling.noise": "warped",
    "guidance.augment.noise": 0.05,
    "sound.attack": 0.02,
    "sound.release": 0.15,
    "region.size": 208,
    "region.fill": "auto",
    "window.chained": True,
}
_BY_THE_PAPER: Raw = {
    **_DDPM,
    **_UNSMOOTHED,
    "sampling.see": False,
    "guidance.rule": "paper",
    "guidance.lambda_directional": 1000,
    "guidance.lambda_range": 50,
    "guidance.augment.views": 8,
}
_PRESETS: dict[str, Raw] = {
    "fast": _FAST,
    "quality": {
        **_FAST,
        "sampling.steps": 16,
        "guidance.augment.views": 6,
        "region.size": 256,
        "window.frames": 16,
        "window.overlap": 3,
    },
    "paper-cpu": {
        **_DDPM,
        **_ON_CPU,
        "sampling.steps": 42,
        "sampling.start": 0.6,
        "sampling.draft": 0.6,
        "sampling.see": False,
        "guidance.strength": 1,
        "guidance.lambda_directional": 0.3,
        "guidance.min_change": 0.55,
        "guidance.lambda_flow": 4,
        "guidance.lambda_background": 0.5,
        "guidance.lambda_range": 0,
        "guidance.augment.views": 2,
        "guidance.augment.min_scale": 0.45,
        "guidance.augment.max_scale": 0.8,
        "guidance.augment.size": 160,
        "guidance.augment.noise": 0.14,
        "sound.attack": 0.15,
        "sound.release": 0.9,
        "region.size": 320,
        "region.feather": 0.05,
        "window.stride": 32,
    },
    "paper-small": {
        **_DDPM,
        **_UNSMOOTHED,
        **_CHAINED,
        "sampling.steps": 16,
        "sampling.start": 0.96,
        "sampling.coarse": 64,
        "guidance.rule": "tapered",
        "guidance.strength": 0.9,
        "guidance.lambda_directional": 0.03,
        "guidance.lambda_flow": 0.4,
        "guidance.lambda_background": 0.12,
        "guidance.lambda_range": 4,
        "guidance.augment.views": 4,
        "guidance.augment.max_scale": 1.1,
        "guidance.augment.rotation": 8,
        "guidance.augment.size": 128,
        "region.pad": 0.03,
        "window.warm": True,
        "window.stride": 10,
    },
    "paper": {
        **_BY_THE_PAPER,
        "sampling.steps": 100,
        "sampling.start": 1,
        "sampling.noise": "shared",
        "sampling.drift.speed": 0,
        "guidance.lambda_sound": 1000,
        "guidance.min_change": 1e-5,
        "guidance.lambda_text": 1000,
        "guidance.lambda_flow": 5000,
        "guidance.lambda_background": 100,
        "guidance.flow_on": "predicted",
        "guidance.augment.min_scale": 1,
        "guidance.augment.rotation": 15,
        "sound.envelope": "off",
        "region.size": 256,
    },
    "pipeline": {
        **_BY_THE_PAPER,
        **_CHAINED,
        "effect.look": 10,
        "effect.figures": "followed",
        "sampling.steps": 14,
        "sampling.start": 0.76,
        "sampling.coarse": 120,
        "guidance.lambda_sound": 4800,
        "guidance.min_change": 0.1,
        "guidance.lambda_text": 4800,
        "guidance.lambda_flow": 7000,
        "guidance.lambda_background": 1000,
        "guidance.smooth": 1,
        "guidance.augment.size": 96,
        "window.frames": 10,
        "window.stride": 16,
        "window.rate": 8,
        "compute.chunk": "auto",
    },
}
"""The presets of format 4."""

DRAWING_FINISH_VALUES: Raw = {
    "sampling.steps": (1,),
    "sampling.draft": (0.25, 0.35, 0.45),
    "guidance.augment.views": (1,),
    "guidance.settle": (0,),
    "region.size": (96, 128),
    "window.stride": (12,),
    "window.frames": (1,),
    "window.overlap": (0,),
    "window.fade": (12,),
}
"""Values of ``fast`` and ``quality`` when they ran a diffusion step over drawn effects. Users' model packs contain copies."""
_UNCONDITIONAL_PRIOR_VALUES: Raw = {
    "sampling.steps": (10, 20),
    "sampling.start": (0.95,),
    "sampling.repeats": (2,),
    "sampling.condition": (3, 4),
    "guidance.strength": (0.03, 0.045),
    "guidance.gradient": ("exact",),
    "guidance.lambda_background": (1,),
    "guidance.settle": (0,),
    "region.size": (96, 128),
}
"""Values of ``fast`` and ``quality`` for a diffusion model (prior) that was not conditioned on the source video."""
_FIRST_PIPELINE_VALUES: Raw = {"guidance.min_change": (0.05,), "effect.figures": ("parsed",)}
_PIXEL_PRIOR_VALUES: Raw = {"sampling.steps": (50,), "sampling.start": (1,)}
_LATENT_PRIOR_CHANGES: Raw = {"guidance.strength": 0.1, "guidance.until": 0.27, "region.pad": 0.25}
"""Changes that a user's latent diffusion model made to ``paper-small``, besides the settings that describe the model."""
_EARLIER_VALUES: dict[tuple[str, Release], Raw] = {
    ("fast", (0, 1)): _UNCONDITIONAL_PRIOR_VALUES | {"sampling.steps": (3, 6, 10, 20)},
    ("fast", (0, 4)): {
        "guidance.augment.views": (3,),
        "window.stride": (3, 4, 8),
        "window.frames": (2, 3, 8),
        "window.overlap": (1,),
    },
    ("fast", LAST_OF_FORMAT_3): DRAWING_FINISH_VALUES,
    ("quality", LAST_OF_FORMAT_3): {"sampling.steps": (4,)},
    ("paper-cpu", (0, 6)): {"sampling.draft": (0,)},
    ("paper-small", (0, 10)): {
        "sampling.steps": (33,),
        "sampling.coarse": (72, 104),
        "guidance.strength": (1.3,),
        "guidance.min_change": (0.1,),
        "sound.release": (0.2, 0.9),
        "sound.window": (3,),
        "region.size": (256,),
        "region.fill": (False,),
        "window.warm": (False,),
    },
    ("paper-small", (0, 15)): {"sampling.steps": (22,), "guidance.strength": (1.2,)},
    ("pipeline", (0, 24)): {"effect.look": (5, 6, 8, 9)},
    ("", (0, 1)): {"atlases.steps": (800,), "sampling.drift.river": ([0.5, 0],)},
    ("", (0, 15)): {"effect.look": (2, 3, 4)},
    ("", (0, 25)): {"sound.second_ear": (False, True)},
}
"""Older values, by preset and by the last release that had them. ``""`` is any preset, and ``fast`` includes ``quality``."""
_FORMER_DEFAULTS: dict[Release, Raw] = {
    (0, 1): {"region.detail": 512, "output.pixel_format": "source"},
    (0, 7): {"output.audio": "guide"},
    (0, 34): {"output.location": True},
}
"""Former defaults, by the last release that had them. The user did not choose them, so the current defaults replace them."""


def is_gone(name: str, value: object) -> bool:
    """Return whether a setting, or this value of it, no longer exists."""
    return name in _RETIRED_DEFAULTS or value in _RETIRED_VALUES.get(name, ())


def is_latent(values: Raw) -> bool:
    """Return whether the settings for a user's diffusion model indicate a latent model, such as Stable Diffusion."""
    return any(values.get(name) == value for name, value in _LATENT_PRIOR_CHANGES.items())


def usual_values(preset: str, release: Release, adapted: Raw) -> Mapping[str, list[Any]]:
    """Return, by setting, all values that may have come from the preset. The list is empty if no preset changed the setting.

    Args:
        adapted: further values by name, which a pack or a prior put into the preset.
    """
    family = "", preset, "fast" if preset == "quality" else preset
    earlier = _EARLIER_VALUES.items()
    rows = [row for (owner, last), row in earlier if owner in family and release <= last]
    usual = defaultdict(list, {name: [value] for name, value in _PRESETS[preset].items()})
    for row in (*rows, adapted):
        for name, values in row.items():
            usual[name] += values
    return usual


def adapted_values(values: Raw, preset: str, models: str, *, has_prior: bool) -> Raw:
    """Return the values that a pack of models, a user's prior or an early version of the pipeline put into a preset."""
    if has_prior and is_latent(values):
        adapted = {name: (value,) for name, value in _LATENT_PRIOR_CHANGES.items()}
        if values.get("region.fill") is False:  # an inpainting model still gets its surroundings
            del adapted["region.pad"]
        return adapted | {"guidance.blend_background": (False,)}
    if has_prior:
        return _PIXEL_PRIOR_VALUES
    if preset == "pipeline" and values.get("effect.look") == 5:
        return _FIRST_PIPELINE_VALUES
    if preset == "paper-small":
        return {"window.stride": (6,)}  # from the preset quality
    if models == "materials":
        return {"window.stride": (4,)}  # up to format 3
    if models == "debug":
        return {"sampling.steps": (4 if preset == "quality" else 1,)}
    if values.get("sampling.condition") in _UNCONDITIONAL_PRIOR_VALUES["sampling.condition"]:
        return _UNCONDITIONAL_PRIOR_VALUES | {"sampling.drift.speed": (0,)}
    return {}


def without_former_defaults(values: Raw, release: Release) -> Raw:
    rows = [row for last, row in _FORMER_DEFAULTS.items() if release <= last]
    return {n: v for n, v in values.items() if not any((n, v) in row.items() for row in rows)}
