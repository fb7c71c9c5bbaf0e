import functools
import gc
import os
import sys

from etcdtui.procedures.engine import locks
from tests.simulation.command_line import main

if __name__ == "__main__":
    os.fsync = lambda descriptor: None  # no run cuts this machine's power
    locks.get_current_process = functools.cache(locks.get_current_process)  # it reads /proc for every lock
    gc.freeze()
    gc.set_threshold(200_000, 3, 3)
    sys.exit(main())
