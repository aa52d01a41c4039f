"""The pages within the source name real code."""

import ast
import re
from pathlib import Path

import pytest

SOURCE = Path(__file__).parents[2] / "src/soundini"


@pytest.mark.parametrize("package", ["method", "sampling"])
def test_every_function_is_in_the_file_that_it_links_to(package):
    page = (SOURCE / package / "README.md").read_text("utf-8")
    links = re.findall(r"\[`([\w.]+)`\]\(([\w/.]+\.py)\)", page)
    assert len(links) >= 20
    for name, file in links:
        node = ast.parse((SOURCE / package / file).read_text("utf-8"))
        for part in name.split("."):
            node = next((n for n in node.body if getattr(n, "name", "") == part), None)
            assert node is not None, f"{file} has no {name}"
