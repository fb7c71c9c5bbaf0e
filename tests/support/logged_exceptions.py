"""Fails a test on any exception that the program logs instead of raising it.

The engine, the watchers and the screen survive their own defects. Without this they would also survive a
failed assertion in a listener, or a fake's "unexpected command".
"""

import json
import tempfile
from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import IO

import pytest

from tests.support.child_startup.exception_report import ExceptionHandler

MAX_REPORTED = 3  # a watcher logs the same one in every round
EXCEPTIONS_FILE = pytest.StashKey[IO[str]]()


def pytest_configure(config: pytest.Config) -> None:
    """The file is also written between tests: the threads of a lab that a whole file shares never pause."""
    file = tempfile.NamedTemporaryFile("r", prefix="etcdtui-exceptions-")  # noqa: SIM115
    config.stash[EXCEPTIONS_FILE] = file
    config.add_cleanup(file.close)
    handler = ExceptionHandler(Path(file.name))
    handler.attach()
    config.add_cleanup(handler.detach)


@pytest.hookimpl(wrapper=True)
def pytest_runtest_teardown(item: pytest.Item) -> Iterator[None]:
    """A hook, because an autouse fixture costs more time than most tests."""
    try:
        return (yield)
    finally:
        expected_types = [name for mark in item.iter_markers("logs_exception") for name in mark.args]
        _check_new_exceptions(item.config.stash[EXCEPTIONS_FILE], expected_types)


def _check_new_exceptions(file: IO[str], expected_types: Sequence[str]) -> None:
    logged = [json.loads(line) for line in file]
    unexpected = list(dict.fromkeys(text for type_name, text in logged if type_name not in expected_types))
    if unexpected:
        advice = 'If the test provokes it on purpose, mark it with pytest.mark.logs_exception("TYPE").'
        lines = ["An exception was logged and swallowed.", *unexpected[:MAX_REPORTED], advice]
        pytest.fail("\n".join(lines), pytrace=False)
    missing = set(expected_types) - {type_name for type_name, _ in logged}
    if missing:
        names = " or ".join(sorted(missing))
        pytest.fail(f"The test is marked logs_exception, but no {names} was logged.", pytrace=False)
