"""Everything that the page and the HTTP API can do, as methods."""

import os
import tempfile
import threading
import time
from collections import deque
from collections.abc import Generator, Iterator
from contextlib import closing, contextmanager, suppress
from dataclasses import asdict, replace
from functools import cached_property
from pathlib import Path

import numpy as np

from soundini.base.files import home_folder
from soundini.config.presets import PIPELINE
from soundini.config.recipe import Recipe
from soundini.editing.models import ModelCache, load_listener
from soundini.editing.overview import Overview
from soundini.editing.request import mattes
from soundini.editing.request.edit import SELF, EditRequest, is_sampled, preset_for
from soundini.editing.request.part import FootageKey, key_of
from soundini.editing.request.unread import refuse_unread
from soundini.editing.source import open_source
from soundini.effects.registry import all_effects, find_effect
from soundini.errors import ConfigError, ModelError, SoundiniError, UnheardError
from soundini.events import EditDone, FileDone
from soundini.media.video_info import VideoInfo
from soundini.models.config import EMBEDDED
from soundini.models.pack import Pack, embedded_pack
from soundini.models.ready import find_ready
from soundini.models.store import CLIP, OBJECTS, RECOMMENDED
from soundini.sound.hearing.listener import Listener
from soundini.sound.hearing.table import read_table
from soundini.sound.hearing.tagger import Tagger
from soundini.sound.track.deciding import meanings
from soundini.sound.track.names import labelled_shares
from soundini.web.downloads import SharedModel, refuse_while_installing, require_paper
from soundini.web.edit_requests import (
    barred_seconds,
    edit_request,
    job_label,
    part_times,
)
from soundini.web.example_edits import Examples
from soundini.web.examples import example_film
from soundini.web.file_pictures import PARSED_SIDE
from soundini.web.footage import is_slow_to_read
from soundini.web.form import EXAMPLE, EditForm, recipe_of, refuse_gaps
from soundini.web.job_runner import run_job
from soundini.web.jobs import FOR_EVER, JobQueue, Keep
from soundini.web.limits import Limits, about, in_labels, labelled
from soundini.web.live_job import JobStep, LiveJob
from soundini.web.materials import Materials, find_material
from soundini.web.objects import Trace
from soundini.web.opening_silence import opening_silence, without_silence
from soundini.web.overlays import OverlayState, drop_old_overlays, overlay_name, write_overlay
from soundini.web.pace import Pace
from soundini.web.playing import (
    MAX_SIDE,
    Fineness,
    FramePlayer,
    Played,
    drop_old_plays,
    film_frames,
)
from soundini.web.results import JobResults
from soundini.web.sound_analysis import analyse_sound, best_stretch, talks_along
from soundini.web.take_samples import has_samples, note_samples
from soundini.web.uploads import ID, Uploads, lock_folder, owner_folder
from soundini.web.views import Following, Heard, Marks, MatteChoice, PassageView, Price, VideoFacts
from soundini.web.ways import sketched, with_way

_NOWHERE = {"masks": (), "box": None, "ellipse": None}
"""Changes to a form after which its request writes no mask."""


class EditService(JobResults):
    """Edits videos for visitors, one at a time, in the thread of its ``queue``. Visitors see only their own files and jobs.

    Every method but :meth:`close` may be called from any thread. ``owner`` names a visitor's folder, see
    :func:`soundini.web.guard.key_of`. An unknown id and an id of somebody else raise the same error.

    Args:
        folder: for all files of the server. It is created if needed. By default ``web`` in soundini's home.
        models: the pack of all edits without a description. By default the form decides.
        prior: for the paper's method on ``paper-small``, as in a request. Visitors cannot name one.
        device: on which all jobs sample and follow objects, as ``compute.device``.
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
        self.prior, self._named, models = prior, models, models or EMBEDDED
        folder = (folder or home_folder() / "web").absolute()
        self.limits = limits = limits or Limits()
        self._lock = lock_folder(folder)
        try:
            super().__init__(
                Uploads(folder, limits, lambda: self.queue.needed()), models, folder, device
            )
            self._drawing = threading.Lock()
            self._listening = threading.Lock()
            self.clip = SharedModel(CLIP, limits, self._loading)
            self.sam = SharedModel(OBJECTS, limits, self._loading)
            self.recommended = SharedModel(RECOMMENDED, limits, self._loading)
            self._pace = Pace(models, has_prior=bool(prior))
            self._models = ModelCache()
            self._player = FramePlayer(self._pace.observe, self._open, models, self.device)
            # A second one, so that no change waits for the large parser.
            self._fine_player = FramePlayer(
                lambda *_: None, self._open, models, self.device, "fine"
            )
            self.examples = Examples(self.uploads, folder, self.play, self._drawing)
            self._overlays: dict[str, OverlayState] = {}
            self.queue = JobQueue(folder, limits, keep, models, self._load, self._run)
        except BaseException:
            self._lock.release()
            raise

    def close(self) -> None:
        """Stop the running edit within a step. The next server can resume it."""
        self.clip.cancel()
        self.sam.cancel()
        self.recommended.cancel()
        self.queue.close()
        self._lock.release()

    def _read(self, owner: str, form: EditForm) -> tuple[VideoFacts, tuple[float, float], Recipe]:
        """Return the facts of a form's video, the seconds at which the part begins and ends, and the settings."""
        with about("video"):
            facts = self.uploads.facts(owner, form.video)
            is_in_frames = any(bound and bound.isdigit() for bound in (form.start, form.end))
            times = self.frame_times(owner, form.video) if is_in_frames else ()
        with about("start"):
            part = part_times(form, facts, times)
        with about("settings"):
            recipe = recipe_of(form, self.limits, self.models, self.prior)
        return facts, part, recipe.replace(compute__device=self.device)

    def edit_request(self, owner: str, form: EditForm, folder: Path) -> EditRequest:
        recipes = [self._read(owner, alone)[2] for alone in form.each]
        request = edit_request(form, recipes, self._files(owner, form), folder, self.models)
        return request.model_copy(update={"prior": self.prior}) if form.is_generated else request

    def _as_job(self, form: EditForm) -> EditForm:
        return with_way(form, self._named)[0]

    def _with_end(self, owner: str, form: EditForm) -> EditForm:
        """Let the film of a photograph end with its sounds, unless the form says when."""
        with about("video"):
            if form.end is not None or not self.uploads.facts(owner, form.video).is_photograph:
                return form
        plain = form.model_copy(update=_NOWHERE)
        with in_labels(self._labels(owner, form)):
            return form.model_copy(update={"end": self.edit_request(owner, plain, self.folder).end})

    def estimate(self, owner: str, form: EditForm) -> Price:
        """Estimate how long an edit takes. The form needs no mask."""
        is_described, form = form.is_described, self._with_end(owner, self._as_job(form))
        facts, (begin, end), recipe = self._read(owner, form)
        frames = max(1, round((end - begin) * facts.frame_rate))
        edited, unfollowed = self._edited_frames(owner, form), self._unfollowed(owner, form)
        pixels = facts.width * facts.height
        seconds = self._pace.seconds(recipe, edited, pixels, form, unfollowed)
        seconds = seconds and seconds + self._copying_seconds(owner, form)
        is_stored = has_samples(self.queue, owner, form)
        if form.is_generated:
            sampled = () if is_stored else (alone for alone in form.each if alone.generate)
            recipes = [self._read(owner, alone)[2] for alone in sampled]
            each = (self._pace.generating(one, (begin, end), facts.frame_rate) for one in recipes)
            seconds = self._pace.take((seconds or 0.0) + sum(each))
        elif form.description is not None and not form.material:
            painting = (seconds or 0.0) if form.scope == "all" else 0.0
            seconds = painting + self._pace.describing(recipe)
        return Price(
            frames=frames,
            part_seconds=end - begin,
            seconds=seconds,
            is_sampled=(form.is_generated or is_sampled(recipe, self.models)) and not is_described,
            is_stored=is_stored,
        )

    def _edited_frames(self, owner: str, form: EditForm) -> int:
        facts, part, _ = self._read(owner, self._with_end(owner, form))
        recipes = [self._read(owner, alone)[2] for alone in form.each]
        return max(1, round(barred_seconds(recipes, part) * facts.frame_rate))

    def _copying_seconds(self, owner: str, form: EditForm) -> float:
        facts, (begin, end), _ = self._read(owner, self._with_end(owner, form))
        frames = round((end - begin) * facts.frame_rate) - self._edited_frames(owner, form)
        return self._pace.copying(max(0, frames) * facts.width * facts.height)

    @cached_property
    def _listener(self) -> Listener | None:
        """A separate listener, so that analysing a sound does not wait for a running edit."""
        with self._loading:
            return load_listener(self.models)

    def hear(self, owner: str, form: EditForm, *, kinds: bool = True) -> Heard:
        """Analyse the sound along the part of the video, and recognise its ``kinds``. The form needs no mask."""
        refuse_gaps(form.undescribed(effect=""))
        facts, part, recipe = self._read(owner, self._with_end(owner, self._as_job(form)))
        own = form.sound == SELF
        with about("sound"):
            sound = self.uploads.find(owner, form.video if own else form.sound)
            with self._listening, in_labels({sound.path: sound.label}):
                listener = self._listener if kinds else None
                talks = () if own else talks_along(self.uploads.find(owner, form.video).path, part)
                rate = facts.frame_rate
                return analyse_sound(listener, sound.path, part, recipe, rate, own=own, talks=talks)

    def best_stretch(self, owner: str, form: EditForm, seconds: float) -> float:
        """Return the second of a form's recording from which it is best heard for some seconds."""
        refuse_gaps(form.undescribed(effect=""))
        with about("sound"):
            sound = self.uploads.find(owner, form.video if form.sound == SELF else form.sound)
            with self._listening, in_labels({sound.path: sound.label}):
                return best_stretch(self._listener, sound.path, seconds)

    def silence(self, owner: str, form: EditForm) -> float:
        """Return the seconds of silence that a job would skip at the start of a form's first sound."""
        return opening_silence(self.uploads, owner, form, self._read(owner, form)[2])

    def plan(self, owner: str, form: EditForm, *, draft: bool = False) -> list[PassageView]:
        """Say what the paper's method would paint for the first sound of a form, whatever the form asks for.

        Args:
            draft: do not look at the video.
        """
        asked = {"generate": True, "preset": PIPELINE, "description": form.description or ""}
        form = self._with_end(owner, form).each[0].model_copy(update=asked)
        refuse_gaps(form)
        self._check_masks(owner, form)
        if form.description and self.clip.view().state != "ready":
            return []
        with (
            tempfile.TemporaryDirectory(dir=self.folder / "incoming") as place,
            in_labels(self._labels(owner, form)),
            suppress(UnheardError),
        ):
            request, footage, zone = self.edit_request(owner, form, Path(place)), None, ()
            if not draft:
                footage = self._player.footage(*self._part(owner, form))
            if not draft and request.mask.has_region and not form.object:
                drawn = form.undescribed(effect=next(iter(all_effects())), add=(), keep=())
                with self._playing(owner, drawn, draft=True, is_shown=False) as played:
                    zone = self._player.zone(played)
            pack = self._open(request) if form.description else embedded_pack()
            passages = Overview.of(request).plan(pack, footage, zone)
            return [PassageView.model_validate(asdict(each)) for each in passages]
        return []

    def regions(self, owner: str, form: EditForm) -> tuple[str, ...]:
        """Name the region that is chosen for the description of a form in each frame of its part. A fire has a site instead."""
        form = self._as_job(form)
        with self._overview(owner, form) as (overview, pack):
            return () if form.generate and overview.name_effect(pack) else overview.regions(pack)

    @contextmanager
    def _overview(self, owner: str, form: EditForm) -> Iterator[tuple[Overview, Pack]]:
        refuse_gaps(form)
        self._materials(owner, form)
        with in_labels(self._labels(owner, form)):
            request = self.edit_request(owner, form.model_copy(update=_NOWHERE), self.folder)
            yield Overview.of(request), self._open(request)

    def mask_overlay(self, owner: str, form: EditForm) -> Path:
        """Write an MP4 of the part with the edit's mask drawn on it. The form needs no sound."""
        plain = {"sound": SELF, "scope": "all", "layer": None}
        refuse_gaps(form.undescribed(**plain))
        form = sketched(self._with_end(owner, form).undescribed(**plain), self._named)
        frames = self.estimate(owner, form).frames
        region = self._read(owner, form)[2].region
        self._check_masks(owner, form)
        folder = owner_folder(self.folder, owner) / "overlays"
        folder.mkdir(parents=True, exist_ok=True)
        path = folder / f"{overlay_name(form, region)}.mp4"
        with tempfile.TemporaryDirectory(dir=self.folder / "incoming") as place:
            self._overlays[owner] = state = OverlayState(Path(place), frames)
            try:
                with self._drawing, in_labels(self._labels(owner, form)):
                    if not path.exists():
                        request = self.edit_request(owner, form, Path(place))
                        write_overlay(request, path, state)
                    path.touch()
                    drop_old_overlays(folder)
            finally:
                if self._overlays.get(owner) is state:
                    del self._overlays[owner]
        return path

    def overlay_state(self, owner: str) -> OverlayState:
        """Return the progress of the overlay that is being drawn for a visitor."""
        return self._overlays.get(owner) or OverlayState()

    def read(self, owner: str, form: EditForm) -> Generator[float]:
        """Read the part of a form if that takes long, so that its edits play at once, and yield the share that is done."""
        if self._is_slow_to_read(owner, form):
            with in_labels(self._labels(owner, form)):
                part = self._part(owner, form)
                yield from self._player.read(*part)
                yield from self._player.keep_small(*part)

    def _part(self, owner: str, form: EditForm) -> tuple[VideoInfo, FootageKey]:
        plain = EditForm(video=form.video, start=form.start, end=form.end)
        request = self.edit_request(owner, plain, self.folder)
        with open_source(request) as reader:
            return reader.info, key_of(reader, request.start, request.end)

    def _unfollowed(self, owner: str, form: EditForm) -> int:
        return sum(
            not self._player.objects.is_followed(self._part(owner, form)[1], marks)
            for alone in form.each
            for marks in alone.objects
        )

    def _trace(self, owner: str, form: EditForm) -> Trace:
        with about("object"):
            if form.object is None:
                raise ConfigError("click the object that is to be followed first")
            self.warm_network()
            return self._player.objects.trace(*self._part(owner, form), form.object)

    def follow(self, owner: str, form: EditForm) -> Generator[Following]:
        """Follow the object of a form through its part, and yield how far that is. The form needs no sound."""
        with in_labels(self._labels(owner, form)), about("object"):
            yield from self._player.follow(self._trace(owner, form))

    def outline(self, owner: str, form: EditForm, *, fine: bool = False) -> np.ndarray:
        """Return the region of a form in frame ``form.at``, ``uint8 [H, W]``, as far as it is known."""
        if form.sound or form.effect or form.description:
            with self._playing(
                owner, self._as_job(form).each[0], draft=True, is_shown=False
            ) as played:
                matte = (self._fine_player if fine else self._player).region(played)
        else:
            with in_labels(self._labels(owner, form)):
                matte = self._trace(owner, form).matte(form.at)
        return np.rint(255.0 * matte).astype(np.uint8)

    def named_parts(self, owner: str, form: EditForm) -> np.ndarray:
        """Return the parts of frame ``form.at`` by the mattes that a download takes for a part that is named."""
        is_fine = mattes.chosen_mattes(self._read(owner, form)[2].mattes, True, []) == "fine"
        picture = self.small_frame(owner, form.video, form.at, PARSED_SIDE)
        with in_labels(self._labels(owner, form)):
            player = self._fine_player if is_fine else self._player
            return player.parts(*self._part(owner, form), form.at, picture)

    def pick(self, owner: str, form: EditForm) -> str | None:
        """Turn the last click of ``form.object`` into a mark of the object there, or return None if there is none."""
        with in_labels(self._labels(owner, form)), about("object"):
            self.warm_network()
            return self._player.objects.mark_for(self._part(owner, form)[0], form.object or "")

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
        """Draw the frames of an edit for playing, see :meth:`soundini.web.playing.FramePlayer.play`.

        Frames that were drawn before are not drawn again. A part in which the sound is silent has no frames.

        Args:
            side: most pixels of a side, if frames are to be smaller than usual.
            step: draw only every so many frames.
            draft: wait neither for a part that takes long to :meth:`read`, nor for objects to be followed.
            job: takes the place of ``form.film``. Of a diffusion that runs, the finished frames from ``form.at`` on are played.
            fine: take fine mattes. There are no frames if the download would not.
        """
        fineness = Fineness(min(side or MAX_SIDE, MAX_SIDE), step)
        if ID.fullmatch(job) and (playable := [*self.queue.find(owner, job).playable]):
            yield from ((each.frame, each.picture) for each in playable if each.frame >= form.at)
            return
        if film := self._film(owner, job or form.film):
            is_cut = form.video and (form.start or form.end)
            bounds = self._part(owner, form)[1][1:] if is_cut else (0, None)
            yield from film_frames(*film, slice(*bounds), form.at, fineness)
            return
        with self._playing(owner, form, draft=draft) as played, suppress(UnheardError):
            if fine and not (mattes.has_large_parser() and self._player.wants_fine_mattes(played)):
                return
            name = played.name(fineness.side, is_fine=fine)
            folder = owner_folder(self.folder, owner) / "plays" / name
            if not folder.exists():
                self.uploads.refuse_full()
                folder.mkdir(parents=True, exist_ok=True)
            os.utime(folder)
            drop_old_plays(folder.parent)
            yield from (self._fine_player if fine else self._player).play(folder, played, fineness)

    def choose_mattes(self, owner: str, form: EditForm) -> MatteChoice:
        playing = self._playing(owner, self._as_job(form), draft=True, is_shown=False)
        with suppress(SoundiniError), playing as played:  # the player reports what is wrong
            if self._player.wants_fine_mattes(played):
                return "fine" if mattes.has_large_parser() else "missing"
        return "quick"

    def _film(self, owner: str, name: str) -> tuple[Path, int] | None:
        """Return the file that the ``film`` of a form names, and the number in the video of its first frame."""
        if not name:
            return None
        if name == EXAMPLE:
            return example_film(self.folder), 0
        with about("film"):
            film = self.result(owner, name).video
        return film, self._part(owner, self.queue.form(owner, name))[1][1]

    def marks(
        self,
        owner: str,
        form: EditForm,
        sound: int = 0,
        *,
        handle: bool = True,
        draft: bool = False,
    ) -> Marks:
        """Return when the effect of a sound hits in an edit as it is played, and where it stands in frame ``form.at``."""
        if sound >= len(form.each):
            raise ConfigError("this edit has no sound {number}; count them from 0", number=sound)
        is_generated = (form := self._as_job(form)).is_generated
        if (alone := form.each[sound]).generate:  # it will stand where the drawn effect does
            if self.clip.view().state != "ready":  # the example plays without it
                return Marks()
            with self._overview(owner, alone) as (overview, pack):
                if not (name := overview.name_effect(pack)):
                    return Marks()
            form, sound = alone.undescribed(effect=name), 0
        with self._playing(owner, form, draft=draft) as played, suppress(UnheardError):
            handle = handle and not (is_generated and played.is_draft)  # its site may yet change
            marks = self._player.marks(played, sound, with_handle=handle)
            if marks.handle and not played.is_draft:  # fine mattes can choose another site
                is_needed = is_generated or self._player.wants_fine_mattes(played)
                if mattes.chosen_mattes(played.request.recipe.mattes, is_needed, []) == "fine":
                    return self._fine_player.marks(played, sound, with_handle=True)
            return marks
        return Marks()

    @contextmanager
    def _playing(
        self, owner: str, form: EditForm, *, draft: bool, is_shown: bool = True
    ) -> Iterator[Played]:
        form = sketched(form, self._named).model_copy(update={"scope": "all", "layer": None})
        refuse_gaps(form)
        self._check_masks(owner, form)
        materials = self._materials(owner, form, of_all=is_shown)
        waiting = [n for n, one in enumerate(form.each) if draft and self._unfollowed(owner, one)]
        form = form.without_repairs([0, *waiting] if waiting else ())
        is_draft = draft and form.has_fixed_masks and self._is_slow_to_read(owner, form)
        with (
            tempfile.TemporaryDirectory(dir=self.folder / "incoming") as place,
            in_labels({**self._labels(owner, form), Path(place): "", self.folder: ""}),
        ):
            request = self.edit_request(owner, form, Path(place))
            is_draft = is_draft and not self._player.is_read(self._part(owner, form)[1])
            whole = form.model_copy(update={"end": request.end})
            traces = [
                self._trace(owner, one) if is_traced else None
                for one, is_traced in zip(whole.each, form.traced, strict=True)
            ]
            for trace in filter(None, () if draft else traces):
                deque(self._player.follow(trace), 0)
            frame_rate = self.uploads.facts(owner, form.video).frame_rate
            yield Played(form, request, materials, is_draft, frame_rate, traces)

    def _is_slow_to_read(self, owner: str, form: EditForm) -> bool:
        facts, (begin, end), _ = self._read(owner, form)
        return is_slow_to_read(facts, round((end - begin) * facts.frame_rate))

    def _materials(self, owner: str, form: EditForm, *, of_all: bool = False) -> Materials:
        """Check that the descriptions of a form can be carried out, and return the material of each sound.

        Args:
            of_all: whether every description needs one.
        """

        def folder_of(job: str) -> Path:
            return self.queue.find(owner, job).folder

        if form.needs_clip and form.is_generated:
            require_paper()
        with about("description"):
            if form.needs_clip and self.clip.view().state != "ready":
                raise ModelError(
                    "a description needs CLIP, which is not installed; download it first"
                )
            return [find_material(alone, folder_of, is_needed=of_all) for alone in form.each]

    def submit(self, owner: str, form: EditForm, *, is_placed: bool = False) -> str:
        """Queue an edit and return the job's id. Recordings skip their opening silence, unless somebody has placed them."""
        refuse_gaps(form)
        form, notes = with_way(form, self._named)
        label = job_label(form, lambda file: self.uploads.find(owner, file).label)
        for alone in form.each:
            _, _, recipe = self._read(owner, alone)
            if name := recipe.effect.name:
                with about("effect"):
                    if find_ready(name):  # its request says where a material's name belongs
                        self.edit_request(owner, alone.model_copy(update=_NOWHERE), self.folder)
                    else:
                        find_effect(name)
            if said := recipe.sound.heard_as:
                with about("heard_as"):  # refuses what the models do not know
                    if form.is_described or isinstance(self._listener, Tagger):
                        meanings(said, read_table())
                    else:
                        labelled_shares(said, (0.0,), self.sound_classes)
        self._film(owner, form.film)
        self._check_masks(owner, form)
        self._materials(owner, form)
        with in_labels(self._labels(owner, form)), about("settings"):
            refuse_unread(self.edit_request(owner, form.model_copy(update=_NOWHERE), self.folder))
        self.uploads.refuse_full()
        recipes = [self._read(owner, alone)[2] for alone in form.each]
        form, skips = (
            (form, []) if is_placed else without_silence(self.uploads, owner, form, recipes)
        )
        return self.queue.enter(owner, form, label, (*notes, *skips))

    def _run(self, job: LiveJob) -> Generator[JobStep]:
        """Run a job in the queue's thread. Errors use the visitor's names for files."""
        form = job.shown.form
        labels = {**self._labels(job.owner, form), job.folder: "", self.folder: ""}
        with in_labels(labels):
            request = self._for_queue(self.edit_request(job.owner, form, job.folder))
            materials = self._materials(job.owner, form)
            if film := self._film(job.owner, form.film):
                yield from run_job(request, form, job.folder, self._models, materials, film)
                return
            describes = form.description is not None and not form.material and form.scope != "all"
            promised = self._pace.describing(request.recipe) if describes else 0.0
            learn = self._pace.learn_describing
            if form.is_generated:
                promised = self.estimate(job.owner, form).seconds if form.scope == "all" else 0.0
                job.promise(promised or 0.0, self._copying_seconds(job.owner, form))
                learn = self._pace.learn_take
            asked = time.monotonic()
            self._pace.calibrate(self._open(request), is_take=form.is_generated)
            # previews take most of their time to read the whole part
            is_timed = form.scope == "all" and not form.layer and not form.is_described
            is_timed = is_timed and not self._unfollowed(job.owner, form)
            began = time.monotonic()
            with closing(run_job(request, form, job.folder, self._models, materials)) as events:
                for event in events:
                    if isinstance(event, EditDone) and form.is_generated and form.scope == "all":
                        self._pace.note_take(self._with_end(job.owner, form))
                        note_samples(job.folder, event.sample_files)
                    if isinstance(event, FileDone):
                        if is_timed and job.is_unbroken:
                            spent = time.monotonic() - began
                            height, width = self.uploads.facts(job.owner, form.video).size
                            frames = self._edited_frames(job.owner, form)
                            self._pace.learn(request.recipe, frames, height * width, spent, form)
                        if promised and job.is_unbroken and job.shown.losses:
                            learn(promised, time.monotonic() - asked)
                        warnings = tuple(labelled(text, labels) for text in event.warnings)
                        event = replace(event, warnings=warnings)
                    yield event

    def _open(self, request: EditRequest) -> Pack:
        refuse_while_installing(request)
        with self._loading:
            return self._models.open(request)

    def _load(self) -> None:
        with suppress(SoundiniError):  # the first job will report it
            recipe = preset_for(self.models, "fast")
            nothing = EditRequest(video=Path(), output=Path(), models=self.models, recipe=recipe)
            self._pace.calibrate(self._open(self._for_queue(nothing)))
