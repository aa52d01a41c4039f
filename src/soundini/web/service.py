"""The service behind the HTTP API. It previews forms, estimates their time, and runs them as jobs.

A *form* describes an edit by the ids of uploaded files, and its *part* is the range of frames to edit. To *play* an edit is to
draw its live preview. A *draft* preview does not wait for scene analysis or tracking. *The paper's method* is diffusion.
"""

import os
import threading
import time
from collections import deque
from collections.abc import Callable, Generator, Iterator
from contextlib import closing, contextmanager, suppress
from dataclasses import asdict, replace
from functools import cached_property, partial
from pathlib import Path

import numpy as np

from soundini.base.files import home_folder
from soundini.base.generators import finish, map_events
from soundini.config.presets import PIPELINE
from soundini.editing.edit import FileEdit
from soundini.editing.inputs import Reading, reading_edit
from soundini.editing.masks.world import world_masks
from soundini.editing.models import ModelCache, load_listener
from soundini.editing.overview import Overview
from soundini.editing.request import mattes
from soundini.editing.request.edit import EditRequest, is_sampled, preset_for
from soundini.editing.request.unread import refuse_unused_settings
from soundini.effects.registry import all_effects, find_effect
from soundini.errors import ConfigError, Message, ModelError, SoundiniError, UnheardError
from soundini.events import EditDone, FileDone, MaskMade
from soundini.models.config import EMBEDDED
from soundini.models.pack import Pack, embedded_pack
from soundini.models.ready import find_ready
from soundini.models.store import CLIP, OBJECTS, RECOMMENDED
from soundini.sound.hearing.ear import Ear
from soundini.sound.hearing.listener import Listener
from soundini.sound.hearing.table import read_table
from soundini.sound.track.deciding import meanings
from soundini.sound.track.names import labelled_shares
from soundini.web.browser_copies import PREVIEW_SIDE
from soundini.web.downloads import ModelDownload, refuse_while_installing, require_paper
from soundini.web.edit_requests import frames_in_scope, job_label
from soundini.web.errors import blaming, hiding_paths, without_paths
from soundini.web.estimates import Estimator
from soundini.web.examples import Examples
from soundini.web.file_service import PARSED_SIDE
from soundini.web.form import EXAMPLE, EditForm, refuse_incomplete
from soundini.web.frame_player import FramePlayer, Preview, delete_old_previews, play_result
from soundini.web.job_runner import run_job
from soundini.web.jobs import FOR_EVER, JobQueue, Keep
from soundini.web.limits import Limits
from soundini.web.live_job import JobEvent, LiveJob
from soundini.web.lru_cache import LruCache
from soundini.web.materials import Materials, find_material
from soundini.web.objects import Objects, Trace
from soundini.web.overlays import Overlays
from soundini.web.preview_footage import is_slow_to_analyse
from soundini.web.resolved_form import ResolvedForm
from soundini.web.result_service import ResultService
from soundini.web.sound_analysis import analyse_sound, best_stretch
from soundini.web.stored_samples import has_samples, write_sample_list
from soundini.web.uploads import ID, Uploads, lock_folder, owner_folder
from soundini.web.views import Following, Heard, Marks, MatteChoice, PassageView, Price
from soundini.web.ways import as_preview, with_way, without_silence

_KEPT_WORLDS = 4
"""Number of prepared worlds that are kept for their outlines."""
_AWAITS_MODELS = Message("what stays in the world is shown once the models are downloaded")


class EditService(ResultService):
    """Edits videos for visitors, one at a time, in the thread of its ``queue``. Visitors see only their own files and jobs.

    Every method but :meth:`close` may be called from any thread. ``owner`` names a visitor's folder, see
    :func:`soundini.web.guard.key_of`. An unknown id and an id of somebody else raise the same error.

    Args:
        folder: for all files of the server. It is created if needed. By default ``web`` in soundini's home.
        models: the model pack for all edits without a description. By default the form decides.
        prior: the diffusion model for the paper's method with ``paper-small``. Visitors cannot choose it.
        device: the device on which all jobs sample and track objects, as ``compute.device``.
    """

    def __init__(
        self,
        folder: Path | None = None,
        limits: Limits | None = None,
        models: str | None = None,
        keep: Keep = FOR_EVER,
        device: str = "auto",
        prior: str = "",
    ) -> None:
        folder = (folder or home_folder() / "web").absolute()
        self.limits = limits = limits or Limits()
        self.prior = prior
        self._chosen_models = models
        self._queue_device = device
        self._folder_lock = lock_folder(folder)
        try:
            uploads = Uploads(folder, limits, lambda: self.queue.files_in_use())
            super().__init__(uploads, models or EMBEDDED, device)
            self.clip, self.sam, self.recommended = (
                ModelDownload(name, limits, self._loading) for name in (CLIP, OBJECTS, RECOMMENDED)
            )
            self.examples = Examples(uploads, self.play)
            self.overlays = Overlays(folder, models)
            self._listening = threading.Lock()
            self._estimator = Estimator(self.models, has_own_prior=bool(prior))
            self._packs = ModelCache()
            self._objects = Objects(PREVIEW_SIDE, self.models, self.device)
            self._worlds = LruCache[FileEdit](_KEPT_WORLDS)
            self._player = FramePlayer(self._open, self.models, self._estimator.learn_from_preview)
            # Fine mattes have a player of their own, so that no change waits for the large parser.
            self._fine_player = FramePlayer(self._open, self.models, mattes="fine")
            self.queue = JobQueue(folder, limits, keep, self.models, self._preload, self._run)
        except BaseException:
            self._folder_lock.release()
            raise

    def close(self) -> None:
        """Stop the running edit after its current step. It can be resumed after a restart."""
        for download in (self.clip, self.sam, self.recommended):
            download.cancel()
        self.queue.close()
        self._folder_lock.release()

    def resolve(self, owner: str, form: EditForm) -> ResolvedForm:
        server = self.uploads, self.limits, self.models, self.prior, self.device
        return ResolvedForm(form, owner, *server)

    def _resolve_as_job(self, owner: str, form: EditForm) -> ResolvedForm:
        """Resolve a form after choosing between drawing and diffusion, as :meth:`submit` would."""
        return self.resolve(owner, with_way(form, self._chosen_models)[0])

    def edit_request(self, owner: str, form: EditForm, folder: Path) -> EditRequest:
        return self.resolve(owner, form).request(folder)

    # Estimates and analysis of a form

    def estimate(self, owner: str, form: EditForm) -> Price:
        """Estimate how long an edit takes. The form needs no mask."""
        edit = self._resolve_as_job(owner, form).with_end()
        begin, end = edit.span
        is_stored = has_samples(self.queue, owner, edit.form)
        samples = edit.form.is_generated or is_sampled(edit.recipe, self.models)
        return Price(
            frames=edit.frame_count,
            part_seconds=end - begin,
            seconds=self._estimator.estimate(
                edit, sum(self._untracked(edit)), has_samples=is_stored
            ),
            is_sampled=samples and not form.is_described,
            is_stored=is_stored,
        )

    @cached_property
    def _listener(self) -> Listener | None:
        """A separate sound classifier, so that analysing a sound does not wait for a running edit."""
        with self._loading:
            return load_listener(self.models)

    def hear(self, owner: str, form: EditForm, *, kinds: bool = True) -> Heard:
        """Analyse the first sound along the part, and with ``kinds`` also classify it. The form needs no mask."""
        refuse_incomplete(form.as_drawn(effect=""))
        edit = self._resolve_as_job(owner, form).with_end()
        with self._listening:
            return analyse_sound(edit, self._listener if kinds else None)

    def best_stretch(self, owner: str, form: EditForm, seconds: float) -> float:
        """Return the start, in seconds, of the best excerpt of length ``seconds`` in a form's recording."""
        refuse_incomplete(form.as_drawn(effect=""))
        sound = self.resolve(owner, form).sound_file
        with self._listening, blaming("sound"), hiding_paths({sound.path: sound.label}):
            return best_stretch(self._listener, sound.path, seconds)

    def plan(self, owner: str, form: EditForm, *, draft: bool = False) -> list[PassageView]:
        """Describe what the paper's method would paint for a form's first sound, even if the form asks for another method.

        Args:
            draft: whether to skip the scene analysis.
        """
        edit = self.resolve(owner, form).with_end()
        edit = edit.with_form(edit.form.per_sound[0])
        edit = edit.with_fields(generate=True, preset=PIPELINE, description=form.description or "")
        refuse_incomplete(edit.form)
        edit.check_masks()
        if form.description and not self.clip.is_ready():
            return []
        with (
            self.uploads.scratch_folder() as scratch,
            hiding_paths(edit.labels),
            suppress(UnheardError),
        ):
            request, scene_parts = edit.request(scratch), ()
            footage = None if draft else self._player.footage(*edit.part)
            if not draft and request.mask.has_region and not form.object:
                drawn = edit.form.as_drawn(effect=next(iter(all_effects())), add=(), keep=())
                with self._preview(owner, drawn, draft=True, is_shown=False) as preview:
                    scene_parts = self._player.parts_under_region(preview)
            pack = self._open(request) if form.description else embedded_pack()
            passages = Overview.of(request).plan(pack, footage, scene_parts)
            return [PassageView.model_validate(asdict(passage)) for passage in passages]
        return []

    def regions(self, owner: str, form: EditForm) -> tuple[str, ...]:
        """Name the region chosen for a description in each frame of the part. A fire is placed at a point, and has no region."""
        edit = self._resolve_as_job(owner, form)
        with self._overview(edit) as (overview, pack):
            stands_at_a_point = edit.form.generate and overview.name_effect(pack)
            return () if stands_at_a_point else overview.regions(pack)

    @contextmanager
    def _overview(self, edit: ResolvedForm) -> Iterator[tuple[Overview, Pack]]:
        refuse_incomplete(edit.form)
        self._materials(edit)
        with hiding_paths(edit.labels):
            request = edit.request_without_masks()
            yield Overview.of(request), self._open(request)

    # Objects and regions

    def pick(self, owner: str, form: EditForm) -> str | None:
        """Turn the last click of ``form.object`` into a mark of the object there, or return None if there is none."""
        edit = self.resolve(owner, form)
        with hiding_paths(edit.labels), blaming("object"):
            self.load_object_network()
            return self._objects.mark_for(edit.part[0], form.object or "")

    def follow(
        self, owner: str, form: EditForm, phrase: Callable[[Message], str] = str
    ) -> Generator[Following]:
        """Track the object of a form, which needs no sound, or the cast of its world, and yield the progress."""
        edit = self._resolve_as_job(owner, form) if form.whole_frame else self.resolve(owner, form)
        if not edit.form.may_be_world:
            with hiding_paths(edit.labels), blaming("object"):
                yield from self._follow(self._trace(edit, form.object))
        elif not self.clip.is_ready():
            yield Following(share=1, notes=(phrase(_AWAITS_MODELS),))
        else:
            world = yield from map_events(self._preparing_world(edit), _progress_of)
            self._worlds.put(_world_key(edit), world)
            frames = world.frames[0], world.frames[-1] + 1
            yield Following(share=1, followed=(frames,), notes=tuple(map(phrase, world.notes)))

    def _preparing_world(self, edit: ResolvedForm) -> Generator[MaskMade, None, FileEdit]:
        """Plan a form as its job will. So the cast is the same, and the job finds its mattes in the store."""
        refuse_incomplete(edit.form)
        edit.check_masks()
        self._materials(edit)
        with self.uploads.scratch_folder() as scratch:
            labels = edit.labels | {scratch: "", self.folder: ""}
            with hiding_paths(labels):
                request = edit.request(scratch)
                load, small = partial(self._open, request), Reading(side=PREVIEW_SIDE)
                world = yield from self._objects.in_turn(reading_edit(request, load, small))
        return replace(world, notes=tuple(without_paths(x, labels) for x in world.notes))

    def _outline_world(self, edit: ResolvedForm) -> np.ndarray:
        preparing = self._preparing_world(edit)
        world = self._worlds.get_or_make(_world_key(edit), partial(finish, preparing))
        shown = max(world.passes, key=lambda each: edit.form.at in each.footage.frames)
        region, footage = shown.region, shown.footage
        at = frames_in_scope(edit.form.model_copy(update={"scope": "frame"}), footage.frames).start
        row = at - footage.frames.start
        with hiding_paths(edit.labels):
            (frame,) = world.cut([at - world.frames[0]], neighbours=False).sources()
            return next(world_masks(region, footage, [frame.rgb], row))

    def _follow(self, trace: Trace) -> Iterator[Following]:
        if not trace.is_done:
            yield trace.progress(0.0)
        for _ in self._player.analyse(trace.info, trace.key):
            yield trace.progress(1.0 if trace.is_done else 0.0)
        footage = self._player.footage(trace.info, trace.key)
        assert footage is not None
        yield from self._objects.follow(trace, footage)

    def _trace(self, edit: ResolvedForm, marks: str | None) -> Trace:
        with blaming("object"):
            if marks is None:
                raise ConfigError("click the object that is to be followed first")
            self.load_object_network()
            return self._objects.trace(*edit.part, marks)

    def _untracked(self, edit: ResolvedForm) -> list[int]:
        """Count for each sound its objects that are still to be tracked."""
        return [
            sum(not self._objects.is_followed(edit.part[1], marks) for marks in single.objects)
            for single in edit.form.per_sound
        ]

    def outline(self, owner: str, form: EditForm, *, fine: bool = False) -> np.ndarray:
        """Return the mask of the first sound in frame ``form.at``, ``uint8 [H, W]``, without waiting for an object."""
        if not (form.sound or form.effect or form.description):
            edit = self.resolve(owner, form)
            with hiding_paths(edit.labels):
                matte = self._trace(edit, form.object).matte(form.at)
        elif (edit := self._resolve_as_job(owner, form)).form.may_be_world:
            matte = self._outline_world(edit)
        else:
            with self._preview(
                owner, edit.form.per_sound[0], draft=True, is_shown=False
            ) as preview:
                matte = (self._fine_player if fine else self._player).region(preview)
        return np.rint(255.0 * matte).astype(np.uint8)

    def named_parts(self, owner: str, form: EditForm) -> np.ndarray:
        """Segment frame ``form.at`` into scene parts, with the same mattes as an export with a named region."""
        edit = self.resolve(owner, form)
        is_fine = mattes.chosen_mattes(edit.recipe.mattes, True, []) == "fine"
        frame = self.frame(owner, form.video, form.at, PARSED_SIDE)
        with hiding_paths(edit.labels):
            return (self._fine_player if is_fine else self._player).parts(
                *edit.part, form.at, frame
            )

    # The live preview

    def read(self, owner: str, form: EditForm) -> Generator[float]:
        """Analyse the part in advance if that is slow, so that its previews start at once. Yield the fraction done."""
        edit = self.resolve(owner, form)
        if is_slow_to_analyse(edit.facts, edit.frame_count):
            with hiding_paths(edit.labels):
                yield from self._player.analyse(*edit.part)
                yield from self._player.cache_small_frames(*edit.part)

    def play(
        self,
        owner: str,
        form: EditForm,
        side: int | None = None,
        step: int = 1,
        *,
        draft: bool = False,
        job: str = "",
        fine: bool = False,
    ) -> Generator[tuple[int, bytes]]:
        """Yield the frames of the live preview, see :meth:`FramePlayer.play`. A part in which the sound is silent has none.

        Args:
            job: overrides ``form.film``. If that job is still running, its finished frames from ``form.at`` on are played.
            fine: use fine mattes. There are no frames if the export would not use them.
        """
        side = min(side or PREVIEW_SIDE, PREVIEW_SIDE)
        if ID.fullmatch(job) and (finished := [*self.queue.find(owner, job).finished_frames]):
            yield from ((frame.number, frame.jpeg) for frame in finished if frame.number >= form.at)
            return
        if film := self._film(owner, job or form.film):
            is_cut = form.video and (form.start or form.end)
            bounds = self.resolve(owner, form).part[1][1:] if is_cut else (0, None)
            yield from play_result(*film, slice(*bounds), form.at, side, step)
            return
        with self._preview(owner, form, draft=draft) as preview, suppress(UnheardError):
            if fine and not (mattes.has_large_parser() and self._player.wants_fine_mattes(preview)):
                return
            name = preview.cache_name(side, is_fine=fine)
            folder = owner_folder(self.folder, owner) / "plays" / name
            if not folder.exists():
                self.uploads.refuse_if_full()
                folder.mkdir(parents=True, exist_ok=True)
            os.utime(folder)
            delete_old_previews(folder.parent)
            yield from (self._fine_player if fine else self._player).play(
                preview, folder, side, step
            )

    def choose_mattes(self, owner: str, form: EditForm) -> MatteChoice:
        """Say which mattes the export of a form would use."""
        form = self._resolve_as_job(owner, form).form
        # Playing the form reports what is wrong with it.
        with (
            suppress(SoundiniError),
            self._preview(owner, form, draft=True, is_shown=False) as preview,
        ):
            if self._player.wants_fine_mattes(preview):
                return "fine" if mattes.has_large_parser() else "missing"
        return "quick"

    def marks(
        self,
        owner: str,
        form: EditForm,
        sound: int = 0,
        *,
        handle: bool = True,
        draft: bool = False,
    ) -> Marks:
        """Return the onsets of one sound's effect, and with ``handle`` its position in frame ``form.at``."""
        if sound >= len(form.per_sound):
            raise ConfigError("this edit has no sound {number}; count them from 0", number=sound)
        form = self._resolve_as_job(owner, form).form
        is_generated, single = form.is_generated, form.per_sound[sound]
        if single.generate:  # a sampled fire has the same position as a drawn one
            if not self.clip.is_ready():  # the example plays without CLIP
                return Marks()
            with self._overview(self.resolve(owner, single)) as (overview, pack):
                if not (effect := overview.name_effect(pack)):
                    return Marks()
            form, sound = single.as_drawn(effect=effect), 0
        with self._preview(owner, form, draft=draft) as preview, suppress(UnheardError):
            handle = handle and not (is_generated and preview.is_draft)  # may still move
            marks = self._player.marks(preview, sound, with_handle=handle)
            if marks.handle and not preview.is_draft:  # fine mattes can choose another position
                wants_fine = is_generated or self._player.wants_fine_mattes(preview)
                if mattes.chosen_mattes(preview.request.recipe.mattes, wants_fine, []) == "fine":
                    return self._fine_player.marks(preview, sound, with_handle=True)
            return marks
        return Marks()

    @contextmanager
    def _preview(
        self, owner: str, form: EditForm, *, draft: bool, is_shown: bool = True
    ) -> Iterator[Preview]:
        """Check a form and prepare its preview. If its frames are not shown, a description needs no material yet."""
        edit = self.resolve(owner, as_preview(form, self._chosen_models))
        edit = edit.with_fields(scope="all", layer=None)
        refuse_incomplete(edit.form)
        edit.check_masks()
        materials = self._materials(edit, are_required=is_shown)
        if draft and (waiting := [n for n, count in enumerate(self._untracked(edit)) if count]):
            edit = edit.with_form(edit.form.without_corrections([0, *waiting]))
        form = edit.form
        is_draft = (
            draft and form.has_fixed_masks and is_slow_to_analyse(edit.facts, edit.frame_count)
        )
        with (
            self.uploads.scratch_folder() as scratch,
            hiding_paths(edit.labels | {scratch: "", self.folder: ""}),
        ):
            request = edit.request(scratch)
            is_draft = is_draft and not self._player.is_analysed(edit.part[1])
            with_end = edit.with_fields(end=request.end)
            traces = [
                self._trace(with_end, single.object) if is_traced else None
                for single, is_traced in zip(form.per_sound, form.traced, strict=True)
            ]
            for trace in filter(None, () if draft else traces):
                deque(self._follow(trace), 0)
            yield Preview(form, request, materials, is_draft, edit.facts.frame_rate, traces)

    # Jobs

    def submit(self, owner: str, form: EditForm, *, is_placed: bool = False) -> str:
        """Check a form, queue its job, and return the job's id. Leading silence is skipped, unless ``is_placed``."""
        refuse_incomplete(form)
        form, notes = with_way(form, self._chosen_models)
        label = job_label(form, lambda file_id: self.uploads.find(owner, file_id).label)
        edit = self.resolve(owner, form)
        self._check_names(edit)
        self._film(owner, form.film)
        edit.check_masks()
        self._materials(edit)
        with hiding_paths(edit.labels), blaming("settings"):
            refuse_unused_settings(edit.request_without_masks())
        self.uploads.refuse_if_full()
        form, silence_notes = (form, []) if is_placed else without_silence(edit)
        return self.queue.enter(owner, form, label, (*notes, *silence_notes))

    def _check_names(self, edit: ResolvedForm) -> None:
        """Refuse the names of effects and sounds that the server does not know."""
        for single, recipe in zip(edit.form.per_sound, edit.recipes, strict=True):
            with blaming("effect"):
                if (name := recipe.effect.name) and find_ready(name):
                    # This raises the request's own error, which explains where a material's name belongs.
                    edit.with_form(single).request_without_masks()
                elif name:
                    find_effect(name)
            if heard_as := recipe.sound.heard_as:
                with blaming("heard_as"):
                    if edit.form.is_described or isinstance(self._listener, Ear):
                        meanings(heard_as, read_table())
                    else:
                        labelled_shares(heard_as, (0.0,), self.sound_classes)

    def _film(self, owner: str, name: str) -> tuple[Path, int] | None:
        """Return the finished video that a form's ``film`` names, and the number of its first frame in the source."""
        if not name:
            return None
        if name == EXAMPLE:
            return self.examples.paper_result, 0
        with blaming("film"):
            video = self.result(owner, name).video
        _, (_, first, _) = self.resolve(owner, self.queue.form(owner, name)).part
        return video, first

    def _materials(self, edit: ResolvedForm, *, are_required: bool = False) -> Materials:
        """Check that the models for a form's descriptions are installed, and return the material of each sound."""
        form = edit.form
        if form.needs_clip and form.is_generated:
            require_paper()
        with blaming("description"):
            if form.needs_clip and not self.clip.is_ready():
                raise ModelError(
                    "a description needs CLIP, which is not installed; download it first"
                )
            find_job = partial(self.queue.find, edit.owner)
            return [find_material(x, find_job, is_required=are_required) for x in form.per_sound]

    def _run(self, job: LiveJob) -> Generator[JobEvent]:
        """Run a job in the queue's thread."""
        edit = self.resolve(job.owner, job.shown.form)
        labels = edit.labels | {job.folder: "", self.folder: ""}
        with hiding_paths(labels):
            request = self._on_queue_device(edit.request(job.folder))
            materials = self._materials(edit)
            film = self._film(job.owner, edit.form.film)
            events = run_job(request, edit.form, job.folder, self._packs, materials, film)
            with closing(events):
                for event in events if film else self._timed(events, job, edit, request):
                    if isinstance(event, FileDone):
                        warnings = tuple(without_paths(x, labels) for x in event.warnings)
                        event = replace(event, warnings=warnings)
                    yield event

    def _timed(
        self, events: Iterator[JobEvent], job: LiveJob, edit: ResolvedForm, request: EditRequest
    ) -> Iterator[JobEvent]:
        """Pass on the events of a job. Estimate its time beforehand, and correct later estimates by its real time."""
        form, estimator, edit = edit.form, self._estimator, edit.with_end()
        is_full, estimated = form.scope == "all", 0.0
        if form.is_generated and is_full:
            estimated = self.estimate(job.owner, form).seconds or 0.0
            job.set_estimate(estimated, estimator.copying_seconds(edit))
        elif form.description is not None and not (form.material or form.is_generated or is_full):
            estimated = estimator.material_seconds(request.recipe)
        began_loading = time.monotonic()
        estimator.calibrate(self._open(request), is_take=form.is_generated)
        is_plain = is_full and not (form.layer or form.is_described or any(self._untracked(edit)))
        began = time.monotonic()
        for event in events:
            if isinstance(event, EditDone) and form.is_generated and is_full:
                estimator.remember_tracked_figures(edit.form)
                write_sample_list(job.folder, event.sample_files)
            if isinstance(event, FileDone) and job.is_uninterrupted:
                if is_plain:
                    size = edit.edited_frame_count, edit.facts.width * edit.facts.height
                    estimator.learn_from_drawing(edit.recipe, *size, form, time.monotonic() - began)
                if estimated and job.shown.losses:
                    ratio = (time.monotonic() - began_loading) / estimated
                    estimator.learn_from_sampling(
                        "take" if form.is_generated else "material", ratio
                    )
            yield event

    def _on_queue_device(self, request: EditRequest) -> EditRequest:
        recipes = [recipe.replace(compute__device=self._queue_device) for recipe in request.recipes]
        return request.with_recipes(recipes)

    def _open(self, request: EditRequest) -> Pack:
        refuse_while_installing(request)
        with self._loading:
            return self._packs.open(request)

    def _preload(self) -> None:
        with suppress(SoundiniError):  # the first job will report it
            recipe = preset_for(self.models, "fast")
            request = EditRequest(video=Path(), output=Path(), models=self.models, recipe=recipe)
            self._estimator.calibrate(self._open(self._on_queue_device(request)))


def _world_key(edit: ResolvedForm) -> tuple[str, str]:
    return edit.owner, edit.form.model_dump_json(exclude={"at"})


def _progress_of(step: MaskMade) -> Following:
    share = step.frames / step.total if step.is_following and step.total else 0
    return Following(share=min(0.99, share))
