"""Divides the tier ``all`` into the parts of `.ci/run --all`. ``pytest --part NAME`` selects one.

A part does not repeat the tests of CI, except that a property test gets more examples. It must run every
test that it selects, so a skipped test fails.
"""

from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path

import pytest

from tests.support.tiers import get_tier, is_property_test


@dataclass(frozen=True)
class Part:
    """The tests whose IDs start with "tests/" and one of ``prefixes``, and which have ``marker``."""

    name: str
    prefixes: tuple[str, ...]
    marker: str = ""

    def has_file(self, test_id: str) -> bool:
        return test_id.removeprefix("tests/").startswith(self.prefixes)


# These need only an API server. `tests/rig/run api` reads this list.
API_TESTS = (
    *("rig/test_api_cache.py", "rig/test_api_server.py", "rig/test_host_api.py", "rig/test_objects.py"),
    "rig/recovery",
)
# A test belongs to the first part that matches. `.ci/parts` chooses how to run a part by its name.
PARTS = (
    Part("rig-api", API_TESTS),
    Part("slowness", ("live/", "rig/"), marker="slowness"),
    Part("scenarios", ("scenarios/", "ui/", "unit/")),
    Part("advice", ("search/advice/", "search/agreement/", "search/unread/")),
    Part("searches", ("search/",)),
    Part("lab-restore", ("live/restore/",)),
    Part("lab-repair", ("live/repair/",)),
    Part("lab-archive", ("live/archive/",)),
    Part("lab-other", ("live/",)),
    Part("rig-restore", ("rig/test_whole_restore.py",)),
    Part("rig-pod-crash", ("rig/test_restore_pod_crash.py",)),
    Part("rig-returning", ("rig/test_returning_hosts.py",)),
    Part("rig-worst-day", ("rig/test_worst_day.py",)),
    Part("rig-power-cut", ("rig/test_power_cut.py",)),
    Part("rig-replace", ("rig/test_replace",)),
    # For 15 minutes after another test has made etcd crash, no member may be interrupted.
    Part("rig-steady", ("rig/test_rolling.py", "rig/test_space.py", "rig/test_status.py")),
    Part("rig-other", ("rig/",)),
)
PART_BY_NAME = {part.name: part for part in PARTS}


def find_part(item: pytest.Item) -> Part | None:
    """Return the part that runs this test, if there is one."""
    if get_tier(item) != "all" and not is_property_test(item):
        return None
    if item.nodeid.startswith("tests/rig/") != bool(item.get_closest_marker("rig")):
        return None  # the rig's command takes only marked tests in its directory, and no other takes those
    matching = (part for part in PARTS if part.has_file(item.nodeid))
    return next((part for part in matching if not part.marker or item.get_closest_marker(part.marker)), None)


def pytest_addoption(parser: pytest.Parser) -> None:
    parser.addoption("--part", choices=PART_BY_NAME, help="run only this part of the tier all")


@pytest.hookimpl(tryfirst=True)
def pytest_configure(config: pytest.Config) -> None:
    if config.getoption("part"):
        config.option.tier = "all"
        config.pluginmanager.register(PartSelection(PART_BY_NAME[config.getoption("part")]))


class PartSelection:
    def __init__(self, part: Part) -> None:
        self._part = part

    def pytest_ignore_collect(self, collection_path: Path, config: pytest.Config) -> bool | None:
        if not collection_path.match("test_*.py"):
            return None
        return not self._part.has_file(collection_path.relative_to(config.rootpath).as_posix()) or None

    def pytest_collection_modifyitems(self, config: pytest.Config, items: list[pytest.Item]) -> None:
        config.hook.pytest_deselected(items=[item for item in items if find_part(item) is not self._part])
        items[:] = [item for item in items if find_part(item) is self._part]

    @pytest.hookimpl(wrapper=True)
    def pytest_make_collect_report(self) -> Iterator[None]:
        return self._fail_if_skipped((yield))

    @pytest.hookimpl(wrapper=True)
    def pytest_runtest_makereport(self) -> Iterator[None]:
        return self._fail_if_skipped((yield))

    def _fail_if_skipped(self, report):
        if report.skipped:
            _, _, reason = report.longrepr
            report.outcome = "failed"
            report.longrepr = f"The part {self._part.name} must run all of its tests. {reason}"
        return report


if __name__ == "__main__":
    print(*PART_BY_NAME)
