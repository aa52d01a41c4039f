"""Check the rows of a batch before any edit begins: for clashes, for earlier results, and for bad input.

A *plain* row names no method, effect or material. It gets the paper's method, or a drawn effect if that is not installed.
"""

import hashlib
import os
import sys
import unicodedata
from collections.abc import Sequence
from contextlib import closing, suppress
from dataclasses import replace
from pathlib import Path

from soundini import __version__
from soundini.base.files import file_hash, write_error
from soundini.base.generators import finish
from soundini.editing.batch.memo import OUTPUT_FIELDS, memoize
from soundini.editing.batch.place import Place, refuse_links
from soundini.editing.batch.row import Forecast, Outcome, Row
from soundini.editing.files import preparing_edit
from soundini.editing.jobs.record import read_record
from soundini.editing.models import ModelCache, weight_hashes
from soundini.editing.overview import Overview
from soundini.editing.request.default import DEFAULT, find_missing_dependency, require_method
from soundini.editing.request.edit import EditRequest
from soundini.editing.request.mattes import with_mattes
from soundini.editing.request.outputs import check_outputs
from soundini.editing.request.own_files import refuse_foreign_files
from soundini.editing.request.part import check_layer_folder
from soundini.editing.request.paths import is_record_of, sidecar_path
from soundini.editing.request.record import MATTES, Record, follower_versions, hash_inputs
from soundini.editing.source import open_source
from soundini.editing.way import choose_ways
from soundini.errors import ConfigError, Message, NewerFormatError, Option, SoundiniError
from soundini.models.hub import is_pinned
from soundini.models.store import LIGHT_PACK, SMALL_PACK

_WAS_DRAWN = Message(
    "already drawn, so it is kept; use {option} to redo it by the paper's method",
    {"option": Option("again")},
)
_WAS_SAMPLED = Message(
    "already made by the paper's method, so it is kept; {option} would draw it instead",
    {"option": Option("again")},
)


def find_clashes(rows: Sequence[Row]) -> list[Row]:
    """Return the rows, and set the problem of those that would overwrite an input or the output of another row."""
    files = (path for row in rows if row.request for path in (*row.edit.inputs, row.recipe_file))
    inputs = {_file_identity(path) for path in files if path is not None}
    row_of_output: dict[str, Row] = {}

    def find_clash(row: Row) -> Message | None:
        output = row.edit.output
        first = row_of_output.setdefault(_normal_spelling(output), row)
        if first is not row:
            return Message(
                "writes {output}, as {name} ({where}) does; "
                "tell them apart by name:, with {{folder}}, {{suffix}}, {{mask}} or {{recipe}} in it, "
                "or give each a row with a name of its own",
                {"output": output, "name": first.name, "where": first.where},
            )
        if any(_file_identity(path) in inputs for path in row.edit.written):
            return Message(
                "{output} would overwrite an input; choose another name or output",
                {"output": output},
            )
        if _file_identity(output.parent) in inputs:
            return Message(
                "{output} is in a folder of masks; choose another name or output",
                {"output": output},
            )
        return None

    return [replace(row, problem=find_clash(row)) if row.request else row for row in rows]


def _file_identity(path: Path) -> tuple[int, int] | str:
    """Return a value that is equal for two names of one file. The file need not exist yet."""
    try:
        status = path.stat()
    except OSError, ValueError:
        return _normal_spelling(path)
    return status.st_dev, status.st_ino


def _normal_spelling(path: Path) -> str:
    """Normalise a path, so that all spellings of one file name on this system compare equal."""
    if sys.platform == "darwin":  # ignores case, and how accents are stored
        return unicodedata.normalize("NFC", str(path)).casefold()
    return os.path.normcase(path)


def job_of(output: Path, jobs: Path) -> Path:
    """Return the folder of an output's job. Its name depends only on the output, so that a later run finds it."""
    digest = hashlib.sha256(os.fsencode(output)).hexdigest()
    return jobs / f"{output.stem}-{digest[:8]}"


class RowChecker:
    """Checks single rows. It caches its results, so the inputs of the batch must not change meanwhile.

    Args:
        jobs: the folder of the batch's jobs.
    """

    def __init__(self, place: Place, jobs: Path, models: ModelCache) -> None:
        self._place = place
        self._jobs = jobs
        self._models = models
        self._choose_ways = memoize(choose_ways, OUTPUT_FIELDS)
        self._forecast = memoize(self._make_forecast, OUTPUT_FIELDS)

    def check(self, row: Row, *, force: bool, again: bool) -> Row:
        """Choose a row's method and models, and set its ``problem``, its earlier result (``finished``) or its ``forecast``.

        Args:
            force: whether the row may replace files that soundini did not write.
            again: whether to redo a row whose earlier result would otherwise be kept with a warning.
        """
        is_plain = row.drawn_request is not None

        def find_earlier(request: EditRequest) -> Outcome | None:
            earlier = _find_earlier_result(request, self._models, is_plain=is_plain)
            return None if again and earlier and earlier.warnings else earlier

        try:
            for path in row.edit.written:
                refuse_links(path, self._place.root)
            self._place.fetch_inputs(row.edit)
            self._place.fetch(*row.edit.written, missing_ok=True)
            row = self._choose_plain_way(row) if is_plain else row
            earlier = find_earlier(row.edit)
            if row.strength_error and not (earlier and earlier.warnings):
                return replace(row, problem=row.strength_error)
            # Choosing the method classifies the sound, which is slow, so finished rows skip it if they can.
            if earlier is None:
                chosen = self._choose_ways(row.edit, may_switch_models=row.may_switch_models)
                chosen = chosen.model_copy(update={x: getattr(row.edit, x) for x in OUTPUT_FIELDS})
                if chosen != row.edit:
                    row, earlier = replace(row, request=chosen), find_earlier(chosen)
            if earlier:
                return replace(row, finished=earlier)
            check_outputs(row.edit, new_folder=True)
            row = replace(row, forecast=self._forecast(row.edit))
            if not force:
                refuse_foreign_files(row.edit.written)
                check_layer_folder(row.edit, open_source)
            return row
        except SoundiniError as error:
            return replace(row, problem=error.message)
        except OSError as error:
            return replace(row, problem=write_error(row.edit.output, error).message)

    def _choose_plain_way(self, row: Row) -> Row:
        """Give a plain row the method of its unfinished job, or else the paper's method if its models are installed."""
        fallback = DEFAULT.here().fallback
        is_drawn = fallback is not None
        with suppress(ConfigError):  # no readable job exists
            job = read_record(job_of(row.edit.output, self._jobs))
            if job.state != "done":
                fallback, is_drawn = None, "paper" not in job.ways
        request = row.drawn_request if is_drawn else row.request
        return replace(
            row, request=request, drawn_request=None, may_switch_models=is_drawn, fallback=fallback
        )

    def _make_forecast(self, request: EditRequest) -> Forecast:
        """Read the video to its end, make the masks, classify the sound and plan the windows."""
        if request.models == SMALL_PACK:
            require_method()
        preparing = preparing_edit(request, self._models.open(request), new_folder=True)
        with closing(finish(preparing)) as edit:
            planned = (n for n, sound_pass in enumerate(edit.passes) if sound_pass.follows_plan)
            return Forecast(
                frames=len(edit.frames),
                mattes=edit.request.recipe.mattes,
                seconds=Overview.guess_seconds(request),
                plan=tuple(line for n in planned for line in edit.plan_lines(n)),
                warnings=edit.warnings,
            )


def _find_earlier_result(
    request: EditRequest, models: ModelCache, *, is_plain: bool
) -> Outcome | None:
    """Return the outcome of a row that is skipped, or None if the row has to be edited."""
    path = sidecar_path(request.output)
    if not all(file.exists() for file in request.written):
        return None
    try:
        record = Record.read(path)
    except NewerFormatError:
        raise
    except ConfigError as error:
        if not is_record_of(path, request.output):
            return None
        unreadable = Message(
            "already made, and its recipe cannot be read ({why}), so it is kept; use {option} to redo it",
            {"why": error.message, "option": Option("again")},
        )
        return Outcome("skipped", warnings=(unreadable,))
    try:
        return record and _compare_with_record(request, record, models, is_plain=is_plain)
    except SoundiniError, KeyError:
        return None  # the record is of another edit; errors in this edit are reported later


def _compare_with_record(
    request: EditRequest, record: Record, models: ModelCache, *, is_plain: bool
) -> Outcome | None:
    """Skip a row if its output is intact and nothing that the user controls has changed.

    The row is skipped with a warning if it would now come out differently for other reasons: the weights have changed, another
    release has other settings, better mattes are installed, or a plain row would switch between drawing and sampling.
    """
    if record.output["sha256"] != file_hash(request.output):
        return None
    if record.inputs != hash_inputs(request):
        return None
    skipped, recorded = Outcome("skipped", record.seconds["total"]), record.request
    if is_plain and ("paper" in request.ways) != ("paper" in recorded.ways):
        return replace(skipped, warnings=(_WAS_DRAWN if "paper" in request.ways else _WAS_SAMPLED,))
    with_current_mattes = with_mattes(request, [])
    is_same = request.is_same(recorded) or with_current_mattes.is_same(recorded)
    has_other_weights = _has_other_weights(request, record, models)
    was_rougher = (recorded.recipe.mattes, with_current_mattes.recipe.mattes) == ("quick", "fine")
    tracker = record.versions.get(MATTES)
    has_same_mattes = not was_rougher and (
        tracker is None or tracker == follower_versions()[MATTES]
    )
    if is_same and has_same_mattes and not has_other_weights:
        return skipped
    release = record.versions["soundini"]
    # Another release or other weights may bring other settings, so only without them is a change certainly the user's.
    if not is_same and release == __version__ and not has_other_weights:
        return None
    kept = Message(
        "already made by soundini {release} with other settings or models, so it is kept; use {option} to redo it",
        {"release": release, "option": Option("again")},
    )
    return replace(skipped, warnings=(kept,))


def _has_other_weights(request: EditRequest, record: Record, models: ModelCache) -> bool:
    """Return whether the weights of a finished row have changed or are gone. Models that the row names instead do not count."""
    recorded = record.request
    if _model_names(request) != _model_names(recorded):
        # The sound may have chosen that pack, which it no longer does without CLIP.
        return recorded.models == LIGHT_PACK and find_missing_dependency(None) is not None
    try:
        return record.models.get("sha256") != weight_hashes(models.open(request), *recorded.recipes)
    except SoundiniError:
        return True


def _model_names(request: EditRequest) -> list[str]:
    """List the models of an edit, without the commits to which those of the Hub are pinned."""
    names = (request.models, request.prior, request.listener)
    return [name.partition("@")[0] if is_pinned(name) else name for name in names]
