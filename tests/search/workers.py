"""Runs many trials from a command line, in one or more processes."""

import argparse
import functools
import gc
import multiprocessing
import os
import time
from pathlib import Path
from tempfile import TemporaryDirectory

from etcdtui.procedures.engine.locking import locks
from etcdtui.procedures.journal import reader
from tests.search.trial import Trials

MEMORY_DIRECTORY = "/dev/shm"


def speed_up_process():
    os.fsync = lambda descriptor: None  # no run cuts this machine's power
    locks.get_current_process = functools.cache(locks.get_current_process)  # it reads /proc for every lock
    reader._parse_entry = functools.lru_cache(4096)(reader._parse_entry)  # each plan reads all records
    gc.freeze()
    gc.set_threshold(200_000, 3, 3)


def parse_count(text):
    if not text.isdigit() or not int(text):
        raise argparse.ArgumentTypeError("must be a number above 0")
    return int(text)


def make_work_directory():
    parent = MEMORY_DIRECTORY if os.access(MEMORY_DIRECTORY, os.W_OK) else None
    return TemporaryDirectory(prefix="etcdtui-simulation-", dir=parent)


def run_in_workers(function, items, directory, jobs):
    """Yield the result of ``function(trials, item)`` and its CPU seconds, for each item in order."""
    run = functools.partial(_run_timed, function, directory)
    if jobs == 1:
        yield from map(run, items)
        return
    with multiprocessing.get_context("fork").Pool(jobs) as pool:
        yield from pool.imap(run, items, chunksize=4)


def _run_timed(function, directory, item):
    started_at = time.process_time()
    return function(get_trials(directory), item), time.process_time() - started_at


def get_trials(directory):
    return _open_trials(Path(directory, str(os.getpid())))


_open_trials = functools.cache(Trials)
