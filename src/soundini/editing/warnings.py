"""Warn that an edit may not do what its user expects, one line each.

A *pass* is all the work for one sound, and its *driver* is the sound that sets the strength and the onsets.
"""

from collections.abc import Iterable, Iterator, Sequence
from dataclasses import replace
from itertools import islice

import numpy as np

from soundini.config.migration.records import dropped_notes
from soundini.config.pointing import AT_TIMES, SAME_TIME, doubtful_comma, parse_during, parse_place
from soundini.config.presets import PIPELINE
from soundini.config.recipe import Recipe
from soundini.editing.overlay import note_drawn
from soundini.editing.passes import MIN_SILENT_SECONDS, Pass
from soundini.editing.request.edit import (
    MATERIAL_PACKS,
    PRESET_PACKS,
    EditRequest,
    MaskRequest,
    way_of,
)
from soundini.editing.request.starting import named_models
from soundini.effects.registry import all_effects
from soundini.errors import Message, Option, first_few
from soundini.media.loudness import onset_times
from soundini.models.config import EMBEDDED, dropped_from_pack
from soundini.models.ready import READY_PACK
from soundini.models.store import LAPTOP_PACKS, LIGHT_PACK, PACKS, UNETS
from soundini.rendering.compositing.film import keeps_tones
from soundini.rendering.cues.onsets import onsets_along
from soundini.rendering.placement.bands import MISSING
from soundini.sound.hearing.listener import NO_EFFECT
from soundini.sound.track.align import AlignedSound
from soundini.sound.track.hearing import is_drawn
from soundini.sound.track.passages import NOTICED, passages, sound_doubts, timed
from soundini.sound.track.timeline import presence

MAX_LISTED = 3
"""Maximum number of passages or times that one kind of warning lists."""
MAX_SINGLE_ONSET_SECONDS = 6.0
"""Maximum length of a recording that is treated as a single bang."""
ONSET_TOLERANCE_SECONDS = 0.25
"""Maximum distance between a detected onset and the time that the user gave for it."""
UNCHANGED = Message(
    "the edit has changed no frame; check its sound and its region, or choose an effect with {option}",
    {"option": Option("effect.name")},
)
"""Reported after the last frame, whatever the cause. The other warnings name the causes that are known beforehand."""


def warnings_of(
    passes: Sequence[Pass], request: EditRequest, notes: Iterable[Message]
) -> tuple[Message, ...]:
    """Return all warnings that are known before an edit runs. Every front end reports this list."""
    surprising = (message for pass_ in passes for message in surprises(pass_, request))
    silent = (message for pass_ in passes for message in silence_warnings(pass_, passes))
    return tuple(dict.fromkeys((*notes, *surprising, *silent)))


def surprises(pass_: Pass, request: EditRequest) -> Iterator[Message]:
    """Warn if a pass may show something other than was asked for."""
    number = pass_.number
    yield from overruled(request, number)
    if pass_.sampler is not None and number == 0:
        yield from pass_.sampler.pack.substitutes()
        yield from _idle_gpu_warning(pass_.recipe)
    yield from unused_options(pass_, request.per_sound[number].mask)
    yield from _substitutes(pass_)
    if not (pass_.others and pass_.follows_times):  # a bang with its own stem is not noise
        yield from _rumble_warning(pass_.driver)
    if pass_.recipe.effect.tones == "auto" and keeps_tones(pass_.cues, pass_.recipe):
        yield Message(
            "the footage is monochrome, so the effect takes its tones; {option} keeps the effect's colours",
            {"option": Option("effect.tones", "own")},
        )
    if not pass_.recipe.effect.limit_flashes:
        yield Message(
            "the effect may flash more than three times a second, which can cause seizures; "
            "warn your viewers, or use {option}",
            {"option": Option("effect.limit_flashes", "true")},
        )
    track = pass_.track
    chosen = track.mean_chosen
    if _shows_no_effect(pass_):
        if _is_only_speech(pass_):
            yield Message("the sound is heard as speech or silence, which change nothing")
        elif (
            track.table and not pass_.recipe.guidance.words and pass_.recipe.sound.passages == "all"
        ):
            yield from sound_doubts(track)
        return
    yield from sound_doubts(track)
    if not any(other.completes(request.per_sound[number]) for other in request.per_sound):
        is_forced = pass_.recipe.method == "drawn" and request.models == EMBEDDED
        remedy = Option("method", "auto") if is_forced else Option("models", LIGHT_PACK)
        yield from _undrawn(pass_, remedy)
    if pass_.recipe.guidance.words and chosen and not track.is_labelled:
        yield Message(
            "the text describes no effect that can be drawn, so the sound chooses the effect; "
            "choose it yourself with {option}",
            {"option": Option("sound.heard_as", next(iter(chosen)))},
        )
        yield Message(
            "{option} samples the text as a material", {"option": Option("models", LIGHT_PACK)}
        )


def _idle_gpu_warning(recipe: Recipe) -> Iterator[Message]:
    import torch

    if recipe.compute.device == "auto" and torch.backends.mps.is_available():
        yield Message(
            "this samples on the CPU; soundini doctor says whether {option} works and is faster",
            {"option": Option("compute.device", "mps")},
        )


def _substitutes(pass_: Pass) -> Iterator[Message]:
    """Report substitutes for what the scene lacks, such as a sky, and for what the prior cannot sample."""
    yield from (
        MISSING[part] for part in sorted({x for each in pass_.stems for x in each.missing_parts})
    )
    yield from map(note_drawn, pass_.unsampled)


def _rumble_warning(driver: AlignedSound) -> Iterator[Message]:
    """Warn if the edit follows a low rumble that may be microphone noise."""
    if not driver.follows_loudness or driver.config.heard_as:
        return
    if kind := driver.microphone_noise.suspected_over:
        yield Message(
            "the edit follows a rumble that may be wind or bumps on the microphone; if so, use {option} or {steady}",
            {"option": Option("sound.heard_as", kind), "steady": Option("sound.envelope", "off")},
        )


def _shows_no_effect(pass_: Pass) -> bool:
    return bool(pass_.painting or (pass_.sampler and pass_.sampler.pack.reads_texts))


def _is_only_speech(pass_: Pass) -> bool:
    """Return whether a painted or sampled pass has nothing to show, because its sound is only speech or silence."""
    if not (_shows_no_effect(pass_) and pass_.track.table) or pass_.recipe.guidance.words:
        return False
    return all(each.effect == NO_EFFECT for each in passages(pass_.track))


def overruled(request: EditRequest, number: int) -> Iterator[Message]:
    """Warn about options of one sound that another option overrides."""
    recipe, models = request.recipes[number], request.models
    way = way_of(recipe, models)
    words = recipe.guidance.words
    if words and recipe.effect.name:
        yield Message(
            "the effect is drawn, so {words!r} hardly shows; for both, join them by {option}",
            {"words": words, "option": Option("also")},
        )
    elif words and recipe.sound.heard_as and models in PRESET_PACKS and way != "effect":
        yield Message(
            "{option} changes nothing: {words!r} is shown, whatever the sound is; leave one of them out",
            {"words": words, "option": Option("sound.heard_as")},
        )
    if recipe.effect.name and models in PACKS and all(r.effect.name for r in request.recipes):
        yield Message(
            "an effect is always drawn, so {models} samples nothing; {option} in its place is sampled",
            {"models": models, "option": Option("guidance.text", recipe.effect.name)},
        )
    if number == 0:
        yield from dropped_notes(dropped_from_pack(models))
    if way != "effect" and models in (READY_PACK, *LAPTOP_PACKS) and not request.prior:
        yield from _unsuited_preset(recipe, models)
    if way == "paper":
        yield from _unsuited_to_pipeline(recipe, "" if request.prior else models)


def _unsuited_preset(recipe: Recipe, models: str) -> Iterator[Message]:
    preset = recipe.preset
    if (
        (pack := named_models(None, preset))
        and pack != models
        and {pack, models} != {*MATERIAL_PACKS}
    ):
        yield Message(
            "the preset {preset} is made for other models than {models}; use {option}",
            {"preset": preset, "models": models, "option": Option("models", pack)},
        )


def _unsuited_to_pipeline(recipe: Recipe, models: str) -> Iterator[Message]:
    if models in UNETS and recipe.sampling.aids:
        yield Message(
            "these settings and aids are made for paper-small; for those of {models}, use {option} {pack}",
            {
                "models": models,
                "option": Option("preset", PIPELINE),
                "pack": Option("models", models),
            },
        )


def _undrawn(pass_: Pass, remedy: Option) -> Iterator[Message]:
    """Warn about the most prominent passages whose class has no drawn effect."""
    found = passages(pass_.track) if pass_.track.table else []
    missed = [each for each in found if each.is_clear and not is_drawn(each.effect)]
    missed = [e for e in missed if e.effect != NO_EFFECT and (e.is_sampled or e.weight >= NOTICED)]
    for each in sorted(missed, key=lambda passage: -passage.weight)[:MAX_LISTED]:
        undrawn = Message(
            "the sound is heard as {name}, which no effect draws; {option} samples it",
            {"name": each.name, "option": remedy},
        )
        values = {"doubt": undrawn, "option": Option("effect.name")}
        yield timed(
            Message("{doubt}; {option} draws something else, without a download", values),
            each,
            found,
        )


def unused_options(pass_: Pass, mask: MaskRequest) -> Iterator[Message]:
    """Warn about effect settings, positions, times and region options that have no effect or may be misparsed."""
    yield from _unused_by_region(pass_, mask)
    drawn = pass_.drawing.settings.values() if pass_.drawing else ()
    # A sampled effect reads only the setting ``size``.
    has_size = pass_.has_place and not pass_.drawing
    for name in pass_.recipe.effect.settings:
        if not (has_size and name == "size") and not any(
            name in type(x).model_fields for x in drawn
        ):
            yield Message(
                "{setting} changes nothing: no effect that is drawn has this setting",
                {"setting": f"effect.settings.{name}"},
            )
    place = {"option": Option("effect.place")}
    if pass_.recipe.effect.place and not (pass_.has_place or pass_.drawing):
        yield Message(
            "{option} changes nothing: this edit fills its region; choose that with {region}",
            {**place, "region": Option("region")},
        )
    elif pass_.recipe.effect.place and not pass_.has_place:
        names = ", ".join(name for name, effect in all_effects().items() if effect.spot)
        yield Message(
            "{option} changes nothing: this effect has no place; these have one: {names}",
            {**place, "names": names},
        )
    elif pass_.recipe.effect.place and all(x.is_given for x in pass_.placements.shots if x.point):
        yield Message(
            "{option} changes nothing: the effect goes into the chosen region; give one of the two",
            place,
        )
    elif pass_.has_place and any(each.is_hidden(pass_.effects) for each in pass_.placements.shots):
        yield Message("what is kept hides the effect; move it with {option}", place)
    if typed := doubtful_comma(pass_.recipe.sound.times):
        yield Message(
            "{option}: {typed} is read as two times; for one, write {time}",
            {"option": Option("sound.times"), "typed": typed, "time": typed.replace(",", ".")},
        )
    is_played_then = AT_TIMES in (pass_.recipe.sound.at, pass_.recipe.sound.loudest_at)
    if pass_.driver.given_times is not None and not pass_.shows_onsets and not is_played_then:
        yield Message(
            "{option} changes nothing: this effect has no hits; {beat} lets it pulse at those times",
            {"option": Option("sound.times"), "beat": Option("sound.envelope", "beat")},
        )


def _unused_by_region(pass_: Pass, mask: MaskRequest) -> Iterator[Message]:
    """Warn about region options that have no mask to act on."""
    config, region = pass_.recipe.region, pass_.placements.region
    has_files = any(each.paths for each in (mask, *mask.corrections))
    is_found = region.chosen or mask.region or mask.object
    # A sampled fire stands in its region, but is not cut off at its edge.
    stands = (
        pass_.has_place
        and not pass_.drawing
        and "thunderstorm" not in (x.name for x in pass_.effects)
    )
    has_edge = mask.has_region or (
        pass_.placements.has_edge and not (stands and not pass_.has_region)
    )
    only_bursts = pass_.scene_sampler and {*pass_.scene_sampler.entry_kinds} == {"explosion"}
    has_rim = has_edge and not (only_bursts and all(x.spills for x in pass_.placements.shots))
    unused = {
        "label": config.label and not has_files,
        "track": config.track and not (has_files or (pass_.placements.has_edge and not is_found)),
        "dilate": config.dilate and not has_edge,
        "feather": config.explicit_feather and config.feather and not has_rim,
        "spread": config.spread and (region.chosen or not has_edge),
    }
    for name in filter(unused.get, unused):
        yield Message(
            "{option} changes nothing: there is no mask that it could act on; give one with {mask}",
            {"option": Option(f"region.{name}"), "mask": Option("mask")},
        )
    stays = pass_.drawing and not (region.is_object or any(each.spreads for each in pass_.effects))
    if config.spread and stays and pass_.placements.has_edge and not is_found:
        yield Message(
            "{option} changes little: this effect stays in its region",
            {"option": Option("region.spread")},
        )
    if mask.add and not (mask.has_region or pass_.takes_added):
        yield Message(
            "{option} changes nothing: the edit already takes the whole frame; to confine it, use {region}",
            {"option": Option("add"), "region": Option("region")},
        )


def timing_warnings(pass_: Pass) -> Iterator[Message]:
    """Warn about given times that lie outside the edited range or too close together. The pass must cover a whole reach."""
    cues = pass_.cues
    edges = cues.edges.tolist()
    frames = range(cues.frames[0], cues.frames[-1] + 1)
    before, after = pass_.idle_seconds
    part = {"begin": edges[0] - before, "end": edges[-1] + after}
    points = [each for each in parse_place(pass_.recipe.effect.place) if each.moment is not None]
    if any(not 0 <= point.frame_in(frames, edges) < len(frames) for point in points):
        yield Message(
            "{option} names a moment outside the edited part, {begin:.1f} to {end:.1f} s of the video; "
            "the nearest frame is taken",
            {"option": Option("effect.place"), **part},
        )
    rows = [point.frame_in(frames, edges) for point in points]
    shots = [int(cues.shots[row]) for row in rows if 0 <= row < len(frames)]
    if (
        len(set(shots)) < len(shots)
        or len(parse_place(pass_.recipe.effect.place)) > len(points) + 1
    ):
        yield Message(
            "{option} names several points for one shot, and only the last is used; add the effect again for each other one",
            {"option": Option("effect.place")},
        )
    spans = parse_during(pass_.recipe.sound.during)
    outside = [begin for begin, end in spans if end <= part["begin"] or begin >= part["end"]]
    if 0 < len(outside) < len(spans):
        yield Message(
            "{option}: the time from {times} s on is outside the edited part, {begin:.1f} to {end:.1f} s of the video",
            {"option": Option("sound.during"), "times": _listed(outside), **part},
        )
    given = pass_.driver.given_times
    if given is None or not pass_.shows_onsets:
        return
    if len(absent := given[presence(pass_.driver.during, given + SAME_TIME, 0) == 0]):
        yield Message(
            "{option}: {times} s is outside {during}, so that hit is not shown; change one of the two",
            {
                "option": Option("sound.times"),
                "times": _listed((absent + pass_.driver.began).tolist()),
                "during": Option("sound.during"),
            },
        )
    inside = np.count_nonzero((given > -SAME_TIME) & (given < pass_.driver.duration))
    if ((given <= -before - SAME_TIME) | (given >= pass_.driver.duration + after)).any():
        yield Message(
            "{option}: times outside the edited part, {begin:.1f} to {end:.1f} s of the video, are left out",
            {"option": Option("sound.times"), **part},
        )
    if _is_out_of_sync(pass_, given):
        yield Message(
            "the recording has one hit, which is not heard at each of the times; {option} plays it there",
            {"option": Option("sound.loudest_at", AT_TIMES)},
        )
    used = onsets_along(pass_.driver, cues.times, pass_.effects, pass_.recipe)
    if used is not None and len(used) < inside and pass_.recipe.effect.limit_flashes:
        yield Message(
            "{option}: times that follow another too soon are left out, because fast flashes can cause seizures; "
            "move them apart, or use {limit}",
            {"option": Option("sound.times"), "limit": Option("effect.limit_flashes", "false")},
        )


def _listed(seconds: list[float]) -> str:
    return first_few((f"{round(each, 3):g}" for each in seconds), MAX_LISTED)


def _is_out_of_sync(pass_: Pass, times: np.ndarray) -> bool:
    """Return whether a recording has a single onset, which is not heard at all the given times."""
    sound, config = pass_.driver.sound, pass_.driver.config
    if (
        sound is None
        or sound.duration > MAX_SINGLE_ONSET_SECONDS
        or config.loop
        or config.at
        or config.loudest_at
    ):
        return False
    onsets = onset_times(sound) if sound.stretch is None or not sound.stretch.begin else []
    return len(onsets) == 1 and bool(
        (np.abs(times - onsets[0] - config.offset) > ONSET_TOLERANCE_SECONDS).any()
    )


def silence_warnings(pass_: Pass, passes: Sequence[Pass]) -> Iterator[Message]:
    """Warn if the sound ends early, or explain why no frame is edited. Among ``passes``, the sound may have several."""
    shown = [x for x in passes if x.number == pass_.number and x.edited_frames]
    if shown and pass_ not in (shown if pass_.recipe.sound.during else shown[-1:]):
        return
    frames = pass_.cues.frames
    covered = frames[[box is not None for box in pass_.region.bounds]].tolist()
    audible = frames[np.flatnonzero(pass_.cues.strength)].tolist()
    follows_sound = not pass_.is_driven and pass_.driver.given_times is None
    yield from pass_.cues.freeze_warnings([box is not None for box in pass_.region.bounds])
    if not presence(pass_.driver.during, pass_.driver.times, 0).any():
        yield Message(
            "no frame is edited: {option} is outside the edited part, {begin:.1f} to {end:.1f} s of the video",
            {
                "option": Option("sound.during"),
                "begin": pass_.driver.began,
                "end": pass_.driver.began + pass_.driver.duration,
            },
        )
    elif not pass_.driver.shaped(np.ones_like(pass_.driver.times)).any():
        yield Message(
            "no frame is edited: {option} is 0 from {begin:.1f} to {end:.1f} s of the sound, which lie under the clip; "
            "move its points, which count the seconds of the sound",
            {
                "option": Option("sound.envelope"),
                "begin": float(pass_.driver.moments.min()),
                "end": float(pass_.driver.moments.max()),
            },
        )
    elif not audible and not _is_only_speech(pass_):
        yield Message(
            "no frame is edited: the sound is too quiet along the part; "
            "raise sound.gain or sound.envelope_range, or use sound.envelope=off"
        )
    elif audible and covered and not pass_.edited_frames:
        yield Message(
            "no frame is edited: the mask covers frames {first} to {last}, "
            "and the sound is heard in frames {begin} to {end}; "
            "move the mask, or see sound.offset and sound.loop",
            {"first": covered[0], "last": covered[-1], "begin": audible[0], "end": audible[-1]},
        )
    elif follows_sound and (until := pass_.heard_until) is not None:
        yield Message(
            "nothing is heard after {until:.1f} s of {total:.1f} s, so the edit fades out; "
            "sound.loop=true repeats a short sound",
            {"until": until, "total": float(pass_.cues.durations.sum()) + sum(pass_.idle_seconds)},
        )
    elif (
        pass_.driver.given_times is None
        and pass_.recipe.sound.during
        and not pass_.recipe.sound.loop
    ):
        yield from islice(_silent_spans(pass_.driver), MAX_LISTED)


def _silent_spans(driver: AlignedSound) -> Iterator[Message]:
    """Warn about spans of ``sound.during`` that outlast their sound."""
    if (heard := driver.loudness[0]) is None:
        return
    for begin, end in np.clip(driver.during, 0, driver.duration).tolist():
        within = heard.samples[:, round(begin * heard.sample_rate) : round(end * heard.sample_rate)]
        until = begin + replace(heard, samples=within).audible_until
        if end - until >= MIN_SILENT_SECONDS:
            yield Message(
                "nothing is heard from {until:.1f} s on, although the effect is to last until {end:.1f} s; "
                "sound.loop=true repeats a short sound",
                {"until": driver.began + until, "end": driver.began + end},
            )
