"""The public building blocks of effects, for the built-in ones and for plug-ins. ``docs/plug-ins.md`` shows their use."""

from soundini.base.pixels import blend, blur, lerp, smoothstep
from soundini.config.section import Section as Settings
from soundini.kit.canvas import Canvas
from soundini.kit.effect import Effect, effect
from soundini.kit.layout import Shot, Spot
from soundini.kit.order import Layer
from soundini.kit.particles import Particles, dots
from soundini.kit.scene import Moment, Scene, pointed
from soundini.kit.settings import Color, Factor, Size, Wind, recolor, rgb
from soundini.kit.thing import Thing

__all__ = [
    "Canvas",
    "Color",
    "Effect",
    "Factor",
    "Layer",
    "Moment",
    "Particles",
    "Scene",
    "Settings",
    "Shot",
    "Size",
    "Spot",
    "Thing",
    "Wind",
    "blend",
    "blur",
    "dots",
    "effect",
    "lerp",
    "pointed",
    "recolor",
    "rgb",
    "smoothstep",
]
