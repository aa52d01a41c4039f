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
    classes = []
    for name in judge.CLASSES:
        sentences = list(judge.SENTENCES[name])
        tokens = tokenizer(sentences, padding="max_length", return_tensors="pt")
        embeds = F.normalize(model.get_text_features(**tokens).pooler_output, dim=-1)
        classes.append(F.normalize(embeds.mean(0), dim=-1))
    save_file({"sentences": torch.stack(classes).half()}, OUTPUT)


if __name__ == "__main__":
    main()
