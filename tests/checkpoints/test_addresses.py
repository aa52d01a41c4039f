"""Where a file comes from: the Hub and other hosts, sources in turn, passing errors, dead addresses, and offline."""

import socket
import threading
from dataclasses import replace

import pytest
import safetensors.torch
from huggingface_hub import close_session

from soundini.errors import ModelError
from soundini.models import store
from soundini.models.checkpoints.fetching import fetching, plan_fetch
from soundini.models.checkpoints.files import random_tensors
from soundini.models.checkpoints.formats import find_format
from soundini.models.downloading import downloaded_bytes
from soundini.models.store import Source, downloads_folder

from .conftest import (
    FILE,
    NAME,
    failed_addresses,
    fetch,
    is_imported_from,
    source_of,
    unknown_source,
)

pytestmark = pytest.mark.usefixtures("own_network")

ON_HUB = "/some/model/resolve/main/a"


@pytest.fixture
def put(server, monkeypatch, request):
    """Serve a file as the Hub or as another host, and return the address that the registry would name."""
    monkeypatch.setenv("HF_ENDPOINT", server.url("/"))

    def call(data, **how):
        address = server.put(ON_HUB, data, **how)
        return f"https://huggingface.co{ON_HUB}" if request.param == "hub" else address

    return call


both = pytest.mark.parametrize("put", ["hub", "other"], indirect=True)
on_hub = pytest.mark.parametrize("put", ["hub"], indirect=True)


@both
@pytest.mark.parametrize(
    "how",
    [{}, {"refusals": [500, 502, 504]}, {"refusals": [429]}, {"cuts": [300_000, 0]}],
    ids=["plain", "errors", "busy", "cut"],
)
def test_passing_errors_do_not_end_a_download(put, entry, data, how):
    entry(source_of(data, put(data, **{name: [*values] for name, values in how.items()})))
    assert not failed_addresses(fetch())
    assert is_imported_from(data)


@both
def test_a_lasting_error_is_named_and_the_next_address_serves(put, server, entry, data):
    address = put(data, refusals=[503] * 9)
    entry(source_of(data, address, server.put("/good", data)))
    assert failed_addresses(fetch()) == [(address, "HTTP 503")]


@both
def test_a_line_that_often_drops_gets_to_the_end(put, entry, data):
    entry(source_of(data, put(data, cuts=[80_000] * 20, ranges=True)))
    assert not failed_addresses(fetch())
    assert is_imported_from(data)


@both
@pytest.mark.parametrize("ranges", [True, False])
def test_a_cancelled_download_stops_and_is_continued(put, server, entry, data, ranges):
    pause = threading.Event()
    entry(source_of(data, put(data, ranges=ranges, pause=pause)))
    events = fetching(plan_fetch([NAME]))
    next(event for event in events if event.have)
    threads = [thread for thread in threading.enumerate() if thread.name == "download"]
    events.close()
    pause.set()
    for thread in threads:
        thread.join()
    assert 0 < (kept := downloaded_bytes()) <= len(data) // 2
    assert not failed_addresses(fetch())
    assert is_imported_from(data)
    assert server.starts == [0, kept * ranges]


def test_another_source_serves_where_the_first_fails(server, entry, data):
    twin = safetensors.torch.save(dict(random_tensors(find_format(NAME).layout(), 1)))
    other = Source("twin.safetensors", (server.put("/twin", twin),))
    entry(source_of(data, server.url("/nowhere")), other)
    assert failed_addresses(fetch()) == [(server.url("/nowhere"), "HTTP 404")]
    assert is_imported_from(twin)


@pytest.mark.parametrize(
    ("wrong", "is_known", "reason"),
    [
        (lambda data: data[::-1], True, "its sha256 is"),
        (lambda data: data[:-1], True, "bytes, not"),
        (lambda _: b"Sign in to go on, or try later" * 999, False, "it gives another file"),
    ],
)
def test_another_file_is_not_kept(server, entry, data, wrong, is_known, reason):
    addresses = server.put("/wrong", wrong(data)), server.put("/good", data)
    entry(source_of(data, *addresses) if is_known else unknown_source(*addresses))
    ((_, why),) = failed_addresses(fetch())
    assert reason in why
    assert is_imported_from(data)


def test_a_dead_host_is_given_up_for_all_models(entry, data, monkeypatch):
    with socket.socket() as closed:
        closed.bind(("127.0.0.1", 0))
        dead = [f"http://127.0.0.1:{closed.getsockname()[1]}/{name}" for name in "ab"]
    first = entry(source_of(data, *dead))
    monkeypatch.setattr(store, "entries", lambda: (first, replace(first, name="vgg16")))
    events = []
    with pytest.raises(ModelError, match="cannot be downloaded"):
        events.extend(fetching(plan_fetch([NAME, "vgg16"])))
    assert [(url, why[:14]) for url, why in failed_addresses(events)] == [
        (dead[0], "nobody answers")
    ]


def test_a_socks_proxy_is_asked(server, entry, data, monkeypatch, request):
    for name in ("NO_PROXY", "no_proxy"):
        monkeypatch.delenv(name, raising=False)
    entry(source_of(data, server.put("/a", data)))
    close_session()
    request.addfinalizer(close_session)
    events = []
    with socket.socket() as closed:
        closed.bind(("127.0.0.1", 0))
        monkeypatch.setenv("ALL_PROXY", f"socks5://127.0.0.1:{closed.getsockname()[1]}")
        with pytest.raises(ModelError):
            events.extend(fetching(plan_fetch([NAME])))
    assert failed_addresses(events)[0][1].startswith("nobody answers")


def test_offline_nobody_is_asked(server, entry, data, monkeypatch):
    entry(source_of(data, server.put("/a", data)))
    # The client reads this from HF_HUB_OFFLINE or TRANSFORMERS_OFFLINE when it is imported.
    monkeypatch.setattr("huggingface_hub.constants.HF_HUB_OFFLINE", True)
    with pytest.raises(ModelError, match="the network is switched off"):
        fetch()
    (downloads_folder() / FILE).write_bytes(data)
    fetch()
    assert is_imported_from(data)
    assert server.asked == []


@both
def test_the_token_goes_to_the_hub_alone(put, server, entry, data, monkeypatch):
    monkeypatch.setenv("HF_TOKEN", "made-up")
    entry(source_of(data, address := put(data)))
    fetch()
    assert set(server.logins) == {"Bearer made-up" if "huggingface" in address else None}


@on_hub
def test_a_refused_token_does_not_hide_a_public_file(put, server, entry, data, monkeypatch):
    monkeypatch.setenv("HF_TOKEN", "expired")
    entry(source_of(data, put(data, refusals=[401])))
    assert not failed_addresses(fetch())
    assert server.logins[-1] is None
