"""Plan and run ``soundini weights fetch``: download, check and import the checkpoints of the registry.

A *pack* is a named set of networks for an edit, such as ``paper-256``. *Importing* converts a download to soundini's format.
"""

import re
import shutil
from collections.abc import Generator, Sequence
from contextlib import ExitStack, suppress
from dataclasses import dataclass
from importlib import import_module
from pathlib import Path
from typing import TYPE_CHECKING
from urllib.parse import urlsplit

from soundini.base.files import delete_own, home_folder, make_parent_folder, take_lock, write_error
from soundini.errors import ConfigError, Message, ModelError, Option
from soundini.models import store
from soundini.models.checkpoints.copying import Imported, copy_published
from soundini.models.downloading import (
    AddressError,
    AddressFailed,
    DownloadProgress,
    UnreachableError,
    download,
    downloaded_bytes,
)
from soundini.models.store import (
    OWN_ENCODERS,
    PACKS,
    SOUND_ENCODERS,
    Entry,
    State,
    downloads,
    downloads_folder,
    find_entry,
    mismatch,
    status_of,
)

if TYPE_CHECKING:
    from filelock import FileLock


_LOCK_POLL_SECONDS = 0.5


@dataclass(frozen=True)
class Need:
    """One checkpoint to fetch, or the first available of several alternatives."""

    candidates: tuple[Entry, ...]
    """Alternatives in order of preference. The plan's size estimate uses the first one."""
    state: State
    """State of the first candidate."""

    @property
    def entry(self) -> Entry:
        return self.candidates[0]

    @property
    def has_fallback(self) -> bool:
        """Whether soundini's built-in sound encoder can replace this checkpoint."""
        return self.entry.name in SOUND_ENCODERS and len(self.candidates) > 1


@dataclass(frozen=True)
class FetchPlan:
    """The checkpoints to fetch, and the space that they take. ``disk_bytes`` includes downloads and converted files."""

    needs: tuple[Need, ...]
    home: Path
    download_bytes: int
    disk_bytes: int
    free_bytes: int

    @property
    def open_needs(self) -> list[Need]:
        return [need for need in self.needs if need.state != "ready"]


FetchEvent = DownloadProgress | AddressFailed | Imported


def plan_fetch(names: Sequence[str], *, sound_encoder: str | None = None) -> FetchPlan:
    """Find missing checkpoints, and the space that they take.

    Args:
        names: names of registry entries or packs.
        sound_encoder: the sound encoder for packs. With None, use an installed one, or else the first that downloads.
    """
    alternatives = _candidates(names, sound_encoder)
    needs = tuple(Need(entries, status_of(entries[0]).state) for entries in alternatives)
    if not all(need.entry.copied for need in needs):
        import_module("torch")  # conversion needs torch, so fail before downloading
    root = home_folder()
    missing = [need.entry for need in needs if need.state == "missing"]
    download_bytes = sum(entry.expected_bytes for entry in missing)
    converted_bytes = sum(4 * need.entry.numbers for need in needs if need.state != "ready")
    free_bytes = shutil.disk_usage(next(p for p in (root, *root.parents) if p.exists())).free
    return FetchPlan(needs, root, download_bytes, download_bytes + converted_bytes, free_bytes)


def fetching(plan: FetchPlan, *, offline: bool = False) -> Generator[FetchEvent]:
    """Download, check and import the missing checkpoints of a plan.

    All URLs of a checkpoint are tried, and then its alternatives. If one checkpoint fails, the others are still fetched.
    A download is deleted once it is imported, but a file that the user put into the folder stays. Another process's download is
    waited for. With ``offline``, or if the Hub's client is set offline, only files in the downloads folder are imported.
    """
    from huggingface_hub import is_offline_mode

    offline = offline or is_offline_mode()
    dead_hosts: set[str] = set()
    failed: list[Need] = []
    folder = downloads_folder()
    with ExitStack() as stack:
        stack.callback((yield from _wait_for_lock(folder, plan)).release)
        for need in plan.open_needs:
            for entry in need.candidates:
                if (yield from _obtain(entry, dead_hosts, offline=offline)):
                    break
            else:
                if not need.has_fallback:
                    failed.append(need)
    if failed:
        raise _missing_error(failed, folder, offline)


def _wait_for_lock(folder: Path, plan: FetchPlan) -> Generator[FetchEvent, None, FileLock]:
    """Lock the downloads folder. While another process holds the lock, yield the progress of that process's download."""
    make_parent_folder(folder / ".lock")
    busy = Message("another soundini is downloading; waiting for it")
    entries = [need.entry for need in plan.open_needs or plan.needs]
    is_first = True
    while True:
        try:
            return take_lock(folder / ".lock", busy, timeout=_LOCK_POLL_SECONDS)
        except ConfigError as error:
            if error.message != busy:
                raise
        if is_first:
            yield AddressFailed(entries[0], str(folder), str(busy))
        is_first = False
        entry = next((x for x in entries if status_of(x).state == "missing"), entries[-1])
        yield DownloadProgress(entry.file, downloaded_bytes(), entry.expected_bytes)


def _obtain(
    entry: Entry, dead_hosts: set[str], *, offline: bool
) -> Generator[FetchEvent, None, bool]:
    """Fetch and import a checkpoint, and return whether that succeeded. Offline, only existing downloads are used.

    Args:
        dead_hosts: the hosts that are not asked again. One that does not answer is added.
    """
    if status_of(entry).state == "ready":  # another process fetched it while we waited
        return True
    for path, source in downloads(entry):
        if not mismatch(path, source, entry.min_bytes(source)):
            yield _install(path, entry)
            return True
    if offline:
        return False
    for source, url in [(s, url) for s in entry.sources for url in s.urls]:
        if (host := urlsplit(url).netloc) in dead_hosts:
            continue
        try:
            path = yield from download(entry, source, url)
            try:
                result = _install(path, entry)
            except ModelError as error:
                if source.sha256 or source.sha256_prefix or source.git_blob:
                    raise  # the file has the published hash, so another address would not help
                delete_own(path, re.escape(source.file))
                raise AddressError("it gives another file ({why})", why=error) from None
        except AddressError as error:
            if isinstance(error, UnreachableError):
                dead_hosts.add(host)
            yield AddressFailed(entry, url, str(error))
        except OSError as error:
            raise write_error(downloads_folder() / source.file, error) from None
        else:
            with suppress(OSError):  # Windows may still have it mapped
                delete_own(path, re.escape(source.file))
            yield result
            return True
    return False


def _install(path: Path, entry: Entry) -> Imported:
    if copied := copy_published(path):
        return copied
    from soundini.models.checkpoints.formats import find_format
    from soundini.models.checkpoints.importing import import_checkpoint

    return import_checkpoint(path, (find_format(entry.name),))


def _candidates(names: Sequence[str], sound_encoder: str | None) -> list[tuple[Entry, ...]]:
    """Look up the checkpoints of registry entries and packs, with alternative sound encoders."""
    if sound_encoder not in (None, *OWN_ENCODERS, *SOUND_ENCODERS):
        raise ModelError(
            "there is no sound encoder {sound_encoder!r}; use one of {names}",
            sound_encoder=sound_encoder,
            names=", ".join((*SOUND_ENCODERS, *OWN_ENCODERS)),
        )
    candidates: dict[str, tuple[Entry, ...]] = {}
    for name in names:
        if name not in PACKS:
            candidates |= {entry.name: (entry,) for entry in store.fetched_as(name)}
            continue
        for entry in store.entries():
            if name in entry.packs:
                is_sound_encoder = entry.name in SOUND_ENCODERS
                choices = _sound_encoders(sound_encoder) if is_sound_encoder else (entry,)
                if choices:
                    candidates.setdefault(choices[0].name, choices)
    return list(candidates.values())


def _sound_encoders(chosen: str | None) -> tuple[Entry, ...]:
    """Return the first installed sound encoder, or else all that match ``chosen``. A built-in encoder matches none."""
    entries = tuple(find_entry(name) for name in SOUND_ENCODERS if chosen in (None, name))
    installed = tuple(entry for entry in entries if status_of(entry).state != "missing")
    return installed[:1] or entries


def _missing_error(needs: Sequence[Need], folder: Path, offline: bool) -> ModelError:
    names = ", ".join(need.entry.name for need in needs)
    places = " and ".join(
        f"{need.entry.sources[0].urls[0]} (as {need.entry.file})" for need in needs
    )
    why = (
        "is not downloaded, and the network is switched off" if offline else "cannot be downloaded"
    )
    return ModelError(
        "{names} {why}; get {places} on another machine, put it in {folder}, "
        "then run the same command with {option}",
        names=names,
        why=why,
        places=places,
        folder=folder,
        option=Option("offline"),
    )
