"""Download published checkpoints, and convert them to soundini's files."""
