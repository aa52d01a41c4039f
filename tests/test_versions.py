"""The tested versions, against what the package says it needs."""

import ast
import re
import tomllib
from itertools import chain
from pathlib import Path

import pytest
from packaging.requirements import Requirement
from packaging.utils import canonicalize_name

ROOT = Path(__file__).parents[1]


def test_every_dependency_has_a_tested_version_that_it_allows():
    project = tomllib.loads((ROOT / "pyproject.toml").read_text())["project"]
    wanted = chain(project["dependencies"], *project["optional-dependencies"].values())
    lines = (ROOT / "constraints.txt").read_text().splitlines()
    pins = {r.name: r for r in map(Requirement, (line for line in lines if line[0] != "#"))}
    for need in map(Requirement, wanted):
        if need.name != "soundini":
            (tested,) = pins[canonicalize_name(need.name)].specifier
            assert tested.operator == "=="
            assert need.specifier.contains(tested.version), need


@pytest.mark.long
def test_no_message_advises_a_command_that_can_replace_a_hosts_torch():
    """Constraints pin torch, and upgrading soundini or torch may bring another build of it."""
    extras = tomllib.loads((ROOT / "pyproject.toml").read_text())["project"][
        "optional-dependencies"
    ]
    tested = re.findall("^transformers==.*", (ROOT / "constraints.txt").read_text(), re.MULTILINE)
    allowed = re.compile(
        rf'"\.\[[a-z,]+\]"|"{extras["objects"][0]}"|{tested[0]},|(av|pillow-heif|ai-edge-litert)\b'
    )
    for path in chain((ROOT / "src").rglob("*.py"), (ROOT / "integrations").rglob("*.py")):
        source = path.read_text("utf-8")
        for node in ast.walk(ast.parse(source)) if "pip install" in source else ():
            if isinstance(node, ast.Constant) and isinstance(node.value, str):
                for arguments in node.value.split("pip install ")[1:]:
                    assert allowed.match(arguments), (path, arguments)


def test_pyav_stays_at_the_major_versions_that_we_know():
    needs = tomllib.loads((ROOT / "pyproject.toml").read_text())["project"]["dependencies"]
    (pyav,) = (need for need in map(Requirement, needs) if need.name == "av")
    assert list(pyav.specifier.filter(["17.1", "18.0", "19.2", "20.0"])) == ["18.0", "19.2"]


def test_open_clip_stays_at_the_major_version_whose_layers_we_run_by_name():
    extras = tomllib.loads((ROOT / "pyproject.toml").read_text())["project"][
        "optional-dependencies"
    ]
    needs = [x for x in map(Requirement, chain(*extras.values())) if x.name == "open_clip_torch"]
    assert {need.specifier.contains("5.0") for need in needs} == {False}
