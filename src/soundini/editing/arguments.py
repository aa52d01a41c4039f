"""Turn wrong arguments of the Python API into one-line errors, and define the warning that its callers get."""

import difflib
import inspect
from annotationlib import Format
from collections.abc import Callable
from functools import wraps

from pydantic import ValidationError, validate_call

from soundini.errors import ConfigError

CALLER_STACKLEVEL = 5
"""The ``stacklevel`` that points at the caller of a function decorated with :func:`checked`."""


class EditWarning(UserWarning):
    """An edit may differ from what was asked for. The command line prints the same warnings."""


def checked[**P, R](function: Callable[P, R]) -> Callable[P, R]:
    """Decorate a function to report misspelt arguments and wrong types in one line."""
    validated = validate_call(function)
    signature = inspect.signature(function, annotation_format=Format.STRING)

    @wraps(function)
    def call(*args: P.args, **kwargs: P.kwargs) -> R:
        try:
            given = signature.bind(*args, **kwargs).arguments
        except TypeError as error:
            near = [difflib.get_close_matches(n, signature.parameters, 1, 0.0)[0] for n in kwargs]
            meant = [n for n in near if n not in kwargs]
            hint = f"; there is {meant[0]}" if meant else ""
            raise ConfigError(
                "{name}: {why}{hint}", name=function.__name__, why=error, hint=hint
            ) from None
        try:
            return validated(*args, **kwargs)
        except ValidationError as error:
            name = str(error.errors()[0]["loc"][0])
            declared = signature.parameters[name].annotation
            raise ConfigError(
                "{function}: {name} is {value!r}; it takes {declared}",
                function=function.__name__,
                name=name,
                value=given[name],
                declared=declared,
            ) from None

    return call
