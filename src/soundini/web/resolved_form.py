"""Look up what a form refers to: the visitor's files, the part of the video, and the recipe of each sound.

The *part* is the range of frames that is edited. The service resolves a form once per HTTP request, and all values are computed
lazily. Errors name the field of the form that caused them.
"""

from collections.abc import Sequence
from dataclasses import dataclass, replace
from fractions import Fraction
from functools import cached_property
from pathlib import Path

from soundini.config.parsing import parse_moment
from soundini.config.pointing import parse_during
from soundini.config.recipe import Recipe
from soundini.editing.request.edit import SELF, EditRequest
from soundini.editing.request.part import FootageKey, key_of
from soundini.editing.source import open_source
from soundini.errors import ConfigError
from soundini.media.video_info import VideoInfo
from soundini.web.edit_requests import check_masks, edit_request
from soundini.web.errors import blaming, hiding_paths
from soundini.web.form import EditForm, recipe_of
from soundini.web.limits import Limits
from soundini.web.uploads import StoredFile, Uploads
from soundini.web.views import VideoFacts


@dataclass(frozen=True)
class ResolvedForm:
    """A visitor's form on one server. ``models``, ``prior`` and ``device`` are the server's."""

    form: EditForm
    owner: str
    uploads: Uploads
    limits: Limits
    models: str
    prior: str
    device: str

    def with_form(self, form: EditForm) -> ResolvedForm:
        return self if form is self.form else replace(self, form=form)

    def with_fields(self, **fields: object) -> ResolvedForm:
        return self.with_form(self.form.model_copy(update=fields))

    def with_end(self) -> ResolvedForm:
        """Set the end of a photograph's video to the end of its sounds, unless the form has an ``end``."""
        if self.form.end is not None or not self.facts.is_photograph:
            return self
        with hiding_paths(self.labels):
            return self.with_fields(end=self.request_without_masks().end)

    @cached_property
    def files(self) -> dict[str, StoredFile]:
        """The uploads that the form names, by their ids."""
        return {file_id: self.uploads.find(self.owner, file_id) for file_id in self.form.files}

    @property
    def labels(self) -> dict[Path, str]:
        """The visitor's name for each of these uploads."""
        return {file.path: file.label for file in self.files.values()}

    @cached_property
    def facts(self) -> VideoFacts:
        with blaming("video"):
            return self.uploads.facts(self.owner, self.form.video)

    @cached_property
    def sound_file(self) -> StoredFile:
        """The upload that holds the first sound, which may be the video."""
        with blaming("sound"):
            form = self.form
            return self.uploads.find(self.owner, form.video if form.sound == SELF else form.sound)

    @cached_property
    def span(self) -> tuple[float, float]:
        """The start and the end of the part in seconds, accurate to one frame."""
        form = self.form
        is_in_frames = any(bound and bound.isdigit() for bound in (form.start, form.end))
        with blaming("video"):
            times = self.uploads.frame_times(self.owner, form.video) if is_in_frames else ()
        with blaming("start"):
            return _part_span(form, self.facts, times)

    @property
    def frame_count(self) -> int:
        begin, end = self.span
        return max(1, round((end - begin) * self.facts.frame_rate))

    @property
    def edited_frame_count(self) -> int:
        """The number of frames in which a sound is active. The others are only copied."""
        return max(1, round(seconds_with_sound(self.recipes, self.span) * self.facts.frame_rate))

    @cached_property
    def part(self) -> tuple[VideoInfo, FootageKey]:
        """The video's properties, and the cache key of the part's scene analysis."""
        bare = EditForm(video=self.form.video, start=self.form.start, end=self.form.end)
        request = self.with_form(bare).request_without_masks()
        with open_source(request) as reader:
            return reader.info, key_of(reader, request.start, request.end)

    @cached_property
    def recipe(self) -> Recipe:
        """The recipe of the first sound."""
        return self._recipe_of(self.form)

    @cached_property
    def recipes(self) -> list[Recipe]:
        return [self.recipe, *map(self._recipe_of, self.form.per_sound[1:])]

    def _recipe_of(self, form: EditForm) -> Recipe:
        with blaming("settings"):
            recipe = recipe_of(form, self.limits, self.models, self.prior)
        return recipe.replace(compute__device=self.device)

    def request(self, folder: Path) -> EditRequest:
        """Return the request of the edit, whose output and combined masks go into ``folder``."""
        _ = self.span  # refuses a part that lies outside the video
        request = edit_request(self.form, self.recipes, self.files, folder, self.models)
        return request.model_copy(update={"prior": self.prior if self.form.is_generated else ""})

    def request_without_masks(self) -> EditRequest:
        """Return the request without painted masks and shapes, so that nothing is written."""
        return self.with_fields(masks=(), box=None, ellipse=None).request(self.uploads.root)

    def check_masks(self) -> None:
        with blaming("masks"):
            check_masks(self.form, self.files, self.facts)


def seconds_with_sound(recipes: Sequence[Recipe], span: tuple[float, float]) -> float:
    """Return the number of seconds within a span in which at least one sound is active."""
    spans = (x for recipe in recipes for x in parse_during(recipe.sound.during) or (span,))
    total, reached = 0.0, span[0]
    for begin, end in sorted(spans):
        total += max(0.0, min(end, span[1]) - max(begin, reached))
        reached = max(reached, end)
    return total


def _part_span(form: EditForm, facts: VideoFacts, times: Sequence[float]) -> tuple[float, float]:
    """Convert ``start`` and ``end`` to seconds. ``times`` is empty unless the frames are unevenly spaced."""
    start = parse_moment(form.start or "0")
    end = None if form.end is None else parse_moment(form.end)

    def seconds(moment: Fraction | int) -> float:
        if times and isinstance(moment, int):
            return times[min(moment, len(times) - 1)]
        rate = facts.frame_rate if isinstance(moment, int) else 1.0
        return min(float(moment) / rate, facts.seconds)

    if start >= (facts.frames if isinstance(start, int) else facts.seconds):
        raise ConfigError(
            "the video has no frame at {start}; let the part begin earlier", start=form.start
        )
    if end is not None and end <= (start if type(end) is type(start) else 0):
        raise ConfigError(
            "the part from {start} to {end} is empty; let it end later",
            start=form.start or "0",
            end=form.end,
        )
    begin = seconds(start)
    stop = facts.seconds if end is None else seconds(end)
    return begin, max(stop, begin + 1 / facts.frame_rate)
