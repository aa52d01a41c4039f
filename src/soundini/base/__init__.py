"""Small tools that every package may use: files, caches, threads, seeds, rectangles and arithmetic on images."""
