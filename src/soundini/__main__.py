"""``python -m soundini`` is ``soundini``."""

import sys

from soundini.main import main

if __name__ == "__main__":
    sys.exit(main())
