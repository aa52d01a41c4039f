"""Keep the import paths that earlier releases documented."""

import sys
from collections.abc import Sequence
from importlib import import_module
from importlib.abc import Loader, MetaPathFinder
from importlib.machinery import ModuleSpec
from types import ModuleType

_TERMS = [f"soundini.paper.guidance.{name}" for name in ("context", "losses", "views", "further")]
_LOADING = ("soundini.paper.packs.networks", "soundini.sampling.packs")
MOVED = {
    "soundini.editing.request": (
        "soundini.request.edit",
        "soundini.request.paths",
        "soundini.request.record",
    ),
    "soundini.editing.window": ("soundini.paper.loop.window",),
    "soundini.flow.protocol": ("soundini.paper.flow.protocol",),
    "soundini.guidance.compose": ("soundini.paper.guidance.compose",),
    "soundini.guidance.context": _TERMS,
    "soundini.guidance.terms": _TERMS,
    "soundini.joint.protocol": ("soundini.paper.joint.protocol",),
    "soundini.media.repair": ("soundini.media.notes",),
    "soundini.packs.loading": _LOADING,
    "soundini.packs.pack": ("soundini.paper.packs.pack", *_LOADING),
    **{
        f"soundini.paper.baselines.{name}": (f"soundini.baselines.{name}",)
        for name in ("blended_diffusion", "layered_atlases", "vqgan")
    },
    **{
        f"soundini.paper.weights.{name}": (f"soundini.checkpoints.{name}",)
        for name in ("fetching", "files", "formats", "importing")
    },
    "soundini.paper.guidance.terms": _TERMS,
    "soundini.paper.packs.loading": _LOADING,
    "soundini.paper.sampling.window": ("soundini.paper.loop.window",),
    "soundini.parsing.layers": ("soundini.scene.layers",),
    "soundini.perceptual.protocol": ("soundini.paper.perceptual.protocol",),
    "soundini.training.joint": ("soundini_lab.joint",),
}
"""Modules that are gone, and those that have their names now."""

RENAMED = {"AddedSound": "Effect"}
"""What a name was called in the module that is gone."""

_PACKAGES = {name.rpartition(".")[0] for name in MOVED}


class _Finder(MetaPathFinder, Loader):
    """Is asked last, so it only answers for modules that have no file."""

    def find_spec(
        self, fullname: str, path: Sequence[str] | None, target: ModuleType | None = None
    ) -> ModuleSpec | None:
        if fullname not in MOVED and fullname not in _PACKAGES:
            return None
        return ModuleSpec(fullname, self, is_package=fullname in _PACKAGES)

    def exec_module(self, module: ModuleType) -> None:
        for home in MOVED.get(module.__name__, ()):
            for name, value in vars(import_module(home)).items():
                if not name.startswith("_"):
                    setattr(module, RENAMED.get(name, name), value)


def keep_old_paths() -> None:
    sys.meta_path.append(_Finder())
