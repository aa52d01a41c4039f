"""Describe the sprite sheet from which the page's picker shows a sample of each sound's picture, such as a sea or a meadow.

``bench/picture_sheet.py`` writes the sheet.
"""

import hashlib
from pathlib import Path

from soundini.sound.hearing.pictures import table_pictures

SHEET = Path(__file__).with_name("page") / "assets" / "pictures.webp"
SIDE = 96
"""Pixels of a sample's side."""
COLUMNS = 12
"""Samples in a row. They are in the order of the table of sounds."""


def fingerprint() -> str:
    """Hash the pictures and their order. The sheet carries this hash, so that a test notices when it is out of date."""
    return hashlib.sha256("\n".join(each.phrase for each in table_pictures()).encode()).hexdigest()
