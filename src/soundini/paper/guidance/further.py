"""The loss beyond the paper's four."""

from torch import Tensor

from soundini.paper.guidance.context import GuidanceContext


class RangeGuidance:
    """The loss mean((x0 - clamp(x0, -1, 1))²) of each frame, which penalises values outside [-1, 1]."""

    name = "range"

    def __call__(self, context: GuidanceContext) -> Tensor:
        x = context.pred_xstart
        return (x - x.clamp(-1, 1)).square().mean((1, 2, 3))
