"""Run many edits from one file. All are checked first, finished ones are skipped, and each can be resumed.

``file.py`` reads the file, ``check.py`` checks its rows, and ``run.py`` edits them. A *row* is one edit. The recipe beside an
output decides whether its row is finished, and the manifest is only a log.
"""
