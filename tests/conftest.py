"""Settings for slow machines, and the plugins that every test runs with."""

import functools
import gc
import os
import random
import ssl
import sys
import traceback
import uuid
from collections.abc import Iterator
from pathlib import Path

import pytest
from hypothesis import given, strategies
from xdist.scheduler import LoadFileScheduling

from etcdtui.config.user import get_state_directory
from etcdtui.monitoring.state_directory import verification_records

pytest_plugins = [
    "pytester",
    "tests.support.tiers",
    "tests.support.parts",
    "tests.support.quick_selection",
    "tests.support.logged_exceptions",
    "tests.support.lab_settings",
    "tests.support.results",
    "tests.sim.fixtures",
]

# Hundreds of tests start the program, so cache its bytecode whatever the environment asks for.
sys.dont_write_bytecode = False
os.environ.pop("PYTHONDONTWRITEBYTECODE", None)
# argparse searches the disk for a translation of each of its texts, whenever a test calls main().
os.environ["LANGUAGE"] = "C"
# Procedures sync every line of their journal, which is slow, and no test cuts the power.
os.fsync = lambda descriptor: None
# Drawing makes many short-lived objects: by default the collector takes an eighth of a screen test's time.
gc.set_threshold(50_000)


def _wrap_or_close(*args, _wrap=ssl.SSLContext.wrap_socket, **options):
    """Python leaks a socket that was reset before its handshake; the warning would fail some later test."""
    try:
        return _wrap(*args, **options)
    except ConnectionError as error:
        for frame, _ in traceback.walk_tb(error.__traceback__.tb_next):
            if isinstance(leaked := frame.f_locals.get("self"), ssl.SSLSocket):
                leaked.close()
        raise


ssl.SSLContext.wrap_socket = _wrap_or_close

# Each of their tests has its own lab.
FILES_WITH_LONG_LABS = tuple(
    f"tests/live/{name}" for name in ("repair/test_replace.py", "restore/test_drills", "restore/test_restore")
)


class LabAwareScheduling(LoadFileScheduling):
    """Limits the workers that run labs to the number of cores; the others take files without labs.

    Labs mostly wait, and no more of them run at once than there are cores (`tests/live/labs.py`).
    """

    def _split_scope(self, nodeid):
        """As a whole, one such file would keep a worker busy long after the others have finished."""
        return nodeid if nodeid.startswith(FILES_WITH_LONG_LABS) else super()._split_scope(nodeid)

    def _assign_work_unit(self, node):
        others = [files for worker, files in self.assigned_work.items() if worker is not node]
        with_labs = sum(
            any(_has_labs(name) and not all(tests.values()) for name, tests in files.items())
            for files in others
        )
        wanted = with_labs < (os.cpu_count() or 1)
        # A long procedure that starts last would run alone at the end.
        first = min(
            self.workqueue,
            key=lambda name: (_has_labs(name) != wanted, not name.startswith(FILES_WITH_LONG_LABS)),
        )
        self.workqueue.move_to_end(first, last=False)
        super()._assign_work_unit(node)


@functools.cache
def _has_labs(name: str) -> bool:
    """Decide from the file's text, because the scheduling process imports no tests."""
    path = Path(__file__).parents[1] / name.partition("::")[0]
    return "/live/" in name and "tests.live.labs" in path.read_text()


@pytest.hookimpl(optionalhook=True)
def pytest_xdist_make_scheduler(config, log):
    return LabAwareScheduling(config, log) if config.getoption("dist") == "loadfile" else None


@pytest.hookimpl(wrapper=True)
def pytest_collection() -> Iterator[None]:
    """Keep the garbage collector from looking through thousands of tests again and again."""
    # Hypothesis cannot register its generator once the objects are frozen. It collects
    # garbage to do so, which costs less before the tests are imported.
    given(strategies.none())(lambda _: None)()
    gc.disable()
    try:
        return (yield)
    finally:
        gc.freeze()
        gc.enable()


@pytest.hookimpl(wrapper=True)
def pytest_make_collect_report(collector: pytest.Collector) -> Iterator[None]:
    """Let each worker import the files in its own order, so that it can use the bytecode of the others."""
    report = yield
    if isinstance(collector, pytest.Directory) and hasattr(collector.config, "workerinput"):
        random.Random(collector.config.workerinput["workerid"]).shuffle(report.result)
    return report


@pytest.hookimpl(tryfirst=True)
def pytest_collection_modifyitems(config: pytest.Config, items: list[pytest.Item]) -> None:
    if hasattr(config, "workerinput"):
        items.sort(key=lambda item: item.path.parts)  # all workers must list the tests in the same order


@pytest.fixture(scope="session")
def shared_boto_loader() -> Iterator[None]:
    """Let all boto clients share the S3 service description, which takes megabytes to parse."""
    session = pytest.importorskip("botocore.session")
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(session, "create_loader", functools.cache(session.create_loader))
        yield


@pytest.fixture(autouse=True)
def isolate_verification_records(monkeypatch, tmp_path_factory):
    """Keep the records of a test that sets no state directory away from other tests and from the user's."""
    shared_directory = get_state_directory()
    own_directory = tmp_path_factory.getbasetemp() / "states" / uuid.uuid4().hex

    def choose_directory():
        return own_directory if get_state_directory() == shared_directory else get_state_directory()

    monkeypatch.setattr(verification_records, "get_state_directory", choose_directory)
