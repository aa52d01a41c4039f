"""The advice of each warning is followed, and the warning goes away."""

import shlex
from contextlib import closing
from functools import cache
from unittest.mock import Mock

import numpy as np
import pytest

import media_factory as make
from raised_messages import raised
from soundini.base.generators import finish
from soundini.cli.messages import shown
from soundini.editing.files import preparing_edit, run_edit
from soundini.editing.inputs import Reading
from soundini.editing.request.edit import way_of
from soundini.editing.warnings import overruled
from soundini.errors import Message
from soundini.main import parse
from soundini.media.sound import Sound
from soundini.media.synthetic import hits
from soundini.media.synthetic.sounds import shower, write_wav
from soundini.models.store import PACKS
from soundini.sound.hearing.ear import Ear
from soundini_lab.field import RATE, mixed, normalised, with_wind

HEARD = {
    "unclear": {"Stream": 0.55, "Fire": 0.45},
    "talk": {"Speech": 1},
    "frogs": {"Frog": 1},
    "heap": {"Frog": 0.5, "Speech": 0.3, "Chainsaw": 0.2},
}
"""What the ear is made to hear in the file of a name. It hears rain in the others."""
RAIN, BANG = "--effect rain", "--effect explosion"
LARGE = "--preset pipeline --models paper-256"
CASES = [
    # the flags, words of the warning, and the flags that follow its advice; + adds them to the first
    (f"-s long.wav {LARGE} --set sampling.aids=true", f"use {LARGE}", f"-s long.wav {LARGE}"),
    ("-s long.wav --models debug", "whether --device mps works", "+ --device cpu"),
    ("-s unclear.wav", "such as --heard-as fire", "+ --heard-as fire"),
    ("-s unclear.wav --models materials", "such as --heard-as fire", "+ --heard-as fire"),
    ("-s phone.wav", "microphone; if so, use --heard-as rain", "+ --heard-as rain"),
    (f"-s phone.wav {RAIN}", "microphone; if so, use --heard-as rain", "+ --heard-as rain"),
    ("-s phone.wav", "or --envelope off", "+ --envelope off"),
    ("-s talk.wav", "such as --heard-as rain", "+ --heard-as rain"),
    ("-s talk.wav --models materials", "heard as speech", "+ --heard-as rain"),
    ("-s frogs.wav --models embedded", "--effect draws something else", "+ --effect night"),
    ("-s frogs.wav --models embedded", "--models paper-cpu samples it", "+ --models paper-cpu"),
    ("-s frogs.wav --method drawn", "--method auto samples it", "+ --method auto"),
    ("-s long.wav --text jade", "choose it yourself with --heard-as rain", "+ --heard-as rain"),
    ("-s long.wav --text jade", "--models paper-cpu samples the text", "+ --models paper-cpu"),
    ("-s long.wav --text gold --heard-as fire", "leave one of them out", "-s long.wav --text gold"),
    (f"--text jade {RAIN}", "join them by --and", f"--text jade --and {RAIN}"),
    (f"{RAIN} --models paper-small", "--text rain in its place", "--text rain --models paper-small"),
    ("-s long.wav --preset paper-small --models paper-cpu", "use --models paper-small", "+ --models paper-small"),
    ("--effect fire --start 2.0s", "--set effect.tones=own", "+ --set effect.tones=own"),
    (f"{RAIN} --set effect.limit_flashes=false", "--set effect.limit_flashes=true", RAIN),
    ("--text gold --size 2", "no effect that is drawn has this setting", "--effect fire --size 2"),
    (f"{RAIN} --place 0.5,0.5", "these have one: fire", "--effect fire --place 0.5,0.5"),
    (f"{BANG} --place 0.5,0.5 --box 9,9,30,30", "give one of the two", f"{BANG} --place 0.5,0.5"),
    ("--text gold --place 0.5,0.5", "fills its region", "--text gold --region background"),
    (f"{BANG} --keep left.png --place 0.1,0.9", "move it with --place", f"{BANG} --keep left.png --place 0.9,0.9"),
    (f"{RAIN} --track", "give one with --mask", "+ --mask left.png"),
    (f"{RAIN} --box 9,9,30,30 --spread", "stays in its region", f"{RAIN} --box 9,9,30,30"),
    (f"{RAIN} --add left.png", "to confine it, use --region", "+ --region background"),
    (f"{BANG} --place 0.5,0.5@9s", "names a moment outside", f"{BANG} --place 0.5,0.5@1s"),
    (f"{BANG} --place '0.2,0.8;0.7,0.8'", "add the effect again", f"{BANG} --place 0.2,0.8 --and {BANG} --place 0.7,0.8"),
    (f"{BANG} --times 1,05", "write 1.05", f"{BANG} --times 1.05"),
    (f"{RAIN} --times 1", "--envelope beat lets it pulse", "+ --envelope beat"),
    (f"{RAIN} --times 1 -s bang.wav", "this effect has no hits", "+ --loudest-at times"),
    (f"{BANG} --times 0.2,1.5 --during 0-1", "change one of the two", f"{BANG} --times 0.2,1.5 --during 0-2"),
    (f"{BANG} --times 1,3.0", "times outside the edited part", "+ --end 4.0s"),
    (f"{BANG} --times 0.2,1.5 -s bang.wav", "--loudest-at times plays it", "+ --loudest-at times"),
    (f"{BANG} --times 1.0,1.1", "--set effect.limit_flashes=false", "+ --set effect.limit_flashes=false"),
    (f"{RAIN} --during 0-1,3-4", "from 3 s on is outside", "+ --end 4.0s"),
    (f"{RAIN} --during 3-4", "no frame is edited: --during is outside", "+ --end 4.0s"),
    ("-s long.wav --gain 0.001", "or use sound.envelope=off", "+ --envelope off"),
    ("-s long.wav --envelope 20s:0,21s:1", "move its points", "+ --envelope 0s:0,1s:1"),
    ("-s short.wav --set sound.release=0 -m late", "see sound.offset and sound.loop", "+ --offset 1.4"),
    ("-s heap.wav --method drawn", "or choose an effect with --effect", "+ --effect night"),
    ("-s short.wav", "sound.loop=true repeats", "+ --set sound.loop=true"),
    ("-s short.wav --during 0-2", "is to last until 2.0 s", "+ --set sound.loop=true"),
]  # fmt: skip


@pytest.fixture(scope="module")
def media(tmp_path_factory):
    """Two seconds in colour and two in grey, with sounds, and masks that begin late."""
    folder = tmp_path_factory.mktemp("advice")
    colour = make.texture(48, 64)
    make.write_video(folder / "in.mp4", [colour] * 10 + [colour[::-1, :, [0, 0, 0]]] * 10, fps=5)
    for name in (*HEARD, "long"):
        make.write_sound(folder / f"{name}.wav", make.tone(4))
    make.write_sound(folder / "short.wav", make.tone(0.6))
    rain = shower(4.0).samples[0]
    rumble = with_wind(rain, np.random.default_rng(0)) - rain
    write_wav(folder / "phone.wav", Sound(normalised(mixed(rain, rumble, 6))[None], RATE))
    write_wav(folder / "bang.wav", hits.explosion(1.2))
    make.write_image(folder / "left.png", np.tile(np.float32(np.arange(64) < 30), (48, 1)))
    (folder / "late").mkdir()
    for frame in range(10):
        make.write_image(folder / f"late/{frame}.png", make.disc_mask((48, 64)) * (frame > 7))
    (folder / "clip").touch()
    return folder


@pytest.fixture
def warnings_of(media, monkeypatch):
    """Plan an edit and return its warnings. One that needs CLIP is only decided, and only that of the heap of guesses runs."""
    monkeypatch.chdir(media)
    monkeypatch.setattr("soundini.editing.request.default.converted_file", lambda _: media / "clip")
    monkeypatch.setattr("soundini.models.packs.pack.clip_file", Mock())
    monkeypatch.setattr("soundini.models.packs.pack.load_clip", Mock())
    monkeypatch.setattr("soundini.editing.passes.described_kind", lambda *_: "")
    monkeypatch.setattr("torch.backends.mps.is_available", lambda: True)
    reading = Reading()

    @cache
    def plan(flags):
        heard = next((row for name, row in HEARD.items() if name in flags), {"Rain": 1})

        def shares(tagger, _, times, *__):
            row = np.float32([heard.get(name, 0) for name in tagger.classes])
            return np.tile(row, (len(times), 1))

        monkeypatch.setattr(Ear, "__call__", shares)
        part = [] if "--start" in flags else ["--end", "2.0s"]
        preset = [] if "--preset" in flags else ["--preset", "fast"]
        command = parse(["edit", "in.mp4", *part, *preset, *shlex.split(flags), "-o", "out.mp4"])
        request = command.decide(command.request(command.output))
        if request.models in PACKS:
            return request, list(overruled(request, 0))
        if request.recipe.guidance.words and request.models == "embedded":
            request = request.with_recipes([request.recipe.replace(method="drawn")])
        with closing(finish(preparing_edit(request, reading=reading))) as edit:
            if "heap" not in flags:
                return request, edit.warnings
            *_, done = run_edit(edit)
            return request, done.warnings

    return plan


def templates(message):
    """Yield the sentence of a message, and of those in it."""
    yield message.template
    for value in message.values.values():
        yield from templates(value) if isinstance(value, Message) else ()


@pytest.mark.long
def test_the_advice_of_each_warning_works(warnings_of):
    met = set()
    for flags, words, advised in CASES:
        found = [each for each in warnings_of(flags)[1] if words in shown(each)]
        assert len(found) == 1, (flags, warnings_of(flags)[1])
        met |= set(templates(found[0]))
        request, later = warnings_of(advised.replace("+", flags))
        assert found[0].template not in [each.template for each in later], advised
        assert request.models not in PACKS or way_of(request.recipe, request.models) != "effect"
    assert {call.args[0].value for _, call in raised("editing/warnings.py")} <= met
