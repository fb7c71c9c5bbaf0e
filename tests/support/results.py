"""Records what became of each test, so that a later run of pytest can leave it out. See `.ci/run`."""

import json
from pathlib import Path

import pytest

from tests.support.tiers import is_property_test


def pytest_addoption(parser: pytest.Parser) -> None:
    parser.addoption(
        "--record-results", type=Path, metavar="FILE", help="write the passed and the skipped tests to FILE"
    )
    parser.addoption(
        "--omit-passed",
        type=Path,
        metavar="FILE",
        help="leave out the tests that passed in FILE, except live and property tests, which now check more",
    )


def read_results(path: Path, outcome: str) -> set[str]:
    return set(json.loads(path.read_text())[outcome])


def pytest_collection_modifyitems(config: pytest.Config, items: list[pytest.Item]) -> None:
    path = config.getoption("omit_passed")
    if path is None:
        return
    passed = read_results(path, "passed")
    kept, omitted = [], []
    for item in items:
        if item.nodeid in passed and not item.get_closest_marker("live") and not is_property_test(item):
            omitted.append(item)
        else:
            kept.append(item)
    config.hook.pytest_deselected(items=omitted)
    items[:] = kept


def pytest_terminal_summary(terminalreporter: pytest.TerminalReporter, config: pytest.Config) -> None:
    path = config.getoption("record_results")
    if path is None or hasattr(config, "workerinput"):  # a worker of xdist knows only its own share
        return
    results = {
        outcome: sorted(report.nodeid for report in terminalreporter.stats.get(outcome, ()))
        for outcome in ("passed", "skipped")
    }
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_text(json.dumps(results, indent=0))
