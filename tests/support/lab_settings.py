"""Settings of the tests that run real processes, which are those marked ``live`` or ``rig``.

A busy machine is a slow cluster, and etcdtui rightly says so. These tests therefore get wider limits of
slowness, unless they are marked ``slowness``. The program itself has no such setting.
"""

import functools
import importlib
import os
import pkgutil
import sys
from collections.abc import Iterator
from pathlib import Path

import pytest

import etcdtui
from tests.support.child_startup.slowness_limits import LIMITS
from tests.support.logged_exceptions import EXCEPTIONS_FILE

SLOWNESS_FACTOR = 10.0
FACTOR_VARIABLE = "ETCDTUI_TEST_SLOWNESS_FACTOR"
CHILD_STARTUP = Path(__file__).with_name("child_startup")


@pytest.fixture(scope="module", autouse=True)
def prepare_child_processes(request: pytest.FixtureRequest) -> Iterator[None]:
    """For a whole file, because its lab may start before its first test."""
    with pytest.MonkeyPatch.context() as patch:
        if _runs_real_processes(request.node):
            patch.setenv("PYTHONPATH", str(CHILD_STARTUP), prepend=os.pathsep)
            patch.setenv("ETCDTUI_TEST_EXCEPTIONS_FILE", request.config.stash[EXCEPTIONS_FILE].name)
            patch.setenv(FACTOR_VARIABLE, str(SLOWNESS_FACTOR))
        yield


@pytest.fixture(autouse=True)
def choose_slowness_limits(request: pytest.FixtureRequest) -> Iterator[None]:
    with pytest.MonkeyPatch.context() as patch:
        if request.node.get_closest_marker("slowness"):
            patch.delenv(FACTOR_VARIABLE, raising=False)
        elif _runs_real_processes(request.node):
            _widen_limits(patch)
        yield


def _runs_real_processes(node: pytest.Item | pytest.Module) -> bool:
    return any(mark.name in ("live", "rig") for mark in node.iter_markers())


def _widen_limits(patch: pytest.MonkeyPatch) -> None:
    for module, name in _find_uses_of_limits():
        patch.setattr(module, name, getattr(module, name) * SLOWNESS_FACTOR)


@functools.cache
def _find_uses_of_limits() -> list[tuple[object, str]]:
    """Each module that defines or imports a limit, with the limit's name."""
    # A module that was first imported during a test would keep the wider limit for all later tests.
    for module_info in pkgutil.walk_packages(etcdtui.__path__, "etcdtui."):
        if not module_info.name.startswith("etcdtui.lab."):
            importlib.import_module(module_info.name)
    limits = {name: getattr(sys.modules[owner], name) for owner, names in LIMITS.items() for name in names}
    modules = [module for name, module in list(sys.modules.items()) if name.startswith("etcdtui.")]
    return [
        (module, name)
        for module in modules
        for name, limit in limits.items()
        if vars(module).get(name) is limit
    ]
