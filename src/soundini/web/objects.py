"""Find the object under a click."""

import numpy as np

from soundini.scene.objects.colours import ParsedPicture
from soundini.scene.parser import load_parser


class ObjectFinder(ParsedPicture):
    def __init__(self, frame: np.ndarray) -> None:
        super().__init__(frame, load_parser())
