"""Lets a second run of pytest skip the tests that passed in the first. See `.ci/run`."""

from __future__ import annotations

import json
from pathlib import Path

import pytest

from tests.support.tiers import is_property_test


def pytest_addoption(parser: pytest.Parser) -> None:
    parser.addoption("--record-passed", type=Path, metavar="FILE", help="write the tests that passed to FILE")
    parser.addoption(
        "--omit-passed",
        type=Path,
        metavar="FILE",
        help="leave out the tests in FILE, except live and property tests, which now check more",
    )


def pytest_collection_modifyitems(config: pytest.Config, items: list[pytest.Item]) -> None:
    path = config.getoption("omit_passed")
    if path is None:
        return
    passed = set(json.loads(path.read_text()))
    kept, omitted = [], []
    for item in items:
        if item.nodeid in passed and not item.get_closest_marker("live") and not is_property_test(item):
            omitted.append(item)
        else:
            kept.append(item)
    config.hook.pytest_deselected(items=omitted)
    items[:] = kept


def pytest_terminal_summary(terminalreporter: pytest.TerminalReporter, config: pytest.Config) -> None:
    path = config.getoption("record_passed")
    if path is None or hasattr(config, "workerinput"):  # a worker of xdist knows only its own share
        return
    passed = sorted(report.nodeid for report in terminalreporter.stats.get("passed", ()))
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_text(json.dumps(passed, indent=0))
