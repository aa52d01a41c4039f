"""The published method by itself, on arrays or tensors."""
