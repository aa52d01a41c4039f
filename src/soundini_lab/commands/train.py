"""The command ``soundini train``, with a subcommand for each network."""

import os
import sys
from collections.abc import Iterable
from dataclasses import dataclass
from pathlib import Path
from typing import TYPE_CHECKING, Annotated, Literal

from tyro.conf import Positional, UseAppendAction, arg, subcommand

from soundini.base.files import home_folder
from soundini.config.presets import override
from soundini.errors import ConfigError

if TYPE_CHECKING:
    from soundini_lab.loop import TrainEvent
    from soundini_lab.recipes import TrainRecipe


@dataclass(frozen=True, kw_only=True)
class RunOptions:
    """The folder of a training run, and its settings."""

    run_folder: Annotated[Path, arg(name="run", metavar="FOLDER")]
    """Folder of checkpoints, samples and logs. An interrupted run resumes there."""
    recipe: Annotated[Path | None, arg(metavar="YAML")] = None
    """A YAML file of settings, or the name of one in soundini_lab/recipes. Default: the model's file there."""
    set: Annotated[UseAppendAction[tuple[str, ...]], arg(metavar="NAME=VALUE")] = ()
    """A setting of the recipe, such as steps=200."""

    def settings[RecipeT: TrainRecipe](self, kind: type[RecipeT]) -> RecipeT:
        from soundini_lab.recipes import load_train_recipe

        return override(load_train_recipe(kind, self.recipe), self.set)


@dataclass(frozen=True, kw_only=True)
class TrainPrior(RunOptions):
    """Train a slim diffusion prior on your own pictures, as a folder for --prior.

    Several processes can share a run: torchrun --nproc-per-node 2 -m -- soundini train prior ...
    """

    data: Positional[Annotated[Path, arg(metavar="DATA")]]
    """A folder with images.csv (columns path and label)."""
    output: Annotated[Path, arg(metavar="FOLDER", aliases=("-o",))]
    """The folder to write."""
    start: Annotated[str | None, arg(metavar="FOLDER|paper-small")] = None
    """A slim prior to train further, or paper-small for the shipped one. Default: random weights."""

    def run(self) -> None:
        from soundini_lab.recipes import SlimRecipe
        from soundini_lab.slim_prior import make_prior

        recipe = self.settings(SlimRecipe)
        events = make_prior(self.data, self.start, recipe, self.run_folder, self.output)
        _watch(events, "prior")


@dataclass(frozen=True, kw_only=True)
class TrainVqgan(RunOptions):
    """Train the VQGAN of ``edit --method vqgan-clip`` on your own pictures."""

    data: Positional[Annotated[Path, arg(metavar="DATA")]]
    """A folder with images.csv (columns path and label)."""
    output: Annotated[Path, arg(metavar="FOLDER", aliases=("-o",))]
    """Folder for config.json and model.safetensors. A pack looks for them in its folder vqgan."""
    start: Annotated[Path | None, arg(metavar="FOLDER")] = None
    """Folder of a VQGAN to train further. Default: random weights."""

    def run(self) -> None:
        from soundini_lab.recipes import VqganRecipe
        from soundini_lab.vqgan import make_vqgan

        recipe = self.settings(VqganRecipe)
        events = make_vqgan(self.data, self.start, recipe, self.run_folder, self.output)
        _watch(events, "VQGAN")


@dataclass(frozen=True, kw_only=True)
class TrainSceneParser(RunOptions):
    """Train the scene parser (sky, ground, water and so on) on photographs with label maps."""

    data: Positional[Annotated[Path, arg(metavar="DATA")]]
    """A folder with NAME.jpg and NAME_labels.png: 0 sky, 1 ground, 2 water, 3 plants, 4 building, 5 mountain, 6 person, 7 animal,
    8 vehicle, 9 other, 254 none of 6 to 8, 255 unknown."""
    output: Annotated[Path, arg(metavar="FOLDER", aliases=("-o",))]
    """Folder for scene.safetensors."""
    start: Annotated[Path | None, arg(metavar="FOLDER")] = None
    """Folder with the scene.safetensors to start from. Default: weights of ImageNet."""

    def run(self) -> None:
        from soundini_lab.recipes import SceneRecipe
        from soundini_lab.scenes import make_parser

        recipe = self.settings(SceneRecipe)
        events = make_parser(self.data, self.start, recipe, self.run_folder, self.output)
        _watch(events, "scene parser")


@dataclass(frozen=True, kw_only=True)
class TrainEar(RunOptions):
    """Train the ear, which names sounds, from scratch. The shipped recipe takes hours.

    It learns YAMNet's features and classes on altered mixtures. Then its head is fitted on the labels.
    The decoded recordings are kept in the run's folder cache/.
    """

    data: Positional[Annotated[Path, arg(metavar="DATA")]]
    """A folder with sounds.csv (columns path and label)."""
    clones: Annotated[Path, arg(metavar="FOLDER")]
    """Holds a clone of each source, in OWNER/NAME."""
    teacher: Annotated[Path, arg(metavar="FILE.tflite")]
    """YAMNet, from tensorflow/tflite-support. Reading it needs the package ai-edge-litert."""
    output: Annotated[Path, arg(metavar="FILE.safetensors", aliases=("-o",))]
    """The weights to write."""
    sources: Annotated[Path | None, arg(metavar="CSV")] = None
    """The repositories with recordings. Default: ear-sources.csv in soundini_lab/recipes."""

    def run(self) -> None:
        from soundini_lab.ear.head import make_ear
        from soundini_lab.recipes import EarRecipe

        inputs = self.data, self.clones, self.sources, self.teacher
        events = make_ear(*inputs, self.settings(EarRecipe), self.run_folder, self.output)
        _watch(events, "ear")


@dataclass(frozen=True, kw_only=True)
class TrainSoundEncoder(RunOptions):
    """Train the paper's sound encoder on VGG-Sound, for: soundini weights import FILE.

    Several processes can share a run: torchrun --nproc-per-node 8 -m -- soundini train sound-encoder ...

    With --recipe sound-head.yaml, one process trains the small encoder of paper-small on the CPU. CLIPS then holds sounds.csv
    (columns path, label and optionally effect) and images.csv (path and label, which is an effect).
    """

    data: Positional[Annotated[Path, arg(metavar="CLIPS")]]
    """A folder of clips with the names of VGG-Sound downloads, such as ---g-f_I2yQ_000001.mp4."""
    output: Annotated[Path, arg(metavar="FILE.safetensors", aliases=("-o",))]
    """The checkpoint to write."""
    manifest: Annotated[Path | None, arg(metavar="CSV")] = None
    """VGG-Sound's list of clips. Default: vggsound.csv in CLIPS."""
    clip: Literal["clip_vit_b32", "clip_vit_b16"] = "clip_vit_b32"
    """The frozen CLIP model, as imported."""
    cache: Annotated[Path | None, arg(metavar="FOLDER")] = None
    """Folder for CLIP's embeddings. Default: clip_targets in the folder of the weights."""
    device: Annotated[str, arg(metavar="NAME")] = "auto"
    """The device, such as cpu or cuda."""

    def run(self) -> None:
        from soundini.models.store import ready_weights
        from soundini_lab.recipes import SoundEncoderRecipe, SoundHeadRecipe, is_head_recipe
        from soundini_lab.sound_encoder import find_clips, make_encoder
        from soundini_lab.sound_head import make_head

        if self.output.suffix != ".safetensors":
            raise ConfigError(
                "{output} must end in .safetensors; choose another name", output=self.output
            )
        if self.recipe is not None and is_head_recipe(self.recipe):
            manifest, recipe = (
                self.manifest or self.data / "sounds.csv",
                self.settings(SoundHeadRecipe),
            )
            inputs = self.data, manifest, ready_weights(self.clip), self.cache or home_folder()
            events = make_head(*inputs, recipe, self.run_folder, self.output)
        else:
            recipe = self.settings(SoundEncoderRecipe)
            clips = find_clips(self.manifest or self.data / "vggsound.csv", self.data)
            inputs = clips, ready_weights(self.clip), self.cache or home_folder() / "clip_targets"
            events = make_encoder(*inputs, recipe, self.run_folder, self.output, self.device)
        _watch(events, "sound encoder")


@dataclass(frozen=True)
class Train:
    """Train models on your own data."""

    what: (
        Annotated[TrainPrior, subcommand("prior")]
        | Annotated[TrainSoundEncoder, subcommand("sound-encoder")]
        | Annotated[TrainEar, subcommand("ear")]
        | Annotated[TrainSceneParser, subcommand("scene-parser")]
        | Annotated[TrainVqgan, subcommand("vqgan")]
    )

    def run(self) -> int:
        self.what.run()
        if _is_first_process():
            print(self.what.output)
        return 0


def _is_first_process() -> bool:
    """Return whether this is rank 0 of the processes that ``torchrun`` started, or the only process."""
    return os.environ.get("RANK", "0") == "0"


def _watch(events: Iterable[TrainEvent], network: str) -> None:
    """Run a training to its end, and show its progress."""
    from soundini.cli.progress import counter
    from soundini.events import PicturesSeen
    from soundini_lab.loop import TrainStep

    progress = counter()
    progress.disable = not _is_first_process()
    with progress:
        task = progress.add_task(f"training the {network}", total=None)
        for event in events:
            match event:
                case str() if not progress.disable:
                    print(event, file=sys.stderr)
                case PicturesSeen(done, total):
                    progress.update(task, completed=done, total=total, description="reading files")
                case TrainStep(step, total, loss):
                    words = f"training the {network}, loss {loss:.4f}"
                    progress.update(task, completed=step, total=total, description=words)
