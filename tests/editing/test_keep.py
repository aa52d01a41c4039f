"""What is kept stays in front of every way, and what is added joins the region."""

import json
from contextlib import closing
from pathlib import Path

import numpy as np
import pytest

import media_factory as make
from soundini import SoundEditor, edit_file, load_preset
from soundini.editing.batch.file import read_batch
from soundini.editing.files import prepare_edit
from soundini.editing.request.edit import EditRequest, MaskRequest
from soundini.editing.request.record import Record
from soundini.main import main
from soundini.rendering.compositing.compositor import _behind
from strange_masks import masks_of

SIZE = (96, 160)
DISC = make.disc_mask(SIZE, 18)
CORE = make.disc_mask(SIZE, 13) > 0.5
TINY = load_preset("fast").replace(sampling__steps=2, region__size=32, sampling__start=1)
FRAMES = np.stack([make.texture(*SIZE)] * 3)


@pytest.fixture(autouse=True)
def folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    make.write_image(Path("disc.png"), DISC)
    make.write_video(Path("in.mp4"), FRAMES)


def likeness(picture, where):
    return np.corrcoef(picture[where].mean(1), FRAMES[0][where].mean(1))[0, 1]


def asking(**mask):
    return EditRequest(video="in.mp4", output="out.mp4", mask=mask)


@pytest.mark.long
@pytest.mark.parametrize(
    ("models", "how"),
    [
        ("embedded", {"effect": "smoke"}),
        ("embedded", {"effect": "quake"}),
        ("materials", {"text": "moss"}),
        ("materials", {"text": "gold"}),
        ("debug", {}),
    ],
)
def test_a_kept_mask_stays_in_front_of_every_way(models, how, hiss):
    editor = SoundEditor.from_pretrained(models)
    recipe = "fast" if how else TINY
    given = {"mask": np.ones(SIZE), "recipe": recipe, "frame_rate": 3, **how}
    plain, kept = (editor(FRAMES, hiss, keep=x, **given).frames[-1] for x in ((), "disc.png"))
    assert likeness(kept, CORE) > 0.98 > likeness(plain, CORE)
    assert np.abs(kept[~CORE] - FRAMES[-1, ~CORE].astype(int)).mean() > 1


def test_a_kept_thing_that_moves_takes_the_light_of_the_edit():
    Path("masks").mkdir()
    for frame, shift in enumerate((-6, -3, 0)):
        make.write_image(Path(f"masks/{frame}.png"), np.roll(DISC, shift, 1))
    editor = SoundEditor.from_pretrained()
    plain, kept = (editor(FRAMES, effect="night", keep=x).frames[-1] for x in ((), "masks/"))
    around = (make.disc_mask(SIZE, 40) > 0.5) & (DISC == 0)
    light = plain[around].mean() / FRAMES[0, around].mean()
    assert light < 0.6
    assert kept[CORE].mean() / FRAMES[0, CORE].mean() == pytest.approx(light, rel=0.2)


def test_a_soft_edge_loses_its_old_background():
    alpha = np.tile(np.linspace(-9, 9, 160, dtype=np.float32).clip(0, 1), (96, 1))
    red, green, blue = 200 * np.eye(3)
    filmed, wanted = (np.uint8(x + alpha[..., None] * (red - x)) for x in (green, blue))
    cover = np.ones(SIZE, np.float32)
    joined = _behind(alpha, filmed, np.full_like(filmed, blue), cover)
    assert np.abs(joined - wanted.astype(int)).max() < 12


def test_an_export_shows_what_is_added_and_leaves_out_what_is_kept():
    left = {"box": "0,0,80,96"}
    (added, *_), _ = masks_of(asking(**left, add="disc.png"))
    (kept, *_), _ = masks_of(asking(**left, keep="0=disc.png"))
    assert added[CORE].min() == 1
    assert kept[CORE].max() == 0
    assert added[:, :50].min() == kept[:, :50].min() == 1
    assert added[:, 110:].max() == 0


@pytest.mark.parametrize(
    ("given", "texts", "kinds"),
    [
        ("animal", ("animal",), ["region"]),
        ((0.4, 0.6), ("0.4,0.6",), ["object"]),
        (
            ["0.4,0.6@1.5s", "not:9,9", "subject"],
            ("0.4,0.6@1.5s;not:9,9", "subject"),
            ["object"] * 2,
        ),
        ([Path("1.png"), "12=a.png", "masks/"], ("1.png", "12=a.png", "masks/"), ["paths"] * 3),
    ],
)
def test_points_parts_and_masks_are_told_apart(given, texts, kinds):
    mask = MaskRequest(keep=given)
    assert mask.keep == texts
    assert [key for each in mask.corrections for key in each.model_fields_set] == kinds


@pytest.mark.long
def test_a_recipe_keeps_its_masks_when_it_moves_and_takes_more():
    Path("masks").mkdir()
    for frame in range(len(FRAMES)):
        make.write_image(Path(f"masks/{frame}.png"), DISC)
    recipe = edit_file("in.mp4", output="a.mp4", effect="rain", box="0,0,99,96", keep="masks/")
    assert json.loads(recipe.read_text())["request"]["mask"]["keep"] == ["masks/"]
    assert main(["edit", "--recipe", str(recipe), "--keep", "disc.png", "-o", "b.mp4"]) == 0
    record = Record.read(Path("b.recipe.json"))
    assert record.request.mask.box == "0,0,99,96"
    assert [Path(text).name for text in record.request.mask.keep] == ["masks", "disc.png"]
    assert "disc.png" in record.inputs
    with closing(prepare_edit(record.request)) as edit:
        assert edit.passes[0].region.kept[2][CORE].min() == 1


def test_a_row_of_a_batch_keeps_beside_its_mask(tmp_path, monkeypatch):
    Path("rows.yaml").write_text(
        "{video: in.mp4, effect: rain, mask: disc.png, keep: [disc.png, sky]}"
    )
    monkeypatch.chdir(tmp_path.parent)
    (row,) = read_batch(tmp_path / "rows.yaml").rows
    assert row.request.mask.keep == (str(tmp_path / "disc.png"), "sky")
    assert row.request.mask.paths == (str(tmp_path / "disc.png"),)


@pytest.mark.parametrize(
    ("kept", "said"),
    [
        ("dog", "'dog' is unknown"),
        ("gone.png", "does not exist"),
        ("900,20", "outside the 160x96 frame"),
    ],
)
def test_a_wrong_correction_gets_one_line(kept, said, capsys):
    assert main(["edit", "in.mp4", "--effect", "rain", "--keep", kept, "-o", "out.mp4"]) == 2
    (line,) = capsys.readouterr().err.splitlines()
    assert said in line
    assert not Path("out.mp4").exists()
