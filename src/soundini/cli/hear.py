"""``soundini hear``: print and plot what sounds are classified as.

A *class* is a label of the classifier, such as Crackle, and a table maps each class to an *effect*, such as fire. A *passage* is
a stretch of the recording with one kind of sound.
"""

import io
import json
import sys
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import TYPE_CHECKING, Annotated

from tyro.conf import FlagCreatePairsOff, Positional, arg

from soundini.base.files import write_atomically
from soundini.cli.failures import Failures
from soundini.cli.fetching import offer_models
from soundini.cli.files import check_picture
from soundini.cli.messages import shown
from soundini.cli.options import Force, OwnModel, Table, option, read_table_file
from soundini.config.sound import SoundConfig
from soundini.errors import ConfigError

if TYPE_CHECKING:
    from soundini.sound.track.hearing import Classes, SoundTrack

_MIN_LISTED_SHARE = 0.05
"""Minimum share for a class to be listed beside the likeliest one."""
_FALLBACK_COLOURS = ("#78716c", "#e879f9", "#facc15")
_WAVEFORM_POINTS = 1200
_PANEL_INCHES = 2.6


@dataclass(frozen=True, kw_only=True)
class Hear:
    """Print what the models hear in sounds, over time; if they are wrong, correct them with --heard-as.

    For example: soundini hear fire.wav --plot fire.png
    """

    sounds: Positional[Annotated[tuple[Path, ...], arg(metavar="SOUND...")]]
    """Audio files, or videos with sound."""
    plot: Annotated[Path | None, option("FILE.png")] = None
    """A PNG with the waveform, the level of the effect and the share of each class over time; needs matplotlib."""
    json: FlagCreatePairsOff[bool] = False
    """Print one JSON object a file and line: file, mean, times, shares, classes, also, phrase."""
    models: Annotated[str, arg(metavar="embedded|debug|FOLDER")] = "embedded"
    """The model pack that listens."""
    listener: OwnModel = None
    """A CLAP model to use instead, such as laion/clap-htsat-unfused. It has only run with random weights."""
    table: Table = None
    """Your own rows for the table that maps each class of sound to an effect or a material."""
    force: Force = False
    """Replace a picture that soundini did not write."""

    def run(self) -> int:
        if not self.sounds:
            raise ConfigError("name one or more sounds, such as: soundini hear fire.wav")
        if self.plot is not None:
            check_picture(self.plot, self.sounds, force=self.force)
        from soundini.editing.models import load_listener
        from soundini.media.sound import load_sound, require_audible
        from soundini.sound.track.hearing import hear
        from soundini.sound.track.passages import sound_doubts

        offer_models(listener=self.listener)
        listener = load_listener(self.models, self.listener or "")
        if listener is None:
            raise ConfigError(
                "the models {models} have no words for sounds; listen with --models embedded",
                models=self.models,
            )
        config = SoundConfig(table=read_table_file(self.table) if self.table else "")
        to_plot: list[tuple[str, SoundTrack]] = []
        failures = Failures()
        for path in self.sounds:
            with failures.reported(path):
                sound = load_sound(path)
                require_audible(sound, path)
                heard = hear(sound, listener, config)
                print(
                    _format_json(path, heard) if self.json else _format_passages(path, heard),
                    flush=True,
                )
                for doubt in sound_doubts(heard):
                    print(f"warning: {path}: {shown(doubt)}", file=sys.stderr)
                if self.plot is not None:
                    to_plot.append((path.name, heard))
        if self.plot is not None and to_plot:
            _write_plot(self.plot, to_plot)
            print(f"{self.plot} shows it", file=sys.stderr if self.json else sys.stdout)
        return failures.exit_code


def _format_passages(path: Path, heard: SoundTrack) -> str:
    from soundini.sound.track.passages import format_shares, passages

    lines = [f"{path}: {format_shares(heard.summary)} ({heard.aligned.duration:.1f} s)"]
    for passage in passages(heard):
        other_effects = passage.track.predicted_effects.mean
        share = other_effects.pop(passage.effect)
        shares = passage.track.predicted_classes.mean if heard.table else other_effects
        span, details = (
            f"{passage.begin:.1f} to {passage.end:.1f} s",
            format_shares(shares, _MIN_LISTED_SHARE),
        )
        lines.append(f"  {span:>16}  {passage.effect:<12} {share:>4.0%}  {details}".rstrip())
        lines += (f"  {'':16}  with {sound}" for sound in _describe_secondary_sounds(passage.track))
    if heard.phrase:
        lines.append(f'  in words: "{heard.phrase}"')
    return "\n".join(lines)


def _describe_secondary_sounds(track: SoundTrack) -> Iterator[str]:
    """Yield the name and the start time of each sound that is heard beside the main one."""
    from soundini.base.runs import runs
    from soundini.sound.hearing.said import short_name

    if (also := track.also_heard) is None:
        return
    for first, _ in runs(also.shares.max(1) > 0):
        name = short_name(also.names[also.shares[first].argmax()])
        yield f"{name} at {track.aligned.times[first]:.1f} s"


def _format_json(path: Path, heard: SoundTrack) -> str:
    """Format what was heard as one line.

    ``mean`` is the share of each effect in the whole sound. ``shares`` and ``classes`` are those of each effect and each class at
    the ``times``, and ``also`` those of a second sound that is heard beside the main one.
    """
    return json.dumps(
        {
            "file": str(path),
            "mean": {name: round(share, 4) for name, share in heard.mean_predicted.items()},
            "times": [round(time, 3) for time in heard.aligned.times.tolist()],
            "shares": _shares_over_time(heard.predicted_effects, 0.0),
            "classes": _shares_over_time(heard.predicted_classes, _MIN_LISTED_SHARE),
            "also": _shares_over_time(heard.also_heard, _MIN_LISTED_SHARE)
            if heard.also_heard
            else {},
            "phrase": heard.phrase,
        }
    )


def _shares_over_time(classes: Classes, least: float) -> dict[str, list[float]]:
    """Return the share over time of each class that ever reaches the share ``least``."""
    columns = zip(classes.names, classes.shares.T.tolist(), strict=True)
    return {name: [round(v, 4) for v in column] for name, column in columns if max(column) >= least}


def _write_plot(path: Path, sounds: Sequence[tuple[str, SoundTrack]]) -> None:
    """Draw the waveform, the envelope and the shares of the classes of some sounds below each other, as a PNG."""
    try:
        from matplotlib.figure import Figure
    except ImportError:
        raise ConfigError(
            '--plot needs matplotlib; in your clone of soundini, run: pip install ".[benchmark]"'
        ) from None
    from soundini.effects.registry import all_effects
    from soundini.media.loudness import peaks
    from soundini.sound.track.passages import format_shares

    colours = {name: effect.color for name, effect in all_effects().items()} | {"none": "#d6d3d1"}
    figure = Figure(figsize=(10, _PANEL_INCHES * len(sounds)), layout="constrained")
    for part, (title, heard) in zip(
        figure.subfigures(len(sounds), 1, squeeze=False)[:, 0], sounds, strict=True
    ):
        wave, shares = part.subplots(2, 1, sharex=True)
        part.suptitle(f"{title}: {format_shares(heard.summary)}", fontsize="medium")
        assert heard.sound is not None
        times, loud = peaks(heard.sound, _WAVEFORM_POINTS)
        wave.fill_between(times, -loud, loud, color="#a8a29e", linewidth=0)
        wave.plot(heard.aligned.times, heard.strength, color="#c2410c", label="effect")
        wave.set(ylim=(-1, 1.05), yticks=[])
        wave.legend(loc="upper left", fontsize="x-small", bbox_to_anchor=(1.0, 1.0))
        effects = heard.predicted_effects
        visible = _shares_over_time(effects, 0.01)
        names = [name for name in effects.mean if name in visible]
        spare = iter(_FALLBACK_COLOURS * len(names))
        shares.stackplot(
            heard.aligned.times,
            [effects.shares[:, effects.names.index(name)] for name in names],
            labels=names,
            colors=[colours.get(name) or next(spare) for name in names],
        )
        shares.set(ylim=(0, 1), xlim=(0, heard.sound.duration), xlabel="seconds", ylabel="share")
        shares.legend(loc="upper left", fontsize="x-small", bbox_to_anchor=(1.0, 1.3))
    png = io.BytesIO()
    figure.savefig(png, format="png", dpi=110, metadata={"Software": "soundini"})
    write_atomically(path, png.getvalue())
