"""Classify sounds with CLAP (arXiv 2211.06687) in place of the built-in classifier, the ear.

A request's ``listener`` selects this. It has only run with random weights.
"""

from dataclasses import replace
from pathlib import Path
from typing import Any

import numpy as np
import soxr
import torch
from transformers import ClapModel, ClapProcessor

from soundini.base.pretrained import quiet_loading
from soundini.errors import ModelError
from soundini.sound.hearing.ear import Ear
from soundini.sound.hearing.listener import NO_EFFECT
from soundini.sound.hearing.windows import Windows

PROMPT = "This is a sound of {}."
WINDOW_SECONDS = 5.0
"""Length of the sound that is scored at once, as in ESC-50."""
HOP_SECONDS = 1.0
SHARPNESS = 3.0
"""Exponent that sharpens CLAP's probabilities, which are spread thinly over many similar classes."""
SPEECH_WEIGHT = 0.4
"""Factor on the scores of classes without an effect, so that speech hides no other sound."""
_MIN_PROBABILITY = 1e-6


class ClapListener(Ear):
    """Scores each sound class by its name, on the CPU. The ear's code then finds passages from those scores.

    Args:
        folder: a ``ClapModel`` and its processor, as transformers saves them.
        variant: the variant of the weights, such as ``fp16``.
    """

    def __init__(self, folder: Path, variant: str | None = None) -> None:
        super().__init__()
        try:
            self._model, self._processor = _load(folder, variant)
        except Exception as error:  # a damaged file can raise anything
            raise ModelError(
                "cannot load CLAP from {folder}: {why}; get the model again",
                folder=folder,
                why=error,
            ) from error
        self.sample_rate = self._processor.feature_extractor.sampling_rate
        prompts = [PROMPT.format(name.lower()) for name in self.classes]
        tokens = self._processor.tokenizer(prompts, padding=True, return_tensors="pt")
        texts = self._model.get_text_features(tokens.input_ids, tokens.attention_mask).pooler_output
        self._texts = self._model.logit_scale_a.exp() * torch.nn.functional.normalize(texts)

    def scores(self, waveform: np.ndarray) -> np.ndarray:
        """Return the probability of each class for a sound of up to ten seconds."""
        rate = self.sample_rate
        heard = self._processor.feature_extractor(waveform, sampling_rate=rate, return_tensors="pt")
        embeds = self._model.get_audio_features(**heard).pooler_output
        return (self._texts @ torch.nn.functional.normalize(embeds)[0]).softmax(0).numpy()

    def tag_waveform(self, waveform: np.ndarray) -> Windows:
        tags = super().tag_waveform(soxr.resample(waveform, self.sample_rate, Ear.sample_rate))
        length = min(len(waveform), round(WINDOW_SECONDS * self.sample_rate))
        spare = len(waveform) - length
        starts = np.linspace(0, spare, 1 + round(spare / self.sample_rate / HOP_SECONDS), dtype=int)
        scores = np.stack([self.scores(waveform[start : start + length]) for start in starts])
        centres = (starts + length / 2) / self.sample_rate
        curves = np.stack([np.interp(tags.times, centres, each) for each in scores.T], 1)
        curves *= np.where(np.equal(self.effects, NO_EFFECT), SPEECH_WEIGHT, 1)
        return replace(
            tags, scores=SHARPNESS * np.log(curves.clip(_MIN_PROBABILITY), dtype=np.float32)
        )


def _load(folder: Path, variant: str | None) -> tuple[Any, Any]:
    with quiet_loading(), torch.random.fork_rng(devices=[]):
        model, report = ClapModel.from_pretrained(  # pyright: ignore[reportGeneralTypeIssues]
            folder,
            variant=variant,
            dtype=torch.float32,
            use_safetensors=True,
            local_files_only=True,
            output_loading_info=True,
        )
        processor = ClapProcessor.from_pretrained(folder, local_files_only=True)
    if report["missing_keys"]:
        raise ValueError(f"it lacks {min(report['missing_keys'])}")
    return model.eval().requires_grad_(False), processor
