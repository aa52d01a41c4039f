"""Print how each sound is classified before minutes are spent on sampling, and ask the user where the classifier is unsure.

A *passage* is a stretch of the recording with one kind of sound. The answers become the setting ``sound.heard_as``.
"""

import sys
from dataclasses import replace

from soundini.cli.fetching import can_ask
from soundini.cli.messages import print_line, print_warning, shown
from soundini.editing.inputs import Reading
from soundini.editing.models import load_listener
from soundini.editing.overview import Overview
from soundini.editing.request.edit import SELF, EditRequest
from soundini.errors import Message
from soundini.models.config import EMBEDDED
from soundini.models.store import SMALL_PACK
from soundini.sound.track.guesses import Guess, guesses_of
from soundini.sound.track.hearing import SoundTrack, hear, listen
from soundini.sound.track.opening import quiet_opening
from soundini.sound.track.passages import Passage, format_shares, passages, sound_doubts
from soundini.sound.track.stems import normalise_passages


def confirm_guesses(request: EditRequest) -> tuple[EditRequest, list[Message], Reading | None]:
    """Print how each sound is classified for the paper's method, and let the user correct the result.

    Returns:
        The request with the user's answers, the warnings that need not be printed again, and the classified sounds for reuse.
        The sounds are None if the user has corrected a guess, because that changes how a sound is measured.
    """
    if request.models != SMALL_PACK:
        return request, [], None
    warnings, recipes = [], list(request.recipes)
    overview = Overview.of(request, is_whole=False)
    loaded = overview.load()
    answered: list[dict[float, tuple[str, str]]] = [{} for _ in recipes]
    for index, each in enumerate(loaded):
        number, single = each.number, request.per_sound[each.number]
        (sound, _), recipe = overview.aligned(each), single.recipe
        name = f"{single.sound_path}: " if request.also else ""
        if not single.driven_by and (quiet := quiet_opening(sound, is_own=single.sound == SELF)):
            print_warning(f"{name}{shown(quiet)}")
            warnings.append(quiet)
        if recipe.sound.heard_as or recipe.guidance.words or recipe.effect.name or not single.sound:
            continue
        listener = load_listener(EMBEDDED, request.listener)
        track = listen(sound, listener)
        loaded[index] = replace(each, track=track)
        track = normalise_passages(track) if recipe.samples_frames else track
        if sound.sound and not track.strength.any():  # silent part: classify the whole sound
            track = hear(sound.sound, listener, recipe.sound)
        print_line("heard", f"{name}{format_shares(track.summary)}")
        doubts = list(sound_doubts(track))
        warnings += doubts
        if not _ask_about_passages(track, answered[number]):
            for doubt in doubts:
                print_warning(f"{name}{shown(doubt)}")
    for number, answers in enumerate(answered):
        if any(guess != word for guess, word in answers.values()):
            timeline = ",".join(f"{begin:g}s:{word}" for begin, (_, word) in answers.items())
            said = timeline if len(answers) > 1 else answers[0.0][1]
            recipes[number] = recipes[number].replace(sound__heard_as=said)
    reading = Reading(sounds=loaded) if recipes == [*request.recipes] else None
    return request.with_recipes(recipes), warnings, reading


def _ask_about_passages(track: SoundTrack, answers: dict[float, tuple[str, str]]) -> bool:
    """Ask about each doubtful passage, and return whether that was done.

    Args:
        answers: receives the guess and the answer for each passage, by the second of the sound at which it begins.
    """
    all_passages = passages(track) if can_ask() and sys.stdout.isatty() and track.table else []
    heard_until = max(answers, default=-1.0)
    for passage in all_passages:
        sound_times = passage.track.aligned.moments.round(2)
        if sound_times[0] <= heard_until:  # a loop plays it again
            continue
        heard_until = sound_times.max()
        row = passage.track.main_class
        assert row is not None
        guess = Guess.of(row, passage.track.summary.get(row.kind, 0))
        word = guess.word
        if passage.is_doubtful:
            others = [other for other in guesses_of(passage, row) if other.name != guess.name]
            word = _ask_for_word(passage, [guess, *others], with_time=len(all_passages) > 1)
        answers[float(sound_times[0]) if answers else 0.0] = guess.word, word
    return any(passage.is_doubtful for passage in all_passages)


def _ask_for_word(passage: Passage, guesses: list[Guess], *, with_time: bool) -> str:
    """Let the user choose a guess, by default the first, or type another kind of sound. Return its word for ``heard_as``."""
    begin, end = (passage.track.aligned.began + time for time in (passage.begin, passage.end))
    span = f" from {begin:.1f} to {end:.1f} s" if with_time else ""
    print(f"it is not clear what the sound is{span}:")
    choices = {"": guesses[0].word}
    for number, guess in enumerate(guesses, 1):
        print(f"  {number}  {guess.name} {guess.share:.0%} → {guess.picture or 'no change'}")
        choices[str(number)] = guess.word
    while True:
        try:
            answer = input("choose a number, or name another sound [1] ").strip()
        except EOFError:
            raise KeyboardInterrupt from None
        if answer in choices or not answer.isdecimal():
            return choices.get(answer, answer)
