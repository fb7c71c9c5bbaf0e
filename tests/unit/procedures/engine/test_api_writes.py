"""The engine sends what a step lists as missing, checks before each write, and reads the result back."""

from types import SimpleNamespace

import pytest

from etcdtui.errors import Conflict
from etcdtui.guidance.check_result import CheckResult
from etcdtui.procedures.engine.api_writes import run_api_writes
from etcdtui.procedures.engine.procedure import ApiWrites, Write

PATCH = Write("patch", "/api/v1/nodes/a", {"spec": {}})
CREATION = Write("create", "/api/v1/nodes", {"metadata": {"name": "b"}})


class Cluster:
    """It is the context, the API and the reporter at once."""

    def __init__(self, *missing):
        self.missing, self.events = list(missing), []
        self.during_check, self.rejection, self.is_reverted = lambda: None, None, False

    def get_api_client(self):
        return SimpleNamespace(patch=self._accept, create=self._accept)

    def _accept(self, path, body, **options):
        self.events.append(path)
        if self.rejection:
            raise self.rejection
        if not self.is_reverted:
            self.missing.pop(0)

    def check_before_change(self):
        self.events.append("check")
        self.during_check()

    def log(self, line):
        pass

    def run(self):
        action = ApiWrites(lambda _: self.missing, lambda _: CheckResult(not self.missing, "Read."), (), ())
        return run_api_writes(action, self, self)


def test_each_missing_write_follows_a_check():
    cluster = Cluster(PATCH, CREATION)
    assert cluster.run().allowed
    assert cluster.events == ["check", PATCH.path, "check", CREATION.path]


def test_object_that_appears_during_the_check_is_not_created():
    cluster = Cluster(CREATION)
    cluster.during_check = cluster.missing.clear
    assert cluster.run().allowed and cluster.events == ["check"]


@pytest.mark.parametrize(("rejection", "reason"), [(None, "Read."), (Conflict("Taken."), "Read. Taken.")])
def test_write_without_effect_is_sent_once_and_fails_the_step(rejection, reason):
    cluster = Cluster(PATCH)
    cluster.rejection, cluster.is_reverted = rejection, True
    assert cluster.run() == CheckResult(False, reason)
    assert cluster.events.count(PATCH.path) == 1
