import copy

import torch
from torch import nn

from soundini_lab.muon import Muon, orthogonalise


def test_singular_values_become_about_one_and_directions_stay():
    matrix = torch.randn(32, 288, generator=torch.Generator().manual_seed(0))
    matrix *= 1e-4 * torch.logspace(-1.5, 0, 32)[:, None]
    left, _, right = torch.linalg.svd(matrix, full_matrices=False)
    assert (left.T @ orthogonalise(matrix) @ right.T - torch.eye(32)).abs().max() < 0.35


def test_it_learns_and_resumes_exactly():
    x = torch.randn(2, 32, 4, 4, generator=torch.Generator().manual_seed(0))

    def learn(layer, optimizer):
        optimizer.zero_grad()
        (loss := (layer(x) - x).square().mean()).backward()
        optimizer.step()
        return loss.item()

    layer = nn.Conv2d(32, 32, 3, padding=1)
    optimizer = Muon(layer, 0.02)
    losses = [learn(layer, optimizer) for _ in range(10)]
    assert losses[-1] < losses[0] / 2
    twin = copy.deepcopy(layer)
    resumed = Muon(twin, 0.02)
    resumed.load_state_dict(copy.deepcopy(optimizer.state_dict()))
    for _ in range(2):
        assert learn(twin, resumed) == learn(layer, optimizer)
