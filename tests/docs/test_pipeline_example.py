import re

import numpy as np
import pytest
from PIL import Image

import paper_factory
from soundini import WeightedTerm
from soundini.cli.demo import write_examples
from soundini.paper.pipeline import config

from .pages import ROOT, blocks_of


@pytest.mark.long
def test_the_examples_of_the_pipeline_run_on_the_demos_files(home, tmp_path, monkeypatch):
    paper_factory.import_tiny_clip(home)
    # A random CLIP makes no flames, so little noise has to leave the glow from which they start.
    brief = config.load_preset("pipeline").replace(
        sampling__steps=1, sampling__start=0.1, sampling__coarse=36
    )
    monkeypatch.setattr(config, "load_preset", lambda _: brief)
    monkeypatch.chdir(tmp_path)
    write_examples(tmp_path)
    names = {"WeightedTerm": WeightedTerm}
    (example,) = (one for one in blocks_of(ROOT / "docs/method.md") if "av.open" in one.text)
    models = (ROOT / "docs/models.md").read_text()
    (loss,) = re.findall(r"(class Dark:.+?)edit_file.+?`(result = .+?)`", models, re.DOTALL)
    exec("\n".join([example.text, *loss]), names)
    changed = (np.stack(names["frames"]) != np.stack(names["video"])).any((0, 3))
    assert changed[names["mask"] == 1].mean() > 0.3
    assert not changed[names["mask"] == 0].any()
    (short,) = (one for one in blocks_of(ROOT / "README.md") if one.language == "python")
    given = {"video": names["video"][:2], "mask": names["mask"]}
    exec(short.text, given)
    assert (np.stack(given["frames"]) != np.stack(given["video"])).any()
    assert "dark" in names["result"].losses
    with Image.open("fire.gif") as film:
        assert film.n_frames == len(names["video"])
