"""Report whether the models for diffusion are installed, and download them when a visitor asks for it.

``make web`` starts the server while torch is still being installed, so code must check that before it imports torch.
"""

import logging
import threading
from contextlib import closing
from urllib.parse import urlsplit

from soundini.base.installed import is_installing
from soundini.editing.request.default import require_method
from soundini.editing.request.edit import EditRequest, is_sampled
from soundini.errors import ModelError, SoundiniError, needing_torch
from soundini.models.downloading import AddressFailed, DownloadProgress
from soundini.models.ready import READY_PACK
from soundini.models.store import OBJECTS, Entry, converted_file, fetched_as
from soundini.web.limits import MIB, Limits
from soundini.web.views import ClipState, ClipView

_LOG = logging.getLogger("soundini.web")


def refuse_while_installing(request: EditRequest) -> None:
    """Refuse an edit that would import torch while it is still being installed."""
    needs_torch = (is_sampled(x, request.models) or x.guidance.words for x in request.recipes)
    if is_installing() and request.models != READY_PACK and any(needs_torch):
        raise _still_installing()


def require_paper() -> None:
    """Raise an error if this server lacks the requirements of the paper's diffusion method."""
    if is_installing():
        raise _still_installing()
    require_method()


def _still_installing() -> ModelError:
    return ModelError(
        "this needs torch, which is still being installed; try again in a few minutes"
    )


def _bytes_of(entries: list[Entry]) -> int:
    return sum(entry.expected_bytes for entry in entries)


class ModelDownload:
    """The state and the download of a model, which all visitors share.

    Its methods, except :meth:`cancel`, raise a :class:`~soundini.errors.ModelError` if torch is not installed.

    Args:
        name: as for ``soundini weights fetch``.
        loading: the lock to hold while importing torch.
    """

    def __init__(self, name: str, limits: Limits, loading: threading.Lock) -> None:
        self._name = name
        self._limits = limits
        self._loading = loading
        self._starting = threading.Lock()
        self._thread = threading.Thread()
        self._stop = threading.Event()
        self._downloading: list[Entry] = []
        self._share = 0.0
        self._has_failed = False

    def view(self) -> ClipView:
        state = self._state()
        entries = self._downloading if state == "downloading" else self._missing()
        return ClipView(
            state=state,
            bytes=_bytes_of(entries),
            share=self._share,
            host=", ".join(dict.fromkeys(urlsplit(x.sources[0].urls[0]).netloc for x in entries)),
            licence=", ".join(dict.fromkeys(entry.licence for entry in entries)),
        )

    def is_ready(self) -> bool:
        return self._state() == "ready"

    def start(self) -> None:
        """Start the download, unless the model is installed or already downloading."""
        with self._starting:
            state = self._state()
            if state == "forbidden":
                raise ModelError("this server downloads no models; ask its owner to install them")
            if state in ("missing", "failed"):
                self._stop.clear()
                self._downloading, self._has_failed = self._missing(), False
                self._thread = threading.Thread(target=self._fetch, name="download", daemon=True)
                self._thread.start()

    def cancel(self) -> None:
        self._stop.set()

    def _missing(self) -> list[Entry]:
        """Return the checkpoints that are missing, or all if none is."""
        entries = fetched_as(self._name)
        return [entry for entry in entries if not converted_file(entry.name).is_file()] or entries

    def _state(self) -> ClipState:
        if is_installing():
            return "installing"
        if self._name == OBJECTS:
            from soundini.scene.objects.following import can_run_network

            if not can_run_network():
                raise ModelError(
                    'exact outlines need transformers; in your clone of soundini, run: pip install ".[objects]"'
                )
        with self._loading, needing_torch():
            import soundini.models.checkpoints.importing  # noqa: F401 -- converts the download

        if self._thread.is_alive():
            return "downloading"
        if all(converted_file(entry.name).is_file() for entry in fetched_as(self._name)):
            return "ready"
        if _bytes_of(self._missing()) > self._limits.models_mib * MIB:
            return "forbidden"
        return "failed" if self._has_failed else "missing"

    def _fetch(self) -> None:
        from soundini.models.checkpoints.fetching import fetching, plan_fetch

        shares: dict[str, float] = {}
        try:
            with closing(fetching(plan_fetch([self._name]))) as events:
                for event in events:
                    if isinstance(event, DownloadProgress):
                        shares[event.file] = event.have / event.total
                        files = zip(shares.values(), self._downloading, strict=False)
                        arrived = sum(share * entry.expected_bytes for share, entry in files)
                        self._share = arrived / _bytes_of(self._downloading)
                    elif isinstance(event, AddressFailed):
                        _LOG.warning("%s: %s", event.url, event.reason)
                    if self._stop.is_set():
                        return
        except (
            SoundiniError,
            OSError,
        ) as error:  # only logged, since it names the server's folders
            _LOG.error("%s", error)
            self._has_failed = True
