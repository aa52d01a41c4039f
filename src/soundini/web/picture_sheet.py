"""Layout of the sprite sheet with a thumbnail of each subject that a sound can show, such as a sea, for the page's picker.

``bench/picture_sheet.py`` writes the sheet.
"""

import hashlib
from pathlib import Path

from soundini.sound.hearing.pictures import table_pictures

SHEET = Path(__file__).with_name("page") / "assets" / "pictures.webp"
SIDE = 96
"""Side length of a thumbnail, in pixels."""
COLUMNS = 12
"""Thumbnails per row. They are in the order of the table of sound classes."""


def fingerprint() -> str:
    """Hash the subjects and their order. The sheet stores this hash, so that a test notices when it is out of date."""
    return hashlib.sha256("\n".join(each.phrase for each in table_pictures()).encode()).hexdigest()
