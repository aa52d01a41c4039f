"""Download weights, once the user has seen their sizes and licences and has confirmed.

``soundini weights fetch`` does so on request, and edits offer it in a terminal if they lack a model.
"""

import sys
from collections.abc import Generator, Sequence
from typing import TYPE_CHECKING
from urllib.parse import urlsplit

from soundini.errors import ConfigError, ModelError, SoundiniError
from soundini.models.hub import (
    ARCHITECTURES,
    LISTENERS,
    PRIORS,
    TINY_DECODER,
    HubDownload,
    NotDownloadedError,
    find_model,
    is_hub_name,
    lacks_tiny_decoder,
    plan_downloads,
)
from soundini.models.store import (
    CLIP,
    LAPTOP_PACKS,
    LIGHT_PACK,
    OBJECTS,
    PACKS,
    RECOMMENDED,
    SMALL_PACK,
    Entry,
    converted_file,
)

if TYPE_CHECKING:
    from soundini.models.checkpoints.copying import Imported
    from soundini.models.checkpoints.fetching import FetchEvent, FetchPlan, Need

DECLINED = 1
"""Exit code if the user declines."""


def fetch(
    names: Sequence[str],
    *,
    yes: bool = False,
    offline: bool = False,
    sound_encoder: str | None = None,
) -> int:
    """Fetch packs, single checkpoints, or models of the Hub such as ``owner/model``. Return the exit code."""
    from soundini.models.checkpoints.fetching import fetching, plan_fetch

    for name in filter(is_hub_name, names):
        if not (offline or _download_from_hub(plan_downloads(name), yes=yes)):
            print("nothing was fetched")
            return DECLINED
        print(f"{name}: ready in {find_model(name, ARCHITECTURES)}")
    if not (names := [name for name in names if not is_hub_name(name)]):
        return 0
    plan = plan_fetch(names, sound_encoder=sound_encoder)
    _print_plan(plan)
    if plan.open_needs:
        _check_disk(plan)
        if not (yes or offline or confirm("fetch these?")):
            print("nothing was fetched")
            return DECLINED
        _show_downloads(fetching(plan, offline=offline))
    print(f"{', '.join(names)}: ready")
    for name in (name for name in names if name in PACKS):
        place = "" if name in LAPTOP_PACKS else " --box X,Y,W,H"
        models = "" if name == SMALL_PACK else f" --models {name}"
        print(f"next: soundini edit VIDEO --sound SOUND{place}{models} -o out.mp4")
    if OBJECTS in names:
        print("next: soundini edit VIDEO --sound SOUND --object X,Y -o out.mp4")
    return 0


def offer_models(prior: str | None = None, listener: str | None = None) -> None:
    """In a terminal, offer to download the named models if they are missing. A prior also needs CLIP and the tiny decoder."""
    if not can_ask():
        return
    for name, architectures in ((prior, PRIORS), (listener, LISTENERS)):
        try:
            if name:
                find_model(name, architectures)
        except NotDownloadedError:
            if not _download_from_hub(plan_downloads(str(name), architectures), yes=False):
                raise
    if prior and lacks_tiny_decoder(prior):
        print("with the tiny decoder, this prior takes much less time and memory")
        try:
            _download_from_hub(plan_downloads(TINY_DECODER), yes=False)
        except ModelError as error:  # the edit can do without it
            print(f"warning: {error}", file=sys.stderr)
    if prior and not converted_file(CLIP).is_file():
        offer_method()


def offer_method() -> None:
    """In a terminal, offer to download the paper's models. A failure only warns, since a default edit falls back to drawing."""
    if can_ask():
        print("the paper's method needs CLIP, and finds better outlines with the other networks")
        try:
            fetch([RECOMMENDED])
        except EOFError:
            print()
        except SoundiniError as error:
            print(f"warning: {error}", file=sys.stderr)


def offer_clip() -> None:
    """In a terminal, offer to download CLIP, which is needed to sample a new material."""
    if can_ask():
        print("this is no effect and no ready material, and sampling it needs CLIP")
        fetch([LIGHT_PACK])


def can_ask() -> bool:
    return bool(sys.stdin and sys.stdin.isatty())


def _download_from_hub(downloads: Sequence[HubDownload], *, yes: bool) -> bool:
    """Download models of the Hub, after their sizes and licences are shown. Return false if the user declines."""
    if not downloads:
        return True
    for item in downloads:
        print(
            f"{item.model} ({item.revision}): {_format_bytes(item.size)}; licence: {item.licence}"
        )
        print(f"  https://huggingface.co/{item.model}", flush=True)
    print("in soundini, Stable Diffusion and other such models have never run with real weights")
    if not (yes or confirm("download these?")):
        return False
    for item in downloads:
        item.run()
    return True


def _print_plan(plan: FetchPlan) -> None:
    for need in plan.needs:
        _print_need(need)
    print(
        f"to download: {_format_bytes(plan.download_bytes)}; disk space for the downloads and converted files: "
        f"{_format_bytes(plan.disk_bytes)} of {_format_bytes(plan.free_bytes)} free in {plan.home}",
        flush=True,
    )


def _print_need(need: Need) -> None:
    """Describe a checkpoint, and if it is missing, its hosts and the checkpoints that can replace it."""
    entry = need.entry
    print(
        f"{entry.name:<18} {_format_size(entry)}{'' if need.state == 'missing' else f', {need.state}'}"
    )
    print(f"{'':<18} {entry.purpose}")
    _print_licence(entry)
    if need.state != "missing":
        return
    hosts = dict.fromkeys(urlsplit(url).netloc for s in entry.sources for url in s.urls)
    print(f"{'':<18} from {', or '.join(hosts)}")
    for other in need.candidates[1:]:
        print(f"{'':<18} or {other.name} ({_format_size(other)}): {other.purpose}")
        _print_licence(other)


def _print_licence(entry: Entry) -> None:
    print(f"{'':<18} licence: {entry.licence}")
    if entry.restriction:
        print(f"{'':<18} NOTE: {entry.restriction}")


def _format_size(entry: Entry) -> str:
    exact = entry.sources[0].bytes is not None
    return f"{'' if exact else 'about '}{_format_bytes(entry.expected_bytes)}"


def _format_bytes(count: int) -> str:
    for unit, size in (("GB", 1e9), ("MB", 1e6)):
        if count >= size:
            return f"{count / size:.2f} {unit}"
    return f"{count / 1e3:.1f} kB"


def _check_disk(plan: FetchPlan) -> None:
    if plan.disk_bytes > plan.free_bytes:
        raise ConfigError(
            "this needs {amount} in {home}, where {free} are free; free some space, or set "
            "SOUNDINI_HOME to a folder on another disk",
            amount=_format_bytes(plan.disk_bytes),
            home=plan.home,
            free=_format_bytes(plan.free_bytes),
        )


def _show_downloads(fetched: Generator[FetchEvent, None, object]) -> None:
    """Download the files with progress bars, and print a line for each result."""
    from rich import progress as rich
    from rich.console import Console

    from soundini.models.downloading import AddressFailed, DownloadProgress

    columns = rich.BarColumn(), rich.DownloadColumn(), rich.TransferSpeedColumn()
    with rich.Progress(
        "{task.description}",
        *columns,
        rich.TimeRemainingColumn(),
        console=Console(stderr=True),
        disable=not sys.stderr.isatty(),
    ) as progress:
        bars: dict[str, rich.TaskID] = {}
        for event in fetched:
            if isinstance(event, DownloadProgress):
                if event.file not in bars:
                    bars[event.file] = progress.add_task(event.file)
                progress.update(bars[event.file], completed=event.have, total=event.total)
            elif isinstance(event, AddressFailed):
                why = f"{event.entry.name}: {event.url}: {event.reason}"
                print(why, file=sys.stderr, flush=True)
            else:
                print_import(event)


def print_import(done: Imported) -> None:
    note = f", {done.note}" if done.note else ""
    print(f"{done.source.name}: {done.format}, {done.parameters:,} parameters{note}")
    print(f"  -> {done.weights}", flush=True)


def confirm(question: str) -> bool:
    """Ask a yes/no question. Without a terminal, raise an error that suggests ``--yes``."""
    if not can_ask():
        raise ConfigError("this needs a yes, and there is no terminal to ask; add --yes")
    return input(f"{question} [y/N] ").strip().lower() in ("y", "yes")
