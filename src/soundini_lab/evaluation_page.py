"""Write the page of an evaluation, with its targets, tables and pictures."""

from collections import Counter
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Any, NamedTuple

import numpy as np
import torch
from PIL import Image, ImageDraw

from soundini.drawing.change import rank_correlation
from soundini_lab.data import CLASSES
from soundini_lab.evaluation import LOUD, PROTOTYPE_PICTURES, QUIET, RAMP_SECONDS, Subject
from soundini_lab.judge import MODEL
from soundini_lab.metrics import Confusion
from soundini_lab.prior import LEVELS
from soundini_lab.report import SHOWN, Part, PictureSheet, write_page
from soundini_lab.runs import shown_pictures

IMAGES = "images/evaluation"
"""Folder of the page's pictures, relative to the page."""

MIN_ACCURACY = {"sounds": 0.75, "pictures": 0.65}
"""Required accuracy for held-out sounds, and for pictures of effects."""

MIN_NAMED = 0.87
"""Required fraction of edits in which the likeness to the sound's class increases most."""

MIN_KEPT = {"fire": 0.25, "thunderstorm": 0.5, "rain": 0.5, "snow_wind": 0.5, "underwater": 0.5}
"""Required correlation of fine luminance in the region before and after the edit. Other effects may replace the scene."""

HELD_OUT = """All figures are on the held-out side of the data, which `soundini train` never uses for training. Weights from
elsewhere may have been trained on it, see their model card."""

Metrics = Sequence[Mapping[str, Any]]


class Target(NamedTuple):
    description: str
    bound: float
    """Minimum of the result, or its maximum if ``is_maximum`` is true."""
    result: float
    is_maximum: bool = False

    @property
    def met(self) -> bool:
        return self.result <= self.bound if self.is_maximum else self.result >= self.bound


def write_evaluation(
    subject: Subject, parts: Mapping[str, Metrics], command: str, page: Path
) -> list[Target]:
    """Write the page and its pictures.

    Args:
        parts: the metrics of each part, see :mod:`.evaluation`.
        command: the command that runs the evaluation, for the page.
    """
    targets: list[Target] = []
    sections: list[Part] = []
    write = {
        "judge": _judge,
        "spaces": _spaces,
        "edits": _edits,
        "loudness": _loudness,
        "coherence": _coherence,
        "prior": _prior,
    }
    for part, metrics in parts.items():
        more, section = write[part](metrics, subject)
        targets += more
        sections += section
    rows = [["target", "bound", "result", "met"]]
    for target in targets:
        bound = f"{'at most' if target.is_maximum else 'at least'} {target.bound:.2f}"
        rows.append(
            [target.description, bound, f"{target.result:.3f}", "yes" if target.met else "**no**"]
        )
    dtype = str(subject.pack.denoiser.autocast or torch.float32).removeprefix("torch.")
    settings = "\n".join(
        f"- `{name}`: {', '.join(value) if isinstance(value, tuple) else value}"
        for name, value in subject.settings.model_dump().items()
        if value != ()
    )
    about = f"models {subject.pack.name} (`{subject.digest}`), {dtype}"
    body = [HELD_OUT, rows, *sections, "## Settings", settings]
    write_page(page, "The embedded models, evaluated", command, about, body, IMAGES)
    return targets


def _mean(metrics: Metrics, key: str) -> float:
    return float(np.mean([np.mean(item[key]) for item in metrics]))


def _judge(metrics: Metrics, _: Subject) -> tuple[list[Target], list[Part]]:
    counts = metrics[0]["counts"]
    names = list(dict.fromkeys(name for row in counts.values() for name in row))
    rows = [["photographs", *names]]
    rows += [[label, *(str(row.get(name, "")) for name in names)] for label, row in counts.items()]
    text = f"""## The judge

Edits are judged by a public model, `{MODEL}`, which compares pictures with sentences about each class. This is what it takes
held-out photographs of each label for:"""
    return [], [text, rows]


def _spaces(metrics: Metrics, _: Subject) -> tuple[list[Target], list[Part]]:
    descriptions = {
        "sounds": "Windows of held-out sounds that are closest to the prototype of their class's pictures",
        "pictures": "Held-out pictures of effects that are closest to the prototype of their class's sounds",
    }
    targets = []
    parts = []
    for item in metrics:
        confusion = Confusion(CLASSES, np.array(item["counts"]))
        description = descriptions[item["told"]]
        right = confusion.by_class
        targets.append(Target(description, MIN_ACCURACY[item["told"]], confusion.accuracy))
        table = [["", *CLASSES, "right"]]
        for name, counts in zip(CLASSES, item["counts"], strict=True):
            if name in right:
                table.append([f"**{name}**", *map(str, counts), f"{right[name]:.0%}"])
        table.append(["all", *[""] * len(CLASSES), f"{confusion.accuracy:.1%}"])
        table.append(["mean of classes", *[""] * len(CLASSES), f"{confusion.balanced:.1%}"])
        sources = [["source", "of", "right"]]
        for source, (correct, total) in sorted(item["by_source"].items(), key=lambda s: -s[1][1]):
            sources.append([source, str(total), f"{correct / total:.0%}"])
        parts += [f"{description}. Rows are the truth:", table, sources]
    legend = f"""## Sounds by pictures, pictures by sounds

A prototype is the normalised mean embedding of a class: of its training sounds at full level, or of up to {PROTOTYPE_PICTURES}
training pictures per label. "None" (sounds and pictures without an effect) is a class like the others. The closest prototype is
the one with the largest cosine. Pictures are used whole and without noise."""
    return targets, [legend, *parts]


def _edit_sheets(edits: Metrics, subject: Subject) -> list[PictureSheet]:
    """Make sheets with the edits of clips that may be published.

    ``all`` has a row for each clip, with its source and the middle frame for each sound. ``sound-NAME`` has frames of every clip
    with this sound.
    """
    by_clip: dict[str, list[np.ndarray]] = {}
    by_sound: dict[str, list[tuple[str, Sequence[np.ndarray]]]] = {}
    for edit in edits:
        if subject.settings.shown and edit["clip"] not in subject.settings.shown:
            continue
        shown = shown_pictures(subject.folder, edit)
        label = edit["clip"]
        if edit["after"]:
            change = f"{np.mean(edit['before']):.2f} to {np.mean(edit['after']):.2f}"
            label += f"\n{change}\ntaken for\n{edit['taken_for']}"
        row = (label, [shown["source"][0], *shown["edited"][::2]])
        by_sound.setdefault(edit["sound"], []).append(row)
        middle = Image.fromarray(shown["edited"][SHOWN // 2])
        draw = ImageDraw.Draw(middle)
        draw.text((3, 2), edit["sound"], "white", stroke_width=1, stroke_fill="black")
        by_clip.setdefault(edit["clip"], [shown["source"][0]]).append(np.asarray(middle))
    of_sounds = [PictureSheet(f"sound-{sound}", rows) for sound, rows in by_sound.items()]
    return [PictureSheet("all", list(by_clip.items())), *of_sounds]


def _edits(metrics: Metrics, subject: Subject) -> tuple[list[Target], list[Part]]:
    clips, sounds = (list(dict.fromkeys(e[key] for e in metrics)) for key in ("clip", "sound"))
    judged = subject.judge is not None
    targets = []
    head = ["sound", "before", "after", "rise", "named", "otherwise"] if judged else ["sound"]
    rows = [[*head, "scene kept", "detected"]]
    for sound in sounds:
        group = [edit for edit in metrics if edit["sound"] == sound]
        kept = _mean(group, "kept")
        if sound in MIN_KEPT:
            description = (
                f"Scene kept under {sound}: correlation of fine luminance, mean over clips"
            )
            targets.append(Target(description, MIN_KEPT[sound], kept))
        row = [sound]
        if judged:
            before, after = (_mean(group, key) for key in ("before", "after"))
            taken = Counter(edit["taken_for"] for edit in group)
            right = taken.pop(sound, 0)
            row += [f"{before:.2f}", f"{after:.2f}", f"{after - before:+.2f}"]
            row.append(f"{right} of {len(group)}")
            row.append("".join(f"{name} ({count})" for name, count in taken.most_common(1)))
        detected = sum(edit["heard_as"] == sound for edit in group)
        rows.append([*row, f"{kept:.2f}", f"{detected} of {len(group)}"])
    text = """## Edits

Each clip is edited with another held-out recording of the class, from its loudest part, with the class set to the true one
(`sound.heard_as`). "Scene kept" is the correlation of high-pass luminance before and after, inside the region, at 128 pixels.
"Detected" counts the recordings whose class the joint space detects; the edits do not use it."""
    parts: list[Part] = [text, rows]
    if judged:
        named = float(np.mean([edit["taken_for"] == edit["sound"] for edit in metrics]))
        targets.insert(0, Target("Edits whose class gains the most likeness", MIN_NAMED, named))
        rises = {
            (e["clip"], e["sound"]): np.mean(e["after"]) - np.mean(e["before"]) for e in metrics
        }
        pairs = [["clip", *sounds]]
        for clip in clips:
            pairs.append([clip, *(f"{rises[clip, sound]:+.2f}" for sound in sounds)])
        legend = """\
"Before" and "after" are the judge's probability of the sound's class in the square around the region, averaged over clips and a
few frames of each. "Named" counts edits whose class gains more likeness than any other, and "otherwise" is the most frequent
other class.

Rise by clip:"""
        parts += [legend, pairs]
    caption = """The source and the middle frame with each sound, for the clips that may be published, and then more frames of
each sound. Clips and regions were chosen before any edit was made:"""
    return targets, [*parts, caption, *_edit_sheets(metrics, subject)]


def _loudness(metrics: Metrics, subject: Subject) -> tuple[list[Target], list[Part]]:
    curves = {"change": "change", "strength": "strength"}
    if subject.judge is not None:
        curves["probability"] = "judge's probability"
    rhos: dict[str, list[list[float]]] = {}
    for item in metrics:
        gain = np.array(item["gain"])
        rows_of_sound = rhos.setdefault(item["sound"], [])
        rows_of_sound.append([rank_correlation(gain, np.array(item[key])) for key in curves])
    rhos["all"] = [row for rows_of_sound in rhos.values() for row in rows_of_sound]
    rows = [["sound", *curves.values()]]
    rows += [[sound, *(f"{rho:.2f}" for rho in np.mean(rhos[sound], 0))] for sound in rhos]
    mean = dict(zip(curves, np.mean(rhos["all"], 0).tolist(), strict=True))
    targets = [
        Target("Rank correlation between gain and the region's change, mean", 0.9, mean["change"])
    ]
    if "probability" in mean:
        description = "Rank correlation between gain and the judge's probability, mean"
        targets.append(Target(description, 0.6, mean["probability"]))
    text = f"""## Loudness

The loudest second of a recording is brought to a constant level and repeated, while its gain rises from {QUIET:g} to {LOUD:g} and
falls again within {RAMP_SECONDS:g} seconds. The frames are neighbours in the clip, so that little changes except for the gain.
The table shows Spearman's rank correlation, averaged over the clips, between the gain and other figures of each frame: the mean
absolute change in the region, the strength of the effect (which attack and release delay), and the judge's probability of the
class, if there is a judge."""
    return targets, [text, rows]


def _coherence(metrics: Metrics, _: Subject) -> tuple[list[Target], list[Part]]:
    rows = [["sound", "clip", "source", "edited", "border"]]
    borders = []
    for item in metrics:
        border = ""
        if item["elsewhere"] > 0:
            borders.append(item["border"] / item["elsewhere"])
            border = f"{borders[-1]:.2f}"
        warps = (f"{item['source']:.3f}", f"{item['edited']:.3f}")
        rows.append([item["sound"], item["clip"], *warps, border])
    ratio = _mean(metrics, "edited") / max(_mean(metrics, "source"), 1e-9)
    description = "Warp error of the edit as a multiple of the source's, mean over clips and sounds"
    targets = [Target(description, 1.5, ratio, is_maximum=True)]
    if borders:
        description = "Change across window borders as a multiple of the change elsewhere, mean"
        targets.append(Target(description, 1.2, float(np.mean(borders)), is_maximum=True))
    text = """## Coherence

Edits over several windows with a sound of constant loudness. Warp errors are means over the region, on [-1, 1], at the model's
resolution. Each pixel follows the motion of the scene or of the effect, whichever fits better. "Border" is the edit's change
between neighbours across window borders, as a multiple of its change elsewhere."""
    return targets, [text, rows]


def _prior(metrics: Metrics, subject: Subject) -> tuple[list[Target], list[Part]]:
    # if only some clips may be published, the sheet only has samples without a source
    photographs = not subject.settings.shown
    saved = [shown_pictures(subject.folder, item) for item in metrics]
    sheet = [("source", list(saved[0]["source"]))] if photographs else []
    parts: list[Part] = [
        "## The diffusion prior\n\nMean squared error of v on composites of held-out photographs, by class and noise level."
    ]
    for item, pictures in zip(metrics, saved, strict=True):
        label = f"{item['name']}, source {'shown' if item['seen'] else 'withheld'}"
        if photographs or not item["seen"]:
            sheet.append((label.replace(", ", ",\n"), list(pictures["drawn"])))
        rows = [[label, *(f"t = {t}" for t in LEVELS)]]
        for kind, losses in item["losses"].items():
            rows.append([kind, *(f"{losses[str(t)]:.4f}" for t in LEVELS)])
        parts.append(rows)
    if photographs:
        sheet.append(("composed", list(saved[0]["composed"])))
    if sheet:
        parts.append(PictureSheet("prior", sheet))
    return [], parts
