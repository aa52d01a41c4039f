"""Edits that can be resumed: a job is a folder with the finished part of an edit.

Sampling knows nothing about folders: this package implements the sampler's ``WindowStore`` on disk. Masks and flow are not part
of a job, because recomputing them gives the same result. Decoding starts only at frames that depend on no earlier ones, so a
frame is the same wherever a job resumed.
"""
