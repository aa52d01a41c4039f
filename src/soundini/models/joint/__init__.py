"""*Joint spaces*: encoders that embed sounds and images so that the cosine says how well they match."""
