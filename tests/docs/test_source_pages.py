"""The pages within the source name real code."""

import ast
import re
from pathlib import Path

import pytest

SOURCE = Path(__file__).parents[2] / "src/soundini"
LEAST_LINKS = {"method": 20, "sampling/pipeline": 20, "sampling": 20}
pytestmark = pytest.mark.parametrize("package", LEAST_LINKS)


def find(pattern, package):
    found = re.findall(pattern, (SOURCE / package / "README.md").read_text("utf-8"))
    assert len(found) >= LEAST_LINKS[package]
    return found


def test_every_link_leads_to_a_file(package):
    targets = find(r"\]\((?!https:)([^)#]+)", package)
    assert [target for target in targets if not (SOURCE / package / target).exists()] == []


def test_every_function_is_in_the_file_that_it_links_to(package):
    for name, file in find(r"\[`([\w.]+)`\]\(([\w/.]+\.py)\)", package):
        node = ast.parse((SOURCE / package / file).read_text("utf-8"))
        for part in name.split("."):
            node = next((n for n in node.body if getattr(n, "name", "") == part), None)
            assert node is not None, f"{file} has no {name}"
