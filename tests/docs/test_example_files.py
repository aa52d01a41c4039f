import re

import pytest
from PIL import Image

from soundini import load_sound
from soundini.cli.demo import write_examples
from soundini.media.video import Video

from .pages import SHOWN, blocks_of, markdown_files

MEDIA = re.compile(r"[\w/-]+\.(?:mp4|mov|wav|mp3|ogg|jpg|png)\b")
OUTPUT = re.compile(r'(?:-o|--layer) \S+|(?<=\.wav", )"\w+\.mp4"|"\w+\.mp4", "video"')
"""What a command, a call of ``edit_file`` or the HTTP client writes."""


@pytest.mark.long
def test_the_demo_writes_the_media_that_the_examples_read(tmp_path):
    blocks = [b for page in markdown_files() for b in blocks_of(page) if b.language not in SHOWN]
    named = {
        name.removeprefix("demo/")
        for block in blocks
        for name in MEDIA.findall(OUTPUT.sub("", block.text))
    }
    assert set(write_examples(tmp_path)) == named
    with Video(tmp_path / "street.mp4") as clip:
        size = clip.info.width, clip.info.height
    for name in named - {"street.mp4"}:
        if name.endswith(".wav"):
            assert load_sound(tmp_path / name).duration == pytest.approx(10)
        else:
            with Image.open(tmp_path / name) as picture:
                assert picture.size == size
                assert picture.getbbox()
