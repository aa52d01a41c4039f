"""Train the sound tagger, with YAMNet and with labels from names as teachers.

    python bench/train_tagger.py prepare CACHE --own DATA --clones FOLDER --teacher yamnet.tflite
    python bench/train_tagger.py train CACHE --own DATA --run FOLDER
    python bench/train_tagger.py ship FOLDER/tagger.safetensors --own DATA

DATA is the labelled data folder of `soundini train joint`. The clones are those of `bench/tagger/sources.csv`, each in
FOLDER/owner/name. A run resumes from its folder, and writes `tagger.safetensors` there with every checkpoint. `ship` puts it
into the package.
"""

from __future__ import annotations

import argparse
from pathlib import Path

from tagger.data import load_clips
from tagger.sources import SOURCES, prepare, read_sources
from tagger.teacher import Teacher
from tagger.training import RECIPE, TaggerRecipe, ship, train_tagger

from soundini.errors import SoundiniError
from soundini.hearing.table import read_table
from soundini.hearing.tagger import TAGGER_FILE
from soundini_lab.loop import TrainStep
from soundini_lab.recipes import load_train_recipe


def main() -> None:
    """Run the command line."""
    parser = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawTextHelpFormatter
    )
    commands = parser.add_subparsers(dest="command", required=True)
    preparing, training = commands.add_parser("prepare"), commands.add_parser("train")
    for command in (preparing, training):
        command.add_argument("cache", type=Path)
        command.add_argument("--own", type=Path, required=True)
        command.add_argument("--sources", type=Path, default=SOURCES)
    preparing.add_argument("--clones", type=Path, required=True)
    preparing.add_argument("--teacher", type=Path, required=True)
    training.add_argument("--run", type=Path, required=True)
    training.add_argument("--recipe", type=Path, default=RECIPE)
    training.add_argument("--start", type=Path, default=TAGGER_FILE)
    shipping = commands.add_parser("ship")
    shipping.add_argument("weights", type=Path)
    shipping.add_argument("--own", type=Path, required=True)
    args = parser.parse_args()
    try:
        if args.command == "ship":
            ship(args.weights, args.own, TAGGER_FILE.parent)
            return
        sources = read_sources(args.sources)
        if args.command == "prepare":
            teacher = Teacher(args.teacher)
            for origin, count in prepare(sources, args.clones, args.own, teacher, args.cache):
                print(f"{origin}: {count} recordings", flush=True)
            return
        table, recipe = read_table(), load_train_recipe(TaggerRecipe, args.recipe)
        clips = load_clips(args.cache, sources, args.own, list(table))
        for event in train_tagger(clips, table, recipe, args.run, args.start):
            if not isinstance(event, TrainStep):
                print(event, flush=True)
    except SoundiniError as error:
        parser.exit(1, f"{error}\n")


if __name__ == "__main__":
    main()
