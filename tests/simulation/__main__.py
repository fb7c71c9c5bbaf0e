import gc
import os
import sys

from tests.simulation.command_line import main

if __name__ == "__main__":
    os.fsync = lambda descriptor: None  # no run cuts this machine's power
    gc.freeze()
    gc.set_threshold(200_000, 3, 3)
    sys.exit(main())
