"""Packs with their networks loaded. A *pack* is the set of networks for an edit, and its *prior* is the diffusion model."""

from typing import TYPE_CHECKING, cast

from soundini.models.pack import Pack

if TYPE_CHECKING:
    from soundini.models.packs.pack import ModelPack


def with_prior(pack: Pack) -> ModelPack:
    """Narrow the type of a pack to ``ModelPack``. The pack must have a prior."""
    assert pack.has_prior
    return cast("ModelPack", pack)
