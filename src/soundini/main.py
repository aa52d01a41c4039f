"""The entry point of the command line: parse the arguments with tyro, run the command, and turn errors into exit codes.

It joins the commands of ``cli/`` with those of the package ``soundini_lab``, which trains and evaluates models.
"""

import gc
import io
import os
import re
import sys
import warnings
from collections.abc import Callable, Sequence
from contextlib import redirect_stderr, redirect_stdout
from difflib import get_close_matches
from itertools import takewhile
from pathlib import Path
from typing import Annotated, Any, get_args

import tyro

from soundini import __version__
from soundini.cli.batch import Batch
from soundini.cli.demo import Demo
from soundini.cli.doctor import Doctor
from soundini.cli.edit import Edit, Preview, Resume
from soundini.cli.effects import Effects
from soundini.cli.failures import fail
from soundini.cli.flags import as_running_command, running_command
from soundini.cli.hear import Hear
from soundini.cli.help import commands_help, edit_help
from soundini.cli.jobs import Jobs
from soundini.cli.mask import MaskClear, MaskExport, MaskPreview
from soundini.cli.messages import print_warning, shown
from soundini.cli.options import join_sounds
from soundini.cli.repeated import override_warnings, refuse_repeated
from soundini.cli.settings import Settings
from soundini.cli.web import Web
from soundini.cli.weights import Weights
from soundini.errors import Message, Option, SoundiniError, needing_torch
from soundini_lab.commands import LabCommand

_FLAG = re.compile(r"(?<!\S)--\w[\w-]*")
_NEGATIVE_NUMBERS = re.compile(r"-[\d.,-]+")
_HELP = ("-h", "--help", "--help-all")
_FILE_OPTIONS = {"-o", "--output", "-s", "--sound", "-m", "--mask", "--recipe"}
Command = (
    Annotated[Edit, tyro.conf.subcommand("edit")]
    | Annotated[Web, tyro.conf.subcommand("web")]
    | Annotated[Demo, tyro.conf.subcommand("demo")]
    | Annotated[Resume, tyro.conf.subcommand("resume")]
    | Annotated[Batch, tyro.conf.subcommand("batch")]
    | Annotated[Jobs, tyro.conf.subcommand("jobs")]
    | Annotated[Preview, tyro.conf.subcommand("preview")]
    | Annotated[Hear, tyro.conf.subcommand("hear")]
    | Annotated[Effects, tyro.conf.subcommand("effects")]
    | Annotated[MaskPreview, tyro.conf.subcommand("mask preview")]
    | Annotated[MaskExport, tyro.conf.subcommand("mask export")]
    | Annotated[MaskClear, tyro.conf.subcommand("mask clear")]
    | Annotated[Settings, tyro.conf.subcommand("settings")]
    | Annotated[Doctor, tyro.conf.subcommand("doctor")]
    | Annotated[Weights, tyro.conf.subcommand("weights")]
)
DESCRIPTION = "Edit a video so that it follows a sound: by the paper's method, with materials, or with effects."
_INTERRUPTED_EXIT_CODE = 130
_METAVAR_WORDS = {"INT": "a whole number", "FLOAT": "a number, such as 0.5"}
_OPENMP_WAITING = {"OMP_WAIT_POLICY": "PASSIVE", "GOMP_SPINCOUNT": "3000", "KMP_BLOCKTIME": "0"}
"""Makes OpenMP's idle threads sleep, after spinning long enough to bridge the gap between two operations."""
_GC_THRESHOLD = 50_000
"""Number of allocations between two garbage collections."""


def main(argv: Sequence[str] | None = None) -> int:
    """Run the command line.

    Args:
        argv: arguments without the program's name; None for the process's own.

    Returns:
        0; 2 for an error that the user can fix, with one line on stderr; 130 when interrupted.
    """
    if argv is None:
        _restart_in_utf8()
    _configure_process()
    arguments = sys.argv[1:] if argv is None else list(argv)
    with as_running_command(arguments, Command | LabCommand):
        return run_command(lambda: _run(arguments))


def _configure_process() -> None:
    if not sys.warnoptions:
        warnings.simplefilter("ignore")  # warnings of libraries are for programmers, not for users
    # Idle threads of torch and NumPy must not keep cores busy. Both libraries read these variables once, on import.
    os.environ.setdefault("OPENBLAS_THREAD_TIMEOUT", "16")  # 2**16 cycles
    # If the user has set any of these variables, the other two would override it.
    if os.environ.keys().isdisjoint(_OPENMP_WAITING):
        os.environ.update(_OPENMP_WAITING)
    # Importing torch creates many long-lived objects, which the collector would scan repeatedly.
    gc.set_threshold(_GC_THRESHOLD)
    if isinstance(sys.stdout, io.TextIOWrapper):  # on Windows, redirected output is not UTF-8
        sys.stdout.reconfigure(errors="backslashreplace")


def _restart_in_utf8() -> None:
    """Restart in UTF-8 mode if the locale is ASCII, in which Python cannot open file names with accents."""
    is_command = Path(sys.argv[0].removesuffix("__main__.py")).name == "soundini"
    if is_command and sys.getfilesystemencoding() == "ascii":
        os.environ["PYTHONUTF8"] = "1"  # for child processes
        os.execv(sys.executable, [sys.executable, "-X", "utf8", *sys.orig_argv[1:]])


def run_command(run: Callable[[], int]) -> int:
    """Run a command, and print an error that the user can fix as one line on stderr."""
    try:
        with needing_torch():
            return run()
    except SoundiniError as error:
        return fail(shown(error.message), error.exit_code, error)
    except KeyboardInterrupt as error:
        words = "stopped" if hasattr(error, "__notes__") else "stopped; nothing was written"
        return fail(words, _INTERRUPTED_EXIT_CODE, error, kind="")
    except BrokenPipeError:
        # The reader has closed the pipe. Without this, the flush at exit would fail again.
        os.dup2(os.open(os.devnull, os.O_WRONLY), sys.stdout.fileno())
        return 0
    except OSError as error:
        name = f"{error.filename}: " if error.filename else ""
        words = f"{name}{error.strerror or error}; check the disk, the folder and its rights"
        return fail(words, error=error)
    except UnicodeEncodeError as error:
        words = f"{error.object!r} cannot be written in {error.encoding}; rename it, or set PYTHONUTF8=1"
        return fail(words, error=error)
    except (MemoryError, RuntimeError) as error:
        if not _is_out_of_memory(error):
            raise
        full = Message(
            "the memory is full; for drawing, lower region.detail; "
            "for sampling, {option}, then lower window.frames or region.size",
            {"option": Option("compute.chunk", "1")},
        )
        return fail(shown(full), error=error)


def parse(argv: Sequence[str]) -> Command | LabCommand:
    """Parse a command line without running it.

    Raises:
        SystemExit: help was printed, or the arguments are wrong and stderr says why.
    """
    arguments = _with_dashed_files(argv)
    if arguments[:2] in (["mask", "preview"], ["mask", "export"], ["mask", "clear"]):
        arguments = [" ".join(arguments[:2]), *arguments[2:]]
    groups = [[]]  # the options of each sound are parsed as a command of their own
    for text in arguments:
        if text == "--and":
            groups.append(arguments[:1])
        else:
            groups[-1].append(text)
    refuse_repeated(arguments)
    commands = [
        tyro.cli(
            Command | LabCommand,
            prog="soundini",
            description=DESCRIPTION,
            args=group,
            config=(
                tyro.conf.OmitArgPrefixes,
                tyro.conf.OmitSubcommandPrefixes,
                tyro.conf.HelptextFromCommentsOff,
            ),
        )
        for group in groups
    ]
    return join_sounds(commands) if len(commands) > 1 else commands[0]


def _with_dashed_files(argv: Sequence[str]) -> list[str]:
    """Write ``./`` before each file name that begins with a dash, so that it is not taken for an option."""
    arguments = list(argv)
    for i, text in enumerate(takewhile("--".__ne__, argv)):
        if text == "-" or not text.startswith("-") or _NEGATIVE_NUMBERS.fullmatch(text):
            continue
        is_expected = i > 0 and arguments[i - 1] in _FILE_OPTIONS
        if (is_expected and ("." in text or not text.startswith("--"))) or os.path.lexists(text):
            arguments[i] = f"./{text}"
    return arguments


def _run(argv: list[str]) -> int:
    if argv[:1] == ["--version"]:
        print(f"soundini {__version__}")
        return 0
    if text := _own_help(argv):
        print(text)
        return 0
    errors = io.StringIO()
    try:
        with redirect_stderr(errors):
            command = parse(argv)
    except SystemExit as end:  # tyro has printed help, or an error
        return fail(_shorten_tyro_error(errors.getvalue())) if end.code else 0
    is_read_by_programs = "--json" in argv or argv[:1] == ["web"]  # web prints its URL first
    with redirect_stdout(sys.stderr if is_read_by_programs else sys.stdout):
        for warning in override_warnings(argv):
            print_warning(warning)
    return command.run()


def _own_help(argv: Sequence[str]) -> str:
    """Return soundini's custom help text, or "" if no help was requested or tyro generates it."""
    options = set(takewhile("--".__ne__, _with_dashed_files(argv)))
    if options.isdisjoint(_HELP):
        return ""
    if argv[0] in _HELP:
        groups = {
            "commands": _commands_by_name(Command),
            "training and measuring": _commands_by_name(LabCommand),
        }
        return commands_help(DESCRIPTION, groups)
    command = {"edit": Edit, "preview": Preview}.get(argv[0])
    return edit_help(argv[0], command, with_rare="--help-all" in options) if command else ""


def _commands_by_name(union: object) -> dict[str, Any]:
    return {options.name: command for command, options in map(get_args, get_args(union))}


def _shorten_tyro_error(box: str) -> str:
    """Extract the error from the box that tyro prints, without its help.

    If the terminal cannot show box-drawing characters, there are only a title and a rule above the text.
    """
    lines = [line.strip("\u2502| ") for line in box.splitlines() if line[:1] in ("\u2502", "|")]
    lines = lines or [line.strip() for line in box.splitlines()[2:]]
    error, *sections = re.split(r"\n[\u2500-]+\n", "\n".join(lines))
    title = "Argument helptext:\n"
    usages = [text.split("\n")[1] for text in sections if text.startswith(title)]
    if usages and (value := re.search(r"'(.*?)'", error)):
        option, _, metavar = usages[0].partition(" ")
        return f"{option} takes {_METAVAR_WORDS.get(metavar, metavar)}, not {value[0]}"
    words = error.split("\n\n")[0].replace("'None', ", "").rstrip(".")
    command, flags = f"soundini {running_command().name}".strip(), running_command().flags
    unknown = [flag for flag in _FLAG.findall(words) if flag not in flags]
    if unknown and words.startswith("Unrecognized"):
        # tyro would take its suggestion from the options of all commands.
        words = f"{command} has no option {unknown[0]}"
        if nearest := get_close_matches(unknown[0], flags, 1, 0.75):
            return f"{words}; the nearest is {nearest[0]}"
    return f"{words}; see {command} --help"


def _is_out_of_memory(error: Exception) -> bool:
    """Recognise a lack of memory: CUDA has its own exception class, the CPU's allocator only a message."""
    words = ("out of memory", "not enough memory", "can't allocate memory")
    return isinstance(error, MemoryError) or any(w in str(error).lower() for w in words)
