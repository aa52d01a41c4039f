import pytest


@pytest.fixture(scope="module", autouse=True)
def few_points():
    """The tiny frames of these tests need fewer points in a step of the fit."""
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr("soundini.sampling.methods.layered_atlases._POINTS", 300)
        yield
