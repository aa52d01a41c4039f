"""Find the kind of sound that some words name: a file's name, the value of ``sound.heard_as``, or a text prompt.

The classifier's guesses are weighted by a file's name, so that ``rain_on_leaves.wav`` is more likely rain.
"""

import difflib
import re
from collections.abc import Callable, Iterable, Mapping, Sequence
from typing import Any

import numpy as np

from soundini.config.parsing import parse_heard_as
from soundini.errors import ConfigError
from soundini.sound.hearing.listener import NO_EFFECT
from soundini.sound.hearing.said import faded_shares, plain_word, short_name
from soundini.sound.hearing.triggers import all_triggers, broken_effects, find_trigger

NEUTRAL_WORDS = """
a an and as at before behind below between by during from in inside into near of off on onto or outside over
plus the through under when while with ambience ambient ambiance atmosphere atmos audio background bed burst
clap claps clip close crack cracks crackle crackles crackling crash crashing distant distance drip dripping
drips drop drops effect effects falling far faint flowing free fx gentle gust gusts gusting gusty hard heavy
hissing hit howl howling hum indoor indoors interior lapping light long loop loopable looped looping loops
loud low medium mono moving noise noises outdoor outdoors pouring quiet raw recording recordings roar roaring
rolling rumble rumbles rumbling rushing rustle rustling sample samples seamless sfx short slow small soft
sound sounds soundscape splash splashing steady stereo strike strikes strong take taken test track trickle
trickling v version wav whistling
"""
"""Words that keep the meaning of a preceding sound name: "rain on a roof" and "rain loop" are rain, "rain stick" is not."""


NEGATIONS = frozenset({"no", "non", "not", "without", "minus", "anti"})


MEANING_CHANGERS = {
    "fire": {"cease", "covering", "friendly", "gun", "open", "machine", "rapid", "rifle", "under"},
    "bomb": {"bath", "photo"},
    "bang": {"big"},
    "boom": {"baby"},
    "shower": {"baby", "bath", "bathroom"},
    "storm": {"brain", "twitter"},
    "stream": {"audio", "bit", "byte", "data", "live", "main", "slip", "up", "video"},
    "wave": {"brain", "heat", "light", "long", "micro", "new", "radio", "saw", "sawtooth", "short"}
    | {"sine", "shock", "sound", "square", "triangle"},
    "waves": {"brain", "light", "micro", "radio", "sine", "sound", "square"},
    "diving": {"sky"},
}
"""For each sound name, the preceding words that give it another meaning, as in "sine wave"."""
DRAWN_WORDS = {
    "fireworks": "firework|firecracker",
    "applause": "confetti",
    "snow_wind": "falling snow(flake)?|snow ?(fall|falling|storm)|snowing|blizzard",
    "siren": "(flashing|police|emergency) (\\w+ )?light",
    "music": "(disco|stage|strobe) light",
}
_MENTIONS = {
    "explosion": "explosion|blast|boom|bang|bomb|detonation",
    "thunderstorm": "(thunder)?stormy?|thunder|lightning",
    "rain": "rain(?! forest)(y|ing|fall|drop|storm)?|drizzle|downpour",
    **DRAWN_WORDS,
}
"""Patterns that detect an effect in a text prompt. The effects' synonyms would not do: they name sounds, such as a shower."""


def snowy_forms() -> dict[str, str]:
    """Map each effect that looks different in snow, such as wind, to its snowy variant. Variants are never predicted."""
    return {each.snowy_form_of: name for name, each in all_triggers().items() if each.snowy_form_of}


def synonyms(name: str) -> tuple[str, ...]:
    if name == NO_EFFECT:
        return ("nothing", "other", "silence")
    return all_triggers()[name].words if name in all_triggers() else ()


def nameable_classes(classes: Sequence[str]) -> tuple[str, ...]:
    """Return what ``sound.heard_as`` may name: a classifier's classes and, if any of those is an effect, all effects."""
    effects = all_triggers()
    return tuple(
        classes if effects.keys().isdisjoint(classes) else dict.fromkeys((*classes, *effects))
    )


def class_of(word: str, classes: Iterable[str], tags: Iterable[str] = ()) -> str:
    """Return the class that has ``word`` as its name or synonym. ``tags`` are further names that the error may suggest."""
    known = {plain_word(name): name for name in classes}
    words = {plain_word(other): name for name in known.values() for other in synonyms(name)} | known
    for plain, snowy in snowy_forms().items():
        if snowy in known.values():  # some models know only this form
            words = dict.fromkeys(map(plain_word, synonyms(plain)), snowy) | words
    found = words.get(plain_word(word))
    if found is None and word in broken_effects():
        find_trigger(word)  # raises an error that says why
    if found is None:
        words = {plain_word(name): name for name in map(short_name, tags)} | words
        near = difflib.get_close_matches(plain_word(word), words, 1, 0.0)[0]
        raise ConfigError(
            "there is no sound {word!r}; the models know {known}; the nearest is {near}",
            word=word,
            known=", ".join(known.values()),
            near=words[near],
        )
    return found


def named_classes(text: str, classes: Iterable[str]) -> list[str]:
    """Return the kinds that a file's name or tags name: ``Rain_on-leaves (2)`` -> ``rain``.

    A word matches only where it names the sound itself. In English the last noun of a compound says what a thing is, so a word
    before an unknown word is ignored: a "fire alarm" is an alarm.
    """
    named = _named(text, {name: (name, *synonyms(name)) for name in all_triggers()})
    return [name for name in classes if name in named]


def mentions(description: str, effect: str) -> bool:
    """Return whether a text prompt asks for an effect: "a rainy street" does, and "after the rain" does not."""
    absent = "|".join((*NEGATIONS, "after", "before"))
    text = re.sub(rf"\b({absent}) ((the|an?) )?((heavy|light) )?\w+", "", plain_word(description))
    return bool(re.search(rf"\b({_MENTIONS[effect]})s?\b", text))


def named_tags(text: str, tags: Iterable[str]) -> tuple[str, ...]:
    """Return the classes of AudioSet that a file's name or tags name: ``bees`` -> ``Bee, wasp, etc.``."""
    neutral = set(NEUTRAL_WORDS.split())
    words = {
        tag: [word + plural for word in tag.split(", ") for plural in ("", "s")]
        for tag in tags
        if not neutral.issuperset(tag.lower().split())  # such as "Sound effect"
    }
    return tuple(sorted(_named(text, words)))


def _named(text: str, words: Mapping[str, Sequence[str]]) -> set[str]:
    known = [(name, plain_word(word).split()) for name in words for word in words[name]]
    parted = re.sub(r"(?<=[a-z])(?=[A-Z])", " ", text).lower().replace("_", " ")
    phrases = re.split(r"\s[-\N{EN DASH}\N{EM DASH}]\s|[^\w\s'-]|\d+", parted)
    named: set[str] = set()
    for phrase in phrases:
        named |= _named_in(re.findall(r"[^\W\d_]+", phrase), known)
    return named


def _named_in(words: list[str], known: list[tuple[str, list[str]]]) -> set[str]:
    """Return the kinds that a phrase names, scanning it backwards."""
    named: set[str] = set()
    neutral = set(NEUTRAL_WORDS.split())
    # A name matches only if the end of the phrase, a neutral word or another name follows it.
    valid_ends = {len(words)}
    for at in reversed(range(len(words))):
        if words[at] in neutral:
            valid_ends.add(at)
        before = words[at - 1] if at else ""
        for name, word in known:
            end = at + len(word)
            changed = before in NEGATIONS or before in MEANING_CHANGERS.get(" ".join(word), ())
            if words[at:end] == word and end in valid_ends and not changed:
                named.add(name)
                valid_ends.add(at)
    return named


def labelled_shares(text: str, moments: Sequence[float], classes: Sequence[str]) -> np.ndarray:
    """Convert ``text``, a value of ``sound.heard_as``, to class weights at the given moments.

    Shape:
        returns ``[len(moments), len(classes)]``; rows add up to 1.
    """
    if not classes:
        raise no_classes()
    words = (word for part in parse_heard_as(text) for word in part.shares)
    columns = {word: list(classes).index(class_of(word, classes)) for word in words}
    return faded_shares(text, moments, columns, len(classes))


def no_classes() -> ConfigError:
    return ConfigError(
        "these models have no list of sounds, so sound.heard_as cannot be used; say in words what to show: guidance.text"
    )


_COMMON_SCENE_WORDS = (
    "sky",
    "ground",
    "water",
    "plants",
    "building",
    "mountain",
    "person",
    "animal",
    "vehicle",
)
"""Words for the contents of typical scenes. Their mean embedding is subtracted, to remove what all texts have in common."""
_MIN_COSINE = 0.3
"""Minimum cosine similarity between a text and a kind's words for the text to describe that kind."""


def described_kind(text: str, embed: Callable[[Sequence[str]], Any]) -> str:
    """Return the kind whose words are most similar to a text, such as "fire" for "a burning car".

    It is empty if the text describes something else. ``embed`` turns texts into a tensor with a row for each.
    """
    effects = all_triggers()
    words = [(name.replace("_", " and "), *effect.words) for name, effect in effects.items()]
    sentences = [f"a photo of {' or '.join(of_effect)}" for of_effect in words]
    embeds = embed([text, *sentences]) - embed(_COMMON_SCENE_WORDS).mean(0)
    described, *kinds = embeds / embeds.norm(dim=-1, keepdim=True).clamp_min(1e-12)
    likeness = {name: float(described @ kind) for name, kind in zip(effects, kinds, strict=True)}
    best = max(likeness, key=likeness.__getitem__)
    return best if likeness[best] >= _MIN_COSINE else ""
