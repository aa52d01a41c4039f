"""Frozen code, which keeps working and gets no new work: keyframes, and what only stored recipes and jobs need."""
