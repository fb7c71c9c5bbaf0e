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
from tests.live.lab_monitor import monitor_lab
from tests.live.labs import Lab
from tests.live.replacement_runs import assert_settled
from tests.support.labs.restore_runs import PhraseTypingRun, read_wanted_keys, run_lab_etcdctl
from tests.support.waiting import WAIT_TIMEOUT, poll_until

pytestmark = pytest.mark.live

POWERED_OFF_NODES = ("masternode2", "masternode3")


def test_cluster_recovers_after_a_quorum_restore_once_its_two_lost_hosts_are_rebuilt(tmp_path, monkeypatch):
    monkeypatch.setenv("XDG_DATA_HOME", str(tmp_path / "data"))
    with Lab(keys=100, pace=0.2, release="newest") as lab, monitor_lab(lab, tmp_path) as monitor:
        lab.run_action("machine-api-off")
        run_lab_etcdctl(monitor, "put", "/wanted/last", "1")
        lab.run_action("quorum-loss")
        monitor.wait_until(lambda observed: observed.health.level is HealthLevel.NO_QUORUM)
        monitor.wait_until(
            lambda observed: (
                sum(host.link.problem is not None for host in observed.view.hosts) == len(POWERED_OFF_NODES)
            )
        )
        operations, journal = Operations(monitor.cluster, tmp_path), Journal(tmp_path / "journal")
        run = PhraseTypingRun(
            monitor, operations.plan(QuorumRequest(operations.survey_for_restore())), journal
        )
        finished = run.run()
        assert finished.ending is Ending.DONE and finished.incomplete, (finished.message, run.failures)
        assert finished.next_steps[0].startswith("Do not restart masternode1")
        assert [step.rpartition(": ")[2] for step in finished.next_steps[1:3]] == [
            f"oc delete node {name}" for name in POWERED_OFF_NODES
        ]
        exit_code, status = monitor.run_status_command()
        codes = {finding["code"] for finding in status["findings"]}
        assert (
            exit_code
            and {FindingCode.RESTORE_POD, FindingCode.MEMBERS_MISSING, FindingCode.QUORUM_GUARD_OFF} <= codes
        )

        for name in POWERED_OFF_NODES:
            monitor.cluster.get_api_client().delete(f"{NODES_PATH}/{name}")
        for name in POWERED_OFF_NODES:
            lab.run_action("destroy-node", name)
            lab.run_action("build-node", name)

        def approve_until_all_vote():
            lab.run_action("approve-csrs")
            monitor.cluster.refresh_view(WAIT_TIMEOUT)
            return monitor.observe().health.level is HealthLevel.HEALTHY

        poll_until(approve_until_all_vote, timeout=3 * WAIT_TIMEOUT, interval=0.5)
        (reminder,) = operations.list_guard_reminders()
        assert (
            PhraseTypingRun(monitor, operations.plan(GuardRequest(reminder)), journal).run().ending
            is Ending.DONE
        )
        poll_until(
            lambda: not list_open_items(monitor.cluster.refresh_view(WAIT_TIMEOUT)),
            timeout=3 * WAIT_TIMEOUT,
            interval=0.5,
        )
        assert_settled(monitor)
        assert read_wanted_keys(monitor) == {"/wanted/last"} and operations.list_guard_reminders() == ()
