"""Tell the user how each sound of a prepared edit is classified, and what will be shown for it.

A *pass* is the part of an edit that follows one sound. A *passage* is a stretch of the recording with one kind of sound.
"""

from collections.abc import Sequence

from soundini.cli.messages import print_warning, shown
from soundini.editing.edit import FileEdit
from soundini.editing.passes import Pass
from soundini.errors import Message, Option
from soundini.rendering.placement.staging import WORLD
from soundini.sound.hearing.listener import NO_EFFECT
from soundini.sound.hearing.said import short_name
from soundini.sound.track.hearing import is_drawn
from soundini.sound.track.passages import format_shares
from soundini.sound.track.showing import as_shown

_MAX_PASSAGES = 12


def print_sounds(edit: FileEdit, printed_warnings: Sequence[Message] = ()) -> None:
    """Print each sound with its passages, and the warnings that are new."""
    pairs = edit.sounds
    for number, (sound_pass, request) in enumerate(pairs):
        name = f"{request.sound_path}: " if edit.request.also and request.sound else ""
        print(f"{name}{describe_sound(sound_pass)}", flush=True)
        if sound_pass.follows_plan:
            print_passages(edit.plan_lines(number))
        elif request.recipe.sound.passages == "all":
            completing = (x for x, other in pairs[number:] if other.completes(request))
            lines = _describe_passages(sound_pass, next(completing, None))
            print_passages(lines if len(lines) > 1 else [])
        for warning in edit.warnings_of(number):
            if warning not in printed_warnings:
                print_warning(f"{name}{shown(warning)}")
    for note in edit.notes:
        if note not in printed_warnings:
            print_warning(note)


def print_passages(lines: Sequence[str]) -> None:
    for line in lines[:_MAX_PASSAGES]:
        print(f"  {line}", flush=True)
    if len(lines) > _MAX_PASSAGES:
        print(f"  and {len(lines) - _MAX_PASSAGES} more; soundini hear lists all")


def _describe_passages(sound_pass: Pass, sampling_pass: Pass | None) -> list[str]:
    """Say for each passage whether it is drawn, sampled or unchanged.

    Args:
        sampling_pass: a second pass of the same sound, which samples the passages that no effect draws.
    """
    lines = []
    for passage, (begin, end) in as_shown(sound_pass.track, sound_pass.driver):
        name, way = short_name(passage.name), _name_way(sound_pass)
        if passage.effect == NO_EFFECT:
            name, way = "speech or silence", "unchanged"
        elif sampling_pass and passage.is_sampled:
            way = _name_way(sampling_pass)
        elif not passage.weight or (sound_pass.drawing and not is_drawn(passage.effect)):
            way = "unchanged"
        elif passage.effect in sound_pass.unsampled and passage.effect != "rain":
            way = "drawn"  # rain is reported as sampled, because its puddles are sampled
        span, doubt = f"{begin:.1f} to {end:.1f} s", "" if passage.is_clear else "?"
        lines.append(f"{span:>16}  {name + doubt:<18} {way}")
    return lines


def _name_way(sound_pass: Pass) -> str:
    return "material" if sound_pass.is_ready_material else sound_pass.method


def describe_sound(sound_pass: Pass, *, with_end: bool = True) -> str:
    """Describe how a sound is classified, any override by the user, and when the sound ends if that is before the video."""
    track = sound_pass.track
    has_sound = track.sound is not None or sound_pass.is_driven
    until = sound_pass.heard_until if with_end else None
    details = f", and ends after {until:.1f} s" if until is not None else ""
    if sound_pass.recipe.effect.name:
        sound = f"the sound is ready{details}" if has_sound else "there is no sound"
        return f"{sound}; the effect is {track.chosen_effects.names[0]}, as you say"
    if track.named:
        details = f" (its name says {' and '.join(map(short_name, track.named))}){details}"
    if label := sound_pass.recipe.sound.heard_as:
        details += f"; it is edited as {label}, as you say"
    if track.described:
        details += f"; the text describes {track.described}, so that is drawn"
    if not sound_pass.follows_plan:
        details += _describe_subject(sound_pass) + _describe_region(sound_pass)
    if not has_sound:
        return f"there is no sound{details}"
    shares = format_shares(track.summary)
    return f"the sound is heard as {shares}{details}" if shares else f"the sound is ready{details}"


def _describe_subject(sound_pass: Pass) -> str:
    if sound_pass.is_ready_material:
        return f'; it shows the ready material "{sound_pass.label}"'
    if not (label := sound_pass.label):
        return ""
    row = sound_pass.track.table.get(label)
    return f'; it shows "{row.phrases[0]}"' if row else f"; the kind of material is {label}"


def _describe_region(sound_pass: Pass) -> str:
    """Name the automatically chosen region, unless the effect spreads from a single point."""
    if (region := sound_pass.region.chosen) == WORLD:
        return "; all but the subject becomes its world"
    has_point = sound_pass.has_place and not sound_pass.has_region
    if not region or (has_point and any(effect.spreads for effect in sound_pass.effects)):
        return ""
    advice = Message("choose another with {option}", {"option": Option("region")})
    return f"; the region that suits it is {region} ({shown(advice)})"
