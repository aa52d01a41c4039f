"""The :func:`effect` decorator, the :class:`Effect` record that it makes, and the code that runs an effect's function.

That function may be a generator, which yields the next layer of :mod:`soundini.kit.order` to let other effects draw first.
"""

import inspect
import json
import re
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from contextlib import contextmanager
from dataclasses import dataclass, replace
from typing import Any

import numpy as np

from soundini.config.section import Section, settings_from
from soundini.errors import ConfigError, SoundiniError
from soundini.kit.canvas import Canvas
from soundini.kit.layout import Shot, Spot
from soundini.kit.order import HIGHEST, LAYERS, Layer
from soundini.kit.region import EDGES, Edge
from soundini.kit.scene import Scene
from soundini.sound.hearing.triggers import Trigger, builtin_triggers

Draw = Callable[[Scene[Any], Canvas], Iterator[Layer] | None]
Place = Callable[[Shot], Sequence[Any]]
Locate = Callable[[Scene[Any]], Spot | None]


class NoSettings(Section):
    """The settings of an effect that has none."""


@dataclass(frozen=True, eq=False, kw_only=True)
class Effect(Trigger):
    """An effect, as :func:`effect` declares it."""

    draw: Draw
    description: str
    labels: Mapping[str, str]
    color: str
    velocity: tuple[float, float]
    sway: tuple[float, float] | None
    spreads: bool
    takes_things: bool
    flows_along: bool
    moves_picture: bool
    darkens: bool
    jolts: bool
    edge: Edge
    layer: Layer
    needs: frozenset[str]
    lingers: float
    settings: type[Section]
    place: Place | None
    spot: Locate | None

    @property
    def has_hits(self) -> bool:
        """Whether the effect reacts to onsets: it starts again at each, or flashes with music."""
        return self.strikes or "music" in self.needs

    def __call__(self, scene: Scene) -> np.ndarray:
        """Return the scene's image with the effect. Values can be slightly outside [0, 1]."""
        return EffectRun(self, scene).draw(scene.picture, HIGHEST)

    def moves_with(self, settings: Section) -> bool:
        """Return whether the effect moves much of the picture. Its setting ``shake`` decides, unless it is itself a lens."""
        is_lens = self.moves_picture and self.layer == "lens"
        return is_lens or bool(getattr(settings, "shake", self.moves_picture))

    def read_settings(self, given: Mapping[str, object]) -> Section:
        """Return the effect's settings, with the values that the user gave for them. Other names are ignored.

        Raises:
            ConfigError: a value is wrong.
        """
        declared = {name: given[name] for name in given.keys() & self.settings.model_fields.keys()}
        try:
            return settings_from(declared, self.settings)
        except ConfigError as error:
            raise ConfigError("effect.settings.{why}", why=error) from None

    def spot_in(self, scene: Scene) -> Spot | None:
        """Return the effect's position in a scene, or None if it has no single position there."""
        with self._report_plugin_errors():
            return self.spot(replace(scene, effect=self)) if self.spot else None

    def sites_in(self, shot: Shot) -> list[Any]:
        """Run the effect's ``place`` on a shot, and return its value for each frame after a round trip through JSON."""
        if self.place is None:
            return [None] * len(shot)
        with self._report_plugin_errors():
            sites = json.loads(json.dumps(list(self.place(shot)), allow_nan=False))
            if len(sites) != len(shot):
                raise ValueError(f"it chose sites for {len(sites)} of {len(shot)} frames")
        return sites

    @contextmanager
    def _report_plugin_errors(self) -> Iterator[None]:
        """Convert a plug-in's exception to a one-line ``ConfigError``. Exceptions of built-in effects keep their traceback."""
        try:
            yield
        except Exception as error:
            if not self.package or isinstance(error, SoundiniError | MemoryError):
                raise
            raise ConfigError(
                "the effect {name} of {package} failed ({kind}: {why}); tell its author",
                name=self.name,
                package=self.package,
                kind=type(error).__name__,
                why=error,
            ) from error


class EffectRun:
    """The drawing of one effect at one moment, which can pause between layers. Implements :class:`~soundini.kit.order.Work`.

    Attributes:
        hidden: the alpha with which the effect has declared that it hides the footage, see :meth:`Canvas.hide`.
    """

    def __init__(self, effect: Effect, scene: Scene) -> None:
        self.layer = self.top = LAYERS.index(effect.layer)
        self.effect = effect
        self.scene = scene
        self.hidden: np.ndarray | None = None
        self._paused: tuple[Canvas, Iterator[Layer]] | None = None

    def draw(self, image: np.ndarray, until: int) -> np.ndarray:
        effect = self.effect
        if self._paused:
            canvas, steps = self._paused
            canvas._resume(image)
        else:
            settings = effect.settings() if self.scene.settings is None else self.scene.settings
            scene = replace(self.scene, picture=image, effect=effect, settings=settings)
            canvas = Canvas(scene)
            steps = self._steps(scene, canvas)
        with effect._report_plugin_errors():
            while self.layer <= until:
                self.top = self.layer
                self.layer = max(self.layer, next(map(_layer_index, steps), HIGHEST + 1))
            image, self.hidden = canvas._result(effect.edge), canvas._hidden_alpha(effect.edge)
            if effect.package and not np.isfinite(image).all():
                raise ValueError("it drew values that are not finite")
        self._paused = (canvas, steps) if self.layer <= HIGHEST else None
        return image

    def _steps(self, scene: Scene, canvas: Canvas) -> Iterator[Layer]:
        """Run the effect's function, and pause before each later layer that it or its canvas asks for."""
        if isinstance(steps := self.effect.draw(scene, canvas), Iterator):
            yield from steps
        yield from canvas._draw_deferred()


def _layer_index(layer: Layer) -> int:
    if layer not in LAYERS:
        raise ValueError(f"the layer {layer!r} must be one of {[*LAYERS]}")
    return LAYERS.index(layer)


def effect(
    name: str,
    *,
    words: Iterable[str] = (),
    labels: Mapping[str, str] | None = None,
    color: str = "#94a3b8",
    velocity: tuple[float, float] = (0.0, 0.0),
    sway: tuple[float, float] | None = None,
    strikes: bool = False,
    strike_gap: float = 0.0,
    spreads: bool = False,
    takes_things: bool = False,
    flows_along: bool = False,
    moves_picture: bool = False,
    darkens: bool = False,
    jolts: bool = False,
    edge: Edge = "parts",
    layer: Layer = "grade",
    needs: Iterable[str] = (),
    lingers: float = 0.0,
    snowy_form_of: str = "",
    settings: type[Section] = NoSettings,
    place: Place | None = None,
    spot: Locate | None = None,
) -> Callable[[Draw], Effect]:
    """Declare a function as an effect. The first line of its docstring describes it to users.

    Args:
        name: lower-case letters, digits and underscores.
        words: synonyms in file names and in users' input.
        labels: display names by language, such as ``{"ko": "안개"}``. The English one defaults to the name.
        color: the colour of its curve in plots and in the web app, ``#rrggbb``.
        velocity: its own motion (right, down), in region heights per second.
        sway: amplitude of its sideways swing in region heights, and the period in seconds.
        strikes: whether it starts again with every onset of the sound.
        strike_gap: minimum seconds between two strikes, for an effect in which each strike flashes more than once. Flashes are
            limited in any case.
        spreads: whether ``region.spread`` lets it rise above its region.
        takes_things: whether it handles an object that the user selects. If so, it gets the whole frame, and the object as
            ``scene.thing``. Otherwise its region is the object's surroundings.
        flows_along: whether it moves along the longer side of its region.
        moves_picture: whether it shakes, zooms or displaces much of the frame. An exported transparent layer can store
            such motion only as a copy of the moved image.
        darkens: whether it reaches full darkness even at a low amount, to avoid flicker. A user's ``effect.amount`` below 1 then
            lowers its opacity too.
        jolts: whether it shakes the frame hard even at a low amount. A lower opacity would show a double image, so a user's
            ``effect.amount`` below 1 lowers its amount further instead.
        edge: how it fades out inside a chosen region. ``parts`` fades only where the region cuts through the sky, the ground
            or a thing, which suits weather; ``wide`` and ``narrow`` fade everywhere, unless the region follows the outline of a
            part; ``none`` is for effects that draw their own edge.
        layer: the pass in which it begins to draw: ``cover``, ``grade``, ``light`` or ``lens``. The function can yield the name
            of a later one, and resumes when all effects have finished the passes before that one.
        needs: ``{"layout"}`` if it reads ``scene.layout``, which is then chosen once a shot and not in every frame.
            Parts of the scene, such as ``sky``, make the web app warn users whose region shows none of them.
        lingers: seconds for which it holds its amount after the sound stops, so that a night lasts between an owl's calls.
        snowy_form_of: the name of an effect to replace if the scene is snowy, or if the sound's name mentions this effect.
        settings: a class of settings, all with defaults. The effect reads them from ``scene.settings``.
        place: chooses the effect's sites from a whole shot, and returns one JSON value for each frame. The effect reads it from
            ``scene.sites``.
        spot: returns where the effect stands in a scene, or None if it has no single position. Users can then point at a place,
            which the effect must follow: it reads ``pointed(scene)``, or its ``place`` reads ``shot.pointed``.
    """
    if not re.fullmatch(r"[a-z][a-z0-9_]*", name):
        raise ValueError(f"the name {name!r} must be lower-case letters, digits and underscores")
    if not re.fullmatch(r"#[0-9a-fA-F]{6}", color):
        raise ValueError(f"the color {color!r} must be written as #rrggbb")
    if edge not in EDGES:
        raise ValueError(f"the edge {edge!r} must be one of {[*EDGES]}")
    _layer_index(layer)
    if isinstance(words, str) or isinstance(needs, str):
        raise TypeError("words and needs must be collections of strings")
    settings()  # fails if a default is missing

    def declare(draw: Draw) -> Effect:
        module = draw.__module__ or "__main__"
        declared = Effect(
            name=name,
            draw=draw,
            description=(inspect.getdoc(draw) or "").partition("\n")[0],
            words=tuple(words),
            labels={"en": name, **(labels or {})},
            color=color,
            velocity=(float(velocity[0]), float(velocity[1])),
            sway=sway,
            strikes=strikes,
            strike_gap=strike_gap,
            spreads=spreads,
            takes_things=takes_things,
            flows_along=flows_along,
            moves_picture=moves_picture,
            darkens=darkens,
            jolts=jolts,
            edge=edge,
            layer=layer,
            needs=frozenset(needs) | ({"layout"} if place else set()),
            lingers=lingers,
            snowy_form_of=snowy_form_of,
            settings=settings,
            place=place,
            spot=spot,
            package=module.partition(".")[0],
        )
        if module.startswith("soundini.effects."):
            # How a built-in effect follows the sound is declared in sound/hearing/triggers.csv.
            return replace(declared, **vars(builtin_triggers()[name]))
        return declared

    return declare
