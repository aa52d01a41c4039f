"""Train the ear's two small networks, and replace the shipped ones. It takes about 25 minutes on one core.

    OMP_NUM_THREADS=1 python bench/train_voices_and_course.py RUN DATA

RUN and DATA are the folders of `soundini train ear`, which can be stopped once it has filled RUN/cache.
"""

from pathlib import Path

import tyro
from tyro.conf import Positional

from soundini.sound.hearing.course import COURSE_FILE
from soundini.sound.hearing.voices import VOICES_FILE
from soundini_lab.ear.copies import of_split
from soundini_lab.ear.course import train_course
from soundini_lab.ear.voices import train_voices
from soundini_lab.loop import write_half, write_tensors


def main(run: Positional[Path], data: Positional[Path]) -> None:
    recordings = of_split(run, data, "train")
    write_half(train_voices(recordings).state_dict(), VOICES_FILE)
    write_tensors(train_course(recordings), COURSE_FILE)


if __name__ == "__main__":
    tyro.cli(main, description=__doc__)
