"""Write the help of ``soundini``, ``edit`` and ``preview``, in the order in which a new user needs it. tyro writes the rest."""

import ast
import inspect
import shutil
import textwrap
from collections.abc import Iterator, Mapping
from itertools import pairwise

from soundini.cli.flags import SETTING_OF
from soundini.cli.options import ClipOptions, MaskOptions, RecipeOptions, describe_flag

_NAME_WIDTH = 26
_MAX_WIDTH = 120
_EXAMPLES = """\
  soundini edit in.mp4 --sound waves.wav -o out.mp4                 # the paper's method
  soundini edit in.mp4 --sound fire.wav --preset fast -o out.mp4    # a drawn effect
  soundini edit in.mp4 --text marble --object subject -o out.mp4    # a material"""
_AND_HELP = (
    "Begin another sound, with its own look, place and time: --text gold --and --effect snow."
)
_GROUPS = {
    "sound": (
        "-s, --sound SOUND; --heard-as KIND; --volume FACTOR; --gain FACTOR; --and",
        "--driven-by SOUND; --sound-track N; --envelope CURVE; --band BAND; --table FILE.csv; --listener MODEL",
    ),
    "look": (
        "--effect NAME; --text WORDS; --amount FACTOR; --size FACTOR; --models PACK; --preset NAME; --seed N; "
        "--recipe FILE; --set KEY=VALUE",
        "--prior MODEL; --method NAME; --strength NUMBER; --text-weight NUMBER; --noise KIND; --stride N",
    ),
    "place": (
        "--region PARTS; --object X,Y|subject; --box X,Y,W,H; -m, --mask PATH; --whole-frame; --keep WHAT; --place X,Y; --invert",
        "--ellipse CX,CY,RX,RY; --polygon X1,Y1,...; --track; --dilate PIXELS; --feather SHARE; --spread; --mask-label N; "
        "--add WHAT; --mattes quick|fine",
    ),
    "time": (
        "--start 48|2.0s; --end 96|4.0s; --during SPANS; --times SECONDS; --sound-at TIME; --loudest-at TIME",
        "--transition SECONDS; --sound-from TIME; --sound-to TIME; --offset SECONDS",
    ),
    "output": (
        "-o, --output FILE; --frames 1|8; --audio WHICH; --layer FILE|FOLDER; --dry-run; --force",
        "--exact; --preview-file FILE.png; --curve FILE.csv; --job FOLDER; --no-job; --device DEVICE; --memory SIZE",
    ),
}
"""The common and the rare options of each group."""


def commands_help(description: str, groups: Mapping[str, Mapping[str, type]]) -> str:
    lines = ["usage: soundini COMMAND [--help] | soundini --version", "", description]
    for heading, commands in groups.items():
        lines += ["", f"{heading}:"]
        lines += [
            _format_entry(name, _first_paragraph(command), 16) for name, command in commands.items()
        ]
    return "\n".join(lines)


def edit_help(name: str, command: type, *, with_rare: bool) -> str:
    """Return the help of ``edit`` or ``preview``. Without ``with_rare``, rare options are listed but not explained."""
    texts = {"and": _AND_HELP} | {x: describe_flag(x, names_setting=with_rare) for x in SETTING_OF}
    for options in (ClipOptions, MaskOptions, RecipeOptions, command):
        texts |= _field_docstrings(options)
    lines = [f"usage: soundini {name} VIDEO [OPTIONS] -o FILE", ""]
    lines += [_first_paragraph(command), ""]
    lines += [_EXAMPLES, ""] if name == "edit" else []
    lines.append(_format_entry("VIDEO", texts["video"]))
    for heading, (common, rare) in _GROUPS.items():
        lines += ["", f"{heading}:"]
        explained = _split_usages(f"{common}; {rare}" if with_rare else common, texts)
        lines += [_format_entry(usage, texts[key]) for key, usage in explained]
        if not with_rare:
            flags = " ".join(usage.split()[0] for _, usage in _split_usages(rare, texts))
            lines.append(_format_entry("more:", flags))
    if not with_rare:
        lines += ["", "-h, --help prints this, and --help-all explains every option."]
    return "\n".join(lines)


def _first_paragraph(command: type) -> str:
    return (inspect.getdoc(command) or "").partition("\n\n")[0]


def _split_usages(usages: str, texts: Mapping[str, str]) -> Iterator[tuple[str, str]]:
    """Split a list such as ``--seed N; --track``, and yield the field name and the usage of each option with a help text."""
    for usage in usages.split("; "):
        key = usage.partition("--")[2].split()[0].replace("-", "_")
        if key in texts:
            yield key, usage


def _field_docstrings(options: type) -> dict[str, str]:
    """Return the docstrings of the fields that a dataclass itself declares."""
    (declared,) = ast.parse(inspect.getsource(options)).body
    assert isinstance(declared, ast.ClassDef)
    return {
        ast.unparse(field.target): ast.literal_eval(text.value)
        for field, text in pairwise(declared.body)
        if isinstance(field, ast.AnnAssign) and isinstance(text, ast.Expr)
    }


def _format_entry(name: str, text: str, column: int = _NAME_WIDTH) -> str:
    """Wrap a text to the terminal's width, beside a name."""
    return textwrap.fill(
        " ".join(text.split()),
        max(2 * column, min(_MAX_WIDTH, shutil.get_terminal_size((_MAX_WIDTH, 0)).columns)),
        initial_indent=f"  {name} ".ljust(column),
        subsequent_indent=" " * column,
        break_on_hyphens=False,
        break_long_words=False,
    )
