"""Fixtures that spare edits by the tiny CLIP the work which is the same in all of them."""

from functools import wraps

import pytest

from soundini.models.joint.paper import ClipTowers

_TEXTS = {}


@pytest.fixture(scope="module", autouse=True)
def source_is_hashed_once(tmp_path_factory):
    """Each key of the store reads the whole source again, in case it has changed since it was imported."""
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr("soundini.models.stored._PACKAGE", tmp_path_factory.mktemp("source"))
        yield


@pytest.fixture(scope="module", autouse=True)
def texts_are_embedded_once():
    """Every test has a store of its own. This is only right where all tests use the CLIP of ``paper_factory``."""
    embed = ClipTowers.embed_text

    @wraps(embed)
    def remembered(towers, texts):
        if (key := tuple(texts)) not in _TEXTS:
            _TEXTS[key] = embed(towers, texts)
        return _TEXTS[key].clone()

    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(ClipTowers, "embed_text", remembered)
        yield
