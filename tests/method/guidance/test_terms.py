import pytest
import torch
import torch.nn.functional as F
from torch import nn

from soundini.method.flow import FlowPairs
from soundini.method.losses import (
    BackgroundGuidance,
    DirectionalSoundGuidance,
    FlowGuidance,
    RangeGuidance,
    SoundGuidance,
    pairs_to_frames,
)
from soundini.method.views import AugmentConfig, RegionEmbeddings, affine_views, mask_region
from soundini.models.perceptual import TapDistance


class MeanColour:
    """A joint space that embeds an image as its mean colour."""

    dim, image_size, sample_rate, window_seconds = 3, 8, 16_000, 1.0

    def __init__(self):
        self.calls = 0

    def embed_images(self, images):
        self.calls += 1
        return F.normalize(images.mean((2, 3)), dim=-1)


def colour(*rgb, count=1, side=16):
    return torch.tensor(rgb).view(1, 3, 1, 1).expand(count, 3, side, side).clone()


def full_mask(count, side=16):
    return torch.ones(count, 1, side, side)


def shifting_texture(count=3, side=24, step=2):
    """A texture that moves right by ``step`` pixels per frame, and its true flow."""
    generator = torch.Generator().manual_seed(0)
    wide = torch.rand(1, 3, side, side + step * count, generator=generator) * 2 - 1
    frames = torch.cat([wide[..., step * (count - 1 - i) :][..., :side] for i in range(count)])
    flow = torch.zeros(count - 1, 2, side, side)
    flow[:, 0] = step
    visible_fwd = torch.ones(count - 1, 1, side, side)
    visible_bwd = visible_fwd.clone()
    visible_fwd[..., -step:] = 0
    visible_bwd[..., :step] = 0
    return frames, FlowPairs(flow, -flow, visible_fwd, visible_bwd)


def test_sound_guidance_is_zero_at_the_target_and_two_opposite(context):
    joint = MeanColour()
    target = F.normalize(torch.tensor([[1.0, 0.2, 0.1]]), dim=-1)
    for sign, expected in ((1, 0.0), (-1, 2.0)):
        frames = colour(*(sign * target[0]).tolist())
        embeddings = RegionEmbeddings(joint, full_mask(1), AugmentConfig(views=3))
        loss = SoundGuidance(embeddings, target)(context(frames))
        assert loss.tolist() == pytest.approx([expected], abs=1e-5)


def test_embeddings_are_computed_once_per_step(context):
    joint = MeanColour()
    embeddings = RegionEmbeddings(joint, full_mask(2), AugmentConfig(views=2))
    targets = F.normalize(torch.eye(3)[:2], dim=-1)
    step = context(colour(0.5, 0.1, 0.1, count=2))
    SoundGuidance(embeddings, targets)(step)
    DirectionalSoundGuidance(embeddings, targets)(step)
    assert joint.calls == 1


def test_sound_guidance_looks_only_inside_the_mask(context):
    mask = torch.zeros(1, 1, 16, 16)
    mask[..., 4:12, 4:12] = 1
    term = SoundGuidance(
        RegionEmbeddings(MeanColour(), mask, AugmentConfig(views=4)), torch.eye(3)[:1]
    )
    frames = (torch.rand(1, 3, 16, 16, generator=torch.Generator().manual_seed(0))).requires_grad_()
    (gradient,) = torch.autograd.grad(term(context(frames)).sum(), frames)
    assert (gradient * (1 - mask) == 0).all()
    assert (gradient * mask != 0).any()


def test_directional_guidance_prefers_the_direction_of_the_sound(context):
    targets = F.normalize(torch.tensor([[1.0, 0.0, 0.0], [0.0, 1.0, 0.0]]), dim=-1)
    embeddings = RegionEmbeddings(MeanColour(), full_mask(2), AugmentConfig(views=1))
    term = DirectionalSoundGuidance(embeddings, targets)
    along = torch.cat([colour(1.0, 0.0, 0.0), colour(0.0, 1.0, 0.0)])
    assert term(context(along)).sum().item() == pytest.approx(0, abs=1e-5)
    assert term(context(along.flip(0))).sum().item() == pytest.approx(2, abs=1e-5)


def test_directional_guidance_ignores_pairs_without_change(context):
    targets = torch.eye(3)[:1].expand(3, -1)
    embeddings = RegionEmbeddings(MeanColour(), full_mask(3), AugmentConfig(views=1))
    term = DirectionalSoundGuidance(embeddings, targets)
    loss = term(context(torch.rand(3, 3, 16, 16, generator=torch.Generator().manual_seed(0))))
    assert (loss == 0).all()


# the sound moves along the second axis, the picture from the second to the first: cos = -1 / sqrt(2)
@pytest.mark.parametrize(("min_change", "expected"), [(1e-2, 0.0), (1e-5, 1 + 0.5**0.5)])
def test_directional_guidance_ignores_pairs_up_to_min_change(context, min_change, expected):
    targets = F.normalize(torch.tensor([[1.0, 0.0, 0.0], [1.0, 1e-3, 0.0]]), dim=-1)
    embeddings = RegionEmbeddings(MeanColour(), full_mask(2), AugmentConfig(views=1))
    term = DirectionalSoundGuidance(embeddings, targets, min_change)
    against = torch.cat([colour(0.0, 1.0, 0.0), colour(1.0, 0.0, 0.0)])
    assert term(context(against)).sum().item() == pytest.approx(expected, abs=1e-3)


def test_flow_guidance_is_zero_on_a_moving_texture_only_with_the_right_sign(context):
    frames, pairs = shifting_texture()
    assert FlowGuidance(pairs)(context(frames)).max() < 1e-9
    turned = FlowPairs(pairs.flow_bwd, pairs.flow_fwd, pairs.visible_bwd, pairs.visible_fwd)
    assert FlowGuidance(turned)(context(frames)).min() > 0.05


def test_flow_guidance_sees_the_whole_frame(context):
    frames, pairs = shifting_texture()
    frames[1, :, :4, :4] += 0.5
    assert (FlowGuidance(pairs)(context(frames)) > 0).all()


def test_flow_guidance_ignores_hidden_pixels(context):
    frames, pairs = shifting_texture(count=2)
    frames[1, :, :, :2] = 5.0  # comes into view from the left: no frame before shows it
    assert FlowGuidance(pairs)(context(frames)).max() < 1e-9


def test_background_guidance_ignores_the_inside(context):
    source = torch.rand(2, 3, 16, 16, generator=torch.Generator().manual_seed(0))
    mask = torch.zeros(2, 1, 16, 16)
    mask[..., 4:12, 4:12] = 1
    term = BackgroundGuidance(source, mask)
    assert (term(context(source + 0.4 * mask)) == 0).all()
    assert (term(context(source + 0.4 * (1 - mask))) > 0.1).all()


def test_both_parts_of_background_guidance_are_means_over_the_frame(context):
    images = torch.rand(2, 2, 3, 16, 16, generator=torch.Generator().manual_seed(0))
    mask = torch.zeros(2, 1, 16, 16)
    mask[..., 2:] = 1
    features = TapDistance(None, (1.0,))
    features.scale = nn.Parameter(torch.ones(()))
    features.features = lambda x: [x * features.scale]
    predicted, source = images * (1 - mask)
    expected = (predicted - source).abs().mean((1, 2, 3)) + features(predicted, source)
    found = BackgroundGuidance(images[1], mask, features)(context(images[0]))
    assert torch.allclose(found, expected)


def test_range_guidance_counts_only_values_outside_the_range(context):
    inside = torch.full((1, 3, 4, 4), 0.9)
    assert RangeGuidance()(context(inside)).item() == 0
    assert RangeGuidance()(context(inside + 1.1)).item() == pytest.approx(1.0)


def test_first_view_is_the_plain_region():
    images = torch.rand(2, 3, 32, 32, generator=torch.Generator().manual_seed(0))
    views = affine_views(
        images, (8, 8, 24, 24), 16, AugmentConfig(views=3), torch.Generator().manual_seed(1)
    )
    assert views.shape == (3, 2, 3, 16, 16)
    assert torch.allclose(views[0], images[..., 8:24, 8:24], atol=1e-5)


def test_views_are_the_same_for_all_frames():
    image = torch.rand(1, 3, 32, 32, generator=torch.Generator().manual_seed(0))
    views = affine_views(
        image.expand(3, -1, -1, -1),
        (0, 0, 32, 32),
        16,
        AugmentConfig(views=4),
        torch.Generator().manual_seed(1),
    )
    assert torch.equal(views[:, 0], views[:, 2])
    assert not torch.allclose(views[1], views[2])


def test_mask_region_covers_all_frames():
    mask = torch.zeros(2, 1, 16, 20)
    mask[0, :, 2:5, 3:6] = 1
    mask[1, :, 8:10, 12:19] = 1
    assert mask_region(mask) == (3, 2, 19, 10)


def test_pairs_to_frames_keeps_the_sum():
    assert pairs_to_frames(torch.tensor([2.0, 4.0])).tolist() == [1.0, 3.0, 2.0]
