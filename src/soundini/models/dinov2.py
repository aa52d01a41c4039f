"""Name the weights of DINOv2-small, the backbone of the large scene parser, as its published file does."""

import re

WIDTH = 384
PROJECTIONS = {"q": "attention.query", "k": "attention.key", "v": "attention.value"}


def published_name(name: str) -> str:
    """Return the name that a weight has in the published file, given that name or the one in transformers."""
    return re.sub(r"\b([qkvo])_proj", lambda m: PROJECTIONS.get(m[1], "output.dense"), name)
