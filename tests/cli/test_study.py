import json

import pytest

from .conftest import assert_refused


def test_missing_edits_and_votes_of_another_study_are_refused(run, folder, tmp_path):
    page = tmp_path / "study.html"
    study = ("study", "make", folder / "suite.yaml", "--run", folder / "run", "--models", "debug")
    assert_refused(run(*study, "-o", page), "is not done; run soundini benchmark first")
    assert not page.exists()
    assert_refused(run(*study, "-o", tmp_path / "study.txt"), "ends in .html")
    key, votes = tmp_path / "key.json", tmp_path / "votes.json"
    key.write_text(json.dumps({"ab": {"clip": "c", "sound": "s", "a": "x", "b": "y"}}))
    votes.write_text(
        json.dumps({"viewer": "one", "votes": [{"pair": "cd", "question": "sound", "choice": "a"}]})
    )
    assert_refused(run("study", "tally", key, votes), "belong to another study")
    votes.write_text(
        json.dumps({"viewer": "one", "votes": [{"pair": "ab", "question": "sound", "choice": "c"}]})
    )
    assert_refused(run("study", "tally", key, votes), "does not contain votes")
    votes.write_text("[]")
    assert_refused(run("study", "tally", votes, votes), "does not contain the key")
    assert_refused(run("study", "tally", key, tmp_path / "gone.json"), "cannot read")


@pytest.mark.parametrize("setting", ["sampling.steps=2", "guidance.strength=0"])
def test_the_edits_of_another_release_are_found_even_if_it_had_other_settings(run, folder, setting):
    name = setting.partition("=")[0]
    suite = "clips: [{clip: one.mp4}]\nsounds: {fire: noise.wav}\n"
    suite += f"variants: {{a: [], b: [{setting}]}}\nsweep: {{setting: {name}, values: [2, 5]}}\n"
    (folder / "suite.yaml").write_text(suite)
    page = folder / "study.html"
    study = ("study", "make", folder / "suite.yaml", "--run", folder / "run", "-o", page)
    assert_refused(run(*study), "is not done" if name == "sampling.steps" else name)
    variants = ["a", "b", f"{name.partition('.')[2]}-5"]
    for variant in variants:
        (job := folder / f"run/one-fire-{variant}-01234567").mkdir(parents=True)
        (job / "edited.mp4").write_bytes(variant.encode())
        (job / "edited.recipe.json").write_text('{"versions": {"soundini": "0.34.1"}}')
    assert run(*study)[0] == 0
    key = json.loads(page.with_suffix(".key.json").read_text())
    assert sorted(sorted((pair["a"], pair["b"])) for pair in key.values()) == [
        ["a", other] for other in variants[1:]
    ]


def test_each_viewer_is_counted_once(run, tmp_path):
    key = tmp_path / "key.json"
    pairs = {name: {"clip": name, "sound": "s", "a": "x", "b": "y"} for name in ("ab", "cd")}
    key.write_text(json.dumps(pairs))
    ours = [{"pair": pair, "question": "sound", "choice": "a"} for pair in pairs]

    def save(name, content):
        (tmp_path / name).write_text(json.dumps(content))
        return tmp_path / name

    # two viewers may agree, and one may save twice
    new = [
        save(f"{number}.json", {"viewer": viewer, "votes": ours})
        for number, viewer in enumerate(("one", "two", "one"))
    ]
    code, printed, _ = run("study", "tally", key, *new)
    assert run("study", "tally", key, tmp_path / "gone.json", *new)[:2] == (2, printed)
    assert code == 0
    assert printed.count("ignored, because it has the same votes as") == 1
    assert "x preferred to y: 100%" in printed
    assert "4 votes" in printed
