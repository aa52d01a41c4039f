"""Load no more of a model pack than an edit needs."""

from dataclasses import replace
from functools import lru_cache
from pathlib import Path

from soundini.base.memory import no_collection
from soundini.config.recipe import ComputeConfig, JointConfig, Recipe
from soundini.errors import needing_torch
from soundini.hearing.listener import Listener
from soundini.models.config import EMBEDDED
from soundini.models.hub import LISTENERS, PIXEL_PRIORS, find_model, variant_in
from soundini.models.pack import Pack, ReadyPack, embedded_pack
from soundini.models.ready import READY_PACK
from soundini.models.store import CLIP, SMALL_PACK
from soundini.paper.packs import with_prior
from soundini.request.edit import EditRequest, is_sampled


def load_models(request: EditRequest) -> Pack:
    """Load the models of an edit. Drawing with the embedded ones needs no torch, nor do ready materials."""
    own = load_listener(request.models, request.listener) if request.listener else None
    pack = _load_pack(request)
    return pack if own is None else replace(pack, own_listener=own)


def _load_pack(request: EditRequest) -> Pack:
    compute = request.recipe.compute
    encoder = request.recipe.joint.sound_encoder
    samples = _samples(request)
    is_plain = compute.device in ("auto", "cpu") and encoder == "auto"
    if request.models == READY_PACK and encoder == "auto" and not request.prior:
        return ReadyPack()
    if request.models == EMBEDDED and not samples and not _has_words(request) and is_plain:
        return embedded_pack()
    with needing_torch(), no_collection():
        from soundini.models.compute import pick_device
        from soundini.paper.arithmetic import check_sampling, pick_dtype
        from soundini.paper.packs.networks import add_prior, load_encoders
        from soundini.sampling.packs import load_pack, with_own_prior

        device = pick_device(compute.device)
        chosen = {"device": device, "flow": compute.flow, "sound_encoder": encoder}
        if not samples:
            return load_encoders(request.models, **chosen)
        check_sampling(device)
        dtype = pick_dtype(compute.dtype, device)
        if request.prior:
            if any(recipe.window.is_pipeline for recipe in request.recipes):
                find_model(request.prior, PIXEL_PRIORS)  # refuses a latent one before it is loaded
            encoders = load_encoders(request.models, **chosen)
            pack = with_own_prior(encoders, request.prior, device, dtype)
        elif request.models == SMALL_PACK and request.recipe.window.is_pipeline:
            encoders = load_encoders(SMALL_PACK, **chosen)
            pack = add_prior(encoders, SMALL_PACK, device, dtype, for_pipeline=True)
        else:
            pack = load_pack(request.models, dtype=dtype, **chosen)
    if request.recipe.guidance.gradient == "secondary":
        _ = pack.secondary  # raises now if it is missing
    return pack


def load_with_objects(request: EditRequest, prior: object, encoder: object) -> Pack:
    """Load the models of an edit that samples, with a program's own prior and encoder where they are not None."""
    with needing_torch():
        from soundini.sampling.packs import with_objects

    pack = load_models(request)
    return with_objects(with_prior(pack), prior, encoder) if pack.has_prior else pack


def load_listener(models: str, own: str = "") -> Listener | None:
    """Load what a pack tells the kinds of sound apart with, if it has words for them, or a CLAP in its place."""
    if own:
        return _clap(find_model(own, LISTENERS))
    if models in (EMBEDDED, READY_PACK):
        return embedded_pack().listener
    with needing_torch():
        from soundini.paper.packs.networks import load_encoders

        return load_encoders(models).listener


@lru_cache(maxsize=1)
def _clap(folder: Path) -> Listener:
    """Keep the last one: an edit hears once to choose its models, and again for its frames."""
    from soundini.hearing.clap import ClapListener

    return ClapListener(folder, variant_in(folder))


def suffices(pack: Pack, request: EditRequest) -> bool:
    """Return whether a pack that was loaded for the same models can do an edit."""
    if _samples(request):
        return pack.has_prior or isinstance(pack, ReadyPack)
    return type(pack) is not Pack or not _has_words(request)


def _has_words(request: EditRequest) -> bool:
    return any(recipe.guidance.words for recipe in request.recipes)


def _samples(request: EditRequest) -> bool:
    return any(is_sampled(recipe, request.models) for recipe in request.recipes)


def weight_hashes(pack: Pack, *recipes: Recipe) -> dict[str, str]:
    files = {} if recipes else pack.weight_files()
    for recipe in recipes:
        pack = pack.with_sound_encoder(recipe.joint.sound_encoder)
    for recipe in recipes:
        files |= pack.with_prior_for(pipeline=recipe.window.is_pipeline).weight_files()
        if recipe.guidance.words and not pack.reads_texts:
            from soundini.paper.packs.pack import clip_file

            files[CLIP] = clip_file()
        if pack.has_prior:
            from soundini.sampling.windows.dispatch import extra_weights

            files |= extra_weights(with_prior(pack), recipe)
    return {name: pack.hash_of(path) for name, path in files.items()}


class ModelCache:
    """Caches model packs, each on its device and in its dtype.

    Args:
        only_last: cache only the last pack, to save memory.
    """

    def __init__(self, *, only_last: bool = False) -> None:
        self._only_last = only_last
        self._packs: dict[tuple[str, str, str, ComputeConfig, JointConfig], Pack] = {}

    def open(self, request: EditRequest) -> Pack:
        # neither the memory bound nor the chunk changes what is loaded
        compute = request.recipe.compute.model_copy(update={"memory": "", "chunk": 0})
        key = request.models, request.prior, request.listener, compute, request.recipe.joint
        pack = self._packs.get(key)
        if pack is None or not suffices(pack, request):
            if self._only_last:
                self._packs.clear()
            self._packs[key] = load_models(request)
        return self._packs[key]
