"""Do work once for all edits that differ only in the files that they write."""

from collections.abc import Callable
from typing import Any

from soundini.editing.request.edit import EditRequest
from soundini.errors import Message, SoundiniError


class Shared[Result]:
    """A function of a request that keeps its results and errors. They must not depend on the output or the layer."""

    def __init__(self, function: Callable[..., Result]) -> None:
        self._function = function
        self._known: dict[str, Result | Message] = {}

    def __call__(self, request: EditRequest, **options: Any) -> Result:
        key = repr((request.model_dump(exclude={"output", "layer"}), options))
        if key not in self._known:
            try:
                self._known[key] = self._function(request, **options)
            except SoundiniError as error:  # its traceback would keep the frames in memory
                self._known[key] = error.message
        known = self._known[key]
        if isinstance(known, Message):
            raise SoundiniError(known)
        return known
