import csv
import math
from dataclasses import replace

import pytest

from soundini.events import TemporalFigures
from soundini_lab.measure import EditMeasures
from soundini_lab.report import markdown_table
from soundini_lab.suite import BenchmarkJob, SuiteClip
from soundini_lab.suite_page import summarise, write_csv


def result(variant, *, perceptual="lpips-vgg16", turn=(), seams=None):
    figures = TemporalFigures(0.01, 0.02, 3)
    measures = EditMeasures(
        sound="fire",
        region=figures,
        whole=figures,
        motion=0.01,
        similarity=(0.9, 0.8),
        psnr_outside=math.inf,
        ssim_outside=1.0,
        perceptual=perceptual,
        perceptual_outside=0.2 if variant == "ours" else 0.3,
        loudness=[0.1, 0.5, 0.9],
        change=[0.1, 0.2, 0.3],
        before=[0.1, None, 0.3],
        after=[0.5, None, 0.7],
        turn=list(turn),
        joint_score=(0.1, 0.5),
    )
    kept = {"seconds": 1.0, "evaluations": 10, "memory": 2**30, "device_memory": None}
    figures = kept | {"seams": seams, "measures": measures.record()}
    clip = SuiteClip(clip="clip.mp4", box="0,0,1,1")
    return BenchmarkJob(clip, "fire", variant, None, figures=figures)


def column(table, title):
    number = table.rows[0].index(title)
    return {row[0]: row[number] for row in table.rows[1:]}


def test_figures_survive_saving():
    measures = result("ours", turn=[-0.5, None, 0.5]).measures
    assert measures.psnr_outside == math.inf
    assert EditMeasures.of_record(measures.record()) == measures


def test_a_distance_is_named_after_its_network_and_empty_columns_are_left_out():
    table = summarise([result("ours"), result("other")])
    for absent in ("ImageNet distance outside", "follows the turn", "PSNR outside, dB", "seam"):
        assert absent not in table.rows[0]
    assert column(table, "LPIPS outside") == {"ours": "**0.2000**", "other": "0.3000"}
    other = summarise([result("ours", perceptual="imagenet-efficientnet-lite0")])
    assert "ImageNet distance outside" in other.rows[0]
    assert "LPIPS outside" not in other.rows[0]


@pytest.mark.parametrize(("turn", "follows"), [((-0.5, 0.1, 0.6), 1), ((0.6, 0.1, -0.5), -1)])
def test_the_turn_has_a_direction(turn, follows):
    assert result("ours", turn=turn).measures.follows_turn == pytest.approx(follows)
    assert result("ours", turn=(turn[0], None, turn[2])).measures.follows_turn == follows


def test_seams_are_shown_for_edits_with_borders_and_have_no_best_value():
    seams = [{"border": border, "elsewhere": 2.0, "pairs": 4} for border in (3.0, 1.0, 5.0)]
    results = [result("ours", seams=seams[0]), result("ours", seams=seams[1])]
    table = summarise([*results, result("kept", seams=seams[2]), result("still")])
    found = column(table, "seam")
    assert found["ours"].startswith("1.00 (")
    assert (found["kept"], found["still"]) == ("2.50", "none")
    assert column(table, "change elsewhere, grey levels")["kept"] == "2.00"


def test_names_cannot_become_formulas(tmp_path):
    write_csv(tmp_path / "jobs.csv", [result("=1+1")])
    with (tmp_path / "jobs.csv").open(encoding="utf-8") as file:
        (row,) = csv.DictReader(file)
    assert (row["variant"], row["sound"]) == ("'=1+1", "fire")
    assert "a\\|b &lt;i> < 1" in markdown_table([["a|b <i> < 1"]])


def test_added_likeness_is_compared_with_loudness():
    measures = result("ours").measures
    assert measures.likeness == (None, None)
    assert measures.likeness_follows is None
    judged = replace(measures, likeness_before=[0.1, None, 0.1], likeness_after=[0.1, None, 0.2])
    assert judged.likeness == (pytest.approx(0.1), pytest.approx(0.15))
    assert judged.likeness_follows == 1
