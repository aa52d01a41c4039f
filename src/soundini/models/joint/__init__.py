"""*Joint spaces*: encoders that embed sounds and images so that cosine similarity measures how well they match."""
