"""Selects tests by tier: ``quick`` is the README's command, ``ci`` is `.ci/run`, ``all`` is `.ci/run --all`.

A test on real parts (``live`` or ``rig``) is in the last tier and any other test is in the first, unless it
is marked with ``tier``. So a new real scenario costs CI no time until somebody decides that it should.
"""

from __future__ import annotations

import pytest

TIERS = ("quick", "ci", "all")


def pytest_addoption(parser: pytest.Parser) -> None:
    parser.addoption(
        "--tier", choices=TIERS, default="quick", help="run this tier and those before it (default: quick)"
    )
    parser.addoption("--only-tier", choices=TIERS, help="run this tier without those before it")


def pytest_collection_modifyitems(config: pytest.Config, items: list[pytest.Item]) -> None:
    only_tier = config.getoption("only_tier")
    wanted = (only_tier,) if only_tier else TIERS[: TIERS.index(config.getoption("tier")) + 1]
    config.hook.pytest_deselected(items=[item for item in items if get_tier(item) not in wanted])
    items[:] = [item for item in items if get_tier(item) in wanted]


def get_tier(item: pytest.Item) -> str:
    mark = item.get_closest_marker("tier")
    if mark is None:
        return "all" if item.get_closest_marker("live") or item.get_closest_marker("rig") else "quick"
    if mark.args not in [(tier,) for tier in TIERS]:
        raise pytest.UsageError(f"{item.nodeid}: the tier must be one of {', '.join(TIERS)}.")
    return mark.args[0]
