"""The table of releases, their source from this repository's history, and a way to run it on a lab."""

import io
import json
import os
import subprocess
import sys
import tarfile
import time
from pathlib import Path

from etcdtui.errors import EtcdTuiError
from tests.support.waiting import WAIT_TIMEOUT

ROOT = Path(__file__).parents[2]
COMMIT_BY_RELEASE = {
    "0.1.0a": "2787d0b",  # both of these report the version 0.1.0
    "0.1.0b": "52cd7cf4",
    "0.2.0": "37de8766",
    "0.3.0": "585636e2",
    "0.4.0": "43969201",
    "0.5.0": "97db1034",
    "0.6.0": "7247524f",
    "0.7.0": "e2954b40",
    "0.8.0": "b5c31098",
    "0.9.0": "3791b739",
    "0.10.0": "8d20ac2d",
}
NEWEST_RELEASE = list(COMMIT_BY_RELEASE)[-1]


def extract_release(release, parent):
    """Return a directory that is named after the release, and holds its package."""
    argv = ["git", "archive", COMMIT_BY_RELEASE[release], "etcdtui"]
    result = subprocess.run(argv, cwd=ROOT, capture_output=True, check=False)
    if result.returncode:
        raise EtcdTuiError(f"git cannot export release {release}.", "Use a clone with the full history.")
    directory = parent / release
    directory.mkdir(exist_ok=True)
    with tarfile.open(fileobj=io.BytesIO(result.stdout)) as archive:
        archive.extractall(directory)
    return directory


def run_driver(source, config, state, *args, kill_after=""):
    """Run `release_driver.py` with the package in ``source``, and return its last event.

    It is killed once the step ``kill_after`` is done.
    """
    argv = [sys.executable, "-P", Path(__file__).with_name("release_driver.py"), config, state, *args]
    env = {**os.environ, "PYTHONPATH": str(source)}
    event, deadline = {}, time.monotonic() + 3 * WAIT_TIMEOUT
    with subprocess.Popen(argv, stdout=subprocess.PIPE, text=True, cwd=source, env=env) as process:
        try:
            for event in map(json.loads, process.stdout):
                assert time.monotonic() < deadline, event
                if (event.get("step"), event.get("state")) == (kill_after, "done"):
                    break
        finally:
            process.kill()
    return event
