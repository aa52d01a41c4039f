"""Materials that come with soundini. No test here has CLIP."""

import json

import numpy as np
import pytest
from PIL import Image

import media_factory as make
from soundini.media.synthetic.sounds import shower, write_wav
from soundini.media.video import Video
from soundini.models.ready import FOLDER, find_ready, ready_materials, ready_names
from soundini.scene.parts import PARTS
from soundini.sound.hearing.table import read_table

from .conftest import assert_refused

BOX = "0.25,0.25,0.5,0.5"
RAIN_AS_HONEY = "class,effect,thing\nRain,,honey\nRain on surface,,honey\n"


@pytest.fixture
def patter(tmp_path):
    write_wav(tmp_path / "take.wav", shower(2.0))
    return tmp_path / "take.wav"


def test_every_material_of_the_sounds_is_shipped_and_listed(run):
    assert all(find_ready(row.thing) for row in read_table().values())
    assert len(set(ready_names())) == len(ready_names())
    assert sum(file.stat().st_size for file in FOLDER.iterdir()) <= 5_000_000
    listed = " ".join(run("effects")[1].split())
    assert all(name in listed for name in ready_materials())


def test_gold_needs_no_pack_and_its_recipe_gives_the_same_bytes(run, video, out, tmp_path):
    asked = (video, "--text", " Gold", "--box", BOX, "--end", 3)
    code, printed, _ = run("edit", *asked, "-o", out)
    assert code == 0
    assert 'the ready material "gold"' in printed
    again = run("edit", "--recipe", out.with_suffix(".recipe.json"), "-o", tmp_path / "again.mp4")
    assert "the same bytes as recorded" in again[1]
    assert "models       materials" in run("edit", *asked, "-o", out, "--dry-run")[1]
    assert run("preview", *asked, "-o", tmp_path / "a.png")[0] == 0
    with Image.open(tmp_path / "a.png") as strip:
        source, edited = np.array_split(np.asarray(strip, float) @ (1, 0, -1), 2)
    assert edited.mean() > source.mean() + 10


@pytest.mark.long
def test_a_sound_without_an_effect_turns_an_object_into_its_material(run, patter, out, tmp_path):
    frame = make.texture(64, 96) // 3
    frame[16:48, 24:72] = 30, 90, 240
    video = make.write_video(tmp_path / "block.mp4", [frame] * 4, fps=2)
    table = f"sound.table={json.dumps(RAIN_AS_HONEY)}"
    code, printed, _ = run("edit", video, "-s", patter, "--set", table, "--object", BOX, "-o", out)
    assert code == 0
    assert 'the ready material "honey"' in printed


@pytest.mark.long
@pytest.mark.parametrize(
    ("words", "said"),
    [
        ("--text jade", "weights fetch recommended"),
        ("--text gold --seed 1", "weights fetch recommended"),
        ("--text gold --set sampling.steps=9", "weights fetch recommended"),
        ("--text gold --models paper-cpu", "weights fetch"),
        ("--text golt --models materials", "gold"),
        ("--text gold --models materials --method vqgan-clip", "only makes materials"),
    ],
)
def test_anything_else_would_be_sampled(run, video, out, words, said):
    assert_refused(run("edit", video, *words.split(), "--box", BOX, "-o", out), said)


@pytest.mark.long
def test_each_shot_gets_its_own_region_and_a_title_stays(run, tmp_path, out, monkeypatch):
    title = np.zeros((64, 96, 3), np.uint8)
    title[28:36, 20:76:4] = 255
    room, meadow = (make.texture(64, 96, seed) // 4 + 60 for seed in (1, 2))
    room[16:48, 10:30] = (255, 40, 40)
    meadow[40:] = (40, 255, 40)
    frames = np.repeat([title, room, meadow], 8, 0)

    def parse(_, picture):
        picture = picture[::2, ::2]
        shares = np.zeros((len(PARTS), *picture.shape[:2]), np.float32)
        is_person, is_ground = (picture[..., n] - np.float32(picture[..., 2]) > 120 for n in (0, 1))
        shares[PARTS.index("person")], shares[PARTS.index("ground")] = is_person, is_ground
        shares[-1] = 1 - shares.sum(0)
        return shares

    monkeypatch.setattr("soundini.scene.parser.SceneParser.parse_resized", parse)
    video = make.write_video(tmp_path / "story.mp4", frames)
    code, told, _ = run("edit", video, "--text", "gold", "-o", out)
    assert (code, "monochrome" in told) == (0, False)
    assert "suits it is person,animal or ground,water" in told
    with Video(out) as reader:
        change = np.abs([frame.rgb for frame in reader.frames()] - np.float32(frames)).mean(-1)
    assert change[:8].mean() < 2
    assert change[12, 20:44, 14:26].mean() > 20 > 5 > change[12, :, 60:].mean()
    assert change[20, 46:].mean() > 20 > 5 > change[20, :20].mean()
