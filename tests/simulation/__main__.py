import functools
import gc
import os
import sys

from etcdtui.config import operator_process
from tests.simulation.command_line import main

if __name__ == "__main__":
    os.fsync = lambda descriptor: None  # no run cuts this machine's power
    # Every request for a lock reads this from /proc.
    operator_process.read_process_start_time = functools.cache(operator_process.read_process_start_time)
    gc.freeze()
    gc.set_threshold(200_000, 3, 3)
    sys.exit(main())
