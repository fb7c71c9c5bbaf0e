"""The source of a released program, from this repository's history."""

import subprocess
from pathlib import Path

import pytest

ROOT = Path(__file__).parents[2]


def extract_release(commit, parent):
    """Return a new directory that is named after the commit, and holds its package."""
    result = subprocess.run(["git", "archive", commit, "etcdtui"], cwd=ROOT, capture_output=True, check=False)
    if result.returncode:
        pytest.skip(f"git has no commit {commit} here")
    directory = parent / commit
    directory.mkdir()
    # Debian 12's tarfile has no extraction filters, and later versions warn without one.
    subprocess.run(["tar", "-x"], input=result.stdout, cwd=directory, check=True)
    return directory
