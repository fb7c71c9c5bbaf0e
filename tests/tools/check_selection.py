"""Checks that every test was selected by a stage of `.ci/run`, or belongs to a part of `.ci/run --all`.

The arguments are the files that the stages wrote with ``--record-results``. Comparing with what they really
ran also finds a test that falls between their paths and markers.
"""

import sys
from pathlib import Path

import pytest


class SelectionCheck:
    def __init__(self, paths):
        self._paths, self.has_passed = paths, False

    @pytest.hookimpl(tryfirst=True)
    def pytest_collection_finish(self, session):
        # pytest has to import its plugins first, to rewrite their assertions.
        from tests.support.parts import find_part
        from tests.support.results import read_results
        from tests.support.tiers import get_tier

        passed = set().union(*(read_results(path, "passed") for path in self._paths))
        skipped = set().union(*(read_results(path, "skipped") for path in self._paths)) - passed
        in_parts = {item.nodeid for item in session.items if get_tier(item) == "all" and find_part(item)}
        others = {item.nodeid for item in session.items} - in_parts
        missing = others - passed - skipped
        for test_id in sorted(others & skipped):
            print(f"Skipped in every stage on this machine: {test_id}", file=sys.stderr)
        for test_id in sorted(missing):
            print(f"Neither CI nor a part runs this test: {test_id}", file=sys.stderr)
        ran = len(others & passed)
        print(
            f"Of {len(session.items)} tests, CI ran {ran}, and parts have {len(in_parts)}.", file=sys.stderr
        )
        session.items.clear()  # or pytest would list them
        self.has_passed = not missing


def main(arguments):
    check = SelectionCheck([Path(argument) for argument in arguments])
    status = pytest.main(["--collect-only", "-qq", "--tier=all", "-m", ""], plugins=[check])
    return 0 if status in (pytest.ExitCode.OK, pytest.ExitCode.NO_TESTS_COLLECTED) and check.has_passed else 1


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
