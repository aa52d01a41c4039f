"""Remember the parser's results. Most tests edit the same few pictures, and parsing takes longer than editing them."""

from functools import lru_cache, wraps

import numpy as np

from soundini.scene.parser import SceneParser


@lru_cache(256)
def _parsed(parse, parser, shape, pixels):
    return parse(parser, np.frombuffer(pixels, np.uint8).reshape(shape))


def remember_parses(replace=setattr):
    parse = SceneParser.parse_resized

    @wraps(parse)
    def remembered(parser, picture):
        return _parsed(parse, parser, picture.shape, picture.tobytes()).copy()

    replace(SceneParser, "parse_resized", remembered)
