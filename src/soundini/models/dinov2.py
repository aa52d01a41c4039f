"""Map the weight names of DINOv2-small, the backbone of the large scene parser, to the names in its published checkpoint."""

import re

WIDTH = 384
PROJECTIONS = {"q": "attention.query", "k": "attention.key", "v": "attention.value"}


def published_name(name: str) -> str:
    """Convert a weight's name in transformers to its published name. A published name is returned unchanged."""
    return re.sub(r"\b([qkvo])_proj", lambda m: PROJECTIONS.get(m[1], "output.dense"), name)
