"""Edits that can be resumed: a *job* is a folder with the finished part of an edit.

It holds a record, a log, the finished windows (groups of frames that are sampled together), and the decisions that those windows
depend on. Masks and optical flow are not stored, because recomputing them gives the same result.
"""
