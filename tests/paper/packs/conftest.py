"""The packs of the paper in tiny."""

import shutil

import pytest

import paper_factory
from quick_sampling import source_is_hashed_once  # noqa: F401
from soundini.models.packs import networks
from soundini.sampling.packs import load_pack


@pytest.fixture(scope="session")
def home(tmp_path_factory):
    folder = tmp_path_factory.mktemp("paper")
    published = paper_factory.write_published(folder / "published")
    paper_factory.import_tiny(published, folder / "home")
    shutil.rmtree(published)  # as the page says one may
    return folder / "home"


@pytest.fixture
def paper_home(home, monkeypatch):
    """Where the packs of the paper are looked for; RAFT is refined once, which is enough to see."""
    monkeypatch.setenv("SOUNDINI_HOME", str(home))
    monkeypatch.setattr(networks, "_RAFT_ITERATIONS", 1)


@pytest.fixture(scope="session")
def loaded_packs(home):
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(networks, "_RAFT_ITERATIONS", 1)
        patch.setenv("SOUNDINI_HOME", str(home))
        return {n: load_pack(n) for n in networks.UNETS}


@pytest.fixture(scope="module")
def packs(loaded_packs):
    for pack in loaded_packs.values():
        pack.denoiser.recompute_activations(False)  # another file's recipe may have switched it on
    return loaded_packs
