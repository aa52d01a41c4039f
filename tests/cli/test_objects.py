"""``--object`` and ``mask export``, without the network: colours and flow follow a red disc."""

import json
from types import SimpleNamespace

import numpy as np
import pytest
from PIL import Image

import media_factory as make
from soundini import SoundEditor, edit_file
from soundini.base import store
from soundini.base.threads import thread_count
from soundini.editing.request.record import Record
from soundini.media.video import Video
from soundini.scene.objects import following
from thinning import extra

from .conftest import assert_refused

pytestmark = pytest.mark.long

HEIGHT, WIDTH = 96, 160
FRAMES = 12


def disc_at(frame):
    rows, columns = np.mgrid[:HEIGHT, :WIDTH]
    return np.hypot(rows - 48, columns - 50 - 3 * frame) < 16


def pictures(seed=0, count=FRAMES):
    ground = (make.texture(HEIGHT, WIDTH, seed) * (0.2, 0.5, 0.6)).astype(np.uint8)
    red = (make.texture(HEIGHT, 2 * WIDTH, 5) * 0.15 + (210, 20, 20)).astype(np.uint8)
    return [
        np.where(disc_at(n)[..., None], red[:, WIDTH - 3 * n :][:, :WIDTH], ground)
        for n in range(count)
    ]


@pytest.fixture
def ball(tmp_path):
    return make.write_video(tmp_path / "ball.mp4", pictures())


def overlap(mask, frame):
    inside = mask > 127
    return (inside & disc_at(frame)).sum() / (inside | disc_at(frame)).sum()


def exported(folder):
    return [np.array(Image.open(file)) for file in sorted(folder.iterdir())]


@pytest.mark.parametrize(
    "mark", [extra("0.31,0.5"), "50,48", "0.42,0.5@6", "30,28,40,40", "subject"]
)
def test_a_mark_at_any_time_gives_the_mask_of_every_frame(run, ball, tmp_path, mark):
    code, printed, _ = run("mask", "export", ball, "--object", mark, "-o", tmp_path / "masks")
    assert code == 0
    assert "soundini weights fetch objects" in printed
    masks = exported(tmp_path / "masks")
    assert [mask.shape for mask in masks] == [(HEIGHT, WIDTH)] * FRAMES
    assert min(overlap(mask, frame) for frame, mask in enumerate(masks)) > 0.7


def test_exported_masks_can_be_read_again(run, ball, tmp_path):
    asked = ("mask", "export", ball, "--start", 4, "--object", "62,48")
    for name in ("masks", "matte.mp4", "matte.webm"):
        assert run(*asked, "-o", tmp_path / name)[0] == 0
    assert min((tmp_path / "masks").iterdir()).name == "000004.png"
    with Video(tmp_path / "matte.mp4") as video:
        film = [frame.rgb[..., 0].astype(int) for frame in video.frames()]
    assert np.abs(np.array(film) - exported(tmp_path / "masks")).mean() < 1
    assert run(*asked, "-o", tmp_path / "masks")[0] == 0
    assert_refused(run(*asked, "-o", tmp_path / "matte.mp4"), "exists", "--force")


def test_a_region_is_exported_too(run, ball, tmp_path):
    asked = ("--box", "0,0,80,96", "--feather", 0, "--invert", "-o", tmp_path / "masks")
    assert run("mask", "export", ball, *asked)[0] == 0
    first = exported(tmp_path / "masks")[0]
    assert (first[:, :80].max(), first[:, 80:].min()) == (0, 255)


@pytest.mark.parametrize(
    ("marks", "words"),
    [
        (["500,20"], "outside the 160x96 frame"),
        (["0.3,0.5@9s"], "outside the edited part, 0.0 to 0.5 s"),
        (["0.3,0.5@soon"], "neither a frame"),
        (["0.3"], "names no object"),
        (["not:0.3,0.5"], "only take away"),
        (["0.3,0.5", "--box", "1,1,9,9"], "exactly one way"),
    ],
)
def test_a_wrong_mark_gets_one_line(run, ball, out, marks, words):
    assert_refused(run("edit", ball, "--effect", "fire", "--object", *marks, "-o", out), words)
    assert not out.exists()


def test_a_shot_without_a_mark_is_named(run, tmp_path):
    other = [make.texture(HEIGHT, WIDTH, 9)] * FRAMES
    video = make.write_video(tmp_path / "cut.mp4", [*pictures(), *other])
    _, printed, _ = run("mask", "export", video, "--object", "50,48", "-o", tmp_path / "masks")
    assert "not seen at 0.5-1.0 s" in printed
    assert not np.any(exported(tmp_path / "masks")[FRAMES:])


def test_a_warning_names_the_one_of_several_objects_that_it_is_about(run, tmp_path):
    frames = np.stack(pictures())
    frames[:6, 8:32, 120:144] = 250, 240, 30  # a square that vanishes
    video = make.write_video(tmp_path / "two.mp4", list(frames))
    kept = "--keep", "50,48", "--keep", "118,6,28,28@1"
    _, printed, _ = run("mask", "export", video, "--box", "0,0,150,90", *kept, "-o", tmp_path / "m")
    (warning,) = (line for line in printed.splitlines() if "not seen" in line)
    assert "the object of --keep 118,6,28,28@1 is not seen" in warning
    assert "mark it again: --keep '118,6,28,28@1;X,Y@" in warning


def test_each_sound_has_its_own_object_and_the_recipe_keeps_them(run, ball, out):
    first = ("--end", 4, "--effect", "fire", "--object", "50,48", "--object", "not:10,10")
    assert (
        run("edit", ball, *first, "--and", "--effect", "sparks", "--object", "subject", "-o", out)[
            0
        ]
        == 0
    )
    recipe = out.with_suffix(".recipe.json")
    request = Record.read(recipe).request
    assert [each.mask.object for each in request.per_sound] == ["50,48;not:10,10", "subject"]
    assert "the same bytes" in run("edit", "--recipe", recipe, "-o", out.with_name("again.mp4"))[1]


def test_python_and_a_batch_make_the_same_edit(run, ball, tmp_path):
    edit_file(ball, output=tmp_path / "python.mp4", effect="smoke", object=(50, 48), end=4)
    row = {"video": ball.name, "effect": "smoke", "object": [50, 48], "name": "batch", "end": 4}
    (tmp_path / "rows.json").write_text(json.dumps(row))
    assert run("batch", tmp_path / "rows.json")[0] == 0
    assert (tmp_path / "batch.mp4").read_bytes() == (tmp_path / "python.mp4").read_bytes()


def test_the_editor_follows_an_object_and_warns_without_the_network():
    frames = np.stack(pictures())
    with pytest.warns(UserWarning, match="weights fetch objects"):
        edited = SoundEditor.from_pretrained()(frames, effect="fire", object=(50, 48)).frames
    change = np.abs(edited[-1].astype(int) - frames[-1]).mean(-1)
    assert change[disc_at(FRAMES - 1)].mean() > 3 * change[:, :20].mean()


def test_a_photograph_has_objects(run, tmp_path, out):
    still = make.write_image(tmp_path / "ball.png", pictures()[0])
    assert (
        run("edit", still, "--effect", "fire", "--object", "50,48@0.2s", "--end", 8, "-o", out)[0]
        == 0
    )


def test_printed_and_estimated_times_include_following(run, ball, out, monkeypatch):
    """On a clock that only following moves, by ten seconds for a frame."""
    followed = []
    write = following._write_logits
    monkeypatch.setattr(following, "_write_logits", lambda *given: followed.append(write(*given)))
    clock = SimpleNamespace(perf_counter=lambda: 10.0 * len(followed))
    for module in ("editing.files", "editing.cost"):
        monkeypatch.setattr(f"soundini.{module}.time", clock)
    monkeypatch.setattr("soundini.editing.overview.EXCERPT_FRAMES", 3)
    monkeypatch.setattr("soundini.editing.request.part.QUICK_FRAMES", 1)
    asked = "edit", ball, "--effect", "rain", "--object", "50,48", "--end", 6, "-o", out
    asked += "--method", "drawn"
    assert "seconds     60.0" in run(*asked)[1]
    monkeypatch.setattr("soundini.editing.cost.slowness", lambda: 1.0)
    monkeypatch.setattr("soundini.editing.cost._FALLBACK_SECONDS", 5 * thread_count())
    for more, frames in ((["--exact"], 6), ([], 3)):  # an excerpt, and the usual pace for all
        store.clear()
        followed.clear()
        assert "about 60 s" in run(*asked, "--dry-run", *more)[1]
        assert len(followed) == frames


def test_stored_mattes_can_be_cleared(run, ball, tmp_path, home):
    run("mask", "preview", ball, "--object", "50,48", "-o", tmp_path / "overlay.png")
    assert any((home / "objects").iterdir())
    assert run("mask", "clear")[0] == 0
    assert not (home / "objects").exists()
