"""A job in the bin is hidden, keeps its files, and comes back whole."""

import time

import pytest

from soundini.web.errors import MissingError
from soundini.web.jobs import FOR_EVER, Keep

from .conftest import ME, SLOW, YOU, running, wait

pytestmark = pytest.mark.long

DAY = 86400.0


def binned(service, form, owner=ME):
    job = wait(service, owner, service.submit(owner, form)).id
    service.queue.put_in_bin(owner, job)
    return job


def test_the_bin_outlasts_a_restart_and_the_tidying_of_files(service_in, short_form):
    service = service_in()
    form = short_form(service)
    first, second = binned(service, form), binned(service, form)
    service.queue.tidy(Keep(files=1), time.time() + 6 * DAY)
    service.close()
    service = service_in()
    assert service.queue.jobs(ME) == []
    assert [job.id for job in service.queue.binned(ME)] == [second, first]
    service.queue.restore(ME, first)
    service.close()
    service = service_in()
    assert [job.id for job in service.queue.jobs(ME)] == [first]
    assert service.result(ME, first).video.is_file()
    assert service.uploads.find(ME, form.video).path.is_file()


def test_a_week_or_its_owner_empties_the_bin(service, short_form):
    mine, yours = (binned(service, short_form(service, x), x) for x in (ME, YOU))
    with pytest.raises(MissingError):
        service.queue.restore(YOU, mine)
    service.queue.empty_bin(ME)
    assert [path.name for path in service.folder.glob("owners/*/jobs/*")] == [yours]
    service.queue.tidy(FOR_EVER, time.time() + 7.1 * DAY)
    assert not list(service.folder.glob("owners/*/jobs/*"))


def test_a_running_job_stops_in_the_bin_and_can_be_resumed(service, form_for):
    job = service.submit(ME, form_for(service, settings=SLOW))
    running(service, ME, job)
    service.queue.put_in_bin(ME, job)
    service.queue.restore(ME, job)
    assert wait(service, ME, job).state == "cancelled"
