"""Apply the paper's method to a video of any length. ``README.md`` in this folder follows one edit."""
