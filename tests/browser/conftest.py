import os
import shutil
from pathlib import Path

import numpy as np
import pytest

import media_factory as make
from small_judge import measure_with_small_networks
from soundini.main import main

SUITE = """
clips: [{clip: one.mp4, box: "24,12,40,40"}]
sounds: {fire: noise.wav}
variants:
  ours: [sampling.steps=2, region.size=32]
  noisy: [sampling.steps=2, region.size=32, sampling.noise=independent]
sweep: {setting: guidance.lambda_flow, values: [7000, 0]}
frames: 4
"""

DRAWS = (
    """Math.random = (draws => () => draws.push(draws[0]) && draws.shift())([0.7, 0.2, 0.3, 0.8])"""
)
"""One pair is shown turned, and the second comes first."""

MICROPHONE = ("--use-fake-device-for-media-stream", "--use-fake-ui-for-media-stream")
"""One that beeps, and that every page may hear."""
NO_GPU = ("--disable-gpu", "--disable-software-rasterizer")
"""Emulating one takes longer than drawing without it."""
FRUGAL = (
    *("--in-process-gpu", "--enable-features=NetworkServiceInProcess2", "--disable-audio-output"),
    "--js-flags=--max-opt=1 --single-threaded-gc",
)
"""Fewer processes, and no optimising compiler for pages that live for seconds. They save about a fifth of Chromium's time."""
NAMES = ("chromium-headless-shell", "chromium", "chromium-browser", "google-chrome")
"""The first has no windows to build, and is the quickest."""


def missing(reason):
    """Skip what cannot be tested here; CI must be able to."""
    pytest.fail(reason) if os.environ.get("CI") else pytest.skip(reason)


@pytest.fixture(scope="session")
def chromium():
    """The system's browser."""
    found = next(filter(None, map(shutil.which, NAMES)), None)
    if found is None:
        missing("there is no chromium; on Debian: apt-get install chromium")
    return found


@pytest.fixture(scope="package")
def browser(chromium):
    """That browser, running; closed after the last test of this folder, because its event loop would disturb other tests."""
    from playwright.sync_api import sync_playwright

    with sync_playwright() as playwright:
        browser = playwright.chromium.launch(
            executable_path=chromium, args=["--no-sandbox", *NO_GPU, *FRUGAL, *MICROPHONE]
        )
        yield browser
        browser.close()


@pytest.fixture(scope="session")
def folder(tmp_path_factory):
    """A benchmark of three edits with its report, and the study of them."""
    folder = tmp_path_factory.mktemp("pages")
    make.write_video(folder / "one.mp4", 4)
    noise = np.random.default_rng(0).uniform(-0.6, 0.6, (1, 24000)).astype(np.float32)
    make.write_sound(folder / "noise.wav", noise)
    (folder / "suite.yaml").write_text(SUITE)
    run = ["--run", str(folder / "run"), "--models", "debug"]
    suite = str(folder / "suite.yaml")
    with pytest.MonkeyPatch.context() as patch:
        patch.setenv("SOUNDINI_HOME", str(folder))  # a fetched CLIP would measure every edit
        measure_with_small_networks(patch)
        assert main(["benchmark", suite, *run]) == 0
        assert main(["study", "make", suite, *run, "-o", str(folder / "study.html")]) == 0
    return folder


class Viewer:
    """Someone with a browser of their own; what goes wrong on a page is kept."""

    def __init__(self, context):
        self.page = context.new_page()
        self.trouble = []
        self.page.on("console", self._said)
        self.page.on("pageerror", lambda error: self.trouble.append(str(error)))
        self.page.on("request", self._asked)

    def _said(self, message):
        if message.type in ("error", "warning"):
            self.trouble.append(message.text)

    def _asked(self, request):
        if not request.url.startswith(("file:", "data:", "blob:")):
            self.trouble.append(request.url)

    def open(self, path):
        self.page.goto(path.as_uri())
        return self.page


@pytest.fixture
def viewer(browser):
    """A viewer without a past."""
    contexts = []

    def call():
        contexts.append(browser.new_context())
        contexts[-1].add_init_script(DRAWS)
        return Viewer(contexts[-1])

    yield call
    for context in contexts:
        context.close()


AXE = Path(__file__).parents[2] / "node_modules/axe-core/axe.min.js"
PLUGIN = """
from typing import Literal

from soundini.config.section import Section
from soundini.kit.effect import effect
from soundini.kit.settings import Color, Factor, rgb


class Settings(Section):
    color: Color = "#ffff00"
    density: Factor = 1.0
    is_on: bool = True
    side: Literal["left", "right"] = "left"


@effect("pollen", labels={"en": "pollen cloud", "ko": "꽃가루"}, color="#eeee22", settings=Settings)
def pollen(scene, canvas):
    canvas.grade(gain=rgb(scene.settings.color))
"""


@pytest.fixture(scope="package")
def server(chromium, tmp_path_factory):
    """The server as a user starts it, with a package that adds an effect; its visitors know nothing of each other."""
    from web_server import Server

    folder = tmp_path_factory.mktemp("web")
    (folder / "pollen.py").write_text(PLUGIN, "utf-8")
    about = folder / "pollen-1.0.dist-info"
    about.mkdir()
    (about / "METADATA").write_text("Name: pollen\nVersion: 1.0\n")
    (about / "entry_points.txt").write_text("[soundini.effects]\npollen = pollen:pollen\n")
    server = Server(folder)
    yield server
    server.stop()


@pytest.fixture(scope="session")
def media(tmp_path_factory):
    """A clip under a hostile name, and a fire that crackles."""
    from soundini.media.synthetic.sounds import crackle

    folder = tmp_path_factory.mktemp("media")
    video = folder / "<img src=x onerror=alert(1)>.mp4"
    make.write_video(video, 12, size=(120, 160), fps=12, audio=make.tone(1.0))
    return video, make.write_sound(folder / "fire.wav", crackle(1.0).samples, 44_100)


@pytest.fixture(scope="session")
def axe():
    """The script of axe-core."""
    if not AXE.exists():
        missing("there is no axe-core; run: npm ci")
    return AXE.read_text()


@pytest.fixture
def visit(browser, server):
    """Open the page as a new visitor; an unexpected error of its scripts or of the server fails the test."""
    from web_visitor import Visitor

    visitors = []
    logged = len((server.folder / "log").read_text())

    def call(path="", **options):
        visitors.append(Visitor(browser, server.address, **options))
        return visitors[-1].open(path)

    yield call
    for visitor in visitors:
        visitor.context.close()
    assert [error for visitor in visitors for error in visitor.uncaught] == []
    assert "Traceback" not in (log := (server.folder / "log").read_text()[logged:]), log
