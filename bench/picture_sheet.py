"""Sample each picture of the table of sounds, and write them as the sheet of thumbnails that the web app shows.

    python bench/picture_sheet.py FOLDER

FOLDER keeps the finished pictures, so a stopped run goes on. It takes 40 minutes on one core, and needs:
soundini weights fetch recommended
"""

import sys
from pathlib import Path

import numpy as np
from PIL import ExifTags, Image, ImageOps

from soundini import SoundEditor, load_preset
from soundini.events import StepDone
from soundini.sound.hearing.looks import blazes
from soundini.sound.hearing.pictures import Picture, table_pictures
from soundini.web.picture_sheet import COLUMNS, SHEET, SIDE, fingerprint

RECIPE = load_preset("pipeline").replace(mattes="quick", effect__figures="parsed")
RATE = 16_000
NOISE = np.random.default_rng(0).normal(0, 0.1, RATE)
GREY = np.full((1, 256, 256, 3), 120, np.uint8)
DUSK = np.linspace((40, 50, 75), (35, 30, 28), 256)[:, None].repeat(256, 1).astype(np.uint8)


def sample(editor: SoundEditor, picture: Picture) -> np.ndarray:
    """Return what an edit samples, before it is composited. The last stage of a swatch adds nothing at this size."""
    row, previews = picture.row, []
    recipe = RECIPE.replace(region__fill=True)
    asked = {"mask": np.ones(GREY.shape[1:3]), "heard_as": picture.word, "recipe": recipe}
    for event in editor.stream(GREY, NOISE, sample_rate=RATE, frame_rate=1, **asked):
        if isinstance(event, StepDone):
            if row.treatment == "still" and len(event.preview) > 2 * SIDE:
                break
            previews.append(event.preview)
    return previews[-1]


def film(editor: SoundEditor, picture: Picture) -> np.ndarray:
    """Return flames after the flash of a bang has faded, or the frame in which a drawn effect changes most."""
    if blazes(picture.row):
        frames, box = np.stack([DUSK] * 8), np.pad(np.ones((216, 216)), 20)
        asked = {"sample_rate": RATE, "mask": box, "heard_as": picture.word, "recipe": RECIPE}
        return editor(frames, NOISE, frame_rate=8, times=[0.1], **asked).frames[4]
    frames = np.stack([DUSK * (3 if picture.phrase == "birds" else 1)] * 24)
    edited = editor(frames, effect=picture.phrase, frame_rate=8).frames
    return edited[np.abs(edited.astype(int) - frames).sum((1, 2, 3)).argmax()]


def main(folder: Path) -> None:
    folder.mkdir(exist_ok=True)
    sampling, drawing = map(SoundEditor.from_pretrained, ("paper-small", "embedded"))
    pictures = table_pictures()
    sheet = Image.new("RGB", (SIDE * COLUMNS, SIDE * -(-len(pictures) // COLUMNS)))
    for number, picture in enumerate(pictures):
        if not (path := folder / f"{picture.phrase}.png").exists():
            is_drawn = picture.row.treatment == "drawn"
            make = film if is_drawn or blazes(picture.row) else sample
            Image.fromarray(make(drawing if is_drawn else sampling, picture)).save(path)
        with Image.open(path) as tile:
            corner = SIDE * (number % COLUMNS), SIDE * (number // COLUMNS)
            sheet.paste(ImageOps.fit(tile, (SIDE, SIDE)), corner)
    exif = Image.Exif()
    exif[ExifTags.Base.ImageDescription] = fingerprint()
    sheet.save(SHEET, quality=80, method=6, exif=exif)


if __name__ == "__main__":
    main(Path(sys.argv[1]))
