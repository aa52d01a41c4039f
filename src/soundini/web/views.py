"""The JSON records that the HTTP API returns. The docstrings of their fields are the API's reference.

A job's record is also stored on disk. There its errors and warnings stay ``Message`` objects, with a template and values, so that
each request can get them in its own language. The type parameter ``Words`` is that stored form, or the translated text.
"""

from collections.abc import Mapping
from typing import Annotated, Any, Literal

from pydantic import BaseModel, BeforeValidator, ConfigDict, Field, PlainSerializer

from soundini.errors import Message, Option, is_list
from soundini.web.form import EditForm, Scope

FileKind = Literal["video", "sound", "mask", "recipe"]
Phase = Literal["loading", "reading", "following", "masks", "editing", "writing"]
JobState = Literal["queued", "running", "interrupted", "done", "failed", "cancelled"]
ClipState = Literal["ready", "missing", "downloading", "failed", "forbidden", "installing"]
MatteChoice = Literal["quick", "fine", "missing"]
ENDED: tuple[JobState, ...] = ("interrupted", "done", "failed", "cancelled")
"""States in which a job neither waits nor runs."""


def to_json(value: Any) -> Any:
    """Convert a message and its values to JSON. Paths become text."""
    if isinstance(value, Message):
        values = {name: to_json(inner) for name, inner in value.values.items()}
        return {"template": value.template, "values": values}
    if isinstance(value, Option):
        return {"option": value.name, "value": value.value}
    if is_list(value):
        return {"parts": [to_json(part) for part in value]}
    return value if isinstance(value, str | int | float | list) else str(value)


def from_json(content: Any) -> Any:
    """Undo :func:`to_json`. Text becomes a message without values."""
    return Message(content) if type(content) is str else _value(content)


def _value(content: Any) -> Any:
    if not isinstance(content, dict):
        return content
    if "parts" in content:
        return tuple(map(_value, content["parts"]))
    if "option" in content:
        return Option(content["option"], content["value"])
    values = {name: _value(inner) for name, inner in content["values"].items()}
    return Message(content["template"], values)


SavedMessage = Annotated[Message, BeforeValidator(from_json), PlainSerializer(to_json)]
"""A message as a field of a record on disk."""


class JsonRecord(BaseModel):
    """A record that JSON can hold."""

    model_config = ConfigDict(frozen=True, use_attribute_docstrings=True)

    @classmethod
    def model_parametrized_name(cls, params: tuple[type[Any], ...]) -> str:
        """Omit the type parameter from a generic record's name, since the API schema shows only the variant with text."""
        return cls.__name__


class VideoFacts(JsonRecord):
    """The facts of a video."""

    width: int
    """Pixels."""
    height: int
    """Pixels."""
    frames: int
    """Number of frames."""
    frame_rate: float
    """Frames a second."""
    seconds: float
    """Length in seconds."""
    has_sound: bool
    """Whether it has a sound track."""
    has_recipe: bool = False
    """Whether it is an edit that carries its recipe."""
    is_photograph: bool = False
    """Whether it is one picture. Its frames and seconds are then the most that its film may have."""

    @property
    def size(self) -> tuple[int, int]:
        """Height and width."""
        return self.height, self.width


class FileView(JsonRecord):
    """An uploaded file."""

    id: str
    """Its id in later requests."""
    kind: FileKind
    """Kind that it was uploaded as."""
    label: str
    """Your name for it."""
    facts: VideoFacts | None = None
    """Facts of a video; null for other files."""
    sha256: str = Field(pattern="^[0-9a-f]{64}$")
    """Hash of its content."""


class Restored(JsonRecord):
    """The form of a recipe, as far as it can be carried out here."""

    form: EditForm
    """The form; its fields are empty where something is left out."""
    left_out: tuple[str, ...] = ()
    """Names of what is left out: ``video``, ``sound`` and ``mask`` if (a part of) it is not here, and settings that the server
    chooses or a form cannot hold."""
    names: Mapping[str, str] = {}
    """Names of the missing ``video`` and ``sound``, if the recipe contains them."""


class Heard(JsonRecord):
    """The analysed sound along the part that is edited."""

    seconds: float
    """Length of the part."""
    peaks: tuple[float, ...]
    """The waveform: the part is divided into equal stretches, and this is the largest absolute sample of each, 0 to 1."""
    times: tuple[float, ...]
    """Times of ``envelope``, in seconds from the part's first frame."""
    envelope: tuple[float, ...]
    """Strength of the effect at each of these times, 0 to 1."""
    classes: tuple[tuple[float, Mapping[str, float]], ...]
    """At fewer times: the probability of each class, the likeliest first; empty if the models know no classes."""
    mean: Mapping[str, float] = {}
    """Mean probability of each class where the effect is visible, the likeliest first."""
    guesses: Mapping[str, float] = {}
    """The three likeliest sounds, whether an effect draws them or not, by their words for ``heard_as``."""
    sure: bool = True
    """Whether it is clear what the sound is; an edit warns if it is not."""
    undrawn: str = ""
    """What the sound is heard as, if no effect draws that. An empty ``description`` samples it."""
    stretches: tuple[tuple[float, float, str], ...] = ()
    """Where an effect is clearly heard: from and to which second since the part's first frame, and its name."""
    recording: tuple[float, ...] = ()
    """The waveform of the whole recording, like ``peaks``."""
    recording_seconds: float = 0.0
    """Length of the whole recording."""
    loudest: float = 0.0
    """Second of the recording at which its loudest moment begins."""
    opens_quietly: bool = False
    """Whether the part is quiet, and the sound begins after it."""
    ducking: tuple[tuple[float, float], ...] = ()
    """Corners of the gain by which the sound ducks under the video's talk: seconds since the part's first frame, and decibels."""


class BestStretch(JsonRecord):
    """Where a recording is best heard."""

    begin: float
    """Second of the recording at which that stretch begins."""


class GuessView(JsonRecord):
    """What a passage of a sound may be."""

    name: str
    """Its kind; empty if a ``description`` says what to show."""
    word: str
    """The value of ``heard_as`` that asks for its picture."""
    picture: str
    """What is painted for it, or the name of an effect that is drawn; empty if nothing changes."""
    share: float
    """Its probability, by the ear alone."""


class PassageView(JsonRecord):
    """What the paper's method will paint for a passage of a sound, and where."""

    begin: float
    """Second of the video at which it begins."""
    end: float
    """Second at which it ends."""
    shown: GuessView
    """What it is taken for."""
    guesses: tuple[GuessView, ...]
    """The three likeliest kinds."""
    is_sure: bool
    """Whether it is clear what it is."""
    region: str
    """The parts of the scene that are chosen for it, as for ``region``; empty if none are."""
    place: str
    """A part of the scene, ``background``, ``frame``, ``spot``, ``given`` or ``drawn``; empty if nothing changes."""
    sketch: str
    """A drawn effect with the same subject; empty if there is none."""


class PictureView(JsonRecord):
    """A picture of the table of sounds."""

    picture: str
    """What is painted, or the name of an effect that is drawn."""
    word: str
    """The value of ``heard_as`` that asks for it."""
    classes: tuple[str, ...]
    """The classes of sound that bring it."""
    effect: str = "sampled"
    """The drawn effect of its sound, or ``sampled`` if that has none."""


class Price(JsonRecord):
    """The time that an edit would take."""

    frames: int
    """Frames of the part. Those outside of ``during`` are only copied."""
    part_seconds: float
    """Length of the part."""
    seconds: float | None
    """Estimated seconds of the edit on this machine; None before anything is measured."""
    is_sampled: bool = False
    """Whether the edit samples effects that playing only draws."""
    is_stored: bool = False
    """Whether it repairs a take whose samples are in the store, so that it only composites."""


class PickView(JsonRecord):
    """The object at a click."""

    mark: str | None
    """What to write in ``object`` in place of the click; null if no object is there."""


class HandleView(JsonRecord):
    """Where an effect stands in one frame, in shares of its width and height. It may be outside the frame."""

    effect: str
    """Its name."""
    x: float
    """From the left to the point that ``place`` moves."""
    y: float
    """From the top to that point."""
    box: tuple[float, float, float, float]
    """Left, top, right and bottom of the effect at its full amount, roughly."""
    size: float | None
    """Its setting ``size``, with which the box grows around the point; null if it has none."""
    frame: int
    """Number of the frame in the video."""
    other_places: str
    """``place`` without the points of this shot. Add ``;x,y@frame`` to move the effect here alone."""


class Marks(JsonRecord):
    """When and where the effect of a sound is."""

    times: tuple[float, ...] | None = None
    """Seconds of the video at which it hits; null if it has no hits or beats. Those that flash too fast are left out."""
    detected: tuple[float, ...] | None = None
    """The same if ``times`` of the form is ``auto``."""
    is_movable: bool = False
    """Whether ``place`` moves it."""
    handle: HandleView | None = None
    """Where it stands in frame ``at``."""
    is_hidden: bool = False
    """Whether what is kept hides it there."""
    wades: bool = False
    """Whether it is water, and something is kept that may wade in it."""


class Following(JsonRecord):
    """How far an object has been followed. A stretch is its first frame in the video, and one past its last."""

    share: float
    """Of the work that is done, 0 to 1."""
    followed: tuple[tuple[int, int], ...] = ()
    """The stretches that have been looked at."""
    lost: tuple[tuple[int, int], ...] = ()
    """Those in which it is not seen."""
    jumps: tuple[tuple[int, int], ...] = ()
    """Those in which it may have changed to a look-alike. They are known when all is done."""
    notes: tuple[str, ...] = ()
    """The warnings about a world, such as of a large figure that it leaves out. They too come when all is done."""


class ClipView(JsonRecord):
    """A model that the server downloads on request: CLIP for a ``description``, or SAM for an ``object``."""

    state: ClipState
    """``failed`` if the last download did; ``forbidden`` if it is missing, and larger than the limit ``models_mib``;
    ``installing`` while ``make web`` installs torch."""
    bytes: int
    """Size of its download."""
    share: float
    """Share of the download that has arrived, 0 to 1."""
    host: str
    """Where it is downloaded from."""
    licence: str
    """Its licence."""


class OverlayProgress(JsonRecord):
    """The progress of an overlay."""

    share: float | None = None
    """Share of its frames that are drawn, 0 to 1; null if none is being drawn."""
    first: int | None = None
    """Number in the video of its first frame."""
    last: int | None = None
    """Number in the video of the last frame that is drawn."""


class ExampleView(JsonRecord):
    """An example to try."""

    name: str
    """The class of its synthetic sound, ``material`` for gold, or ``paper`` for a fire by the paper's method."""


class Summary[Words](JsonRecord):
    """Figures of a finished edit."""

    frames: int
    """Frames of the video."""
    seconds: float
    """Wall time of sampling, or else of drawing, over all attempts."""
    temporal: float | None = None
    """Warp error of the edit over that of the source, inside the mask, if a stored job has it. New jobs have None."""
    flicker: float | None = None
    """Change from frame to frame along the motion, minus that of the source, in levels of 255; None like ``temporal``."""
    follows: float | None = None
    """Rank correlation of strength with the change inside the mask, -1 to 1; None for few frames or a steady sound."""
    seams: float | None
    """Change across borders of windows over the change elsewhere: 1 means invisible; None for one window."""
    seam_step: float | None = None
    """Change across borders of windows beyond that elsewhere, in levels of 255; None for one window."""
    losses: Mapping[str, float]
    """The guidance terms at their last step."""
    warnings: tuple[Words, ...]
    """Differences from the request, one line each."""
    mattes: str | None = None
    """``quick`` or ``fine``; None if that is not known."""
    acted: tuple[str, ...] = ()
    """The losses that acted anywhere in the edit."""


class JobView[Words](JsonRecord):
    """A job as its owner sees it."""

    label: str
    """Names of the video, the sound and what was chosen for it, or the name the visitor gave it; escape it before it is shown."""
    form: EditForm
    """The form that was submitted. If that left the way open, this one names the way that was chosen."""
    created: str
    """Time at which it was submitted, UTC, ISO 8601."""
    state: JobState
    """``interrupted``, ``cancelled`` and ``failed`` jobs can be resumed."""
    step: int
    """Steps done; frames, if the edit only draws."""
    steps: int
    """Steps in all; 0 until they are known."""
    losses: Mapping[str, float]
    """The guidance terms at the last step."""
    error: Words
    """Why it failed, in one line; empty where it did not."""
    field: str = ""
    """The field of the form that the error is about; empty if there is none."""
    summary: Summary[Words] | None
    """Figures of the edit, once it is done."""
    dropped: tuple[str, ...] = ()
    """Settings that the form had when it was stored, and that no longer exist."""
    notes: tuple[Words, ...] = ()
    """Warnings that are known when it is submitted: that it draws, because the server lacks the paper's method."""
    id: str
    """Its id in requests."""
    scope: Scope
    """Part of the video that is edited."""
    masks: float | None
    """Share of the masks that are made, 0 to 1; None if it is unknown or the job does not run."""
    phase: Phase | None = None
    """What a running job is doing; None if it does not run."""
    share: float | None = None
    """Share of all phases that is done, 0 to 1. It never falls. None until the job has run on this server."""
    frames_done: int | None = None
    """Frames of a running diffusion that ``POST /api/v1/plays`` can play already; None for other jobs."""
    eta_seconds: float | None
    """Estimated seconds left; None while unknown."""
    preview_frame: int | None
    """Number in the video of the frame that ``preview.png`` shows; None without a preview."""
    preview_box: tuple[float, float, float, float] | None
    """Box of the preview in the frame: left, top, width and height, as shares of the frame."""
    queue_place: int | None
    """Place in the queue, 1 for the next to run; None if it does not wait for another."""


class OverlayView(JsonRecord):
    """A film that shows the mask."""

    name: str
    """Its name; the same mask gives the same name."""
    url: str
    """Its address."""


class MigratedDraft(JsonRecord):
    """A draft of the page in today's format."""

    draft: dict[str, Any]
    """Its fields."""
    dropped: tuple[str, ...]
    """Settings that it had, and that no longer exist."""


class Naming(JsonRecord):
    """A new name for a job."""

    label: Annotated[str, Field(min_length=1, max_length=1000)]
    """The name that is shown, and under which its files are saved."""
