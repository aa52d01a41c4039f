"""Parse every command of the pages, and run those that can be run here."""

import ast
import functools
import re
import shutil
from pathlib import Path

import cv2
import numpy as np
import pytest
from PIL import Image

import media_factory as make
from soundini.main import main
from soundini.media.synthetic.sounds import crackle, shower, write_wav
from soundini.media.synthetic.synthetic import SYNTHETIC
from soundini.media.video import Video
from soundini.sampling.packs import load_pack

from .pages import (
    SHELL,
    SHOWN,
    blocks_of,
    container_blocks,
    markdown_files,
    named_commands,
    notebook_blocks,
)
from .typed import check, own_arguments

pytestmark = pytest.mark.long

BLOCKS = [b for page in markdown_files() for b in blocks_of(page)]
BLOCKS += [*notebook_blocks(), *container_blocks()]
SIZE = (96, 128)
SMALL = ["sampling.steps=2", "region.size=32"]
"""Settings that sample, and do so quickly."""
SERVERS = {"web"}
"""Commands that run until they are stopped; other tests cover them."""
TINY = [word for setting in SMALL for word in ("--set", setting)]


def shortened(arguments):
    """Shorten an edit to four frames, or to the last keyframe. A recipe has its own part."""
    if arguments[0] not in ("edit", "preview"):
        return arguments
    if "--recipe" in arguments:
        return arguments
    keyframes = [int(word[1]) for a in arguments if (word := re.fullmatch(r"(\d+)=\w+\.png", a))]
    return [*arguments, "--end", str(1 + max(keyframes, default=3))]


@pytest.fixture(scope="module", autouse=True)
def loaded_once():
    """Share loaded models between commands; loading is tested elsewhere."""
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr("soundini.sampling.packs.load_pack", functools.cache(load_pack))
        yield


def street_frames(count):
    """Stripes of colour in which the parser sees sky, plants, a building and ground, and a ball."""
    frames = np.array(make.moving_frames(count, SIZE, motion=(0, 2)))
    road = np.random.default_rng(0).normal(110, 8, (40, SIZE[1], 1))
    frames[:, :24] = (120, 170, 235)
    frames[:, 24:56, :48] = frames[:, 24:56, :48] * (0.3, 0.7, 0.2)
    frames[:, 56:] = [np.roll(road, 2 * number, 1) for number in range(count)]
    for number, frame in enumerate(frames):
        cv2.circle(frame, (54 + number, 57), 9, (220, 30, 40), -1)
    return frames


@pytest.fixture(scope="module")
def media(tmp_path_factory):
    """The files that the pages name: a street, its photograph, sounds and masks."""
    folder = tmp_path_factory.mktemp("media")
    make.write_video(
        folder / "street.mp4", street_frames(50), audio=crackle(2.1, make.RATE).samples
    )
    write_wav(folder / "fire.wav", crackle(3))
    write_wav(folder / "rain.wav", shower(3))
    write_wav(folder / "music.wav", SYNTHETIC["music"](3))
    Image.fromarray(street_frames(1)[0]).save(folder / "street.jpg")
    mask = np.zeros(SIZE, np.float32)
    mask[30:80, 30:90] = 1
    for name in ("mask", "a", "b"):
        make.write_image(folder / f"{name}.png", mask)
    make.write_video(folder / "mask.mp4", [np.uint8(255 * mask)[..., None].repeat(3, 2)] * 50)
    (folder / "masks").mkdir()
    for number in range(50):
        make.write_image(folder / "masks" / f"{number}.png", mask)
    return folder


@pytest.fixture
def place(media, tmp_path, monkeypatch):
    """A copy of the media, and the working folder."""
    folder = tmp_path / "place"
    shutil.copytree(media, folder)
    monkeypatch.chdir(folder)
    return folder


@pytest.fixture
def stopped_job(place, home, monkeypatch, capfd):
    """Create the job ``burning-3f9a`` of docs/jobs.md, whose edit ran out of memory."""

    def fail(*_arguments, **_settings):
        raise RuntimeError("DefaultCPUAllocator: not enough memory: you tried to allocate")

    folder = home / "jobs" / "burning-3f9a"
    folder.parent.mkdir()
    with monkeypatch.context() as patch:
        patch.setattr("soundini.sampling.methods.method.denoise_stages", fail)
        words = "edit street.mp4 --sound fire.wav --mask mask.png -o stopped.mp4 --end 4 --models debug --job"
        assert main([*words.split(), str(folder), *TINY]) == 2
    assert f"soundini resume {folder.name}" in capfd.readouterr().err


@pytest.fixture
def batch_files(place):
    """The files of the batch in docs/jobs.md, with settings for small edits."""
    block = next(b for b in BLOCKS if b.page.name == "jobs.md" and b.language == "yaml")
    (place / "jobs.yaml").write_text(
        f"{block.text}end: 2\nmodels: debug\nset: [{', '.join(SMALL)}]\n"
    )
    for folder in ("clips", "sounds", "masks"):
        (place / folder).mkdir(exist_ok=True)
    for name in ("street", "beach"):
        shutil.copy("street.mp4", f"clips/{name}.mp4")
        shutil.copy("mask.png", f"masks/{name}.png")
    for name in ("fire", "rain"):
        shutil.copy("fire.wav", f"sounds/{name}.wav")


@pytest.fixture
def someone_agrees(monkeypatch):
    """Answer yes to questions in the terminal."""
    monkeypatch.setattr("sys.stdin.isatty", lambda: True)
    monkeypatch.setattr("builtins.input", lambda _question: "y")


@pytest.mark.parametrize("block", BLOCKS, ids=str)
def test_blocks_are_understood(block, capsys):
    assert block.language in SHELL | SHOWN | {"python"}, "say what is in the block"
    if block.language == "python":
        ast.parse(block.text)
    elif block.language in SHELL:
        for words in block.commands:
            check(words, capsys)


@pytest.mark.parametrize("page", markdown_files(), ids=lambda page: page.name)
def test_commands_in_sentences_are_understood(page, capsys):
    for words in named_commands(page):
        check(words, capsys, whole=False)


def commands_of(name):
    """Return the commands of a page that are run here, in their order."""
    return [
        own_arguments(words)
        for block in BLOCKS
        if block.page.name == name and block.language in SHELL and block.reason is None
        for words in block.commands
        if words[0] == "soundini" and words[1] not in SERVERS
    ]


RUN = ["quickstart.md", "masks.md", "settings.md", "effects.md"]


@pytest.mark.parametrize("name", RUN)
@pytest.mark.usefixtures("place")
def test_commands_run(name, capfd):
    commands = commands_of(name)
    assert commands
    for arguments in commands:
        code = main(shortened(arguments))
        printed = capfd.readouterr()
        assert code == 0, f"{arguments}\n{printed.err}"
        assert "the paper's method needs" not in printed.out, f"{arguments} must ask for an effect"
        check_output(arguments)


@pytest.mark.usefixtures("stopped_job", "someone_agrees")
def test_commands_of_long_videos_run(capfd):
    for arguments in (words for words in commands_of("jobs.md") if words[0] != "batch"):
        assert main(shortened(arguments)) == 0, capfd.readouterr().err
    assert Path("stopped.mp4").exists()
    assert "freed" in capfd.readouterr().out


@pytest.mark.usefixtures("batch_files")
@pytest.mark.exhaustive
def test_batch_runs(capfd):
    for arguments in (words for words in commands_of("jobs.md") if words[0] == "batch"):
        assert main(arguments) == 0, capfd.readouterr().err
    names = sorted(file.name for file in Path("edited").glob("*.mp4"))
    assert names == [
        "beach-fire-fast.mp4",
        "beach-rain-fast.mp4",
        *(f"street-{s}-{r}.mp4" for s in ("fire", "rain") for r in ("fast", "quality")),
    ]


def test_every_page_with_commands_is_run():
    """Every page with commands is run, unless they are marked as not run."""
    pages = {b.page.name for b in BLOCKS if b.language in SHELL and b.reason is None}
    assert pages == {*RUN, "jobs.md"}


PYTHON = [b for b in BLOCKS if b.language == "python" and b.reason is None]


@pytest.mark.parametrize("block", PYTHON, ids=str)
def test_python_runs(block, place):
    """Run with the frames and the mask that the text names."""
    with Video(place / "street.mp4") as reader:
        frames = np.stack([frame.rgb for frame in reader.frames(0, 4)])
    make.write_video(place / "street.mp4", frames, audio=crackle(0.2, make.RATE).samples)
    mask = cv2.imread(str(place / "mask.png"), cv2.IMREAD_GRAYSCALE) / 255
    names = {"frames": frames, "mask": mask}
    exec(compile(block.text, str(block), "exec"), names)  # our own pages
    if "result" in names:
        assert (names["result"].frames != frames).any()
        far = cv2.dilate(mask, np.ones((25, 25))) == 0  # beyond the soft edge
        assert (names["result"].frames[:, far] == frames[:, far]).all()


def check_output(arguments):
    """Check that the output of a command was written."""
    if "-o" in arguments and "--dry-run" not in arguments:
        assert Path(arguments[arguments.index("-o") + 1]).stat().st_size > 0
