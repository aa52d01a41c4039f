"""Write archives like OpenAI's CLIP. Torch has withdrawn these functions from ``torch.jit``, but still holds them."""

from torch.jit._script import script
from torch.jit._serialization import save
from torch.jit._trace import trace

__all__ = ["save", "script", "trace"]
