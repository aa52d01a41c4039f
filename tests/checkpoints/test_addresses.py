"""Where a file comes from: sources in turn, Drive's form, dead and silent addresses, proxies, offline."""

import socket
import time
from types import SimpleNamespace

import pytest

from soundini.checkpoints.files import random_tensors
from soundini.checkpoints.formats import find_format
from soundini.checkpoints.importing import Imported
from soundini.errors import ModelError
from soundini.models import downloading as download_module
from soundini.models.store import Source, downloads_folder
from weights_mirror import running

from .conftest import FILE, failed_addresses, fetch, is_imported_from, source_of, unknown_source

pytestmark = pytest.mark.usefixtures("own_network")


def test_another_source_serves_where_the_first_fails(server, entry, data, tmp_path):
    import safetensors.torch

    twin = tmp_path / "twin.safetensors"
    safetensors.torch.save_file(
        dict(random_tensors(find_format("lpips_vgg_lins").layout(), 1)), twin
    )
    other = Source("twin.safetensors", (server.put("/twin", twin.read_bytes()),))
    entry(source_of(data, server.url("/nowhere")), other)
    (failure,) = failed_addresses(fetch())
    assert failure == (server.url("/nowhere"), "HTTP 404 Not Found")
    assert is_imported_from(twin.read_bytes())


def test_drives_form_is_filled_in(server, entry, data, monkeypatch):
    monkeypatch.setattr(download_module, "_DRIVE_HOSTS", ("127.0.0.1",))
    entry(unknown_source(server.put("/uc", data, form=True, cuts=[300_000, 0])))
    with pytest.raises(ModelError):
        fetch()
    assert not failed_addresses(fetch())
    assert server.asked[-1] == ("/uc", 300_000)
    assert is_imported_from(data)


def test_a_page_of_drives_without_a_form_is_refused(server, entry, data, monkeypatch):
    monkeypatch.setattr(download_module, "_DRIVE_HOSTS", ("127.0.0.1",))
    entry(unknown_source(server.put("/uc", data, page="typed"), server.put("/good", data)))
    ((_, reason),) = failed_addresses(fetch())
    assert "Google Drive answers with a page" in reason


def test_a_form_of_another_host_is_not_filled_in(server, entry, data):
    entry(unknown_source(server.put("/uc", data, form=True), server.put("/good", data)))
    ((_, reason),) = failed_addresses(fetch())
    assert reason == "it answers with a web page, not the file"


def test_a_dead_address_costs_seconds_once(entry, server, data):
    with socket.socket() as closed:
        closed.bind(("127.0.0.1", 0))
        port = closed.getsockname()[1]
    dead = [f"http://127.0.0.1:{port}/{name}" for name in "ab"]
    entry(source_of(data, *dead, server.put("/good", data)))
    failures = failed_addresses(fetch())
    assert [url for url, _ in failures] == dead
    assert "nobody answers" in failures[0][1]
    assert failures[1][1] == f"nobody answered at 127.0.0.1:{port} before"


def test_a_silent_address_is_given_up(entry, server, data, monkeypatch):
    monkeypatch.setattr(download_module, "_READ_TIMEOUT", 0.2)
    with socket.create_server(("127.0.0.1", 0)) as silent:  # takes the call, and says nothing
        address = f"http://127.0.0.1:{silent.getsockname()[1]}/a"
        entry(source_of(data, address, server.put("/good", data)))
        ((url, _),) = failed_addresses(fetch())
    assert url == address


def test_proxies_of_the_environment_are_used(server, entry, data, monkeypatch):
    server.put("/a", data)
    monkeypatch.setenv("HTTP_PROXY", server.url(""))
    monkeypatch.setenv("NO_PROXY", "")
    entry(source_of(data, "http://weights.invalid/a"))
    fetch()
    assert server.asked == [("/a", None)]


def test_the_hubs_address_follows_the_environment(server, entry, data, monkeypatch):
    server.put("/mirror/some/model/resolve/main/a", data)
    monkeypatch.setenv("HF_ENDPOINT", server.url("/mirror/"))
    entry(source_of(data, "https://huggingface.co/some/model/resolve/main/a"))
    fetch()
    assert server.asked == [("/mirror/some/model/resolve/main/a", None)]


def test_offline_nobody_is_asked(server, entry, data, monkeypatch):
    entry(source_of(data, server.put("/a", data)))
    with pytest.raises(ModelError) as caught:
        fetch(offline=True)
    message = str(caught.value)
    assert server.url("/a") in message
    assert str(downloads_folder()) in message
    assert "\n" not in message
    monkeypatch.setenv("HF_HUB_OFFLINE", "1")
    with pytest.raises(ModelError, match="the network is switched off"):
        fetch()
    # what the message advises
    (downloads_folder() / FILE).write_bytes(data)
    assert isinstance(fetch(offline=True)[-1], Imported)
    assert not server.asked


def test_the_token_goes_to_the_hub_alone(server, entry, data, monkeypatch):
    monkeypatch.setenv("HF_ENDPOINT", server.url(""))
    monkeypatch.setenv("HF_TOKEN", "made-up")
    with running() as other:
        server.put("/a", data, refusals=[(302, {"Location": other.put("/stored", data)})])
        entry(source_of(data, other.url("/nowhere"), "https://huggingface.co/a"))
        fetch()
    assert server.logins == ["Bearer made-up"]
    assert other.logins == [None, None]


def test_a_refused_token_does_not_hide_a_public_file(server, entry, data, monkeypatch):
    monkeypatch.setenv("HF_ENDPOINT", server.url(""))
    server.put("/a", data, refusals=[(401, {})])
    entry(source_of(data, "https://huggingface.co/a"))
    monkeypatch.setenv("HF_TOKEN", "two\nlines")
    with pytest.raises(ModelError, match="HF_TOKEN has characters that no token has"):
        fetch()
    monkeypatch.setenv("HF_TOKEN", "expired")
    assert not failed_addresses(fetch())
    assert server.logins == ["Bearer expired", None]


@pytest.mark.parametrize(
    ("refusals", "waits", "gives_up"),
    [
        ([(429, {"Retry-After": "7"}), (503, {"Retry-After": "2"})], [7, 2], False),
        ([(429, {"RateLimit": '"resolvers";r=0;t=42'}), (429, {})], [42, 10], False),
        ([(503, {"Retry-After": "Sun, 06 Nov 1994 08:49:37 GMT"})], [0], False),
        ([(429, {"Retry-After": "3600"})], [], True),
        ([(429, {"Retry-After": "1"})] * 4, [1, 1, 1], True),
    ],
)
def test_a_busy_server_is_waited_for(server, entry, data, monkeypatch, refusals, waits, gives_up):
    slept = []
    monkeypatch.setattr(
        download_module, "time", SimpleNamespace(sleep=slept.append, time=time.time)
    )
    entry(source_of(data, server.put("/a", data, refusals=[*refusals]), server.put("/b", data)))
    assert len(failed_addresses(fetch())) == len(waits) + gives_up
    assert slept == [1] * sum(waits)
    assert server.asked[-1][0] == ("/b" if gives_up else "/a")


def test_a_silent_host_behind_a_redirect_is_named(server, entry, data):
    with socket.socket() as closed:
        closed.bind(("127.0.0.1", 0))
        host = f"127.0.0.1:{closed.getsockname()[1]}"
    moved = server.put("/a", data, refusals=[(302, {"Location": f"http://{host}/a"})])
    entry(source_of(data, moved, server.put("/good", data)))
    ((_, reason),) = failed_addresses(fetch())
    assert reason.startswith(f"nobody answers at {host} (")


@pytest.mark.parametrize("hosts", ["fd00::/8", "[::1]"])
def test_unreadable_exceptions_from_the_proxy_are_refused(server, entry, data, monkeypatch, hosts):
    for name in ("NO_PROXY", "no_proxy"):
        monkeypatch.setenv(name, hosts)
    entry(source_of(data, server.put("/a", data)))
    with pytest.raises(ModelError, match="NO_PROXY cannot be read"):
        fetch()
