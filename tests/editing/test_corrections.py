"""What is kept or added is found once, as a matte, and is the same in every part, sound and recipe."""

import re
from contextlib import closing
from pathlib import Path

import cv2
import numpy as np
import pytest

import media_factory as make
from soundini import SoundEditor, load_preset
from soundini.editing.files import prepare_edit
from soundini.editing.masks import requested
from soundini.editing.request.edit import EditRequest, preset_for
from soundini.editing.request.record import Record
from soundini.errors import MaskError
from soundini.main import main, parse
from soundini.scene.parser import SceneParser
from soundini.scene.parts import PARTS
from strange_masks import masks_of
from thinning import crossed

pytestmark = pytest.mark.long

SIZE = (96, 160)
RAIN = load_preset("fast").replace(effect__name="rain")
COLOURS = {"person": (230, 40, 40), "animal": (40, 40, 230)}
PERSON, ANIMAL = (40, 30), (60, 110)
"""Row and column of their middles."""


def ball(row, column, radius=12):
    return cv2.circle(np.zeros(SIZE, np.float32), (column, row), radius, 1, -1)


def scene(person=PERSON, animal=ANIMAL, ground=(40, 120, 30)):
    picture = make.texture(*SIZE) // 3 + np.uint8(ground)
    for name, place, radius in (("person", person, 12), ("animal", animal, 20)):
        if place:
            picture[ball(*place, radius) > 0] = COLOURS[name]
    return picture


@pytest.fixture(autouse=True)
def pictures_are_parsed_once(tmp_path, monkeypatch):
    """Let the parser see a person in what is red, an animal in what is blue, and ground in all the rest."""

    def parse(parser, picture):
        small = cv2.resize(picture, parser.output_size(picture), interpolation=cv2.INTER_AREA)
        parts = np.zeros((len(PARTS), *small.shape[:2]), np.float32)
        for name, colour in COLOURS.items():
            parts[PARTS.index(name)] = np.abs(small - np.array(colour)).max(2) < 70
        parts[PARTS.index("ground")] = 1 - parts.sum(0)
        return parts

    monkeypatch.setattr(SceneParser, "parse_resized", parse)
    monkeypatch.chdir(tmp_path)
    make.write_video(Path("in.mp4"), [scene()] * 3)
    make.write_image(Path("person.png"), ball(*PERSON))
    make.write_image(Path("logo.png"), ball(*PERSON, 4))


def asking(**fields):
    return EditRequest(**{"video": "in.mp4", "output": "out.mp4", "recipe": RAIN, **fields})


def kept_of(request, number=0):
    """Return the frames of what a sound keeps, and the warnings."""
    with closing(prepare_edit(request)) as edit:
        kept = edit.passes[number].region.kept
        return None if kept is None else np.stack(list(kept)), " | ".join(edit.warnings)


@pytest.mark.parametrize(
    ("keep", "own"),
    [
        ("person,animal", {"region": "person"}),
        (["People", "animal"], {"region": "person,ground"}),
        (["30,40", "animal"], {"region": "person"}),
        ("person,animal", {"object": "31,41"}),
        ("person,animal", {"paths": ["person.png"]}),
        (["person.png", "animal"], {"region": "ground", "add": "./person.png"}),
    ],
)
def test_a_later_sound_does_not_keep_its_own_region_however_it_is_written(keep, own):
    kept, _ = kept_of(asking(mask={"keep": keep}, also=[{"mask": own, "recipe": RAIN}]), 1)
    assert kept[1][ball(*PERSON, 10) > 0].max() < 0.05
    assert kept[1][ANIMAL] > 0.9


@pytest.mark.parametrize(
    ("keep", "own"),
    [
        ("logo.png", {"region": "person"}),
        ("person", {"box": "0,0,80,96"}),
        ("person", {}),
        ("person", {"object": "30,40", "keep": "person"}),
    ],
)
def test_it_keeps_what_only_lies_in_its_region_and_what_it_names_itself(keep, own):
    kept, _ = kept_of(asking(mask={"keep": keep}, also=[{"mask": own, "recipe": RAIN}]), 1)
    assert kept[1][PERSON] > 0.9


def test_a_painted_keyframe_is_for_its_own_sound():
    request = asking(mask={"keep": "1=person.png"}, also=[{"recipe": RAIN}])
    assert kept_of(request, 1)[0] is None


def test_all_sounds_share_one_matte(monkeypatch):
    made, find = [], requested.named_masks
    monkeypatch.setattr(requested, "named_masks", lambda *a, **k: made.append(a) or find(*a, **k))
    kept_of(asking(mask={"keep": "animal"}, also=[{"recipe": RAIN}] * 2))
    assert len(made) == 1


def test_a_region_that_is_all_kept_gets_a_warning():
    hidden = "keep hides the whole region"
    assert hidden in kept_of(asking(mask={"region": "person", "keep": "30,40"}))[1]
    assert hidden not in kept_of(asking(mask={"region": "person", "keep": "logo.png"}))[1]


@pytest.mark.parametrize(
    ("keep", "chosen"), [("person", "person,animal"), ("person,animal", "ground,water")]
)
def test_a_region_is_chosen_beside_what_is_kept(keep, chosen):
    gold = preset_for("materials", "fast").replace(guidance__text="gold")
    with closing(
        prepare_edit(asking(recipe=gold, models="materials", mask={"keep": keep}))
    ) as edit:
        assert edit.passes[0].region.chosen == chosen


def corrections_after(options):
    assert main(["edit", "--recipe", "a.recipe.json", *options.split(), "-o", "b.mp4"]) == 0
    request = Record.read(Path("b.recipe.json")).request
    masks = (each.mask for each in (request, *request.also))
    return [[Path(text).name for text in (*mask.keep, *mask.add)] for mask in masks]


def test_another_region_leaves_the_corrections_of_a_recipe():
    first = "--effect rain --region ground --keep logo.png --add animal"
    later = "--effect snow --box 0,0,80,96 --keep person"
    assert main(f"edit in.mp4 {first} --and {later} -o a.mp4".split()) == 0
    assert corrections_after("--whole-frame --and --region ground") == [
        ["logo.png", "animal"],
        ["person"],
    ]
    assert corrections_after("--box 0,0,99,96 --keep person")[0] == ["logo.png", "person", "animal"]
    assert corrections_after("--keep none --keep person")[0] == ["person", "animal"]


@pytest.mark.parametrize(
    ("absent", "option"), crossed(["vehicle", "subject", "80,50", "black.png"], ["keep", "add"])
)
def test_a_correction_of_which_nothing_is_there_is_a_warning(option, absent):
    make.write_video(Path("in.mp4"), [scene(None, None)] * 2)
    make.write_image(Path("black.png"), np.zeros(SIZE))
    kept, warnings = kept_of(asking(mask={option: absent}))
    assert kept is None
    assert f"{option} {absent} changes nothing: " in warnings


def test_a_batch_edits_a_clip_with_nothing_to_keep(capsys):
    make.write_video(Path("nobody.mp4"), [scene(None)] * 2)
    Path("rows.yaml").write_text("{video: [in.mp4, nobody.mp4], effect: rain, keep: person}")
    assert main(["batch", "rows.yaml"]) == 0
    assert Path("nobody-rain.mp4").exists()
    assert "".join(capsys.readouterr()).count("keep person changes nothing") == 1


@pytest.fixture
def two_shots():
    """A person walks to the right for 10 frames. After a cut, an animal stands still for 8."""
    walk = [scene((40, 30 + 4 * frame), None) for frame in range(10)]
    still = scene(None, ground=(165, 150, 100))[::-1, ::-1]
    make.write_video(Path("in.mp4"), walk + [still] * 8)
    make.write_image(Path("animal.png"), ball(*ANIMAL, 20)[::-1, ::-1])


@pytest.mark.parametrize("keep", [["30,40@0", "49,35@16"], ["0=person.png", "16=animal.png"]])
def test_a_part_keeps_what_the_whole_film_keeps(two_shots, keep):
    whole, warnings = kept_of(asking(mask={"keep": keep}))
    assert whole[9, 40, 66] > 0.9 < whole[10, 35, 49]
    assert "not seen" not in warnings
    assert "cut" not in warnings
    for start, end in ((0, 4), (6, 13)):
        part, warnings = kept_of(asking(mask={"keep": keep}, start=str(start), end=str(end)))
        assert np.abs(part - whole[start:end]).sum() < 0.1 * whole[start:end].sum()
        assert ("changes nothing" in warnings) == (end == 4)


def test_an_object_is_followed_into_a_part_from_its_own_shot(two_shots):
    masks, _ = masks_of(asking(mask={"object": "30,40@0;49,35@16"}, start="7", end="9"))
    assert masks[0][40, 58] > 0.9 > 0.1 > masks[0][40, 30]
    with pytest.raises(MaskError, match="49,35@16 is marked outside the edited part"):
        masks_of(asking(mask={"object": "49,35@16"}, end="4"))


def test_a_stored_mark_stays_at_its_frame_when_the_start_changes(two_shots):
    first = "edit in.mp4 --effect rain --keep 34,40;not:2,2@3 --start 1 --end 9 -o a.mp4"
    assert main(first.split()) == 0
    assert corrections_after("--start 7") == [["34,40@1;not:2,2@3"]]
    kept, _ = kept_of(Record.read(Path("b.recipe.json")).request)
    assert kept[0, 40, 58] > 0.9


@pytest.mark.parametrize("option", ["keep", "add"])
def test_a_label_is_picked_from_each_mask_that_has_it(option):
    labels = np.uint8(ball(*PERSON) + 2 * ball(*ANIMAL))
    cv2.imwrite("labels.png", labels)
    make.write_image(Path("soft.png"), cv2.GaussianBlur(ball(20, 80), (0, 0), 2))
    mask = {"box": "0,0,9,9", option: ["labels.png", "soft.png"]}

    def corrected(label):
        recipe = RAIN.replace(region__label=label)
        with closing(prepare_edit(asking(mask=mask, recipe=recipe))) as edit:
            region = edit.passes[0].region
            matte = (region.kept if option == "keep" else region.added)[0]
            return [round(matte[at]) for at in (PERSON, ANIMAL, (20, 80))], " ".join(edit.warnings)

    assert corrected(2) == ([0, 1, 1], "")
    shown, warning = corrected(0)
    assert shown == [1, 1, 1]
    assert "labels 1, 2; all of them are used, region.label picks one" in warning


def test_a_correction_gets_no_advice_that_is_meant_for_a_region():
    logo = np.dstack([make.texture(*SIZE), np.uint8(255 * ball(*ANIMAL))])
    cv2.imwrite("cutout.png", logo)
    make.write_image(Path("faint.png"), 0.4 * cv2.GaussianBlur(ball(*PERSON), (0, 0), 3))
    kept, warnings = kept_of(asking(mask={"keep": ["cutout.png", "faint.png"]}))
    assert kept[0][ANIMAL] == 1
    assert "invert" not in warnings
    assert "edited" not in warnings


@pytest.mark.parametrize(
    ("mask", "is_late", "said"),
    [
        ({"keep": "5=person.png"}, True, r"in frames 0 to 2, .* use keep=X,Y@5"),
        ({"add": "0=person.png"}, False, r"in frames 3 to 5, .* use add=X,Y@0"),
        ({"paths": ["5=person.png"]}, True, r"in frames 0 to 2, .* use mask=0=mask.png"),
    ],
)
def test_a_tracked_mask_that_loses_its_object_says_when(mask, is_late, said):
    frames = [scene(None)] * 3 + [scene()] * 3
    make.write_video(Path("in.mp4"), frames if is_late else frames[::-1])
    recipe = RAIN.replace(region__track="paths" in mask)
    _, (note,) = masks_of(asking(mask=mask, recipe=recipe))
    assert re.search(said, note)


def soft_pixels(options, recipe=()):
    """Count the pixels of a planned region that are neither in nor out."""
    command = parse(["edit", *recipe, *options.split(), "-o", "out.mp4"])
    with closing(prepare_edit(command.decide(command.request(command.output)))) as edit:
        mask = edit.passes[0].region.masks[0]
    return np.count_nonzero((mask > 0.02) & (mask < 0.98))


@pytest.mark.parametrize(
    ("options", "feather"),
    crossed(
        [
            "--text gold --object 0.69,0.62",
            "--effect rain --object 0.69,0.62",
            "--text gold --region animal",
            "--text gold --mask big.png --spread",
            "--effect rain --box 0,0,1,1 --add big.png",
        ],
        [0.05, 0.1],
    ),
)
def test_a_feather_that_is_given_softens_any_outline(options, feather):
    make.write_video(Path("in.mp4"), [cv2.resize(scene(), (320, 192))] * 2)
    make.write_image(Path("big.png"), cv2.resize(ball(*ANIMAL, 20), (320, 192)).round())
    plain = soft_pixels(f"in.mp4 {options}")
    assert plain == soft_pixels(f"in.mp4 {options} --feather 0")
    assert soft_pixels(f"in.mp4 {options} --feather {feather}") > plain + 100


def test_arrays_take_a_folder_of_masks_as_a_correction():
    Path("masks").mkdir()
    for frame in range(2):
        make.write_image(Path(f"masks/{frame}.png"), ball(40, 30 + 60 * frame))
    frames, editor = np.stack([scene(None, None)] * 2), SoundEditor.from_pretrained()
    edited = editor(frames, effect="night", mask=ball(80, 140), add="masks/").frames
    assert (edited != frames).any(3)[:, 40, [30, 90]].tolist() == [[True, False], [False, True]]
