"""A lab with more members than usual, to measure the cost of monitoring them."""

import sys
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from unittest import mock

from etcdtui.child_processes import processes
from etcdtui.lab import __main__, up
from etcdtui.lab.demo import Lab


@contextmanager
def run_large_lab(nodes: int) -> Iterator[Lab]:
    """Run a lab with ``nodes`` members. Raises the same errors as ``Lab``."""

    def make_module_command(name: str, *args: str) -> list[str]:
        return [sys.executable, "-m", "tests.bench.large_lab", *args]

    lab = Lab(nodes=nodes, keys=500)
    with mock.patch.object(processes, "make_module_command", make_module_command):
        lab.start()
    try:
        yield lab
    finally:
        lab.close()


def _accept_any_options(directory: Path, **options: object) -> Path:
    return directory


if __name__ == "__main__":
    with mock.patch.object(up, "validate_options", _accept_any_options):
        sys.exit(__main__.main(sys.argv[1:]))
