"""The routes of the HTTP API, except the job routes. Each calls the service on behalf of the request's session.

Their docstrings are the API's reference, which ``openapi.json`` and ``docs/http-api.md`` show.
"""

import asyncio
import struct
from contextlib import nullcontext
from functools import partial
from importlib.util import find_spec
from typing import Annotated, Any, Literal

from fastapi import APIRouter, Query, Request, Response
from fastapi.concurrency import run_in_threadpool
from fastapi.responses import FileResponse, StreamingResponse
from starlette.exceptions import HTTPException
from starlette.requests import ClientDisconnect

from soundini.base.installed import is_installing
from soundini.config.migration.records import migrate
from soundini.config.presets import preset_names
from soundini.errors import ConfigError, SoundiniError
from soundini.models.ready import ready_materials, ready_names
from soundini.rendering.drawing.catalog import EffectEntry
from soundini.sound.hearing.pictures import table_pictures
from soundini.web.downloads import ModelDownload
from soundini.web.examples import example_names
from soundini.web.form import EditForm
from soundini.web.job_routes import add_job_routes
from soundini.web.limits import Limits
from soundini.web.replies import (
    Language,
    Owner,
    file_reply,
    image_reply,
    problem_line,
    streamed_reply,
    upload_reply,
)
from soundini.web.service import EditService
from soundini.web.synthetic_sounds import MAX_ONSETS, MAX_SECONDS, Synthesis, add_synthetic_sound
from soundini.web.views import (
    BestStretch,
    ClipView,
    ExampleView,
    FileKind,
    FileView,
    Heard,
    Marks,
    MatteChoice,
    MigratedDraft,
    OverlayProgress,
    OverlayView,
    PassageView,
    PickView,
    PictureView,
    Price,
    Restored,
)
from soundini.web.ways import opening_silence

PREFIX = "/api/v1"
_FRAME = "/files/{file_id}/frames/{index}"

Draft = Annotated[
    bool,
    Query(description="Do not wait until a long part is read and its objects are followed."),
]
Fine = Annotated[bool, Query(description="Take fine mattes, which are slower to come.")]
Problems = Annotated[
    bool,
    Query(description="End with an error that comes late, instead of breaking the connection."),
]
_ERROR_FRAME = 2**32 - 1
"""The frame number under which a stream of frames sends an error."""


def make_router(service: EditService) -> APIRouter:
    """Return the routes of a service."""
    router = APIRouter(prefix=PREFIX)
    _add_file_routes(router, service)
    _add_effect_routes(router, service)
    _add_model_routes(router, service)
    _add_object_routes(router, service)
    _add_example_routes(router, service)
    _add_analysis_routes(router, service)
    _add_overlay_routes(router, service)
    _add_play_routes(router, service)
    add_job_routes(router, service)

    @router.post("/drafts", tags=["settings"])
    def migrate_draft(draft: dict[str, Any]) -> MigratedDraft:
        """Bring a draft that the page stored to today's format. The server keeps nothing of it."""
        try:
            migrated, dropped = migrate("draft", draft, service.models)
        except AttributeError, LookupError, TypeError, ValueError:
            raise ConfigError("this is no draft of the page; start over") from None
        return MigratedDraft(draft=migrated, dropped=dropped)

    @router.get("/presets", tags=["settings"])
    def presets() -> list[str]:
        """List the presets."""
        return preset_names()

    @router.get("/sound-classes", tags=["settings"])
    def sound_classes() -> tuple[str, ...]:
        """List the effects that ``heard_as`` may name. Models that understand texts have none."""
        classes = service.sound_classes
        service.queue.preload()  # the page asks for this after its first paint, so loading the models does not delay it
        return classes

    @router.get("/effects", tags=["settings"])
    def effects() -> list[EffectEntry]:
        """List the effects that can be drawn, with those of other packages."""
        return service.effects

    @router.get("/materials", tags=["settings"])
    def materials(aliases: bool = True) -> list[str]:
        """List the names of the ready materials. With ``aliases=false``, each has only its first name."""
        return ready_names() if aliases else [each.name for each in ready_materials().values()]

    @router.get("/pictures", tags=["settings"])
    def pictures() -> list[PictureView]:
        """List the pictures of the table of sounds, which the paper's method can paint."""
        return [
            PictureView(picture=x.phrase, word=x.word, classes=x.classes, effect=x.row.effect)
            for x in table_pictures()
        ]

    @router.get("/limits", tags=["settings"])
    def limits() -> Limits:
        """Return the limits of this server."""
        return service.limits

    return router


def _add_file_routes(router: APIRouter, service: EditService) -> None:
    @router.post("/files", status_code=201, tags=["files"])
    async def upload(
        request: Request,
        owner: Owner,
        kind: Annotated[FileKind, Query(description="What it is to be.")],
        label: Annotated[str, Query(max_length=1000, description="Your own name for it.")] = "",
    ) -> FileView:
        """Upload a ``video`` (or photograph), ``sound``, ``mask`` or ``recipe``: the body of the request is its bytes."""
        incoming = await run_in_threadpool(service.uploads.begin, owner, kind, label)
        try:
            with incoming:
                incoming.expect(int(request.headers.get("content-length", "0")))
                async for block in request.stream():
                    await run_in_threadpool(incoming.write, block)
                return await run_in_threadpool(incoming.finish)
        except ClientDisconnect:  # nobody reads the answer
            raise HTTPException(400, "the upload was cancelled") from None

    @router.get("/files/{file_id}", tags=["files"])
    def file(owner: Owner, file_id: str) -> FileView:
        """Describe a file."""
        return service.uploads.find(owner, file_id)

    @router.delete("/files/{file_id}", status_code=204, tags=["files"])
    def delete_file(owner: Owner, file_id: str) -> None:
        """Delete a file. Jobs cannot resume without their files."""
        service.uploads.delete(owner, file_id)

    @router.get("/files/{file_id}/content", tags=["files"], response_class=FileResponse)
    def content(owner: Owner, file_id: str, view: bool = False) -> FileResponse:
        """Get a file back, or with ``?view=true`` a copy for any browser: WAV, or H.264 and AAC of up to 800 pixels."""
        if view:
            return upload_reply(service.playable(owner, file_id))
        return upload_reply(service.uploads.find(owner, file_id).path)

    @router.get("/files/{file_id}/times", tags=["files"])
    def times(owner: Owner, file_id: str) -> tuple[float, ...]:
        """List the second at which each frame begins and the last one ends; nothing if they are evenly spaced."""
        return service.uploads.frame_times(owner, file_id)

    @router.get(_FRAME + ".png", tags=["files"], response_class=Response)
    def frame(
        owner: Owner,
        file_id: str,
        index: int,
        side: Annotated[int, Query(ge=16, le=8192, description="Most pixels of a side.")] = 8192,
    ) -> Response:
        """Get a frame of a video as a picture."""
        return image_reply(service.frame(owner, file_id, index, side))

    @router.get(_FRAME + "/parts.png", tags=["files"], response_class=Response)
    def parts(owner: Owner, file_id: str, index: int) -> Response:
        """Return what each pixel of a frame shows, in a small grey picture.

        Its values are 0 sky, 1 ground, 2 water, 3 plants, 4 building, 5 mountain, 6 person, 7 animal, 8 vehicle, 9 other.
        """
        return image_reply(service.parts(owner, file_id, index))

    @router.get(_FRAME + "/thing.png", tags=["files"], response_class=Response)
    def thing(
        owner: Owner,
        file_id: str,
        index: int,
        x: Annotated[float, Query(ge=0, le=1, description="Share of the frame's width.")],
        y: Annotated[float, Query(ge=0, le=1, description="Share of its height.")],
        smaller: Annotated[
            bool, Query(description="Find a smaller object there; all is black if there is none.")
        ] = False,
    ) -> Response:
        """Find the connected object at a point of a frame: a small grey picture, white inside."""
        return image_reply(service.object_mask(owner, file_id, index, x, y, smaller=smaller))

    @router.get("/files/{file_id}/strip.jpg", tags=["files"], response_class=Response)
    def strip(
        owner: Owner,
        file_id: str,
        count: Annotated[int, Query(ge=1, le=64, description="How many.")] = 12,
        height: Annotated[int, Query(ge=16, le=256, description="Pixels of each.")] = 64,
        start: Annotated[float, Query(ge=0, description="Seconds from which they are taken.")] = 0,
        end: Annotated[float | None, Query(gt=0, description="Seconds up to which.")] = None,
    ) -> Response:
        """Get small pictures along a video, side by side in one."""
        return image_reply(service.strip(owner, file_id, count, height, start, end), "JPEG")

    @router.get("/files/{file_id}/form", tags=["files"])
    def restored(owner: Owner, file_id: str) -> Restored:
        """Read the form of a recipe or a downloaded edit. Its files are found among yours by content, or listed as missing."""
        return service.restored(owner, file_id)


def _add_effect_routes(router: APIRouter, service: EditService) -> None:
    @router.get(_FRAME + "/effects/{name}.jpg", tags=["files"], response_class=Response)
    def effect_picture(
        owner: Owner,
        file_id: str,
        index: int,
        name: str,
        setting: Annotated[
            list[str] | None, Query(max_length=20, description="One of its own, as `style=neon`.")
        ] = None,
    ) -> Response:
        """Get a picture of an effect on a frame of a video, at up to 256 pixels."""
        thumbnail = service.effect_picture(owner, file_id, index, name, setting or ())
        return image_reply(thumbnail, "JPEG")

    @router.get(_FRAME + "/materials/{name}.jpg", tags=["files"], response_class=Response)
    def material_picture(owner: Owner, file_id: str, index: int, name: str) -> Response:
        """Get a small picture of a ready material on a frame of a video."""
        return image_reply(service.material_picture(owner, file_id, index, name), "JPEG")

    @router.post("/effects/{name}/sound", tags=["examples"])
    def effect_sound(
        owner: Owner,
        name: str,
        seconds: Annotated[
            int, Query(ge=1, le=MAX_SECONDS, description="Its length; at most 10 without hits.")
        ] = 10,
        hit: Annotated[
            list[float] | None,
            Query(max_length=MAX_ONSETS, description="A second at which it hits."),
        ] = None,
    ) -> FileView:
        """Add a synthetic sound that suits an effect to your files. For a plug-in, the sound is music."""
        synthesis = Synthesis(effect=name, seconds=seconds, hits=tuple(hit or ()))
        return add_synthetic_sound(service.uploads, owner, synthesis)


def _add_model_routes(router: APIRouter, service: EditService) -> None:
    def add_download_routes(path: str, download: ModelDownload, name: str) -> None:
        start = f"Begin to download {name}. Nothing is downloaded unasked."

        @router.post(f"{path}/download", status_code=202, tags=["settings"], description=start)
        def start_download() -> ClipView:
            download.start()
            return download.view()

        @router.delete(f"{path}/download", status_code=204, tags=["settings"])
        def stop_download() -> None:
            """Stop that download."""
            download.cancel()

    @router.get("/clip", tags=["settings"])
    def clip() -> ClipView:
        """Say whether CLIP is installed, which a description needs. Without torch, this is an error that says what to install."""
        return service.clip.view()

    add_download_routes("/clip", service.clip, "CLIP")

    @router.get("/sam", tags=["settings"])
    def sam() -> ClipView:
        """Say whether SAM is installed, which follows objects exactly, and load it if so."""
        service.load_object_network()
        return service.sam.view()

    add_download_routes("/sam", service.sam, "SAM")

    @router.get("/generates", tags=["settings"])
    def generates() -> bool:
        """Say whether this installation has the packages for the paper's method."""
        return is_installing() or all(map(find_spec, ("torch", "open_clip")))

    @router.get("/recommended", tags=["settings"])
    def recommended() -> ClipView:
        """Say whether all models of the paper's method are installed: CLIP, SAM, DINOv2 and DETR."""
        return service.recommended.view()

    add_download_routes("/recommended", service.recommended, "those of them that are missing")


def _add_object_routes(router: APIRouter, service: EditService) -> None:
    one_fine_outline = asyncio.Lock()

    @router.post("/picks", tags=["looking first"])
    def pick(owner: Owner, form: EditForm) -> PickView:
        """Find the object at the last mark of ``object``. With several marks, prefer an object that resembles the first."""
        return PickView(mark=service.pick(owner, form))

    @router.post("/parts", tags=["looking first"], response_class=Response)
    def surfaces(owner: Owner, form: EditForm) -> Response:
        """Show the scene parts of frame ``at`` as an export with a named region would find them, numbered as in ``parts.png``."""
        return image_reply(service.named_parts(owner, form))

    @router.post("/outlines", tags=["looking first"], response_class=Response)
    async def outline(
        request: Request, owner: Owner, form: EditForm, fine: Fine = False
    ) -> Response:
        """Show where the first sound of a form acts in frame ``at``: a small grey picture, white inside.

        An ``object`` needs no sound. Its outline is available at once in marked frames, and in other frames after tracking.
        The outline of a sampled ``whole_frame`` leaves out what stays, and waits until that is followed.
        """
        # Fine outlines take seconds each, and are not made for somebody who has left while waiting.
        async with one_fine_outline if fine else nullcontext():
            if await request.is_disconnected():
                return Response(status_code=204)
            return image_reply(await run_in_threadpool(service.outline, owner, form, fine=fine))

    @router.post("/followings", tags=["looking first"], response_class=StreamingResponse)
    async def follow(
        request: Request, owner: Owner, language: Language, form: EditForm
    ) -> StreamingResponse:
        """Follow the ``object`` of a form, or what stays in its sampled ``whole_frame``, and stream the progress as JSON lines.

        A line has the ``share`` that is done, and the stretches of frames that are ``followed`` and in which it is ``lost``,
        its ``jumps``, and ``notes``. If the object is not found, the last line is that problem. Close the connection to stop;
        what is done is kept, and jobs reuse it.
        """
        return await streamed_reply(
            service.follow(owner, form, language.text),
            lambda progress: f"{progress.model_dump_json()}\n".encode(),
            "application/x-ndjson",
            partial(problem_line, request.scope),
        )


def _add_example_routes(router: APIRouter, service: EditService) -> None:
    @router.get("/examples", tags=["examples"])
    def examples() -> list[ExampleView]:
        """List the examples: installed clips with synthesised sounds."""
        return [ExampleView(name=name) for name in example_names()]

    @router.post("/examples/{name}", tags=["examples"])
    def example(owner: Owner, name: str) -> EditForm:
        """Add the files of an example to your own, and return the form that edits them."""
        return service.examples.add_to(owner, name)

    @router.get("/examples/{name}/picture.jpg", tags=["examples"], response_class=FileResponse)
    def example_picture(name: str) -> FileResponse:
        """Show what the edit of an example looks like."""
        return file_reply(service.examples.render(name, "jpg")[0])

    @router.get("/examples/{name}/{film}.mp4", tags=["examples"], response_class=FileResponse)
    def example_film(name: str, film: Literal["edit", "source"]) -> FileResponse:
        """Play the edit of an example, or its source."""
        edited, source = service.examples.render(name, "mp4")
        return file_reply(edited if film == "edit" else source)


def _add_analysis_routes(router: APIRouter, service: EditService) -> None:
    @router.post("/heard", tags=["looking first"])
    def heard(
        owner: Owner,
        form: EditForm,
        kinds: Annotated[bool, Query(description="Also recognise what it is.")] = True,
    ) -> Heard:
        """Return the waveform, level and kinds of a form's sound, and three ``guesses`` for ``heard_as``."""
        return service.hear(owner, form, kinds=kinds)

    @router.post("/best-stretch", tags=["looking first"])
    def best_stretch(
        owner: Owner,
        form: EditForm,
        seconds: Annotated[float, Query(ge=0.5, le=30, description="Its length.")] = 3,
    ) -> BestStretch:
        """Find the stretch in which the recording of a form is best heard, however the form places it."""
        return BestStretch(begin=service.best_stretch(owner, form, seconds))

    @router.post("/silence", tags=["looking first"])
    def silence(owner: Owner, form: EditForm) -> float:
        """Return the seconds of silence that a job would skip at the start of the form's first sound."""
        return opening_silence(service.resolve(owner, form))

    @router.post("/plan", tags=["looking first"])
    def plan(owner: Owner, form: EditForm, draft: Draft = False) -> list[PassageView]:
        """Say what the paper's method would paint for each passage of the form's first sound, and where.

        A ``draft`` does not look at the video, so its places are the usual ones. The list is empty if the sound is silent in
        the part, or if a ``description`` lacks CLIP.
        """
        return service.plan(owner, form, draft=draft)

    @router.post("/price", tags=["looking first"])
    def price(owner: Owner, form: EditForm) -> Price:
        """Estimate how long an edit of the part would take on this machine."""
        return service.estimate(owner, form)

    @router.post("/regions", tags=["looking first"])
    def regions(owner: Owner, form: EditForm) -> tuple[str, ...]:
        """Name the region that is chosen for a ``description`` in each frame of the part, if none is marked.

        A fire or an explosion that is generated has no region. Get its position from ``POST /api/v1/marks``.
        """
        return service.regions(owner, form)


def _add_overlay_routes(router: APIRouter, service: EditService) -> None:
    @router.post("/overlays", tags=["looking first"])
    def draw(owner: Owner, form: EditForm) -> OverlayView:
        """Draw the mask over the part that a form names."""
        name = service.overlays.draw(service.resolve(owner, form)).stem
        return OverlayView(name=name, url=f"{PREFIX}/overlays/{name}.mp4")

    @router.get("/overlays/progress", tags=["looking first"])
    def progress(owner: Owner) -> OverlayProgress:
        """Return the progress of the overlay that is being drawn."""
        return service.overlays.state(owner).progress

    @router.get("/overlays/progress/{index}.jpg", tags=["looking first"], response_class=Response)
    def drawn(owner: Owner, index: int) -> Response:
        """Return a finished frame of the overlay, by its number in the video. The status is 204 if it is not drawn yet."""
        return image_reply(service.overlays.state(owner).jpeg(index), "JPEG")

    @router.delete("/overlays/progress", status_code=204, tags=["looking first"])
    def stop(owner: Owner) -> None:
        """Stop drawing the overlay. The request that asked for it ends with an error."""
        service.overlays.state(owner).stopped = True

    @router.get("/overlays/{name}.mp4", tags=["looking first"], response_class=FileResponse)
    def overlay(owner: Owner, name: str) -> FileResponse:
        """Play an overlay."""
        return file_reply(service.overlays.find(owner, name))


def _add_play_routes(router: APIRouter, service: EditService) -> None:
    @router.post("/plays", tags=["looking first"], response_class=StreamingResponse)
    async def play(
        request: Request,
        owner: Owner,
        form: EditForm,
        side: Annotated[
            int | None, Query(ge=64, description="Most pixels of a side, if fewer than usual.")
        ] = None,
        step: Annotated[int, Query(ge=1, le=60, description="Draw only every so many frames.")] = 1,
        draft: Draft = False,
        job: Annotated[str, Query(description="Play what this job of the form has finished.")] = "",
        fine: Fine = False,
        problems: Problems = False,
    ) -> StreamingResponse:
        """Draw the frames of an edit for playing, from frame ``at`` on, and stream them in order.

        Each frame is its number in the video and the size of its picture in bytes, both as 32 bits, big-endian, then the
        picture as JPEG. After the last frame of the part, the frames before ``at`` follow. Close the connection to stop drawing.
        With ``fine``, there are no frames if the download would take quick mattes. With ``problems``, an error comes as
        JSON in the place of a picture, under the number 4294967295. Nothing is sampled: drawn effects stand in for the
        paper's method, and ``is_sampled`` of the form's price says so.
        """

        def packed(number: int, content: bytes) -> bytes:
            return struct.pack(">II", number, len(content)) + content

        def packed_error(error: SoundiniError) -> bytes:
            return packed(_ERROR_FRAME, problem_line(request.scope, error))

        return await streamed_reply(
            service.play(owner, form, side, step, draft=draft, job=job, fine=fine),
            lambda frame: packed(*frame),
            "application/octet-stream",
            packed_error if problems else None,
        )

    @router.post("/readings", tags=["looking first"], response_class=StreamingResponse)
    async def read(
        request: Request, owner: Owner, form: EditForm, problems: Problems = False
    ) -> StreamingResponse:
        """Analyse the form's part of the video in advance, and stream the share that is done, one number a line.

        The answer is empty if the part is analysed so quickly that it needs no draft preview. Close the connection to stop. With
        ``problems``, an error is the last line, as JSON.
        """
        return await streamed_reply(
            service.read(owner, form),
            lambda share: f"{share:.3f}\n".encode(),
            "text/plain",
            partial(problem_line, request.scope) if problems else None,
        )

    @router.post("/mattes", tags=["looking first"])
    def mattes(owner: Owner, form: EditForm) -> MatteChoice:
        """Say which mattes the download of an edit takes: ``quick`` or ``fine``, or that their model is ``missing``."""
        return service.choose_mattes(owner, form)

    @router.post("/rough", tags=["looking first"])
    def rough(owner: Owner, form: EditForm) -> bool:
        """Say whether an edit would take fine mattes and their model is missing. That model is downloaded with SAM."""
        return service.choose_mattes(owner, form) == "missing"

    @router.post("/marks", tags=["looking first"])
    def marks(
        owner: Owner,
        form: EditForm,
        sound: Annotated[int, Query(ge=0, description="Number of the sound, from 0.")] = 0,
        handle: Annotated[bool, Query(description="Also find its place in frame `at`.")] = True,
        draft: Draft = False,
    ) -> Marks:
        """Say when the effect of a sound hits and where it stands: what ``times`` and ``place`` change."""
        return service.marks(owner, form, sound, handle=handle, draft=draft)
