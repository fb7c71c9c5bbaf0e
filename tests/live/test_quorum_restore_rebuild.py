"""A quorum restore with two hosts off, followed by its next steps until the cluster has settled."""

import pytest

from etcdtui.model.advice.open_items import list_open_items
from etcdtui.model.cluster.health import HealthLevel
from etcdtui.model.findings.codes import FindingCode
from etcdtui.openshift.api_objects import NODES_PATH
from etcdtui.procedures.journal.writer import Journal
from etcdtui.procedures.replace.guard_reminder import GuardRequest
from etcdtui.procedures.restore.quorum_plan import QuorumRequest
from etcdtui.procedures.service import Operations
from etcdtui.procedures.states import Ending
from tests.live.guiding import assert_settled
from tests.live.labs import Lab
from tests.live.watched import watched
from tests.support.labs.restore import Typing, keys, on_etcd
from tests.waiting import GIVE_UP, until

pytestmark = [pytest.mark.live, pytest.mark.long]

OFF = ("masternode2", "masternode3")


def test_quorum_restore_with_two_hosts_off_settles_after_their_rebuild(tmp_path, monkeypatch):
    monkeypatch.setenv("XDG_DATA_HOME", str(tmp_path / "data"))
    with Lab(keys=100, pace=0.2, release="newest") as lab, watched(lab, tmp_path) as watch:
        lab.run_action("machine-api-off")
        on_etcd(watch, "put", "/wanted/last", "1")
        lab.run_action("quorum-loss")
        watch.until(lambda seen: seen.health.level is HealthLevel.NO_QUORUM)
        watch.until(lambda seen: sum(host.link.problem is not None for host in seen.view.hosts) == len(OFF))
        operations, journal = Operations(watch.cluster, tmp_path), Journal(tmp_path / "journal")
        run = Typing(watch, operations.plan(QuorumRequest(operations.survey_for_restore())), journal)
        finished = run.run()
        assert finished.ending is Ending.DONE and finished.incomplete, (finished.message, run.stuck)
        assert finished.next_steps[0].startswith("Do not restart masternode1")
        assert [step.rpartition(": ")[2] for step in finished.next_steps[1:3]] == [
            f"oc delete node {name}" for name in OFF
        ]
        exit_code, status = watch.status()
        codes = {finding["code"] for finding in status["findings"]}
        assert (
            exit_code
            and {FindingCode.RESTORE_POD, FindingCode.MEMBERS_MISSING, FindingCode.QUORUM_GUARD_OFF} <= codes
        )

        for name in OFF:
            watch.cluster.get_api_client().delete(f"{NODES_PATH}/{name}")
        for name in OFF:
            lab.run_action("destroy-node", name)
            lab.run_action("build-node", name)

        def approve_until_all_vote():
            lab.run_action("approve-csrs")
            watch.cluster.refresh_view(GIVE_UP)
            return watch.look().health.level is HealthLevel.HEALTHY

        until(approve_until_all_vote, seconds=3 * GIVE_UP, pause=0.5)
        (reminder,) = operations.list_guard_reminders()
        assert Typing(watch, operations.plan(GuardRequest(reminder)), journal).run().ending is Ending.DONE
        until(
            lambda: not list_open_items(watch.cluster.refresh_view(GIVE_UP)), seconds=3 * GIVE_UP, pause=0.5
        )
        assert_settled(watch)
        assert keys(watch) == {"/wanted/last"} and operations.list_guard_reminders() == ()
