"""Load the models of an edit, and no more of them than it needs.

A *pack* is a named set of models: a diffusion prior, a joint space of sounds and images, and a *listener* that classifies
sounds. Drawn effects need only the small embedded models, and so never import torch.
"""

from dataclasses import replace
from functools import lru_cache
from pathlib import Path

from soundini.base.memory import paused_gc
from soundini.config.recipe import ComputeConfig, JointConfig, Recipe
from soundini.editing.request.edit import PRESET_PACKS, EditRequest, is_sampled
from soundini.errors import needing_torch
from soundini.models.config import EMBEDDED, read_config
from soundini.models.hub import LISTENERS, find_model, variant_in
from soundini.models.pack import JOINT, Pack, ReadyPack, embedded_pack, find_pack
from soundini.models.packs import with_prior
from soundini.models.ready import READY_PACK
from soundini.models.store import CLIP, SMALL_PACK
from soundini.sound.hearing.listener import Listener


def load_models(request: EditRequest, encoder: object = None) -> Pack:
    """Load the models of an edit. Drawing with the embedded ones needs no torch, nor do ready materials.

    Args:
        encoder: a joint space supplied by the caller. ``paper-small`` then needs no CLIP.
    """
    own = load_listener(request.models, request.listener) if request.listener else None
    pack = _load_pack(request, encoder)
    return pack if own is None else replace(pack, own_listener=own)


def _load_pack(request: EditRequest, joint: object) -> Pack:
    compute, models = request.recipe.compute, request.models
    encoder = request.recipe.joint.sound_encoder
    is_instant = models == READY_PACK or (models == EMBEDDED and not _samples(request))
    is_plain = models == READY_PACK or compute.device in ("auto", "cpu")
    if is_instant and is_plain and encoder == "auto":
        return ReadyPack() if models == READY_PACK else embedded_pack()
    is_folder = models not in (*PRESET_PACKS, EMBEDDED, "debug")
    if is_folder and not _samples(request) and not ((folder := find_pack(models)) / JOINT).is_dir():
        return Pack(read_config(folder)["name"], folder)  # only its scene parser is used
    with needing_torch(), paused_gc():
        from soundini.models.arithmetic import check_sampling, pick_dtype
        from soundini.models.compute import pick_device
        from soundini.models.packs.networks import add_prior, load_encoders, with_user_prior
        from soundini.models.packs.pack import check_sound_encoder
        from soundini.sampling.packs import encoders_around, load_pack

        device = pick_device(compute.device)
        if is_instant:
            check_sound_encoder(models, encoder)
            return embedded_pack()
        chosen = {"device": device, "flow": compute.flow, "sound_encoder": encoder}
        if not _samples(request):
            return load_encoders(models, **chosen)
        check_sampling(device)
        dtype = pick_dtype(compute.dtype, device)
        if joint is not None and models == SMALL_PACK:
            encoders = encoders_around(joint, device)
        elif request.prior:
            encoders = load_encoders(models, **chosen)
        else:
            return load_pack(models, dtype=dtype, **chosen)
        if request.prior:
            return with_user_prior(encoders, request.prior, device, dtype)
        return add_prior(encoders, models, device, dtype)


def load_with_objects(request: EditRequest, prior: object, encoder: object) -> Pack:
    """Load the models of an edit that samples, with the caller's prior and encoder objects unless they are None."""
    with needing_torch():
        from soundini.sampling.packs import with_encoder_object, with_prior_object

    if not (loaded := load_models(request, encoder)).has_prior:
        return loaded
    pack = with_prior(loaded) if prior is None else with_prior_object(with_prior(loaded), prior)
    return pack if encoder is None else with_encoder_object(pack, encoder)


def load_listener(models: str, own: str = "") -> Listener | None:
    """Load the sound classifier of a pack, if it has one, or the CLAP model that ``own`` names."""
    if own:
        return _clap(find_model(own, LISTENERS))
    if models in (EMBEDDED, READY_PACK):
        return embedded_pack().listener
    with needing_torch():
        from soundini.models.packs.networks import load_encoders

        return load_encoders(models).listener


@lru_cache(maxsize=1)
def _clap(folder: Path) -> Listener:
    """Load CLAP. It is cached, because an edit classifies its sound twice: to choose its models, and per frame."""
    from soundini.sound.hearing.clap import ClapListener

    return ClapListener(folder, variant_in(folder))


def suffices(pack: Pack, request: EditRequest) -> bool:
    """Return whether an already loaded pack can run an edit. A pack that was loaded without its prior cannot sample."""
    return not _samples(request) or pack.has_prior or isinstance(pack, ReadyPack)


def _samples(request: EditRequest) -> bool:
    return any(is_sampled(recipe, request.models) for recipe in request.recipes)


def weight_hashes(pack: Pack, *recipes: Recipe) -> dict[str, str]:
    """Return the sha256 of each weight file that the recipes use. Without recipes, hash all of the pack's files."""
    files = {} if recipes else pack.weight_files()
    for recipe in recipes:
        pack = pack.with_sound_encoder(recipe.joint.sound_encoder)
    for recipe in recipes:
        files |= pack.weight_files()
        if recipe.guidance.words and not pack.reads_texts:
            from soundini.models.packs.pack import clip_file

            files[CLIP] = clip_file()
        if pack.has_prior:
            from soundini.sampling.methods.dispatch import method_of

            files |= method_of(recipe).weights(with_prior(pack), recipe)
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
        # neither the memory limit nor the chunk size affects what is loaded
        compute = request.recipe.compute.model_copy(update={"memory": "", "chunk": 0})
        key = request.models, request.prior, request.listener, compute, request.recipe.joint
        pack = self._packs.get(key)
        if pack is None or not suffices(pack, request):
            if self._only_last:
                self._packs.clear()
            self._packs[key] = load_models(request)
        return self._packs[key]
