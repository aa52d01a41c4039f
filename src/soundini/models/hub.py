"""Find, check and download the third-party models that a user chooses, given a local folder or a Hugging Face Hub name.

Such a model is a *prior* (diffusion model) or a *listener* (the sound classifier CLAP). Unlike the checkpoints of
``registry.yaml``, it stays unconverted in the Hub's cache. Only :func:`plan_downloads` and :class:`HubDownload` go online.
"""

import os
import re
from collections.abc import Collection, Iterable, Iterator
from contextlib import contextmanager, suppress
from dataclasses import dataclass
from pathlib import Path, PurePosixPath
from typing import Any

from soundini.base.installed import can_run_network
from soundini.base.settings_files import read_json
from soundini.errors import ModelError, message_of

STABLE_DIFFUSION = (
    *("StableDiffusionPipeline", "StableDiffusionImg2ImgPipeline"),
    *("StableDiffusionInpaintPipeline", "LatentConsistencyModelPipeline"),
)
SLIM_UNET = "SlimUNet"
PRIORS = (*STABLE_DIFFUSION, "DDPMPipeline", "DDIMPipeline", "UNet2DModel", SLIM_UNET)
LISTENERS = ("clap",)
DECODERS = ("AutoencoderTiny",)
ARCHITECTURES = (*PRIORS, *LISTENERS, *DECODERS)
"""Architectures that soundini can use, as their configurations name them."""
TINY_DECODER = "madebyollin/taesd"
"""A small decoder for the latents of Stable Diffusion 1 and 2."""
INDEX = "model_index.json"
_CONFIG_FILES = (INDEX, "config.json", "unet/config.json")
_NETWORKS = ("unet", "vae", "text_encoder", "safety_checker")
_PARTS = (*_NETWORKS, "scheduler", "tokenizer", "feature_extractor")
_NAME = re.compile(r"(\w[\w.-]*/\w[\w.-]*)(?:@([\w./-]+))?", re.ASCII)
_PINNED = re.compile(r"\w[\w.-]*/\w[\w.-]*@[0-9a-f]{40}", re.ASCII)
_WEIGHTS = re.compile(r"(diffusion_pytorch_)?model(\.fp16)?(?:-\d+-of-(\d+))?\.safetensors")
_LICENCE = re.compile(r"licen[cs]e[\w.-]*", re.IGNORECASE | re.ASCII)
_MAX_TIMEOUT_SECONDS = 24 * 3600
_CONVERT_BOT = "SFconvertbot"
"""The Hub's bot that opens pull requests with a model's weights converted to safetensors. transformers uses them too."""


class NotDownloadedError(ModelError):
    """A model of the Hub is not in its cache."""


def is_hub_name(name: str) -> bool:
    """Return whether a name has the form ``owner/model`` or ``owner/model@revision``, and is not a local folder."""
    return bool(_NAME.fullmatch(name)) and not os.path.isdir(name)  # noqa: PTH112 -- never raises


def is_pinned(name: str) -> bool:
    """Return whether a result of :func:`pinned` is a Hub commit rather than a local path."""
    return bool(_PINNED.fullmatch(name))


def pinned(name: str, architectures: Collection[str]) -> str:
    """Return a reproducible reference to a model: ``owner/model@commit``, or an absolute path. An empty name stays empty."""
    if not name:
        return name
    folder = find_model(name, architectures)
    return f"{name.partition('@')[0]}@{folder.name}" if is_hub_name(name) else str(folder)


def find_model(name: str, architectures: Collection[str]) -> Path:
    """Return the folder of a model that is on this machine.

    Raises:
        ModelError: the model is missing or incomplete, or its architecture is not in ``architectures``.
    """
    _check_installed()
    if is_hub_name(name):
        folder = _cached_snapshot(name)
    elif not os.path.isdir(folder := Path(name).absolute()):  # noqa: PTH112
        raise ModelError(
            "there is no model {name!r}; name its folder, or owner/model on huggingface.co",
            name=name,
        )
    _check_architecture(name, architecture_of(folder), architectures)
    if missing := _missing_parts(folder):
        raise ModelError(
            "{name} lacks {part} as safetensors; save it again with save_pretrained",
            name=name,
            part=missing[0],
        )
    return folder


def architecture_of(folder: Path) -> str:
    """Return the class name of a diffusers pipeline or network, or the ``model_type`` of a transformers model."""
    files = [folder / name for name in _CONFIG_FILES if (folder / name).is_file()]
    config = read_settings(files[0]) if files else {}
    return str(config.get("_class_name") or config.get("model_type") or "unknown")


def read_settings(file: Path) -> dict[str, Any]:
    try:
        return dict(read_json(file))
    except (OSError, ValueError, TypeError) as error:
        raise ModelError(
            "cannot read {file}: {why}; get the model again", file=file, why=error
        ) from None


def parts_of(folder: Path) -> list[str]:
    """List the components in a pipeline's ``model_index.json`` that soundini uses."""
    index = read_settings(folder / INDEX) if (folder / INDEX).is_file() else {}
    return [part for part in _PARTS if isinstance(index.get(part), list) and all(index[part])]


def weights_in(folder: Path) -> list[Path]:
    """List the weight files of one network."""
    return [
        folder / name
        for name in _choose_weights(path.name for path in folder.glob("*") if path.is_file())
    ]


def variant_in(folder: Path) -> str | None:
    """Return the ``variant`` argument with which ``from_pretrained`` loads the files of :func:`weights_in`."""
    return "fp16" if any(".fp16" in path.name for path in weights_in(folder)) else None


def _choose_weights(names: Iterable[str]) -> list[str]:
    """Choose a complete set of safetensors shards from a folder's file names, preferring half precision."""
    sets: dict[tuple[bool, int], list[str]] = {}
    for match in filter(None, map(_WEIGHTS.fullmatch, sorted(names))):
        sets.setdefault((not match[2], int(match[3] or 1)), []).append(match[0])
    return next((files for (_, count), files in sorted(sets.items()) if len(files) >= count), [])


def _missing_parts(folder: Path) -> list[str]:
    if weights_in(folder) and (folder / "config.json").is_file():
        return []
    parts = parts_of(folder) or ["unet" if (folder / "unet").is_dir() else "its weights"]
    return [
        part
        for part in parts
        if not (weights_in(folder / part) if part in _NETWORKS else (folder / part).is_dir())
    ]


def _cached_snapshot(name: str) -> Path:
    """Return a model's complete snapshot in the Hub's cache. If no revision is named, try ``main`` and then the newest."""
    from huggingface_hub import constants, try_to_load_from_cache
    from huggingface_hub.file_download import repo_folder_name

    model, _, revision = name.partition("@")
    found = (try_to_load_from_cache(model, x, revision=revision or None) for x in _CONFIG_FILES)
    configs = zip(found, _CONFIG_FILES, strict=True)
    snapshots = [Path(x).parents[file.count("/")] for x, file in configs if isinstance(x, str)]
    if not revision:  # safetensors may have come from a pull request
        folder = Path(constants.HF_HUB_CACHE, repo_folder_name(repo_id=model, repo_type="model"))
        snapshots += sorted(folder.glob("snapshots/*/"), key=os.path.getmtime, reverse=True)
    for snapshot in snapshots:
        if not _missing_parts(snapshot):
            return snapshot
    raise NotDownloadedError(
        "{name} is no folder, and is not downloaded; run: soundini weights fetch {same}",
        name=name,
        same=name,
    )


def _check_installed() -> None:
    if not can_run_network():
        raise ModelError(
            'other models need torch and transformers; in your clone of soundini, run: pip install ".[paper,objects]"'
        )


def _check_architecture(name: str, found: str, architectures: Collection[str]) -> None:
    if found not in architectures:
        raise ModelError(
            "the architecture of {name} is {found}; as a prior use Stable Diffusion 1 or 2 or a pixel model, in the "
            "folders of diffusers, and as a listener CLAP",
            name=name,
            found=found,
        )


@dataclass(frozen=True)
class HubDownload:
    """The required files of a model that are not yet in the local cache.

    Args:
        size: total size of ``files`` in bytes.
    """

    model: str
    revision: str
    files: tuple[str, ...]
    size: int
    licence: str

    def run(self) -> None:
        """Download the files into the Hub's cache, which other programs share.

        The weights come last, because a model is considered complete once it has them.
        """
        from huggingface_hub import hf_hub_download

        with _hub_errors(self.model):  # snapshot_download would wait for a silent Hub for ever
            for file in sorted(self.files, key=lambda name: name.endswith(".safetensors")):
                hf_hub_download(self.model, file, revision=self.revision)


def plan_downloads(name: str, architectures: Collection[str] = ARCHITECTURES) -> list[HubDownload]:
    """List the model's files that are not yet in the local cache, including the tiny decoder for Stable Diffusion.

    No weights are downloaded. A model that is already usable stays at its cached commit, and needs nothing if the Hub is offline.

    Raises:
        ModelError: the model is gated, missing, unsupported or without safetensors, or the Hub cannot be reached.
    """
    try:
        architecture, download = architecture_of(find_model(name, architectures)), None
        with suppress(ModelError), _hub_errors(name):
            _, download = _plan(pinned(name, architectures), architectures)
    except NotDownloadedError:
        with _hub_errors(name):
            architecture, download = _plan(name, architectures)
    downloads = [download] if download and download.files else []
    return downloads + (plan_downloads(TINY_DECODER) if architecture in STABLE_DIFFUSION else [])


def lacks_tiny_decoder(prior: str) -> bool:
    """Return whether a downloaded prior could use the tiny decoder, but the decoder is not downloaded."""
    with suppress(NotDownloadedError):
        return not find_model(TINY_DECODER, DECODERS)
    return architecture_of(find_model(prior, PRIORS)) in STABLE_DIFFUSION


def limit_waiting() -> int:
    """Give the Hub's client the timeout ``HF_HUB_ETAG_TIMEOUT`` where it has none, and return it in seconds.

    Behind a mirror, that variable may be set to decades, which overflows when a connection is made. So it is capped.
    """
    from huggingface_hub import constants, get_session

    seconds = min(constants.HF_HUB_ETAG_TIMEOUT, _MAX_TIMEOUT_SECONDS)
    constants.HF_HUB_ETAG_TIMEOUT = get_session().timeout = seconds
    return seconds


def _plan(name: str, architectures: Collection[str]) -> tuple[str, HubDownload]:
    """Return the architecture and the missing files of the first revision that has safetensors."""
    from huggingface_hub import get_repo_discussions, hf_hub_download, model_info

    model, _, requested = name.partition("@")
    timeout = limit_waiting()

    def revisions() -> Iterator[str]:
        yield requested or "main"
        if not requested:
            prs = get_repo_discussions(model, author=_CONVERT_BOT, discussion_type="pull_request")
            yield from (pr.git_reference for pr in prs if pr.git_reference)

    for revision in revisions():
        info = model_info(model, revision=revision, files_metadata=True, timeout=timeout)
        sizes = {file.rfilename: file.size or 0 for file in info.siblings or ()}
        if not (config_file := next((file for file in _CONFIG_FILES if file in sizes), "")):
            _check_architecture(name, "unknown", architectures)
        path = Path(hf_hub_download(model, config_file, revision=revision))
        folder = path.parents[config_file.count("/")]
        _check_architecture(name, architecture := architecture_of(folder), architectures)
        if needed := _needed_files(sizes, folder):
            files = tuple(file for file in needed if not (folder / file).is_file())
            card = info.card_data or {}
            terms = [card.get("license_name") or card.get("license")]
            terms += [f"see {file}" for file in sizes if _LICENCE.fullmatch(file)]
            licence = ", ".join(map(str, filter(None, terms))) or "none stated"
            size = sum(sizes[file] for file in files)
            return architecture, HubDownload(model, revision, files, size, licence)
    raise ModelError(
        "{name} has no weights as safetensors, and soundini loads no others; name another model",
        name=name,
    )


def _needed_files(listed: Iterable[str], folder: Path) -> tuple[str, ...]:
    """Choose the configuration and weight files, preferring cached weights. Return () if a network has no safetensors."""
    paths = [PurePosixPath(name) for name in listed]
    needed = []
    for part in (".", *(parts_of(folder) or _PARTS)):
        names = [path.name for path in paths if str(path.parent) == part]
        if part == "." and PurePosixPath("unet/config.json") in paths:  # ignore top-level weights
            names = [name for name in names if name not in ("config.json", *_choose_weights(names))]
        if "config.json" in names and not _choose_weights(names):
            return ()
        wanted = [name for name in names if name.endswith((".json", ".txt"))]
        wanted += [path.name for path in weights_in(folder / part)] or _choose_weights(names)
        needed += [str(PurePosixPath(part, name)) for name in wanted]
    return tuple(needed)


@contextmanager
def _hub_errors(name: str) -> Iterator[None]:
    """Convert the exceptions of the Hub's client into a one-line ``ModelError``."""
    from huggingface_hub import errors

    try:
        yield
    except ModelError:
        raise
    except errors.GatedRepoError:
        raise ModelError(
            "{name} is gated; accept its terms on huggingface.co, then run: hf auth login",
            name=name,
        ) from None
    except errors.RepositoryNotFoundError, errors.RevisionNotFoundError:
        raise ModelError(
            "there is no folder {name}, and no such model on huggingface.co; check the name, or for a private model "
            "run: hf auth login",
            name=name,
        ) from None
    except Exception as error:  # from the client, its HTTP library or the disk
        raise ModelError(
            "cannot get {name} from huggingface.co ({why}); try again, or name a folder that holds it",
            name=name,
            why=message_of(error.__cause__ or error)[:200],
        ) from None
