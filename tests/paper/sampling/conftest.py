import pytest

import paper_factory
from soundini.paper.packs.loading import load_pack


@pytest.fixture(scope="session")
def installed(tmp_path_factory):
    """A home with a tiny random CLIP."""
    return paper_factory.import_tiny_clip(tmp_path_factory.mktemp("clip"))


@pytest.fixture
def clip_home(installed, monkeypatch):
    monkeypatch.setenv("SOUNDINI_HOME", str(installed))


@pytest.fixture(scope="module")
def pack(installed):
    with pytest.MonkeyPatch.context() as patch:
        patch.setenv("SOUNDINI_HOME", str(installed))
        return load_pack("paper-small")
