"""Fails a test on any exception that the program logs instead of raising it.

The engine, the watchers and the screen survive their own defects. Without this they would also survive a
failed assertion in a listener, or a fake's "unexpected command".
"""

from __future__ import annotations

import json
from collections.abc import Iterator, Sequence
from typing import IO

import pytest

from tests.support.child_startup.exception_report import ExceptionHandler

MAX_REPORTED = 3  # a watcher logs the same one in every round


@pytest.fixture(scope="session")
def exceptions_file(tmp_path_factory: pytest.TempPathFactory) -> Iterator[IO[str]]:
    """Also written between tests: the threads of a lab that a whole file shares never pause."""
    path = tmp_path_factory.mktemp("logged") / "exceptions"
    path.touch()
    handler = ExceptionHandler(path)
    handler.attach()
    with path.open() as file:
        yield file
        handler.detach()
        _check_new_exceptions(file, ())


@pytest.fixture(autouse=True)
def fail_on_logged_exception(request: pytest.FixtureRequest, exceptions_file: IO[str]) -> Iterator[None]:
    yield
    marks = request.node.iter_markers("logs_exception")
    _check_new_exceptions(exceptions_file, [name for mark in marks for name in mark.args])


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
