"""Guidance terms that a user adds to the paper's losses, and the inputs from which such a term is built."""

from collections.abc import Callable, Sequence
from dataclasses import dataclass

from torch import Tensor

from soundini.errors import ConfigError
from soundini.method.context import GuidanceContext, GuidanceTerm
from soundini.method.flow import FlowPairs


@dataclass(frozen=True)
class WeightedTerm:
    """A guidance term and its weight, the paper's lambda."""

    weight: float
    term: GuidanceTerm


@dataclass(frozen=True)
class WindowInputs:
    """The frames that are sampled together, at the sampling resolution, and their guidance inputs.

    Args:
        indices: index of each frame in the video.
        source: the frames, in [-1, 1].
        mask: above 0 where the frame is edited.
        sound_embeds: the target embedding of each frame.
        strength: the strength of the effect in each frame, in [0, 1].
        pairs: optical flow between neighbours.

    Shape:
        ``source``: ``[T, 3, H, W]``; ``mask``: ``[T, 1, H, W]``; ``sound_embeds``: ``[T, D]``; ``strength``: ``[T]``.
    """

    indices: tuple[int, ...]
    source: Tensor
    mask: Tensor
    sound_embeds: Tensor
    strength: Tensor
    pairs: FlowPairs


UserTerm = WeightedTerm | Callable[[WindowInputs], WeightedTerm]
"""A guidance term of the caller: one for all windows, or a function that makes one for each window."""


def make_terms(
    terms: Sequence[UserTerm], describe: Callable[[], WindowInputs]
) -> list[WeightedTerm]:
    """Resolve a user's terms: call each factory with the window's inputs. ``describe`` is slow, and runs only if needed."""
    made = list(terms)
    if any(map(callable, terms)):
        window = describe()
        made = [x(window) if callable(x) and not hasattr(x, "name") else x for x in terms]
    weighted = [term for term in made if isinstance(term, WeightedTerm)]
    if len(weighted) < len(made):
        raise ConfigError(
            "a term has no weight; give WeightedTerm(weight, term), or a function that returns one"
        )
    return weighted


def weighted_sum(
    terms: Sequence[WeightedTerm], context: GuidanceContext
) -> tuple[Tensor, dict[str, Tensor]]:
    """Return the weighted sum of the terms, and the mean of each."""
    total = context.x.new_zeros(())
    diagnostics: dict[str, Tensor] = {}
    for weighted in terms:
        loss = weighted.term(context)
        diagnostics[weighted.term.name] = loss.detach().mean()
        # not a mean, so that a frame's gradient does not depend on the length of the window
        total = total + weighted.weight * loss.sum()
    return total, diagnostics
