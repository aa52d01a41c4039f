"""Compute the embeddings of the judge's sentences, and write them to src/soundini_lab/judge.safetensors.

Needs: pip install transformers sentencepiece protobuf
"""

from pathlib import Path

import torch
import torch.nn.functional as F
from safetensors.torch import save_file
from transformers import AutoModel, AutoTokenizer

from soundini_lab import judge

OUTPUT = Path(judge.__file__).with_suffix(".safetensors")


@torch.no_grad()
def main() -> None:
    model = AutoModel.from_pretrained(judge.MODEL, revision=judge.REVISION).eval()
    tokenizer = AutoTokenizer.from_pretrained(judge.MODEL, revision=judge.REVISION)

    def embed(sentences: tuple[str, ...]) -> torch.Tensor:
        tokens = tokenizer(list(sentences), padding="max_length", return_tensors="pt")
        embeds = F.normalize(model.get_text_features(**tokens).pooler_output, dim=-1)
        return F.normalize(embeds.mean(0), dim=-1).half()

    classes = [embed(judge.SENTENCES[name]) for name in judge.CLASSES]
    others = [embed(sentences) for sentences in judge.OTHER_SENTENCES.values()]
    save_file({"sentences": torch.stack(classes), "others": torch.stack(others)}, OUTPUT)


if __name__ == "__main__":
    main()
