import pytest
import torch

from paper_factory import loop_of, random_frames
from soundini.config.presets import load_preset, override
from soundini.method.step import SamplingStep
from soundini.sampling.methods.blended_diffusion import best_of
from soundini.sampling.methods.dispatch import method_of

STEPS, FRAMES = 3, 4


def sampled(number):
    """Return candidate k as frames with the value k when finished, and -1 before."""
    for index in range(STEPS):
        x = torch.full((FRAMES, 3, 2, 2), float(number if index + 1 == STEPS else -1))
        yield SamplingStep(index, STEPS, STEPS - index, STEPS - index - 1, x, x, {})


@pytest.mark.parametrize("candidates", [1, 2, 5])
def test_every_step_of_every_candidate_is_reported(candidates):
    steps = list(best_of(sampled, lambda x: x.mean((1, 2, 3)), candidates))
    assert len(steps) == candidates * STEPS


def test_each_frame_takes_its_best_candidate():
    wanted = torch.tensor([2.0, 0.0, 1.0, 2.0])

    def score(frames):
        return -(frames.mean((1, 2, 3)) - wanted).abs()

    last = list(best_of(sampled, score, 3))[-1]
    assert torch.equal(last.x.mean((1, 2, 3)), wanted)


def test_the_first_of_equal_candidates_wins():
    last = list(best_of(sampled, lambda x: torch.zeros(len(x)), 3))[-1]
    assert torch.equal(last.x, torch.zeros(FRAMES, 3, 2, 2))


def test_unfinished_frames_are_never_chosen():
    steps = list(best_of(sampled, lambda x: -x.mean((1, 2, 3)), 3))
    assert float(steps[-1].x.min()) == 0


def recipe_of(preset, method="blended-diffusion", candidates=2):
    few = "sampling.steps=3", "sampling.start=0.5", "guidance.augment.views=2", "seed=7"
    own = f"method={method}", f"blended.candidates={candidates}", "guidance.perceptual=none"
    return override(load_preset(preset), [*few, *own])


@pytest.mark.parametrize("preset", ["pipeline", "paper"])
@pytest.mark.parametrize(("method", "is_alone"), [("blended-diffusion", True), ("soundini", False)])
def test_a_frame_does_not_depend_on_its_neighbours(debug, preset, method, is_alone):
    recipe, frames = recipe_of(preset, method), random_frames(4, 16)
    one, other = (
        [*method_of(recipe).edit(loop_of(debug, recipe, frames[rows]), recipe, None)][-1].x
        for rows in ([0, 1, 2], [3, 1, 3])
    )
    assert torch.equal(one[1], other[1]) == is_alone
    assert not torch.equal(one[0], other[0])


def test_the_first_candidate_has_the_recipes_seed_and_others_their_own(debug):
    recipe = recipe_of("paper", candidates=3)
    loop = loop_of(debug, recipe, random_frames(1, 16))
    firsts = [step.x for step in method_of(recipe).edit(loop, recipe, None) if not step.index]
    assert torch.equal(firsts[0], next(loop.run()).x)
    assert len({float(x.sum()) for x in firsts}) == 3
