"""Other people's models in tiny, with random weights, saved by their own libraries; and a Hub that serves them."""

import hashlib
import json
import shutil
import threading
from contextlib import contextmanager
from functools import cache
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from string import ascii_lowercase
from urllib.parse import unquote, urlsplit

import diffusers
import torch
import transformers
from diffusers.pipelines.stable_diffusion.safety_checker import StableDiffusionSafetyChecker

from soundini.models.hub import TINY_DECODER

TURBO = "stabilityai/sd-turbo"
INPAINTING = "stable-diffusion-v1-5/stable-diffusion-inpainting"
CLAP = "laion/clap-htsat-unfused"
SIDE = 32
BETAS = {"beta_start": 0.00085, "beta_end": 0.012, "beta_schedule": "scaled_linear"}
_DDIM = {**BETAS, "steps_offset": 1, "clip_sample": False}
SCHEDULERS = {
    "plain": lambda: diffusers.DDIMScheduler(**_DDIM),
    "inpainting": lambda: diffusers.DDIMScheduler(**_DDIM),
    "v": lambda: diffusers.DDIMScheduler(**_DDIM, prediction_type="v_prediction"),
    "turbo": lambda: diffusers.EulerDiscreteScheduler(
        **BETAS, steps_offset=1, timestep_spacing="trailing"
    ),
    "lcm": lambda: diffusers.LCMScheduler(**BETAS),
}
_SMALL = {
    "hidden_size": 16,
    "intermediate_size": 16,
    "num_hidden_layers": 1,
    "num_attention_heads": 2,
}


@contextmanager
def seeded():
    with torch.random.fork_rng(devices=[]), torch.no_grad():
        torch.manual_seed(0)
        yield


def letter_tokenizer():
    letters = [*ascii_lowercase, *(f"{letter}</w>" for letter in ascii_lowercase)]
    vocab = {name: i for i, name in enumerate(["<|startoftext|>", "<|endoftext|>", *letters])}
    return transformers.CLIPTokenizer(vocab=vocab, merges=[], model_max_length=77)


@cache
def pipeline(kind: str, refuses: bool | None = None, cell: int = 2):
    """Make Stable Diffusion of one of the ``SCHEDULERS``; with a safety checker if it is said whether that ``refuses``.

    Args:
        cell: pixels along the side of a latent; 8 in published models.
    """
    levels = cell.bit_length()
    with seeded():
        unet = diffusers.UNet2DConditionModel(
            sample_size=SIDE // cell,
            in_channels=9 if kind == "inpainting" else 4,
            block_out_channels=(8, 16),
            layers_per_block=1,
            down_block_types=("DownBlock2D", "CrossAttnDownBlock2D"),
            up_block_types=("CrossAttnUpBlock2D", "UpBlock2D"),
            cross_attention_dim=16,
            attention_head_dim=2,
            norm_num_groups=4,
            time_cond_proj_dim=8 if kind == "lcm" else None,
        )
        for weight in unet.parameters():  # so that the variant fp16 is the same network
            weight.copy_(weight.half())
        vae = diffusers.AutoencoderKL(
            block_out_channels=(4, 8, 8, 8)[:levels],
            down_block_types=("DownEncoderBlock2D",) * levels,
            up_block_types=("UpDecoderBlock2D",) * levels,
            norm_num_groups=2,
        )
        vae.quant_conv.bias[
            4:
        ] = -40  # no variance: diffusers samples latents, soundini takes the mean
        config = transformers.CLIPTextConfig(
            **_SMALL, vocab_size=54, bos_token_id=0, eos_token_id=1, pad_token_id=1
        )
        text_encoder = transformers.CLIPTextModel(config).eval()
        checker = extractor = None
        if refuses is not None:
            vision = {**_SMALL, "image_size": 16, "patch_size": 8}
            checker = StableDiffusionSafetyChecker(
                transformers.CLIPConfig(vision_config=vision, projection_dim=8)
            )
            checker.concept_embeds_weights.fill_(-2 if refuses else 2)
            extractor = transformers.CLIPImageProcessor(size=16, crop_size=16)
    classes = {
        "inpainting": diffusers.StableDiffusionInpaintPipeline,
        "lcm": diffusers.LatentConsistencyModelPipeline,
    }
    made = classes.get(kind, diffusers.StableDiffusionPipeline)(
        vae=vae.eval(),
        text_encoder=text_encoder,
        tokenizer=letter_tokenizer(),
        unet=unet.eval(),
        scheduler=SCHEDULERS[kind](),
        safety_checker=checker,
        feature_extractor=extractor,
        requires_safety_checker=False,
    )
    made.set_progress_bar_config(disable=True)
    return made


def save_stable(folder: Path, kind: str = "turbo", refuses: bool | None = None, **options) -> Path:
    pipeline(kind, refuses).save_pretrained(folder, **options)
    return folder


def save_pixel(folder: Path, **scheduler) -> Path:
    with seeded():
        unet = diffusers.UNet2DModel(
            sample_size=SIDE,
            block_out_channels=(8, 8),
            layers_per_block=1,
            down_block_types=("DownBlock2D",) * 2,
            up_block_types=("UpBlock2D",) * 2,
            norm_num_groups=4,
        )
    diffusers.DDPMPipeline(unet, diffusers.DDPMScheduler(**scheduler)).save_pretrained(folder)
    return folder


def save_tiny_decoder(folder: Path) -> Path:
    blocks = {"num_encoder_blocks": (1,) * 4, "num_decoder_blocks": (1,) * 4}
    with seeded():
        tiny = diffusers.AutoencoderTiny(
            encoder_block_out_channels=(4,) * 4, decoder_block_out_channels=(4,) * 4, **blocks
        )
    tiny.save_pretrained(folder)
    return folder


def save_clap(folder: Path) -> Path:
    vocab = {
        name: i
        for i, name in enumerate(["<s>", "<pad>", "</s>", "<unk>", "<mask>", "Ġ", *ascii_lowercase])
    }
    text = {
        **_SMALL,
        "vocab_size": len(vocab),
        "max_position_embeddings": 100,
        "initializer_factor": 20.0,
    }
    audio = {
        "patch_embeds_hidden_size": 4,
        "hidden_size": 32,
        "depths": [1, 1, 1, 1],
        "num_attention_heads": [1, 1, 1, 1],
    }
    with seeded():
        config = transformers.ClapConfig(text_config=text, audio_config=audio, projection_dim=64)
        transformers.ClapModel(config).save_pretrained(folder)
    extractor = transformers.ClapFeatureExtractor(truncation="rand_trunc")
    tokenizer = transformers.RobertaTokenizer(vocab=vocab, merges=[])
    transformers.ClapProcessor(extractor, tokenizer).save_pretrained(folder)
    return folder


def publish(folder: Path) -> dict[str, dict[str, Path]]:
    """Lay out the models that the manual names as their repositories are, for the ``models`` of :func:`serving_hub`."""
    turbo, inpainting, pickled = (folder / name for name in ("turbo", "inpainting", "pickled"))
    pipeline("turbo", None, 8).save_pretrained(turbo)
    for place, refuses in ((turbo, None), (inpainting, False)):
        made = pipeline(place.name, refuses, 8)
        made.save_pretrained(place, variant="fp16")
        (place / "tokenizer/tokenizer.json").unlink()
        (place / "tokenizer/vocab.json").write_text(json.dumps(made.tokenizer.get_vocab()))
        (place / "tokenizer/merges.txt").write_text("#version: 0.2\n")
    shutil.copy(inpainting / "unet/config.json", inpainting)
    clap, tiny = save_clap(folder / "clap"), save_tiny_decoder(folder / "tiny")
    shutil.copytree(clap, pickled, ignore=shutil.ignore_patterns("*.safetensors"))
    for unwanted in (
        *(turbo / "sd_turbo.safetensors", turbo / "LICENSE.md", turbo / "unet/code.py"),
        *(inpainting / "sd-v1-5-inpainting.ckpt", inpainting / "unet/diffusion_pytorch_model.bin"),
        *(tiny / "taesd_decoder.safetensors", tiny / "diffusion_pytorch_model.bin"),
        *(pickled / "pytorch_model.bin", clap / "pytorch_model.bin"),
    ):
        unwanted.write_text("unwanted")
    return {
        TURBO: {"main": turbo},
        INPAINTING: {"main": inpainting},
        CLAP: {"main": pickled, "refs/pr/3": clap},
        TINY_DECODER: {"main": tiny},
    }


def commit_of(folder: Path) -> str:
    return hashlib.sha1(str(folder).encode()).hexdigest()


class _Hub(BaseHTTPRequestHandler):
    """The routes of the Hub that its client asks for."""

    def log_message(self, *_):
        pass

    def do_GET(self):
        words = [unquote(word) for word in urlsplit(self.path).path.split("/")[1:]]
        is_api = words[0] == "api"
        owner, model, route, *rest = [*words[2 * is_api :], ""] if len(words) > 2 else ["", "", ""]
        name = f"{owner}/{model}"
        if route in self.server.silent:
            return self.rfile.read(1)  # until the client hangs up
        revisions = self.server.models.get(name)
        if revisions is None or revisions == "gated":
            code = "GatedRepo" if revisions else "RepoNotFound"
            return self._send(b"{}", 401, {"X-Error-Code": code})
        if route == "discussions":
            offers = [
                {
                    "num": int(ref.rpartition("/")[2]),
                    "title": "",
                    "status": "open",
                    "isPullRequest": True,
                    "author": {"name": "SFconvertbot"},
                    "createdAt": "2024-01-01T00:00:00.000Z",
                    "repo": {"name": name, "type": "model"},
                }
                for ref in revisions
                if ref != "main"
            ]
            return self._json({"discussions": offers, "count": len(offers), "start": 0})
        folders = revisions | {commit_of(folder): folder for folder in revisions.values()}
        if (folder := folders.get(rest[0] if route else "main")) is None:
            return self._send(b"{}", 404, {"X-Error-Code": "RevisionNotFound"})
        files = {p.relative_to(folder).as_posix(): p.read_bytes() for p in folder.rglob("*.*")}
        hashes = {path: hashlib.sha1(content).hexdigest() for path, content in files.items()}
        if route == "resolve":
            path = "/".join(rest[1:-1])
            if path in self.server.refused:
                return self._send(b"{}", 403, {})
            self.server.sent += [f"{name}/{path}"] * (self.command == "GET")
            return self._send(
                files[path], 200, {"X-Repo-Commit": commit_of(folder), "ETag": hashes[path]}
            )
        listed = [
            {
                "type": "file",
                "path": path,
                "rfilename": path,
                "size": len(content),
                "oid": hashes[path],
            }
            for path, content in files.items()
        ]
        info = {
            "id": name,
            "sha": commit_of(folder),
            "siblings": listed,
            "cardData": {} if "LICENSE.md" in files else {"license": "mit"},
        }
        return self._json(listed if route == "tree" else info)

    do_HEAD = do_GET  # noqa: N815

    def _json(self, content):
        self._send(json.dumps(content).encode(), 200, {"Content-Type": "application/json"})

    def _send(self, body, status, headers):
        self.send_response(status)
        for name, value in {**headers, "Content-Length": len(body)}.items():
            self.send_header(name, str(value))
        self.end_headers()
        if self.command == "GET":
            self.wfile.write(body)


@contextmanager
def serving_hub(monkeypatch, cache_folder: Path):
    """Point the Hub's client at a server on this machine, and at an empty cache.

    Put ``{revision: folder}`` or ``"gated"`` into its ``models``. ``sent`` lists the files that were downloaded, and
    those in ``refused`` cannot be. The routes in ``silent`` never answer.
    """
    from huggingface_hub import constants, hf_api

    with ThreadingHTTPServer(("127.0.0.1", 0), _Hub) as server:
        server.models, server.sent, server.refused, server.silent = {}, [], set(), set()
        address = f"http://127.0.0.1:{server.server_port}"
        template = address + "/{repo_id}/resolve/{revision}/{filename}"
        monkeypatch.setattr(constants, "ENDPOINT", address)
        monkeypatch.setattr(constants, "HUGGINGFACE_CO_URL_TEMPLATE", template)
        monkeypatch.setattr(constants, "HF_HUB_CACHE", str(cache_folder))
        monkeypatch.setattr(constants, "HF_HUB_OFFLINE", False)
        monkeypatch.setattr(constants, "HF_HUB_ETAG_TIMEOUT", constants.DEFAULT_ETAG_TIMEOUT)
        monkeypatch.setattr(constants, "HF_HUB_DISABLE_IMPLICIT_TOKEN", True)
        monkeypatch.setattr(constants, "HF_HUB_DISABLE_TELEMETRY", True)
        monkeypatch.setattr(hf_api.api, "endpoint", address)
        thread = threading.Thread(target=server.serve_forever, args=(0.01,))
        thread.start()
        try:
            yield server
        finally:
            server.shutdown()
            thread.join()
