"""The sheet with a sample of each picture of the table of sounds. ``bench/picture_sheet.py`` writes it."""

import hashlib
from pathlib import Path

from soundini.sound.hearing.pictures import table_pictures

SHEET = Path(__file__).with_name("page") / "assets" / "pictures.webp"
SIDE, COLUMNS = 96, 12
"""Pixels of a sample, and samples in a row. They are in the order of the table."""


def fingerprint() -> str:
    """Name the pictures and their order. The sheet carries this name, so that a test notices when it is out of date."""
    return hashlib.sha256("\n".join(each.phrase for each in table_pictures()).encode()).hexdigest()
