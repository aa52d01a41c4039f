"""Only one thread of the server uses Apple's GPU. The CPU stands in for it."""

import threading
from contextlib import closing

import pytest
import torch

from soundini.editing import models
from soundini.editing.models import load_models
from soundini.models import compute
from soundini.web import file_service, objects
from soundini.web.service import EditService

from .conftest import ME, overlay_of, wait


@pytest.mark.long
def test_only_the_queue_asks_for_it(tmp_path, form_for, monkeypatch):
    monkeypatch.setattr(models, "load_models", load_models)  # as if nothing were loaded yet
    threads = set()

    def note(device="auto"):
        if device == "mps":
            threads.add(threading.current_thread().name)

    monkeypatch.setattr(compute, "pick_device", lambda name: note(name) or torch.device("cpu"))
    for module in (file_service, objects):
        monkeypatch.setattr(module, "load_network", note)
    with closing(EditService(tmp_path / "web", models="debug", device="mps")) as service:
        form = form_for(service, end="3")
        assert wait(service, ME, service.submit(ME, form)).state == "done"
        service.load_object_network()
        service._open(service.edit_request(ME, form, tmp_path))  # as plans and previews do
        clicked = form.model_copy(update={"box": None, "object": "0.25,0.25,0.5,0.5@0"})
        overlay_of(service, clicked)
    assert threads == {"soundini edits"}
