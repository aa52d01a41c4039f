import pytest

import hub_factory
import media_factory as make
from quick_sampling import source_is_hashed_once, texts_are_embedded_once  # noqa: F401
from soundini.main import main
from soundini.media.synthetic.sounds import crackle, write_wav


@pytest.fixture
def place(installed, tmp_path, monkeypatch):
    """A working folder with a video and a sound, and a home with a tiny CLIP."""
    monkeypatch.setenv("SOUNDINI_HOME", str(installed))
    monkeypatch.chdir(tmp_path)
    make.write_video(tmp_path / "street.mp4", 4)
    write_wav(tmp_path / "fire.wav", crackle(1.0))
    return tmp_path


@pytest.fixture(scope="session")
def published(tmp_path_factory):
    return hub_factory.publish(tmp_path_factory.mktemp("published"))


@pytest.fixture
def server(published, tmp_path, monkeypatch):
    with hub_factory.serving_hub(monkeypatch, tmp_path / "hub") as serving:
        serving.models |= published
        yield serving


@pytest.fixture
def run(capsys):
    """Run a command, and return its exit code, its output and its errors."""

    def ran(command):
        capsys.readouterr()
        return main(command.split()), *capsys.readouterr()

    return ran
