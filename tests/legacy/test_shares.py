"""How the old tagger's logits become shares of effects."""

import numpy as np

from soundini.hearing.table import SAMPLED
from soundini.legacy.hearing.shares import EffectShares


def test_what_is_neither_known_nor_speech_is_sampled():
    effects = EffectShares(["none", "rain", SAMPLED])
    assert effects.names[effects.shares(np.array([[-7.0, -4, -6]])).argmax()] == SAMPLED


def test_speech_alone_is_none_and_hides_nothing():
    effects = EffectShares(["none", "rain", SAMPLED])
    shares = effects.shares(np.array([[9.0, -6, -6], [9.0, 1, -6]]))
    assert [effects.names[i] for i in shares.argmax(1)] == ["none", "rain"]
    np.testing.assert_allclose(shares.sum(1), 1, rtol=1e-5)


def test_an_effect_gains_nothing_from_having_many_classes():
    effects = EffectShares(["none", "rain", *[SAMPLED] * 50])
    shares = effects.shares(np.array([[30.0, *[0] * 51]]))[0]
    assert shares[effects.names.index("rain")] == shares[effects.names.index(SAMPLED)]
