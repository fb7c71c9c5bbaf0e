"""Selects tests by tier: ``quick`` is the README's command, `.ci/run` adds ``ci``, and the parts are ``all``.

A test on real parts (``live`` or ``rig``) is in the last tier and any other test is in the first, unless it
is marked with ``tier``. So a new real scenario costs CI no time until somebody decides that it should.
A property test runs again in each later tier, with more examples. ``quick_selection.py`` shortens the first
tier when pytest is given no path.
"""

import functools
import re
from collections.abc import Container, Iterable
from pathlib import Path

import pytest
from hypothesis import HealthCheck, is_hypothesis_test, settings
from hypothesis.internal import constants_ast

EXAMPLES_PER_TIER = {"quick": 20, "ci": 100, "all": 500}
TIERS = tuple(EXAMPLES_PER_TIER)
PARAMETER_SET = type(pytest.param())
LATER_TIER_PATTERN = re.compile(
    r'^pytestmark = \[?\s*pytest\.mark\.(live|rig|tier\("(ci|all)"\))', re.MULTILINE
)


def pytest_addoption(parser: pytest.Parser) -> None:
    parser.addoption(
        "--tier", choices=TIERS, default="quick", help="run this tier and those before it (default: quick)"
    )


def pytest_configure(config: pytest.Config) -> None:
    tier = get_last_tier(config)
    settings.register_profile(
        tier,
        max_examples=EXAMPLES_PER_TIER[tier],
        deadline=None,
        derandomize=True,
        suppress_health_check=[HealthCheck.too_slow],
    )
    settings.load_profile(tier)
    if tier != "all":
        # Hypothesis would parse all that a test imports for constants to try, which takes many seconds.
        constants_ast.is_local_module_file = lambda _: False


def scale_examples(factor: float) -> settings:
    """Return a decorator that gives a property test this multiple of the tier's examples."""
    return settings(max_examples=round(factor * settings().max_examples))


def parametrize_by_tier(names: str | tuple[str, ...], cases: Iterable, quick: Container[int], **options):
    """Parametrize a slow test. The cases at the positions in ``quick`` are quick, and CI runs the others."""
    has_one_name = isinstance(names, str)
    parameters = []
    for index, case in enumerate(cases):
        given = case if isinstance(case, PARAMETER_SET) else pytest.param(*([case] if has_one_name else case))
        marks = given.marks if index in quick else (*given.marks, pytest.mark.tier("ci"))
        parameters.append(pytest.param(*given.values, id=given.id, marks=marks))
    return pytest.mark.parametrize(names, parameters, **options)


def pytest_ignore_collect(collection_path: Path, config: pytest.Config) -> bool | None:
    """Importing files only to deselect their tests would cost every worker of the quick tier seconds."""
    if get_last_tier(config) == "quick" and collection_path.match("test_*.py"):
        return _lacks_quick_tests(collection_path) or None
    return None


@functools.cache
def _lacks_quick_tests(path: Path) -> bool:
    source = path.read_text(encoding="utf-8")
    return bool(LATER_TIER_PATTERN.search(source)) and 'tier("quick")' not in source


def pytest_collection_modifyitems(config: pytest.Config, items: list[pytest.Item]) -> None:
    last_tier = get_last_tier(config)
    tiers = TIERS[: TIERS.index(last_tier) + 1]
    selected, deselected = [], []
    for item in items:
        tier = get_tier(item)
        if tier == "quick" and _lacks_quick_tests(item.path):
            raise pytest.UsageError(
                f'{item.nodeid}: write tier("quick") in this file, or it is not imported.'
            )
        (selected if tier in tiers else deselected).append(item)
    config.hook.pytest_deselected(items=deselected)
    items[:] = selected


def get_last_tier(config: pytest.Config) -> str:
    return config.getoption("tier")


def is_property_test(item: pytest.Item) -> bool:
    return isinstance(item, pytest.Function) and is_hypothesis_test(item.obj)


def get_tier(item: pytest.Item) -> str:
    mark = item.get_closest_marker("tier")
    if mark is None:
        return "all" if item.get_closest_marker("live") or item.get_closest_marker("rig") else "quick"
    if mark.args not in [(tier,) for tier in TIERS]:
        raise pytest.UsageError(f"{item.nodeid}: the tier must be one of {', '.join(TIERS)}.")
    return mark.args[0]
