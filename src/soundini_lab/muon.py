"""The optimiser Muon (Jordan et al., 2024) for convolutions, used to train the slim diffusion prior and the sound classifier.

``torch.optim.Muon`` takes only matrices, and computes in bfloat16, which most processors have to emulate.
"""

import torch
from torch import Tensor, nn

MOMENTUM = 0.9
ADAM_RMS = 0.2
"""Typical root mean square of an update of AdamW. Updates are scaled to it, so that both use the same learning rates."""
MIN_CHANNELS = 32
"""Layers with fewer inputs or outputs, such as the first and the last, are left to AdamW."""


class Muon(torch.optim.AdamW):
    """Moves the kernels of hidden convolutions along their orthogonalised momentum, and all other weights as AdamW does."""

    def __init__(self, network: nn.Module, lr: float) -> None:
        super().__init__(network.parameters(), lr, betas=(0.9, 0.99), weight_decay=0)

    @torch.no_grad()
    def step(self) -> None:  # pyright: ignore[reportIncompatibleMethodOverride]
        for group in self.param_groups:
            for kernel in group["params"]:
                if kernel.ndim == 4 and min(kernel.shape[:2]) >= MIN_CHANNELS:
                    kernel.sub_(self._update(kernel), alpha=group["lr"])
                    kernel.grad = None  # so that AdamW skips it
        super().step()

    def _update(self, kernel: Tensor) -> Tensor:
        assert kernel.grad is not None
        channels_last = kernel.grad.movedim(1, 3)
        gradient, state = channels_last.flatten(1), self.state[kernel]
        if "momentum" not in state:  # AdamW loads no state without a step
            state.update(momentum=torch.zeros_like(gradient), step=torch.zeros(()))
        momentum = state["momentum"].lerp_(gradient, 1 - MOMENTUM)
        update = orthogonalise(gradient.lerp(momentum, MOMENTUM))
        update *= ADAM_RMS * max(update.shape) ** 0.5
        return update.view(channels_last.shape).movedim(3, 1)


def orthogonalise(matrix: Tensor) -> Tensor:
    """Move all singular values close to 1, by four steps of Newton-Schulz.

    The steps run on the Gram matrix, which is a ninth of the size of a flattened 3 x 3 kernel.
    """
    if matrix.shape[0] > matrix.shape[1]:
        return orthogonalise(matrix.T).T.contiguous()
    gram = matrix @ matrix.T
    scale = gram.norm().clamp(min=1e-20)
    gram /= scale
    identity = torch.eye(len(gram), device=gram.device)
    whitening = identity / scale.sqrt()
    for _ in range(4):
        factor = 3.4445 * identity - 4.775 * gram + 2.0315 * gram @ gram
        gram, whitening = factor @ gram @ factor, factor @ whitening
    return whitening @ matrix
