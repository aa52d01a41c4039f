"""Say what a sound is heard as before minutes are spent on sampling it, and ask where the ear is unsure."""

import sys
from dataclasses import replace
from typing import TYPE_CHECKING

from soundini.cli.options import print_warning, shown
from soundini.editing.request.edit import SELF, EditRequest
from soundini.errors import Message
from soundini.models.config import EMBEDDED
from soundini.models.store import SMALL_PACK

if TYPE_CHECKING:
    from soundini.editing.inputs import Reading
    from soundini.sound.track.hearing import SoundTrack
    from soundini.sound.track.passages import Passage


def with_guesses(request: EditRequest) -> tuple[EditRequest, list[Message], Reading | None]:
    """Print what each sampled sound is heard as.

    Returns:
        The request with the user's answers, the doubts that were told, and a reading with the sounds as they were heard.
        There is none if the user has corrected a guess, because that changes how a sound is measured.
    """
    if request.models != SMALL_PACK:
        return request, [], None
    from soundini.editing.inputs import Reading
    from soundini.editing.models import load_listener
    from soundini.editing.overview import Overview
    from soundini.sound.track.hearing import hear, listen
    from soundini.sound.track.opening import quiet_opening
    from soundini.sound.track.passages import format_shares, sound_doubts
    from soundini.sound.track.stems import with_own_ranges

    told, recipes = [], list(request.recipes)
    overview = Overview.of(request)
    loaded = overview.load()
    for number, alone in enumerate(request.each):
        sound = loaded[number].along(overview.edges)
        recipe, name = alone.recipe, f"{alone.sound_path}: " * bool(request.also)
        quiet = None if alone.driven_by else quiet_opening(sound, is_own=alone.sound == SELF)
        if quiet:
            print_warning(f"{name}{shown(quiet)}")
            told.append(quiet)
        is_said = recipe.sound.heard_as or recipe.guidance.words or recipe.effect.name
        if is_said or not alone.sound:
            continue
        listener = load_listener(EMBEDDED, request.listener)
        track = listen(sound, listener)
        loaded[number] = replace(loaded[number], track=track)
        track = with_own_ranges(track) if recipe.samples_frames else track
        if sound.sound and not track.strength.any():  # name what comes later
            track = hear(sound.sound, listener, recipe.sound)
        print(f"heard       {name}{format_shares(track.summary)}", flush=True)
        doubts = list(sound_doubts(track))
        told += doubts
        if (answers := _ask(track)) is None:
            for doubt in doubts:
                print_warning(f"{name}{shown(doubt)}")
        else:
            recipes[number] = recipe.replace(sound__heard_as=answers)
    reading = Reading(sounds=loaded) if recipes == [*request.recipes] else None
    return request.with_recipes(recipes), told, reading


def _ask(track: SoundTrack) -> str | None:
    """Ask about each doubtful passage, and return ``sound.heard_as``: empty if the guesses hold, None if nobody was asked."""
    from soundini.sound.track.passages import passages

    found = passages(track)
    is_terminal = sys.stdin and sys.stdin.isatty() and sys.stdout.isatty()
    if not (is_terminal and track.table and any(each.is_doubtful for each in found)):
        return None
    words: dict[float, str] = {}
    heard_until, is_changed = -1.0, False
    for each in found:
        moments = each.track.aligned.moments.round(2)
        if moments[0] <= heard_until:  # a loop plays it again
            continue
        heard_until = moments.max()
        guess, word = _choose(each, is_alone=len(found) == 1)
        words[float(moments[0]) if words else 0.0] = word
        is_changed |= word != guess
    timeline = ",".join(f"{begin:g}s:{word}" for begin, word in words.items())
    return (timeline if len(words) > 1 else words[0.0]) if is_changed else ""


def _choose(passage: Passage, *, is_alone: bool) -> tuple[str, str]:
    """Return the word for the ear's guess, and the user's if the passage is doubtful."""
    from soundini.sound.track.guesses import Guess, guesses_of

    row = passage.track.main_class
    assert row is not None
    guess = Guess.of(row, passage.track.summary.get(row.kind, 0))
    if not passage.is_doubtful:
        return guess.word, guess.word
    offered = [guess, *(each for each in guesses_of(passage, row) if each.name != guess.name)]
    begin, end = (passage.track.aligned.began + time for time in (passage.begin, passage.end))
    print(
        f"it is not clear what the sound is{f' from {begin:.1f} to {end:.1f} s' * (not is_alone)}:"
    )
    for number, each in enumerate(offered, 1):
        print(f"  {number}  {each.name} {each.share:.0%} → {each.picture or 'no change'}")
    choices = {str(number): each.word for number, each in enumerate(offered, 1)} | {"": guess.word}
    while True:
        try:
            answer = input("choose a number, or name another sound [1] ").strip()
        except EOFError:
            raise KeyboardInterrupt from None
        if answer in choices or not answer.isdecimal():
            return guess.word, choices.get(answer, answer)
