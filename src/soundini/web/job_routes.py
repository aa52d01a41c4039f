"""The routes of jobs: their states, their events, their results, and the bin, which holds deleted jobs for a week.

Their docstrings are the API's reference, which ``openapi.json`` and ``docs/http-api.md`` show.
"""

import asyncio
from collections import Counter
from collections.abc import AsyncIterator
from typing import Annotated

from fastapi import APIRouter, Header, Query, Response
from fastapi.responses import FileResponse, StreamingResponse

from soundini.web.browser_copies import playable_result
from soundini.web.errors import BusyError, MissingError
from soundini.web.exported import recipe_box
from soundini.web.form import EditForm
from soundini.web.replies import (
    UNBUFFERED,
    Language,
    Owner,
    download_headers,
    download_name,
    file_reply,
    image_reply,
    video_download_reply,
)
from soundini.web.service import EditService
from soundini.web.views import JobView, Naming

_POLL_SECONDS = 0.1
"""Seconds between two checks for new events."""
_KEEP_ALIVE_SECONDS = 15.0
"""Seconds without an event after which a stream sends a comment, so that no proxy closes it."""


def add_job_routes(router: APIRouter, service: EditService) -> None:
    _add_state_routes(router, service)
    _add_result_routes(router, service)
    _add_events_route(router, service)


def _add_state_routes(router: APIRouter, service: EditService) -> None:
    @router.post("/jobs", status_code=201, tags=["jobs"])
    def submit(
        owner: Owner,
        language: Language,
        form: EditForm,
        placed: Annotated[
            bool, Query(description="Keep the silence with which recordings open.")
        ] = False,
    ) -> JobView[str]:
        """Submit an edit. A sound gets the paper's method, unless the form names a preset, an effect, a material or a method."""
        return language.job(service.queue.job(owner, service.submit(owner, form, is_placed=placed)))

    @router.get("/jobs", tags=["jobs"])
    def jobs(owner: Owner, language: Language) -> list[JobView[str]]:
        """List your jobs, the newest first."""
        return [language.job(job) for job in service.queue.jobs(owner)]

    @router.get("/jobs/{job_id}", tags=["jobs"])
    def job(owner: Owner, language: Language, job_id: str) -> JobView[str]:
        """Return the state of a job."""
        return language.job(service.queue.job(owner, job_id))

    @router.get("/jobs/{job_id}/form", tags=["jobs"])
    def form(owner: Owner, job_id: str) -> EditForm:
        """Return the form of a job."""
        return service.queue.form(owner, job_id)

    @router.patch("/jobs/{job_id}", tags=["jobs"])
    def rename(owner: Owner, language: Language, job_id: str, naming: Naming) -> JobView[str]:
        """Rename a job."""
        service.queue.rename(owner, job_id, naming.label)
        return language.job(service.queue.job(owner, job_id))

    @router.post("/jobs/{job_id}/cancel", tags=["jobs"])
    def cancel(owner: Owner, language: Language, job_id: str) -> JobView[str]:
        """Stop a job within a step. It can be resumed."""
        service.queue.cancel(owner, job_id)
        return language.job(service.queue.job(owner, job_id))

    @router.post("/jobs/{job_id}/resume", tags=["jobs"])
    def resume(owner: Owner, language: Language, job_id: str) -> JobView[str]:
        """Resume a job that was cancelled, interrupted or failed."""
        service.queue.resume(owner, job_id)
        return language.job(service.queue.job(owner, job_id))

    @router.delete("/jobs/{job_id}", status_code=204, tags=["jobs"])
    def delete(owner: Owner, job_id: str) -> None:
        """Delete a job and its results for good."""
        service.queue.delete(owner, job_id)

    @router.post("/jobs/{job_id}/bin", status_code=204, tags=["jobs"])
    def put_in_bin(owner: Owner, job_id: str) -> None:
        """Stop a job and put it in the bin, from which it can be restored for a week."""
        service.queue.put_in_bin(owner, job_id)

    @router.get("/bin", tags=["jobs"])
    def binned(owner: Owner, language: Language) -> list[JobView[str]]:
        """List the jobs in your bin, the last to be put there first."""
        return [language.job(job) for job in service.queue.binned(owner)]

    @router.post("/bin/{job_id}/restore", tags=["jobs"])
    def restore(owner: Owner, language: Language, job_id: str) -> JobView[str]:
        """Take a job out of the bin."""
        service.queue.restore(owner, job_id)
        return language.job(service.queue.job(owner, job_id))

    @router.delete("/bin", status_code=204, tags=["jobs"])
    def empty_bin(owner: Owner) -> None:
        """Delete the jobs in your bin for good."""
        service.queue.empty_bin(owner)


def _add_result_routes(router: APIRouter, service: EditService) -> None:
    def file_name(owner: str, job_id: str) -> str:
        return download_name(service.queue.job(owner, job_id).label)

    @router.get("/jobs/{job_id}/preview.png", tags=["results"], response_class=Response)
    def preview(owner: Owner, job_id: str) -> Response:
        """Show the window that is being sampled, or the frame drawn last. The status is 204 if there is none."""
        return image_reply(service.queue.find(owner, job_id).preview)

    @router.get("/jobs/{job_id}/video", tags=["results"], response_class=FileResponse)
    def video(owner: Owner, job_id: str, download: bool = False, view: bool = False) -> Response:
        """Get the edited video. ``?download=true`` embeds the recipe, and ``?view=true`` suits browsers."""
        path, name = service.result(owner, job_id).video, file_name(owner, job_id)
        if download and not view:
            box = recipe_box(service.recipe(owner, job_id, with_names=False))
            return video_download_reply(path, box, name)
        return file_reply(playable_result(path) if view else path, name)

    @router.get("/jobs/{job_id}/source", tags=["results"], response_class=FileResponse)
    def source(owner: Owner, job_id: str, view: bool = False) -> FileResponse:
        """Get the same part of the source."""
        path = service.result(owner, job_id).source
        return file_reply(playable_result(path) if view else path)

    @router.get("/jobs/{job_id}/layer", tags=["results"], response_class=FileResponse)
    def layer(owner: Owner, job_id: str) -> Response:
        """Get the effect alone, on a transparent background, if the form asked for it."""
        return file_reply(service.layer(owner, job_id), file_name(owner, job_id), "attachment")

    @router.get("/jobs/{job_id}/recipe", tags=["results"], response_class=Response)
    def recipe(owner: Owner, job_id: str) -> Response:
        """Get the recipe that repeats the edit, with its ``carried_masks`` and the ``syntheses`` of synthetic sounds."""
        headers = download_headers(f"{file_name(owner, job_id)}.recipe.json")
        return Response(service.recipe(owner, job_id), 200, headers, "application/json")

    @router.get("/jobs/{job_id}/frame.png", tags=["results"], response_class=Response)
    def frame(
        owner: Owner, job_id: str, index: Annotated[int | None, Query(ge=0)] = None
    ) -> Response:
        """Get a frame of the edited video, by default the middle one."""
        return image_reply(service.thumbnail(owner, job_id, index=index))

    @router.get("/jobs/{job_id}/thumbnail.jpg", tags=["results"], response_class=Response)
    def thumbnail(
        owner: Owner,
        job_id: str,
        height: Annotated[int, Query(ge=16, le=512, description="Its pixels.")] = 120,
    ) -> Response:
        """Get a small picture of the middle of the edited video, or of its first ``during``."""
        return image_reply(service.thumbnail(owner, job_id, height), "JPEG")


def _add_events_route(router: APIRouter, service: EditService) -> None:
    open_streams: Counter[str] = Counter()

    @router.get("/jobs/{job_id}/events", tags=["jobs"], response_class=StreamingResponse)
    async def events(
        owner: Owner,
        language: Language,
        job_id: str,
        after: Annotated[int, Query(ge=0, description="Number of the last event you know.")] = 0,
        last_event_id: Annotated[int | None, Header(ge=0)] = None,
    ) -> StreamingResponse:
        """Stream the events of a job until it ends. Each contains the whole job."""
        service.queue.job(owner, job_id)
        if open_streams[owner] >= service.limits.watchers:
            raise BusyError(
                "you watch {count} jobs already; close a stream", count=open_streams[owner]
            )

        async def stream(last_sent: int) -> AsyncIterator[str]:
            idle_seconds = 0.0
            open_streams[owner] += 1
            try:
                while True:
                    news, has_ended = service.queue.news(owner, job_id, last_sent)
                    for last_sent, job in news:
                        content = language.job(job).model_dump_json()
                        yield f"id: {last_sent}\nevent: job\ndata: {content}\n\n"
                    if has_ended:
                        return
                    idle_seconds = 0.0 if news else idle_seconds + _POLL_SECONDS
                    if idle_seconds >= _KEEP_ALIVE_SECONDS:
                        idle_seconds = 0.0
                        yield ": still here\n\n"
                    await asyncio.sleep(_POLL_SECONDS)
            except MissingError:  # deleted meanwhile
                return
            finally:
                open_streams[owner] -= 1

        lines = stream(after if last_event_id is None else last_event_id)
        return StreamingResponse(lines, media_type="text/event-stream", headers=UNBUFFERED)
