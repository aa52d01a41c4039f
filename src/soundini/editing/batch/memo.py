"""Cache slow work across the rows of a batch that differ only in irrelevant fields, such as the output path."""

from collections.abc import Callable
from typing import Any

from pydantic import BaseModel

from soundini.errors import Message, SoundiniError

OUTPUT_FIELDS = {"output", "layer"}
"""The fields of a request that only say where its result is written."""


def memoize[Result](function: Callable[..., Result], ignored: set[str]) -> Callable[..., Result]:
    """Cache the results and the errors of a function whose first argument is a pydantic model.

    Args:
        ignored: the model's fields that are left out of the cache's key.
    """
    results: dict[str, Result | Message] = {}

    def cached(model: BaseModel, **options: Any) -> Result:
        given = sorted(model.model_fields_set - ignored)
        key = repr((model.model_dump(exclude=ignored), given, options))
        if key not in results:
            try:
                results[key] = function(model, **options)
            except SoundiniError as error:  # its traceback would keep the frames in memory
                results[key] = error.message
        if isinstance(result := results[key], Message):
            raise SoundiniError(result)
        return result

    return cached
