import hashlib
import json
import os

import pytest

from soundini.models.store import SOURCE_SUFFIX, weights_hash


@pytest.mark.parametrize(
    ("seconds_later", "noted", "is_trusted"),
    [
        (5, json.dumps({"sha256": "noted"}), True),
        (-5, json.dumps({"sha256": "noted"}), False),
        (5, "[", False),
    ],
)
def test_a_noted_hash_serves_only_weights_that_have_not_changed_since(
    tmp_path, seconds_later, noted, is_trusted
):
    (weights := tmp_path / "model.safetensors").write_bytes(b"weights")
    (source := weights.with_suffix(SOURCE_SUFFIX)).write_text(noted)
    os.utime(source, (weights.stat().st_ctime + seconds_later,) * 2)
    expected = "noted" if is_trusted else hashlib.sha256(b"weights").hexdigest()
    assert weights_hash(weights) == expected
