"""The command ``soundini measure``, which prints the metrics of one edit."""

import json
from collections.abc import Mapping
from dataclasses import dataclass
from pathlib import Path
from typing import TYPE_CHECKING, Annotated

from rich.console import Console
from tyro.conf import Positional, arg

from soundini.base.files import file_hash, write_atomically
from soundini.base.generators import finish
from soundini.cli.messages import print_warning
from soundini.cli.options import Force
from soundini.editing.request.edit import EditRequest
from soundini.editing.request.own_files import refuse_foreign_files
from soundini.editing.request.paths import sidecar_path
from soundini.editing.request.record import Record
from soundini.errors import ConfigError
from soundini_lab.commands.shared import open_judge

if TYPE_CHECKING:
    from soundini.events import TemporalFigures
    from soundini_lab.judge import Judge
    from soundini_lab.measure import EditMeasures

_SUMMARIES = ("probability", "likeness", "follows_loudness", "follows_turn", "peaks_align")
"""Properties of ``EditMeasures`` that are written to the JSON file in addition to its fields."""


@dataclass(frozen=True, kw_only=True)
class Measure:
    """Measure an edit against its source: coherence, fidelity, likeness to the sound, timing."""

    video: Positional[Annotated[Path, arg(metavar="EDITED.mp4")]]
    """A video that soundini wrote, with its .recipe.json next to it."""
    recipe: Annotated[Path | None, arg(metavar="FILE")] = None
    """The recipe, if it is in another place."""
    sound_class: Annotated[str | None, arg(metavar="NAME")] = None
    """The sound's class (fire, rain, ...; fire-to-rain if it changes). Default: the class that the models detect. For an edit
    with several sounds: fire,rain."""
    json: Annotated[Path | None, arg(metavar="FILE")] = None
    """Also write all figures to this file, including values per frame."""
    force: Force = False
    """Replace a file that soundini did not write."""

    def run(self) -> int:
        if self.json is not None and not self.force:
            refuse_foreign_files([self.json])

        record = Record.read(self.recipe or sidecar_path(self.video))
        if record is None:
            raise ConfigError("that recipe names no video; name the one written next to the output")
        request = record.request
        classes = _sound_classes(self.sound_class or "")
        if len(classes) > len(request.per_sound):
            raise ConfigError(
                "{given} sound classes for an edit with {count} sounds; leave some out",
                given=len(classes),
                count=len(request.per_sound),
            )
        unchanged = file_hash(self.video) == record.output.get("sha256")
        if not unchanged:
            print_warning(
                f"{self.video.name} is not the file that the recipe describes: it was encoded again, or is another edit"
            )
        judge = open_judge(download=False)
        seams = record.seams if unchanged else None
        contents = []
        for number, effect in enumerate(request.per_sound):
            sound = classes[number] if number < len(classes) else None
            measures = self._measure(request, number, sound, judge)
            if number > 0:
                print()
            if len(request.per_sound) > 1:
                print(f"sound {number + 1}: {effect.sound}")
            print(_table(measures, seams))
            summaries = {name: getattr(measures, name) for name in _SUMMARIES}
            contents.append(measures.record() | summaries | {"seams": seams})
        if self.json is not None:
            content = contents[0] | ({"also": contents[1:]} if len(contents) > 1 else {})
            write_atomically(self.json, json.dumps(content, indent=1) + "\n")
        return 0

    def _measure(
        self, request: EditRequest, number: int, sound: str | None, judge: Judge | None
    ) -> EditMeasures:
        from soundini_lab.measure import measure_edit

        with Console(soft_wrap=True).status("measuring") as status:
            events = measure_edit(request, self.video, judge, sound, number=number)
            return finish(events, lambda read: status.update(f"measuring {read.done}/{read.total}"))


def _sound_classes(text: str) -> list[str]:
    """Parse the classes of one or several sounds: ``fire``, ``Flames, rain`` or ``fire-to-rain``."""
    from soundini.sound.track.names import class_of
    from soundini_lab.data import CLASSES

    return [
        "-to-".join(class_of(word, CLASSES) for word in item.split("-to-"))
        for item in text.split(",")
        if item.strip()
    ]


def _table(measures: EditMeasures, seams: Mapping[str, float] | None) -> str:
    """Format the metrics, one per line. ``seams``, the changes at the borders of sampling windows, come from the recipe file."""
    motion = f"{measures.motion or 0:.2%} of the frame's shorter side per frame (region, relative to the source's flow)"
    lines = {
        "frames": str(len(measures.change)),
        "warp error, region": _temporal(measures.region),
        "warp error, frame": _temporal(measures.whole),
        "moves on its own": "no two frames to compare" if measures.motion is None else motion,
        "neighbours alike": f"{_pair(measures.similarity, 4)} (cosine of ImageNet features, region)",
        "PSNR outside": f"{_number(measures.psnr_outside, 1)} dB",
        "SSIM outside": _number(measures.ssim_outside, 4),
        "perceptual outside": f"{_number(measures.perceptual_outside, 4)} ({measures.perceptual})",
        "follows loudness": f"{measures.follows_loudness:.2f} (rank correlation with the change)",
        "peaks align": f"{_number(measures.peaks_align, 2)} (AV-Align of loudness and change)",
    }
    if measures.probability[1] is not None:
        lines[f"looks like {measures.sound}"] = (
            f"{_pair(measures.probability, 2)} (the judge's probability, region)"
        )
        lines["likeness"] = (
            f"{_pair(measures.likeness, 3)} (cosine with sentences about {measures.sound}, region)"
        )
    if measures.follows_turn is not None:
        lines["follows the turn"] = f"{measures.follows_turn:.2f} (rank correlation with time)"
    if seams is not None:
        figures = ", ".join(f"{n} {value:.2f}" for n, value in seams.items() if n != "pairs")
        lines["seams"] = f"{figures} (grey levels, before encoding, from the recipe)"
    if measures.joint_score[1] is not None:
        lines["joint space"] = (
            f"{_pair(measures.joint_score, 3)} (cosine with the sound; it guided the edit, so do not compare by it)"
        )
    lines["CLIP score"] = (
        f"{_pair(measures.clip_score, 3)} (the paper's: cosine with a sentence about {measures.sound}, region)"
        if measures.clip_score[1] is not None
        else "none (it needs CLIP: soundini weights fetch clip_vit_b32)"
    )
    width = max(map(len, lines))
    return "\n".join(f"{name:<{width}}  {value}" for name, value in lines.items())


def _temporal(figures: TemporalFigures | None) -> str:
    if figures is None:
        return "no two frames to compare"
    return f"source {figures.source:.4f}, edited {figures.edited:.4f}, ratio {figures.ratio:.2f}"


def _pair(values: tuple[float | None, float | None], digits: int) -> str:
    return f"source {_number(values[0], digits)}, edited {_number(values[1], digits)}"


def _number(value: float | None, digits: int) -> str:
    return "none" if value is None else f"{value:.{digits}f}"
