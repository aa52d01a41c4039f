import re
import ssl
import subprocess
import sys
import threading
import time
from contextlib import closing, contextmanager
from functools import cache, partial

import httpx
import numpy as np
import pytest
import uvicorn

import media_factory as make
from quick_wavs import probe_wavs_briefly
from soundini.base.files import home_folder
from soundini.editing import models
from soundini.media.video import Video
from soundini.sampling import cost
from soundini.web import estimates
from soundini.web.app import address_of, listen, make_app
from soundini.web.form import EditForm, PaintedMask
from soundini.web.jobs import FOR_EVER
from soundini.web.limits import Limits
from soundini.web.service import EditService
from soundini.web.synthetic_sounds import Synthesis, add_synthetic_sound

QUICK = ("sampling.steps=2", "region.size=32", "window.frames=4")
SLOW = ("sampling.steps=200", "region.size=64", "window.frames=4")
TLS = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
"""Without it, every client would first read all certificates."""
ME, YOU = "a" * 32, "b" * 32
_SPEEDS, _PACKS = {}, {}


@pytest.fixture(scope="session")
def media(tmp_path_factory):
    """A clip of 24 frames of 96x64 with a sound, a noise that swells, and a disc painted on a frame; made once."""
    folder = tmp_path_factory.mktemp("media")
    make.write_video(folder / "clip.mp4", 24, audio=make.tone(1.0))
    rng = np.random.default_rng(0)
    swell = np.linspace(0.05, 1, 48000) * rng.uniform(-0.6, 0.6, 48000)
    make.write_sound(folder / "fire.wav", swell[None].astype(np.float32))
    make.write_image(folder / "disc.png", make.disc_mask())
    return folder


@pytest.fixture(scope="module", autouse=True)
def speed_is_measured_once():
    """Remember the speed of the machine and of each network, which every new service would measure."""
    measure = cost.time_network

    def remembered(denoiser):
        shapes = tuple(weights.shape for weights in denoiser.parameters())
        if shapes not in _SPEEDS:
            _SPEEDS[shapes] = measure(denoiser)
        return _SPEEDS[shapes]

    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(cost, "time_network", remembered)
        patch.setattr(estimates, "_time_product", cache(estimates._time_product))
        probe_wavs_briefly(patch.setattr)
        yield


@pytest.fixture(scope="module", autouse=True)
def packs_are_loaded_once():
    """Let all services that have the same home share their models. The pack ``debug`` needs no home."""
    load = models.load_models

    def remembered(request):
        home = None if request.models == "debug" else home_folder()
        recipe = request.recipe
        key = home, request.models, request.prior, recipe.compute, recipe.joint
        if key not in _PACKS or not models.suffices(_PACKS[key], request):
            _PACKS[key] = load(request)
        return _PACKS[key]

    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(models, "load_models", remembered)
        yield


@pytest.fixture
def with_clip(installed, monkeypatch):
    """A home in which the tiny CLIP is installed."""
    monkeypatch.setenv("SOUNDINI_HOME", str(installed))


@pytest.fixture
def service_in(tmp_path):
    """Makes a service in a folder of the test's own, with the tiny random models."""
    made = []

    def make_service(name="web", keep=FOR_EVER, **limits):
        made.append(EditService(tmp_path / name, Limits(**limits), "debug", keep))
        return made[-1]

    yield make_service
    for service in made:
        service.close()


@pytest.fixture
def service(service_in):
    return service_in()


@pytest.fixture(scope="module")
def shared(tmp_path_factory):
    """A service for all tests of a file, whose visitors know nothing of each other."""
    with closing(EditService(tmp_path_factory.mktemp("web"), models="debug")) as service:
        yield service


@pytest.fixture
def form_for(media):
    """A form of that clip, its files uploaded for an owner."""

    def make_form(service, owner=ME, **fields):
        ids = {}
        for kind, name in (("video", "clip.mp4"), ("sound", "fire.wav")):
            with (media / name).open("rb") as stream:
                ids[kind] = service.uploads.add(owner, kind, stream, name).id
        asked = {"box": (0.25, 0.2, 0.4, 0.6), "settings": QUICK, **fields}
        return EditForm(**ids, **asked)

    return make_form


@pytest.fixture
def short_form(form_for):
    """The form of its first three frames, for tests that only need some finished edit."""
    return partial(form_for, end="3")


def follow(service, owner, job_id, after=0):
    """A job after each event that follows a number, until it rests."""
    while True:
        news, rests = service.queue.news(owner, job_id, after)
        yield from (job for _, job in news)
        if rests:
            return
        after = news[-1][0] if news else after
        time.sleep(0.005)


def wait(service, owner, job_id):
    """The job when it rests."""
    *_, last = follow(service, owner, job_id)
    return last


def running(service, owner, job_id):
    """The job as soon as a step of it is done."""
    return next(job for job in follow(service, owner, job_id) if job.step and job.losses)


@contextmanager
def serving(service, *arguments, **options):
    """A live server over a service: its address."""
    listener = listen("127.0.0.1", 0)
    app = make_app(service, *arguments, **options)
    config = uvicorn.Config(app, log_config=None, access_log=False)
    server = uvicorn.Server(config)
    thread = threading.Thread(target=server.run, kwargs={"sockets": [listener]})
    thread.start()
    try:
        yield address_of(listener)
    finally:
        server.should_exit = True
        thread.join()
        listener.close()


@contextmanager
def commanded(folder, models="debug"):
    """The real command in a process, with its page: the process and its address."""
    command = [sys.executable, "-m", "soundini", "web", "--no-browser", "--port", "0"]
    options = ["--folder", str(folder), "--models", models]
    with subprocess.Popen(
        [*command, *options], stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True
    ) as process:
        try:
            assert process.stdout is not None
            line = process.stdout.readline()
            found = re.search(r"http://\S+", line)
            assert found, (line, process.communicate())
            yield process, found[0]
        finally:
            process.kill()


@pytest.fixture
def visitor():
    """Someone with cookies of their own, at an address."""
    clients = []

    def make_visitor(address, **options):
        clients.append(httpx.Client(base_url=address, timeout=60, verify=TLS, **options))
        return clients[-1]

    yield make_visitor
    for client in clients:
        client.close()


@pytest.fixture(scope="module")
def live(shared):
    with serving(shared) as address:
        yield address


def painted(service, path, frame, owner=ME):
    """A mask picture, uploaded and painted on a frame."""
    with path.open("rb") as stream:
        file = service.uploads.add(owner, "mask", stream, path.name)
    return PaintedMask(frame=frame, file=file.id)


def overlay_of(service, form):
    return service.overlays.draw(service.resolve(ME, form))


def synthetic(service, effect, seconds, hits=()):
    synthesis = Synthesis(effect=effect, seconds=seconds, hits=hits)
    return add_synthetic_sound(service.uploads, ME, synthesis)


def frames_of(path):
    """All frames of a video."""
    with Video(path) as reader:
        return np.stack([frame.rgb for frame in reader.frames()])
