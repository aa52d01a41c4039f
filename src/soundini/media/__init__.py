"""Read and write videos, sounds and images, with FFmpeg (through PyAV) and Pillow.

Start at ``video.py`` for frames, ``sound.py`` for samples, and ``writer.py`` for the output.
"""
