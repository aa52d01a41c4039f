"""The site builds without warnings and without a network, and its pages load nothing from elsewhere."""

import os
import re
import runpy
import subprocess
import sys
from html.parser import HTMLParser
from urllib.parse import unquote, urlsplit

import pytest
from markdown_it import MarkdownIt

import soundini

from .pages import ROOT, markdown_files

OFFLINE = """
import socket, sys
def refuse(*_):
    raise SystemExit("the build asks the network")
socket.socket.connect = socket.getaddrinfo = refuse
from mkdocs.__main__ import cli
cli(sys.argv[1:])
"""
LOADED = {"script": "src", "img": "src", "link": "href", "iframe": "src", "source": "src"}
"""Tags whose files a browser loads by itself."""
HEAVIEST = 2 * 2**20
"""Largest size of a page with its pictures, without the parts that all pages share."""


@pytest.fixture(scope="session")
def site(tmp_path_factory):
    """Build the site. With ``--quiet``, warnings would not count for ``--strict``."""
    folder = tmp_path_factory.mktemp("site")
    command = [sys.executable, "-c", OFFLINE, "build", "--strict", "-d", str(folder)]
    built = subprocess.run(
        command,
        cwd=ROOT,
        env=os.environ | {"NO_MKDOCS_2_WARNING": "1"},
        capture_output=True,
        text=True,
    )
    assert built.returncode == 0, built.stdout + built.stderr
    return folder


class Page(HTMLParser):
    """Collects the files that a page loads."""

    def __init__(self, path):
        super().__init__()
        self.loads = []
        self.feed(path.read_text())

    def handle_starttag(self, tag, attrs):
        found = dict(attrs)
        if found.get(LOADED.get(tag, "")) and found.get("rel") != "canonical":
            self.loads.append(found[LOADED[tag]])


def pages(site):
    found = sorted(site.rglob("*.html"))
    assert {f"{page.stem}.html" for page in ROOT.glob("docs/*.md")} <= {x.name for x in found}
    return found


@pytest.mark.long
def test_nothing_is_fetched_from_elsewhere(site):
    for path in pages(site):
        for address in Page(path).loads:
            assert not urlsplit(address).netloc, f"{path.name} loads {address}"
    for style in site.rglob("*.css"):
        assert "url(http" not in style.read_text()


def test_pages_are_light(site):
    for path in pages(site):
        loads = [unquote(urlsplit(address).path) for address in Page(path).loads]
        pictures = {
            site / name[1:] if name.startswith("/") else (path.parent / name).resolve()
            for name in loads
            if name.endswith((".png", ".webp", ".jpg"))
        }
        weight = path.stat().st_size + sum(p.stat().st_size for p in pictures)
        assert weight < HEAVIEST, f"{path.name} weighs {weight / 2**20:.1f} MiB"


@pytest.fixture(scope="module")
def regenerated():
    return runpy.run_path(str(ROOT / "docs" / "generate.py"))["regenerated"]


@pytest.mark.long
@pytest.mark.parametrize("name", ["api", "cli", "effects", "http-api", "plug-ins", "settings"])
def test_generated_parts_are_current(regenerated, name):
    page = (ROOT / "docs" / f"{name}.md").read_text()
    emptied = re.sub(r"(<!-- generated: .*?-->\n).*?(<!-- end -->)", r"\1\2", page, flags=re.DOTALL)
    assert len(emptied) < len(page)
    assert regenerated(emptied) == page, "run: make docs"


def test_every_public_name_is_in_the_reference():
    page = (ROOT / "docs" / "api.md").read_text()
    for name in soundini.__all__:
        assert name.startswith("_") or re.search(rf"\n(### {name}\n|- `{name}[(`])", page), name


def anchors_of(page):
    titles = re.findall(r"^#+ (.+)", page.read_text(), re.MULTILINE)
    return {re.sub(r"[^\w -]", "", title.lower()).replace(" ", "-") for title in titles}


@pytest.mark.parametrize(
    "page",
    sorted({*markdown_files(), *ROOT.glob("*.md"), *ROOT.glob("src/**/*.md")}),
    ids=lambda page: str(page.relative_to(ROOT)),
)
def test_links_into_the_repository_lead_somewhere(page):
    """Includes the README, the changelog and the pages within the source, which are not pages of the site."""
    for token in MarkdownIt().enable("table").parse(page.read_text()):
        for child in token.children or ():
            address = urlsplit(str(child.attrs.get("href") or child.attrs.get("src") or ""))
            if not address.netloc:
                target = page.parent / unquote(address.path) if address.path else page
                assert target.exists(), address.geturl()
                assert not address.fragment or address.fragment in anchors_of(target)
