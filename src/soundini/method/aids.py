"""The hooks of the denoising loop. An *aid* is a heuristic that a subclass adds to the paper's method at one of them."""

import torch
from torch import Tensor

from soundini.base.seeds import stable_seed
from soundini.method.context import GuidanceContext, Loss
from soundini.method.noise import frame_noise
from soundini.method.space import Space


class Aids:
    """The hooks of the loop. The defaults follow the paper, and a subclass overrides some of them.

    ``i`` is the step index and ``t`` the timestep. ``x`` (noisy) and ``x_hat`` (predicted clean) are frames or latents.
    """

    def __init__(self, space: Space, seed: int) -> None:
        self.space, self.seed = space, seed

    def noise(self, stream: int) -> Tensor:
        """Draw the noise numbered ``stream``. Stream 0 is the initial noise, and is the same for all frames."""
        like = self.space.source
        return frame_noise(self.seed, stream, range(len(like)), like, shares_start=True)

    def start(self, eps: Tensor, t: int) -> Tensor:
        """Return the noisy frames from which sampling starts."""
        return self.space.prior.schedule.q_sample(self.space.source, eps, t)

    def is_guided(self, i: int) -> bool:
        return True

    def run_prior(self, x: Tensor, t: int, i: int) -> Tensor:
        return self.space.prior.output(x, t)

    def before_losses(self, x_hat: Tensor, i: int) -> Tensor:
        """Change the x̂ that the losses see. The gradient passes through this."""
        return x_hat

    def generator(self, i: int) -> torch.Generator:
        """Seed the random views of a step."""
        return torch.Generator().manual_seed(stable_seed(self.seed, i + 1))

    def gradient(
        self, loss: Loss, context: GuidanceContext, x: Tensor, i: int
    ) -> tuple[Tensor, dict[str, Tensor]]:
        """Return ∇L with respect to x_t, backpropagated through the diffusion model, and the individual losses."""
        total, losses = loss(context)
        return torch.autograd.grad(total, x)[0], losses

    def after_losses(self, x_hat: Tensor, t: int) -> Tensor:
        """Change x̂ once the losses have seen it. Both the preview and the step use the result."""
        return x_hat

    def before_step(self, x_hat: Tensor, i: int) -> Tensor:
        """Change x̂ for the sampling step only, without affecting the preview."""
        return x_hat
