"""The rules of ARCHITECTURE.md and CONTRIBUTING.md that can be read from the source."""

import ast
import functools
import graphlib
import re
from itertools import chain
from pathlib import Path

import pytest

import soundini
from raised_messages import syntax_of

SOURCE = Path(soundini.__file__).parent
LAB = SOURCE.with_name("soundini_lab")
PAGE = Path(__file__).parents[1] / "ARCHITECTURE.md"
TOP = {"main", "__init__", "__main__"}
"""What may import everything."""
MODULES = PAGE.read_text().partition("| may import |")[2].partition("\n\n")[0]
ROWS = re.findall(r"^\| (`.+?`) \| .+ \| (.+?) \|$", MODULES, re.MULTILINE)
BASE = {"errors", "events", "base"}
"""What every package may import."""
MOST_EDITING_NAMES = 20
"""Names of the files directly in ``editing/`` that code outside them may import, without the laboratory."""


@functools.cache
def trees():
    """The syntax of every file of the package; parsed when a test asks, not while tests are collected."""
    return {path: syntax_of(path) for path in sorted(SOURCE.rglob("*.py"))}


@functools.cache
def all_trees():
    """With the laboratory."""
    return trees() | {path: syntax_of(path) for path in sorted(LAB.rglob("*.py"))}


def table():
    """Packages of ours that each package may import besides itself, as ARCHITECTURE.md has it."""
    allowed = {}
    packages = [re.findall(r"`(\w+)/?`", names) for names, _ in ROWS]
    for names, (_, may) in zip(packages, ROWS, strict=True):
        known = set(chain.from_iterable(packages))
        listed = set() if may == "nothing of ours" else set(re.findall(r"\w+", may))
        if may == "all of the above":
            listed = set(allowed)
        assert listed <= known, f"{names}: {listed - known} are no packages"
        for name in names:
            allowed[name] = listed - {name}
    return allowed


ALLOWED = table()


def package_of(path):
    return path.relative_to(SOURCE).parts[0].removesuffix(".py")


@functools.cache
def nodes(tree):
    """The imports, calls and ``with`` blocks of a file, which are all that the rules ask about."""
    kinds = ast.Import, ast.ImportFrom, ast.Call, ast.With
    return [node for node in ast.walk(tree) if isinstance(node, kinds)]


def imported(tree):
    """Modules of ours that a file names, ``from soundini import judge`` included."""
    for node in nodes(tree):
        if isinstance(node, ast.Import):
            yield from (alias.name for alias in node.names)
        elif isinstance(node, ast.ImportFrom):
            assert node.level == 0, "imports are absolute"
            if node.module == "soundini":
                yield from (f"soundini.{alias.name}" for alias in node.names)
            elif node.module:
                yield node.module


def named(tree):
    """Modules of ours that a file could load by a string."""
    texts = (x.value for x in ast.walk(tree) if isinstance(x, ast.Constant))
    return [x for x in texts if isinstance(x, str) and re.fullmatch(r"soundini(\.\w+){2,}", x)]


def strays(path, tree):
    names = [*imported(tree), *named(tree)]
    packages = {name.split(".")[1] for name in names if name.startswith("soundini.")}
    return sorted(packages - ALLOWED[package_of(path)] - BASE - {package_of(path), "__version__"})


def test_imports_follow_the_table():
    assert {package_of(path) for path in trees()} - TOP == ALLOWED.keys()
    found = {
        str(path.relative_to(SOURCE)): strays(path, tree)
        for path, tree in trees().items()
        if package_of(path) not in TOP
    }
    assert {path: names for path, names in found.items() if names} == {}


@pytest.mark.parametrize(
    "line",
    [
        "from soundini import web",
        "import soundini.web.app",
        "from soundini.web.app import create_app",
        "def later():\n    from soundini.web import app",
        "import_module('soundini.web.app')",
    ],
)
def test_every_kind_of_import_is_seen(line):
    assert strays(SOURCE / "scene" / "parser.py", ast.parse(line)) == ["web"]


def test_no_package_may_import_one_that_follows_it():
    order = [*ALLOWED]
    assert [x for n, x in enumerate(order) if ALLOWED[x] - {*order[:n]}] == []


def folder_of(module):
    """Where a module lies; a file beside folders stands for itself."""
    path = SOURCE.joinpath(*module.split(".")[1:])
    assert path.is_dir() or path.with_suffix(".py").is_file(), (
        f"{module} is imported, and is not there"
    )
    path = path if path.is_dir() else path.parent
    if path == SOURCE:
        return module
    return str(path.relative_to(SOURCE))


def test_folders_form_no_circle():
    """Those inside packages too; a circle is shown as the folders that it runs through."""
    arrows = {}
    for path, tree in trees().items():
        here = ".".join(("soundini", *path.relative_to(SOURCE).with_suffix("").parts))
        names = imported(tree)
        there = {folder_of(name) for name in names if re.match(r"soundini\.[a-z]", name)}
        arrows.setdefault(folder_of(here), set()).update(there - {folder_of(here)})
    graphlib.TopologicalSorter(arrows).prepare()


def file_of(module):
    path = SOURCE.parent.joinpath(*module.split("."))
    return next((x for x in (path / "__init__.py", path.with_suffix(".py")) if x in trees()), None)


def imported_files(path):
    """Also those that it imports inside functions, or only for types."""
    found = set()
    for node in nodes(trees()[path]):
        if isinstance(node, ast.Import):
            found |= {file_of(alias.name) for alias in node.names}
        elif isinstance(node, ast.ImportFrom):
            found |= {
                file_of(f"{node.module}.{x.name}") or file_of(node.module) for x in node.names
            }
    return found - {None, SOURCE / "__init__.py"}


def test_files_form_no_circle():
    arrows = {path: imported_files(path) for path in trees()}
    assert SOURCE / "kit/scene.py" in arrows[SOURCE / "kit/canvas.py"]
    graphlib.TopologicalSorter(arrows).prepare()


def reached_from(folder):
    """Return the chain of imports to each file that a folder reaches."""
    waiting = [path for path in trees() if path.is_relative_to(SOURCE / folder)]
    chains = {path: path.name for path in waiting}
    for path in waiting:
        for found in {path.with_name("__init__.py"), *imported_files(path)} - chains.keys():
            if found != SOURCE / "__init__.py":
                chains[found] = f"{chains[path]} > {found.relative_to(SOURCE)}"
                waiting.append(found)
    assert SOURCE / "config/recipe.py" in chains
    return chains


def test_the_pipeline_reaches_nothing_that_draws_or_is_built_on_it():
    folders = "effects", "kit", "rendering", "editing", "sampling/methods", "sampling/windows"
    chains = reached_from("sampling/pipeline")
    apart = {path for folder in folders for path in (SOURCE / folder).rglob("*.py")}
    assert [way for path, way in chains.items() if path in apart] == []


def test_only_the_loop_takes_steps():
    found = {
        path.relative_to(SOURCE).as_posix()
        for path, tree in trees().items()
        for node in ast.walk(tree)
        if isinstance(node, ast.Name) and node.id in ("take_step", "ddpm_step")
    }
    loops = {"method/loop.py"}
    assert found == {*loops, "method/step.py"}


def test_one_folder_is_called_pipeline():
    assert {path.parent for path in trees() if path.parent.name == "pipeline"} == {
        SOURCE / "sampling/pipeline"
    }


def test_the_loop_and_the_losses_are_short():
    assert lines([SOURCE / "sampling/pipeline/pipeline_soundini.py"]) <= 300
    assert lines([SOURCE / "method/loop.py"]) <= 100
    assert lines([SOURCE / "method/losses.py"]) <= 150
    assert lines((SOURCE / "method").rglob("*.py")) < 3000


def test_the_method_names_nothing_of_ours_but_the_base():
    """The text is searched, so an import by a string is found too."""
    texts = [path.read_text("utf-8") for path in (SOURCE / "method").rglob("*.py")]
    assert set(re.findall(r"\bsoundini\.(\w+)", "".join(texts))) <= {"method", *BASE}
    assert ALLOWED["method"] == set()


def test_only_the_migration_knows_earlier_releases():
    words = r"[Rr]eleases? (up to )?\d|\"0\.\d+\.\"|[Oo]lder (release|job|recipe|pack)|[Ee]arlier release"
    found = [path for path in all_trees() if re.search(words, path.read_text("utf-8"))]
    assert {path.parent for path in found} == {SOURCE / "config/migration"}


def scripts():
    return sorted((SOURCE / "web/page/assets").glob("*.js"))


def test_the_scripts_of_the_page_form_no_circle_and_are_all_used():
    arrows = {
        path.name: set(re.findall(r'"\./([\w-]+\.js)"', path.read_text())) for path in scripts()
    }
    assert set(chain.from_iterable(arrows.values())) == arrows.keys() - {"main.js"}
    graphlib.TopologicalSorter(arrows).prepare()


def test_the_product_does_without_the_laboratory():
    """Only the entry point knows its commands."""
    found = {
        (path.relative_to(SOURCE).as_posix(), name)
        for path, tree in trees().items()
        for name in imported(tree)
        if name.startswith("soundini_lab")
    }
    assert found == {("main.py", "soundini_lab.commands")}


def lines(paths):
    return sum(len(path.read_text().splitlines()) for path in paths)


def test_few_names_of_editing_are_used_outside_it():
    own = {f"soundini.editing.{path.stem}" for path in (SOURCE / "editing").glob("*.py")}
    used = {
        alias.name
        for path, tree in trees().items()
        if path.parent != SOURCE / "editing" and package_of(path) != "__init__"
        for node in nodes(tree)
        if isinstance(node, ast.ImportFrom) and node.module in own
        for alias in node.names
    }
    assert len(used) <= MOST_EDITING_NAMES, sorted(used)


def test_files_hold_one_concept():
    assert [p.name for p in (*all_trees(), *scripts()) if lines([p]) > 600] == []
    assert [p for p in all_trees() if p.name == "utils.py"] == []


def calls(name):
    """Every call of that dotted name, with its file."""
    last = name.rpartition(".")[2]
    return [
        (path, node)
        for path, tree in all_trees().items()
        for node in nodes(tree)
        if isinstance(node, ast.Call)
        and last in (getattr(node.func, "attr", ""), getattr(node.func, "id", ""))
        and ast.unparse(node.func) == name
    ]


def test_nothing_unpickles_an_unknown_file():
    loads = calls("torch.load")
    assert loads, "weights of others are read somewhere"
    trusting = [
        path.name
        for path, node in loads
        if {k.arg: ast.unparse(k.value) for k in node.keywords}.get("weights_only") != "True"
    ]
    assert trusting == ["state_files.py"], "only for a file that has its published hash"
    for name in ("pickle.load", "pickle.loads", "pickle.Unpickler", "joblib.load"):
        assert calls(name) == []
    for path, tree in all_trees().items():
        named = {
            f"{n.module}.{m.name}"
            for n in nodes(tree)
            if isinstance(n, ast.ImportFrom)
            for m in n.names
        }
        assert not {"torch.load", "pickle.load", "pickle.loads"} & named, path


def test_nothing_touches_the_global_random_state():
    forked = {
        id(node)
        for tree in all_trees().values()
        for block in nodes(tree)
        if isinstance(block, ast.With) and "fork_rng" in ast.unparse(block.items[0])
        for node in ast.walk(block)
    }
    seeded = calls("torch.manual_seed")
    assert seeded, "networks are initialised somewhere"
    assert [path for path, node in seeded if id(node) not in forked] == []
    assert calls("np.random.seed") == calls("random.seed") == []


def test_one_function_deletes_and_one_replaces():
    """Only ``delete_own`` knows what is ours. Temporary folders, which hold nothing else, remove themselves."""
    deleting = {"unlink", "rmdir", "rmtree", "removedirs", "renames"}
    dotted = {"os.remove", "os.replace", "os.rename", "shutil.move"}

    def copies(node):
        return ast.unparse(node.func) == "dataclasses.replace"

    def destroys(node):
        if isinstance(node, ast.ImportFrom):
            return any(
                a.name in deleting or f"{node.module}.{a.name}" in dotted for a in node.names
            )
        if isinstance(node, ast.Attribute):
            return node.attr in deleting or f"{getattr(node.value, 'id', '')}.{node.attr}" in dotted
        method = getattr(getattr(node, "func", None), "attr", "")
        return method in ("replace", "rename") and len(node.args) == 1 and not copies(node)

    found = {
        (path.relative_to(SOURCE.parent).as_posix(), getattr(top, "name", ""))
        for path, tree in all_trees().items()
        for top in tree.body
        if any(map(destroys, ast.walk(top)))
    }
    assert found == {
        ("soundini/base/files.py", name) for name in ("delete_own", "_delete_in", "rename_over")
    }
