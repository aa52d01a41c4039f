import pytest

from soundini.sampling.packs import load_pack


@pytest.fixture
def clip_home(installed, monkeypatch):
    monkeypatch.setenv("SOUNDINI_HOME", str(installed))


@pytest.fixture(scope="module")
def pack(installed):
    with pytest.MonkeyPatch.context() as patch:
        patch.setenv("SOUNDINI_HOME", str(installed))
        return load_pack("paper-small")
