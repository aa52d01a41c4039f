import pytest


def import_ray():
    """Return Ray, or skip the test or the file that asks for it."""
    return pytest.importorskip("ray", reason="Ray has no build for this Python; use Python 3.14")
