"""The messages that stand in the source, read from its syntax."""

import ast
from functools import cache
from pathlib import Path

import soundini

SOURCE = Path(soundini.__file__).parent
ERRORS = {
    *("SoundiniError", "MediaError", "MaskError", "ConfigError", "ModelError", "UnheardError"),
    *("MissingError", "BusyError", "TooLargeError", "AddressError", "UnreachableError"),
    *("NotFiniteError", "RefusedError", "NothingFoundError", "NoObjectError", "NewerFormatError"),
}
REACHED = (
    *("web", "media", "config", "effects", "kit", "scene"),
    *(f"editing/{x.name}" for x in (SOURCE / "editing").iterdir() if x.name != "batch"),
    *(f"rendering/{name}" for name in ("placement", "cues", "drawing", "compositing")),
    *(f"sampling/{x.name}" for x in (SOURCE / "sampling").glob("*.py")),
    *(f"sampling/{name}" for name in ("pictures", "textures", "windows", "methods/method.py")),
    *("sampling/pipeline/finite.py", "sampling/pipeline/setup.py"),
    *("sound/track", "sound/hearing/table.py", "sound/hearing/triggers.py"),
    *("base/settings_files.py", "base/files.py", "base/store.py", "errors.py"),
    *("models/store.py", "models/ready.py", "models/sam.py"),
    # a visitor's settings may ask for weights
    *("models/perceptual.py", "models/checkpoints/importing.py"),
    *("models/packs/pack.py", "models/pack.py"),
)
"""What an edit through the page can reach; what else is wrong with models is for whoever runs the server."""
NOT_REACHED = {
    **dict.fromkeys(
        [f"config/parsing.py:{name}" for name in ("read_curve", "_cell", "with_points")],
        "files of the command line",
    ),
    **dict.fromkeys(
        [
            f"web/guard.py:{name}"
            for name in ("read_credentials", "require_password_for_other_machines", "_read_secret")
        ],
        "the server does not start",
    ),
    "sampling/packs.py": "the server's models",
    "web/app.py:listen": "the server does not start",
    "web/uploads.py:lock_folder": "the server does not start",
    "models/pack.py:find_pack": "the server does not start",
    "models/pack.py:sound_classes": "the server's models",
    "web/jobs.py:_run": "a defect",
    "editing/editor.py": "arrays and arguments from Python",
    "editing/arguments.py": "arguments from Python",
    "editing/way.py:_missing_clip_error": "the server names its models",
    "base/settings_files.py:construct_mapping": "YAML is for files of the command line",
    "base/settings_files.py:_named_rows": "tables are for files of the command line",
    "base/settings_files.py:load": "YAML is for files of the command line",
    "media/limits.py:value": "the server's environment",
    "editing/arrays.py": "arrays from Python",
    "scene/parser.py": "the server's models",
    "media/mask_files.py": "a command",
    "media/synthetic/__init__.py": "the server lists only the examples that it has",
    "models/sam.py": "the server's models",
    "models/store.py:find_entry": "a command",
    "media/layer.py": "layers are named by the server",
    "media/png_folders.py": "layers are named by the server",
    "editing/request/own_files.py": "outputs are named by the server",
    "base/files.py:check_output": "outputs are named by the server",
    "base/files.py:check_target": "outputs are named by the server",
    "base/files.py:check_writable": "outputs are named by the server",
    "editing/jobs/job.py:find_job": "jobs are named on the command line",
    "editing/jobs/moved.py": "the server keeps the inputs of its jobs",
    "models/checkpoints/importing.py:checkpoints_in": "a command",
    "models/checkpoints/importing.py:make_random": "a command",
}


@cache
def syntax_of(path):
    return ast.parse(path.read_text("utf-8"))


def raised(*modules):
    """Every call that makes an error or a message: file and function (``media/sound.py:load``), and the call."""
    for path in sorted(SOURCE.rglob("*.py")):
        name = path.relative_to(SOURCE).as_posix()
        if not modules or name.startswith(modules):
            yield from _calls(name, "", syntax_of(path))


def visible():
    """The sentences that a visitor of the page can meet."""
    return {
        call.args[0].value
        for place, call in raised(*REACHED)
        if isinstance(call.args[0], ast.Constant)
        and call.args[0].value
        and not {place, place.partition(":")[0]} & NOT_REACHED.keys()
    }


def _calls(module, function, node):
    for child in ast.iter_child_nodes(node):
        inside = child.name if isinstance(child, ast.FunctionDef) else function
        if isinstance(child, ast.Call) and child.args:
            called = getattr(child.func, "attr", getattr(child.func, "id", ""))
            if called in ERRORS | {"Message"}:
                yield f"{module}:{inside}", child
        yield from _calls(module, inside, child)
