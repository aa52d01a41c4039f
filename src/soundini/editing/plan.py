"""Describe in words what a sampled edit will show for each passage of a sound, and where in the frame.

The command and the web app both show this *plan*. A *look* describes what is shown for a class of sounds, such as a sea for
surf, and a *staging* says how a look is fitted into a shot.
"""

from collections import Counter
from collections.abc import Callable
from dataclasses import dataclass

import numpy as np

from soundini.config.recipe import Recipe
from soundini.editing.overlay import as_only_drawn
from soundini.editing.passes import Pass
from soundini.editing.regions import regions_for
from soundini.editing.request.edit import MaskRequest
from soundini.rendering.cues.wind import with_wind
from soundini.rendering.placement.staging import WORLD, Staging, can_be_world, makes_worlds, stage
from soundini.scene.footage import FootageReader
from soundini.scene.tracking import FLOW_SIDE
from soundini.sound.hearing.looks import ShownLooks, blazes, lies
from soundini.sound.hearing.pictures import phrase_of
from soundini.sound.hearing.table import Look
from soundini.sound.track.align import AlignedSound
from soundini.sound.track.guesses import Guess, guesses_of
from soundini.sound.track.hearing import SoundTrack, is_drawn
from soundini.sound.track.showing import as_shown, times_shown

PLACES = {
    "ground": "on the ground",
    "water": "on the water",
    "sky": "in the sky",
    "plants": "on the plants",
    "building": "on the buildings",
    "mountain": "on the mountains",
    "person": "on the people",
    "animal": "on the animals",
    "vehicle": "on the vehicles",
    "background": "behind the figures",
    "frame": "in the whole frame",
    "spot": "at one spot",
    "table": "on the table",
    "wall": "as a wall of flames behind the figures",
    "rising": "rising from the bottom of the frame",
    "overhead": "hanging at the top of the frame",
    "backdrop": "in place of the background",
    "place": "in place of the background, out of focus",
    "world": "as a world around the subject",
    "given": "in your region",
    "drawn": "drawn, not sampled",
}
_DRAWN = "", "drawn"
"""The ``region`` and ``place`` of a passage that is drawn instead of sampled."""
_UNLIKE_EFFECT = ("still", "soft", "other")
"""Values of ``Look.treatment`` whose sampled result differs from the drawn effect: birdsong draws birds, but samples a meadow."""


@dataclass(frozen=True)
class PlannedPassage:
    """What is shown between two times of the video, in seconds.

    Args:
        shown: the class chosen for the passage. With a text prompt, it holds that text and has no name.
        guesses: the three likeliest classes according to the sound classifier.
        region: the automatically chosen parts of the scene, separated by commas; empty if none were chosen.
        place: a key of :data:`PLACES`; empty if nothing changes.
        sketch: the name of a drawn effect that can serve as a quick preview; empty if there is none.
    """

    begin: float
    end: float
    shown: Guess
    guesses: tuple[Guess, ...]
    is_sure: bool
    region: str
    place: str
    sketch: str

    def __str__(self) -> str:
        name, picture = self.shown.said + "?" * (not self.is_sure), self.shown.picture
        if not picture:
            return "speech or silence → no change"
        return f"{name or 'your words'} → {picture}, {PLACES[self.place]}"


StagingsOf = Callable[[SoundTrack, Look], list[Staging] | None]
"""Returns the staging of a passage in each of its frames that is edited, or None if the user has given its region."""


def plan_of(pass_: Pass) -> list[PlannedPassage]:
    """Return the plan of a pass that is ready to run."""

    def stagings_of(track: SoundTrack, look: Look) -> list[Staging] | None:
        if pass_.has_region and not pass_.region.chosen:
            return None
        rows = np.isin(pass_.track.aligned.times, track.aligned.times)
        stem = max(pass_.stems, key=lambda each: _presence(each)[rows].sum())
        shots = map(stem.placements.of_frame, pass_.cues.frames[rows].tolist())
        return [x.staging(look) for x in shots if x.is_edited]

    look = None
    if pass_.recipe.guidance.words and pass_.scene_sampler:
        look = pass_.scene_sampler.dynamics.look[pass_.cues.strength.argmax()]
    return _plan_passages(pass_.track, pass_.driver, pass_.recipe, look, stagings_of)


def _presence(stem: Pass) -> np.ndarray:
    timing = stem.scene_sampler and stem.scene_sampler.stem
    return timing.presence if timing else np.ones(len(stem.cues))


def predict_plan(
    track: SoundTrack,
    driver: AlignedSound,
    recipe: Recipe,
    reader: FootageReader | None,
    *,
    mask: MaskRequest,
    described: ShownLooks | None = None,
) -> list[PlannedPassage]:
    """Predict what :func:`plan_of` will return, before any mask is made and without loading CLIP.

    Args:
        reader: the footage. If None, the video is assumed to contain the part of the scene that suits each look best.
        described: the looks for the recipe's text prompt, if it has one.
    """

    def stagings_of(passage: SoundTrack, look: Look) -> list[Staging] | None:
        if mask.whole_frame and makes_worlds(recipe) and can_be_world(look):
            return [Staging("place", WORLD)]
        if mask.whole_frame:
            return []
        if mask.has_region:
            return None
        if reader is None:  # a sea prefers water, but few videos have any
            region = "ground,water" if lies(look) else next(iter(look.parts), "")
            return [Staging("site" if blazes(look) else "surface", region)]
        shown = ShownLooks({"": look}, np.ones((len(passage.strength), 1)))
        regions, footage = (
            regions_for(shown, passage, recipe, reader).by_frame,
            reader.read(FLOW_SIDE),
        )
        rows = np.flatnonzero(np.isin(track.aligned.times, passage.aligned.times)).tolist()
        framings = (
            (reader.mattes.framing(footage.shot_of(n)), regions[n])
            for n in rows
            if regions and regions[n]
        )
        return [stage(framing, look, recipe, region) for framing, region in framings]

    if reader and reader.footage:
        track = with_wind(track, reader.footage, recipe)
    look = described.looks[described.main_look(track.strength)] if described else None
    return _plan_passages(track, driver, recipe, look, stagings_of)


def _plan_passages(
    track: SoundTrack,
    driver: AlignedSound,
    recipe: Recipe,
    described: Look | None,
    stagings_of: StagingsOf,
) -> list[PlannedPassage]:
    if words := recipe.guidance.words:
        where = _DRAWN
        if described and not as_only_drawn(track, recipe):
            where = _region_and_place(described, stagings_of(track, described))
        prompt, began = Guess("", words, words, 1), driver.began
        return [
            PlannedPassage(began + begin, began + end, prompt, (), True, *where, "")
            for begin, end in times_shown(driver)
        ]
    plan = []
    for each, (begin, end) in as_shown(track, driver) if track.table else ():
        row = each.track.main_class
        assert row is not None
        region, place = (
            _region_and_place(row, stagings_of(each.track, row)) if phrase_of(row) else ("", "")
        )
        guesses = guesses_of(each, row)
        is_alike = is_drawn(row.effect) and row.treatment not in _UNLIKE_EFFECT
        plan.append(
            PlannedPassage(
                begin=begin,
                end=end,
                shown=Guess.of(row, each.track.summary.get(row.kind, 0)),
                guesses=guesses,
                is_sure=each.is_sure,
                region=region,
                place=place,
                sketch=row.effect if is_alike else "",
            )
        )
    return plan


def _region_and_place(look: Look, stagings: list[Staging] | None) -> tuple[str, str]:
    """Return the most frequent region and place of a look. Stagings that replace the background take precedence."""
    if look.treatment == "drawn":
        return _DRAWN
    if stagings is None:
        return "", "given"
    replacing = [each for each in stagings if each.mode in ("place", "backdrop")]
    ((staging, _),) = Counter(replacing or stagings or [Staging()]).most_common(1)
    if staging.is_world:
        return "", "world"
    if blazes(look):
        return "", "wall" if staging.mode == "wall" else "spot"
    if staging.mode != "surface":
        return staging.region, staging.mode
    first = staging.part or staging.region.split(",")[0]
    first = "table" if first == "ground" and staging.is_tabletop else first
    return staging.region, first if first in PLACES else "frame"
