"""``paper/README.md`` names real code, and the method can be read without the rest of the product."""

import ast
import re
from pathlib import Path

import soundini

ROOT = Path(soundini.__file__).parents[1]
PAPER = ROOT / "soundini" / "paper"
PAGE = (PAPER / "README.md").read_text("utf-8")
METHOD = ("diffusion", "guidance", "flow", "joint", "perceptual")
APART = {"jobs", "effects", "kit", "drawing", "cues", "editing"}


def syntax(path):
    return ast.parse(path.read_text("utf-8"))


def test_every_link_leads_to_a_file():
    targets = re.findall(r"\]\((?!https:)([^)#]+)", PAGE)
    package = [target for target in targets if not target.startswith("../../../")]
    docs = [target.removeprefix("../../../") for target in targets if target not in package]
    assert [target for target in package if not (PAPER / target).exists()] == []
    assert [target for target in docs if not (Path(__file__).parents[2] / target).exists()] == []


def test_every_function_is_in_the_file_that_it_links_to():
    named = re.findall(r"\[`([\w.]+)`\]\(([\w/]+\.py)\)", PAGE)
    assert len(named) >= 20
    for name, file in named:
        node = syntax(PAPER / file)
        for part in name.split("."):
            node = next((n for n in node.body if getattr(n, "name", "") == part), None)
            assert node is not None, f"{file} has no {name}"


def test_the_pipeline_is_one_short_file_without_the_product():
    text = (PAPER / "pipeline/pipeline_soundini.py").read_text("utf-8")
    assert len(text.splitlines()) <= 300
    assert re.findall("recipe|job|keyframe|canvas|parser", text, re.IGNORECASE) == []


def modules(node):
    """What code imports when it runs, also inside functions."""
    if isinstance(node, ast.Import):
        yield from (alias.name for alias in node.names)
    elif isinstance(node, ast.ImportFrom):
        yield from (f"{node.module}.{alias.name}" for alias in node.names)
    elif not (isinstance(node, ast.If) and ast.unparse(node.test) == "TYPE_CHECKING"):
        for child in ast.iter_child_nodes(node):
            yield from modules(child)


def files(module):
    """The files of ours that an import runs: those of its packages too."""
    path = ROOT
    for part in module.split(".") if module.startswith("soundini.") else ():
        path /= part
        yield from filter(Path.is_file, (path / "__init__.py", path.with_suffix(".py")))


def test_the_method_needs_neither_jobs_nor_effects():
    waiting = [path for folder in METHOD for path in (PAPER / folder).glob("*.py")]
    waiting.append(PAPER / "sampling" / "window.py")
    chains = {path: path.name for path in waiting}
    for path in waiting:
        for found in {file for module in modules(syntax(path)) for file in files(module)}:
            if found not in chains:
                chains[found] = f"{chains[path]} > {found.relative_to(ROOT)}"
                waiting.append(found)
    assert ROOT / "soundini" / "config" / "recipe.py" in chains
    assert [way for path, way in chains.items() if path.relative_to(ROOT).parts[1] in APART] == []
