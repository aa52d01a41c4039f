"""A Hub that accepts a connection and never answers."""

import pytest
from huggingface_hub import close_session, constants

from hub_factory import CLAP
from soundini.errors import ModelError
from soundini.models.hub import LISTENERS, find_model, plan_downloads

pytestmark = pytest.mark.long


@pytest.mark.parametrize("route", ["revision", "discussions"])
def test_planning_gives_up(server, monkeypatch, request, route):
    request.addfinalizer(close_session)
    monkeypatch.setattr(constants, "HF_HUB_ETAG_TIMEOUT", 1)
    server.silent.add(route)
    with pytest.raises(ModelError, match="timed out"):
        plan_downloads(CLAP)


def test_downloading_asks_only_for_files(server):
    (download,) = plan_downloads(CLAP)
    server.silent |= {"revision", "tree"}
    download.run()
    assert find_model(CLAP, LISTENERS)


def test_a_timeout_of_decades_is_no_error(server, monkeypatch, request):
    request.addfinalizer(close_session)
    monkeypatch.setattr(constants, "HF_HUB_ETAG_TIMEOUT", 1_500_000_000)
    (download,) = plan_downloads(CLAP)
    download.run()
    assert find_model(CLAP, LISTENERS)
