"""A message recommends no option that its command lacks."""

import ast
import re
import runpy
from pathlib import Path

import pytest

from soundini.cli.flags import FLAG_OF, as_running_command, running_command
from soundini.cli.messages import shown
from soundini.cli.repeated import _REMEDIES, refuse_repeated
from soundini.editing.batch.keys import FileSettings
from soundini.editing.request.edit import MaskRequest
from soundini.errors import ConfigError, Message, Option
from soundini.main import Command
from soundini_lab.commands import LabCommand

from .conftest import assert_refused

ROOT = Path(__file__).parents[2]
FLAG = re.compile(r"(?<!\S)--[a-z][a-z0-9-]*")
ALL = Command | LabCommand
BATCH_KEYS = {*FileSettings.model_fields, *MaskRequest.model_fields, *FLAG_OF.values(), "preset"}
with as_running_command([], ALL):
    COMMANDS = running_command().all_flags


def calls(name):
    """Yield each file of the source with the calls in it whose function has a name that matches."""
    for path in sorted((ROOT / "src").rglob("*.py")):
        text = path.read_text("utf-8")
        if re.search(rf"\b(?:{name})\(", text):
            for node in ast.walk(ast.parse(text)):
                if isinstance(node, ast.Call) and re.fullmatch(name, ast.unparse(node.func)):
                    yield path, node


def lacking(command, text):
    """Return the flags in a text that neither the command has nor another one that is named before them."""
    named = [name for name in COMMANDS if f"soundini {name} " in f"{text} "]
    known = set().union(*(COMMANDS[name] for name in (command, *named)))
    return set(FLAG.findall(text)) - known - {"--help"}


@pytest.mark.long
def test_the_flags_are_those_that_the_help_lists():
    manual = runpy.run_path(str(ROOT / "docs" / "generate.py"))
    for words, text in manual["_helps"](()):
        listed = {flag for usage, _ in manual["_options"](text) for flag in FLAG.findall(usage)}
        assert COMMANDS[" ".join(words)] - {"--and"} == listed, words


@pytest.mark.parametrize(
    ("arguments", "words"),
    [
        ("mask export a.mp4 --preset pipeline", "has no option --preset; see soundini mask export"),
        ("mask export a.mp4 --regoin=sky", "has no option --regoin; the nearest is --region"),
        ("weights --yes", "soundini weights has no option --yes; see soundini weights --help"),
    ],
)
def test_an_unknown_option_is_compared_with_those_of_its_command(run, arguments, words):
    assert_refused(run(*arguments.split()), words)


@pytest.mark.long
@pytest.mark.parametrize("command", COMMANDS)
def test_no_command_answers_a_misspelt_option_with_one_that_it_lacks(run, command):
    code, _, error = run(*command.split(), "--presett", "pipeline")
    assert code == 2
    assert lacking(command, error) <= {"--presett"}


@pytest.mark.long
def test_every_recommended_option_is_written_as_a_command_takes_it():
    firsts = (call.args[0] for _, call in calls("Option"))
    names = {first.value for first in firsts if isinstance(first, ast.Constant)} | FLAG_OF.keys()
    for command in COMMANDS:
        with as_running_command(command.split(), ALL):
            for name in names:
                text = shown(Message("{option}", {"option": Option(name, "1")}))
                assert not lacking(command, text), (command, text)
                assert "--" in text or text.partition(":")[0] in BATCH_KEYS, text


@pytest.mark.parametrize(
    ("command", "option", "text"),
    [
        ("edit", Option("sound.heard_as", "rain"), "--heard-as rain"),
        ("web", Option("sound.heard_as", "rain"), "--set sound.heard_as=rain"),
        ("batch", Option("sound.heard_as", "rain"), "heard_as: rain"),
        ("batch", Option("compute.chunk", "1"), "set: compute.chunk=1"),
        ("batch", Option("force"), "--force"),
        ("resume", Option("sound.heard_as", "rain"), "soundini edit --heard-as rain"),
        ("hear", Option("sound.begin", "2s"), "soundini edit --sound-from 2s"),
        ("edit", Option("offline"), "soundini weights fetch --offline"),
    ],
)
def test_an_option_is_written_for_the_command_that_runs(command, option, text):
    with as_running_command([command], ALL):
        assert shown(Message("{option}", {"option": option})) == text


def test_the_remedy_for_a_repeated_option_fits_every_command():
    for command, flags in COMMANDS.items():
        for flag in flags & _REMEDIES.keys():
            with as_running_command(command.split(), ALL), pytest.raises(ConfigError) as caught:
                refuse_repeated([flag, "1", flag, "2"])
            assert not lacking(command, str(caught.value))


WRITTEN_FOR = {
    "cli/batch.py": ["batch"],
    "cli/dry_run.py": ["edit"],
    "cli/fetching.py": ["weights fetch", "jobs clean"],  # others ask only in a terminal
    "cli/hear.py": ["hear"],
    "cli/mask.py": ["mask preview", "mask export"],
    "cli/options.py": ["edit", "preview"],
    "web/app.py": ["web"],
    "web/guard.py": ["web"],
    "web/service.py": ["web"],
    "commands/benchmark.py": ["benchmark"],
}
"""The files whose errors spell out a flag, and the commands that raise them. All others must use ``Option``."""


@pytest.mark.long
def test_an_error_spells_out_only_flags_of_its_commands():
    for path, call in calls(r"\w+Error|Message"):
        texts = [n.value for n in ast.walk(call) if isinstance(n, ast.Constant)]
        text = " ".join(map(str, texts))
        for command in WRITTEN_FOR.get(f"{path.parent.name}/{path.name}", ["mask clear"]):
            assert not lacking(command, text), (path, text)
