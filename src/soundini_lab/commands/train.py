"""The commands that train models."""

import sys
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import TYPE_CHECKING, Annotated, Literal

import tyro
from tyro.conf import Positional, UseAppendAction, arg

from soundini.base.files import file_hash, home_folder
from soundini.cli.files import strip, write_png
from soundini.config.presets import override
from soundini.errors import ConfigError, MediaError, first_few
from soundini.models.store import SMALL_PACK, ready_weights

if TYPE_CHECKING:
    from soundini_lab.loop import Workers
    from soundini_lab.recipes import SoundEncoderRecipe, SoundHeadRecipe, TrainRecipe
    from soundini_lab.sound_encoder import ClipTargets

MANIFEST = "vggsound.csv"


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

    def run(self) -> int:
        from soundini.models.arithmetic import pick_dtype
        from soundini.models.compute import pick_device
        from soundini.models.config import slim_folder
        from soundini_lab import slim_prior
        from soundini_lab.loop import Workers
        from soundini_lab.photographs import LabelledImages
        from soundini_lab.recipes import SlimRecipe

        recipe = self.settings(SlimRecipe)
        slim_prior.check_output(self.output)
        prior = slim_prior.new_slim_prior(recipe, pick_dtype(recipe.dtype, pick_device("cpu")))
        if self.start is not None:
            start = slim_folder() if self.start == SMALL_PACK else Path(self.start)
            slim_prior.take_weights(prior, start)
        images = LabelledImages(self.data, evenness=recipe.evenness)
        workers = Workers.join()
        events = slim_prior.train_slim_prior(prior, images, recipe, self.run_folder, workers)
        watch(events, self.run_folder, "prior", quiet=not workers.first)
        if workers.first:
            slim_prior.write_slim_prior(prior, recipe, self.output)
        workers.leave()
        return 0


@dataclass(frozen=True, kw_only=True)
class TrainVqgan(RunOptions):
    """Train the VQGAN of ``edit --method vqgan-clip`` on your own pictures."""

    data: Positional[Annotated[Path, arg(metavar="DATA")]]
    """A folder with images.csv (columns path and label)."""
    output: Annotated[Path, arg(metavar="FOLDER", aliases=("-o",))]
    """Folder for config.json and model.safetensors. A pack looks for them in its folder vqgan."""
    start: Annotated[Path | None, arg(metavar="FOLDER")] = None
    """Folder of a VQGAN to train further. Default: random weights."""

    def run(self) -> int:
        from soundini.models.arithmetic import pick_dtype
        from soundini.models.compute import pick_device
        from soundini.models.vqgan import load_vqgan
        from soundini_lab.photographs import LabelledImages
        from soundini_lab.recipes import VqganRecipe
        from soundini_lab.vqgan import begin_vqgan, train_vqgan, write_vqgan

        recipe = self.settings(VqganRecipe)
        images = LabelledImages(self.data, evenness=recipe.evenness)
        vqgan = begin_vqgan(images, recipe) if self.start is None else load_vqgan(self.start)
        dtype = pick_dtype(recipe.dtype, pick_device("cpu"))
        events = train_vqgan(vqgan, images, recipe, self.run_folder, dtype)
        watch(events, self.run_folder, "VQGAN")
        write_vqgan(vqgan, self.output)
        return 0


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

    def run(self) -> int:
        from soundini.scene.parser import WEIGHTS_FILE
        from soundini_lab.loop import write_half
        from soundini_lab.recipes import SceneRecipe
        from soundini_lab.scenes import LabelledScenes, SceneNetwork, begin_parser, train_parser

        recipe = self.settings(SceneRecipe)
        scenes = LabelledScenes(self.data)
        network = SceneNetwork.load(self.start) if self.start else begin_parser(recipe.seed)
        events = train_parser(network, scenes, recipe, self.run_folder, is_trained=bool(self.start))
        watch(events, self.run_folder, "scene parser")
        write_half(network.state_dict(), self.output / WEIGHTS_FILE)
        return 0


@dataclass(frozen=True, kw_only=True)
class TrainEar(RunOptions):
    """Train the ear, which names sounds, from scratch. The shipped recipe takes over three processor hours.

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

    def run(self) -> int:
        from soundini_lab.ear import head
        from soundini_lab.ear.copies import without_copies
        from soundini_lab.ear.corpus import load_recordings
        from soundini_lab.ear.mixtures import Mixtures
        from soundini_lab.ear.sources import CACHE, SOURCES, fill_cache, read_sources
        from soundini_lab.ear.teacher import Teacher
        from soundini_lab.ear.training import Lessons, distil, new_network
        from soundini_lab.recipes import EarRecipe

        recipe, cache = self.settings(EarRecipe), self.run_folder / CACHE
        sources, teacher = read_sources(self.sources or SOURCES), Teacher.read(self.teacher)
        watch(fill_cache(sources, self.clones, self.data, teacher, cache), self.run_folder, "ear")
        recordings = without_copies(load_recordings(cache, sources, self.data), cache)
        mixtures = Mixtures([each for each in recordings if each.split == "train"])
        lessons = Lessons(mixtures, teacher, recipe)
        network = new_network(lessons, recipe.seed)
        watch(distil(network, lessons, recipe, self.run_folder), self.run_folder, "ear")
        labelled = Mixtures(
            [each for each in mixtures.recordings if each.labels and each.seconds >= 2], head.VOICED
        )
        examples = head.hear_examples(network, labelled, recipe.seed)
        outputs = head.fit_outputs(network, examples, recipe.seed)
        head.write_ear(network, outputs, self.output)
        print(self.output)
        return 0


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

    def run(self) -> int:
        import torch

        from soundini.models.checkpoints.files import NOTE, write_safetensors
        from soundini.models.compute import multiplies_bfloat16, pick_device
        from soundini_lab.loop import Workers
        from soundini_lab.recipes import SoundEncoderRecipe, SoundHeadRecipe, names_network
        from soundini_lab.sound_encoder import new_encoder, train_sound_encoder

        if self.output.suffix != ".safetensors":
            raise ConfigError(
                "{output} must end in .safetensors; choose another name", output=self.output
            )
        if self.recipe is not None and names_network(self.recipe):
            return self._train_head(self.settings(SoundHeadRecipe))
        recipe = self.settings(SoundEncoderRecipe)
        workers = Workers.join()
        device = pick_device(self.device)
        targets = self._targets(recipe, workers)
        encoder = new_encoder(recipe.seed).to(device)
        dtype = torch.bfloat16 if multiplies_bfloat16(device) else None
        events = train_sound_encoder(
            encoder, targets, recipe, self.run_folder, workers, autocast=dtype
        )
        watch(events, self.run_folder, "sound encoder", quiet=not workers.first)
        if workers.first:
            state = {name: value.cpu() for name, value in encoder.state_dict().items()}
            note = {NOTE: "trained by soundini train sound-encoder"}
            print(write_safetensors(self.output, state, note))
        workers.leave()
        return 0

    def _train_head(self, recipe: SoundHeadRecipe) -> int:
        import torch

        from soundini.cli.progress import counter
        from soundini.models.joint.paper import ClipTowers
        from soundini.sound.hearing.ear import EAR_FILE
        from soundini_lab.data import read_manifest
        from soundini_lab.loop import write_half
        from soundini_lab.sound_head import HeadData, check_effects, new_head, train_head
        from soundini_lab.sound_views import cached_views

        rows = read_manifest(self.manifest or self.data / "sounds.csv")
        pictures = {
            self.data / row["path"]: row["label"] for row in read_manifest(self.data / "images.csv")
        }
        check_effects([*pictures.values(), *(row["effect"] for row in rows if row.get("effect"))])
        clip = ClipTowers.from_folder(ready_weights(self.clip).parent)
        cache = (self.cache or home_folder()) / "sound_views" / file_hash(EAR_FILE)[:16]
        views, damaged = [], {}
        with counter() as progress:
            for row in progress.track(rows, description="listening to recordings"):
                try:
                    views.append(cached_views(self.data / row["path"], cache))
                except (MediaError, OSError) as error:
                    damaged[row["path"]] = str(error)
        _print_ignored([], damaged)
        recipe.check_batch(len(views))
        data = HeadData.of(
            [row for row in rows if row["path"] not in damaged], torch.stack(views), pictures, clip
        )
        head = new_head(data, recipe)
        watch(train_head(head, data, recipe, self.run_folder), self.run_folder, "sound encoder")
        write_half(head.state_dict(), self.output)
        print(self.output)
        return 0

    def _targets(self, recipe: SoundEncoderRecipe, workers: Workers) -> ClipTargets:
        """Load CLIP's embeddings of the clips, computing missing ones."""
        from soundini.models.compute import pick_device
        from soundini.models.joint.paper import ClipTowers
        from soundini.models.state_files import read_state
        from soundini_lab.sound_encoder import ClipTargetCache, find_files, read_manifest

        available, missing = find_files(
            read_manifest(self.manifest or self.data / MANIFEST), self.data
        )
        weights = ready_weights(self.clip)
        towers = ClipTowers(read_state(weights)).to(pick_device(self.device))
        folder = self.cache or home_folder() / "clip_targets"
        cache = ClipTargetCache(folder, towers, file_hash(weights))
        seen = cache.fill(available, workers, threads=recipe.loaders)
        watch(seen, self.run_folder, "sound encoder", quiet=not workers.first)
        targets = cache.read(available)
        if workers.first:
            _print_ignored([clip.stem for clip in missing], targets.damaged)
        return targets


def _print_ignored(missing: Sequence[str], damaged: Mapping[str, str]) -> None:
    parts = []
    if missing:
        parts.append(f"{len(missing)} missing ({first_few(missing)})")
    if damaged:
        first = next(iter(damaged.values()))
        parts.append(f"{len(damaged)} damaged ({first_few(damaged)}; the first: {first})")
    if parts:
        print(f"soundini: clips left out: {', '.join(parts)}", file=sys.stderr)


What = (
    Annotated[TrainPrior, tyro.conf.subcommand("prior")]
    | Annotated[TrainSoundEncoder, tyro.conf.subcommand("sound-encoder")]
    | Annotated[TrainEar, tyro.conf.subcommand("ear")]
    | Annotated[TrainSceneParser, tyro.conf.subcommand("scene-parser")]
    | Annotated[TrainVqgan, tyro.conf.subcommand("vqgan")]
)


@dataclass(frozen=True)
class Train:
    """Train models on your own data."""

    what: What

    def run(self) -> int:
        return self.what.run()


def watch(events: Iterable[object], folder: Path, what: str, *, quiet: bool = False) -> None:
    """Run a training to its end, show its progress, and save its sample pictures in ``folder``.

    ``quiet`` shows and saves nothing. Use it for all processes of a run except the first.
    """
    from soundini.cli.progress import counter
    from soundini.events import PicturesSeen
    from soundini_lab.loop import SamplesReady, TrainStep

    if quiet:
        for _ in events:
            pass
        return
    with counter() as progress:
        task = progress.add_task(f"training the {what}", total=None)
        for event in events:
            match event:
                case str():
                    progress.print(event)
                case PicturesSeen(done, total):
                    progress.update(
                        task, completed=done, total=total, description="looking at pictures"
                    )
                case TrainStep(step, total, loss):
                    progress.update(
                        task,
                        completed=step,
                        total=total,
                        description=f"training the {what}, loss {loss:.4f}",
                    )
                case SamplesReady(step, pictures):
                    write_png(folder / f"samples-{step:06d}.png", strip([list(pictures.values())]))
