"""The tested versions, against what the package says it needs."""

import ast
import json
import re
import tomllib
from itertools import chain
from pathlib import Path

import pytest
from packaging.requirements import Requirement
from packaging.utils import canonicalize_name
from packaging.version import Version

ROOT = Path(__file__).parents[1]


def test_each_floor_is_the_tested_version_except_those_of_torch():
    project = tomllib.loads((ROOT / "pyproject.toml").read_text())["project"]
    wanted = chain(project["dependencies"], *project["optional-dependencies"].values())
    lines = (ROOT / "constraints.txt").read_text().splitlines()
    pins = {r.name: r for r in map(Requirement, (line for line in lines if line[0] != "#"))}
    for need in map(Requirement, wanted):
        if need.name != "soundini":
            (tested,) = pins[canonicalize_name(need.name)].specifier
            (floor,) = (each.version for each in need.specifier if each.operator == ">=")
            assert tested.operator == "=="
            assert need.specifier.contains(tested.version), need
            is_lower = Version(floor) < Version(tested.version)
            assert is_lower == (need.name in ("torch", "torchvision")), need


@pytest.mark.parametrize(
    ("file", "words"),
    [
        ("pyproject.toml", 'requires-python = ">={}"'),
        ("integrations/comfyui/pyproject.toml", 'requires-python = ">={}"'),
        ("Dockerfile", "FROM python:{}-slim"),
        ("Dockerfile.cuda", "FROM python:{}-slim"),
    ],
)
def test_files_that_cannot_read_the_python_version_repeat_it(file, words):
    version = (ROOT / ".python-version").read_text().strip()
    assert words.format(version) in (ROOT / file).read_text().splitlines()


def test_the_lock_of_the_tools_has_no_download_address():
    lock = json.loads((ROOT / "package-lock.json").read_text())
    assert not [name for name, package in lock["packages"].items() if "resolved" in package]


@pytest.mark.long
def test_no_message_advises_a_command_that_can_replace_a_hosts_torch():
    """Constraints pin torch, and upgrading soundini or torch may bring another build of it."""
    tested = re.findall("^transformers==.*", (ROOT / "constraints.txt").read_text(), re.MULTILINE)
    allowed = re.compile(rf'"\.\[[a-z,]+\]"|{tested[0]},|(av|pillow-heif|ai-edge-litert)\b')
    for path in chain((ROOT / "src").rglob("*.py"), (ROOT / "integrations").rglob("*.py")):
        source = path.read_text("utf-8")
        for node in ast.walk(ast.parse(source)) if "pip install" in source else ():
            if isinstance(node, ast.Constant) and isinstance(node.value, str):
                for arguments in node.value.split("pip install ")[1:]:
                    assert allowed.match(arguments), (path, arguments)


def test_pyav_stays_at_the_major_versions_that_we_know():
    needs = tomllib.loads((ROOT / "pyproject.toml").read_text())["project"]["dependencies"]
    (pyav,) = (need for need in map(Requirement, needs) if need.name == "av")
    assert list(pyav.specifier.filter(["18.0", "19.2", "20.0"])) == ["19.2"]


def test_open_clip_stays_at_the_major_version_whose_layers_we_run_by_name():
    extras = tomllib.loads((ROOT / "pyproject.toml").read_text())["project"][
        "optional-dependencies"
    ]
    needs = [x for x in map(Requirement, chain(*extras.values())) if x.name == "open_clip_torch"]
    assert {need.specifier.contains("5.0") for need in needs} == {False}
