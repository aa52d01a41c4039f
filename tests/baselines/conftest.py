import pytest

from quick_sampling import source_is_hashed_once, texts_are_embedded_once  # noqa: F401


@pytest.fixture(scope="module", autouse=True)
def few_points():
    """The tiny frames of these tests need fewer points in a step of the fit."""
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr("soundini.sampling.methods.layered_atlases._POINTS", 300)
        yield
