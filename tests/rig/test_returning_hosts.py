"""Both hosts that a restore from the survivor takes to be off are switched on during the run."""

import re
from base64 import b64encode
from contextlib import ExitStack
from functools import partial

import pytest
import yaml

from etcdtui.guidance.next_step import NextStepKind
from etcdtui.lab import paths
from etcdtui.model.assessment.assessment import assess_cluster
from etcdtui.model.cluster.health import HealthLevel
from etcdtui.procedures.engine.events import Notice
from etcdtui.procedures.engine.session import Intervals
from etcdtui.procedures.journal.writer import Journal
from etcdtui.procedures.repair.member_plan import RepairRequest
from etcdtui.procedures.restore import step_keys
from etcdtui.procedures.restore.decision import QuorumDecision
from etcdtui.procedures.restore.quorum_plan import QuorumRequest
from etcdtui.procedures.states import Ending, StepState, UserChoice
from tests.rig import nodes
from tests.rig.administrator import Administrator, PrintedRun
from tests.rig.driving import is_healthy, monitor_rig, wait_until
from tests.rig.layout import NODES, PLAN
from tests.rig.lost_host import wait_for
from tests.rig.openshift import request_json
from tests.rig.orders import read_keys_of_three_members, write_key
from tests.rig.writers import Writer

pytestmark = [pytest.mark.rig, pytest.mark.usefixtures("rig")]

SURVIVOR, *OLD_HOSTS = NODES
# systemd creates /run/nologin at boot, and this unit removes it. The wait begins when sshd listens.
LATE_LOGINS = "/etc/systemd/system/systemd-user-sessions.service.d/late.conf"
LATE_LOGINS_UNIT = "[Unit]\nAfter=ssh.service\n[Service]\nExecStartPre=/bin/sleep 5\n"


class RunThatStopsAtRefusals(PrintedRun):
    """The user does what a refusal says, instead of trying again."""

    def _emit(self, event):
        if getattr(event, "state", None) is StepState.FAILED and UserChoice.STOP in event.choices:
            self.tries = float("inf")
        super()._emit(event)


def encode_key(name):
    return b64encode(f"/orders/{name}".encode()).decode()


def put_key(node, name):
    return request_json(f"{node.client_url}/v3/kv/put", {"key": encode_key(name)})


def write_raft_snapshot(monkeypatch):
    """Only a survivor that has one is restored in place, and the rig is too young for it."""
    directory = SURVIVOR.local_path("/var/lib/etcd/member/snap")
    if any(directory.glob("*.snap")):
        return
    monkeypatch.setenv("ETCD_SNAPSHOT_COUNT", "100")
    manifest = yaml.safe_load(SURVIVOR.local_path(f"{paths.MANIFESTS_DIR}/etcd-pod.yaml").read_text())
    nodes.write_etcd_pod(SURVIVOR, int(manifest["metadata"]["labels"]["revision"]), founding=False)
    wait_until(lambda: write_key() and any(directory.glob("*.snap")))
    wait_until(is_healthy)


@pytest.fixture
def user(tmp_path, monkeypatch):
    """Clients write to every member throughout. ``list_written`` gives the acknowledged keys."""
    write_raft_snapshot(monkeypatch)
    with monitor_rig("ssh", tmp_path) as monitor, ExitStack() as stack:
        monitor.cluster.start_diagnosing()
        administrator = Administrator(monitor)
        writers = {node: stack.enter_context(Writer(partial(put_key, node))) for node in NODES}
        wait_until(write_key)
        for node in OLD_HOSTS:
            nodes.power_off(node)
        monitor.wait_until(
            lambda observed: assess_cluster(observed.view).health.level is HealthLevel.NO_QUORUM
        )
        for writer in writers.values():
            writer.acknowledged_at.clear()  # the plan states the loss of the last writes before the outage
        administrator.list_written = lambda *hosts: {
            encode_key(name) for host in hosts for name in list(writers[host].acknowledged_at)
        }
        administrator.stop_writing = stack.close
        yield administrator


@pytest.fixture
def strangers(user):
    """This machine has no key of the old hosts, and they refuse logins for 5 s when they boot."""
    known_hosts = PLAN.known_hosts.read_text()
    (survivor_line,) = (line for line in known_hosts.splitlines(True) if line.startswith(SURVIVOR.name))
    PLAN.known_hosts.write_text(survivor_line)
    for node in OLD_HOSTS:
        nodes.write_node_file(node, LATE_LOGINS, LATE_LOGINS_UNIT)
    yield
    after_run = PLAN.known_hosts.read_text()
    PLAN.known_hosts.write_text(known_hosts)
    for node in OLD_HOSTS:
        node.local_path(LATE_LOGINS).unlink()
    assert after_run == survivor_line


def count_lost_writes(user):
    """Also check that three members have the same keys."""
    wait_for(is_healthy)
    user.stop_writing()
    written = user.list_written(*NODES)
    lost = written - read_keys_of_three_members()
    print(f"Lost {len(lost)} of {len(written)} acknowledged writes.")
    return len(lost)


def restore(user, step, state, *, waits_for):
    """Switch the hosts on at that step, and hold it up until the run has said ``waits_for`` of them."""

    def switch_on():
        for node in OLD_HOSTS:
            nodes.power_on(node)
        wait_for(
            lambda: any(re.search(waits_for, e.message) for e in list(run.events) if isinstance(e, Notice))
        )

    plan = user.operations.plan(QuorumRequest(user.operations.survey_for_restore()))
    assert isinstance(plan.decision, QuorumDecision)
    journal = Journal(user.monitor.state / "journal")
    run = RunThatStopsAtRefusals(user.monitor, plan, journal, {(step, state): switch_on}, Intervals())
    finished = run.run()
    print(finished.ending, finished.message)
    return plan, finished, [event.message for event in run.events if isinstance(event, Notice)]


def test_hosts_that_return_before_the_script_stop_the_run_and_no_write_is_lost(user):
    plan, finished, _ = restore(
        user, step_keys.PODS_STOPPED, StepState.DONE, waits_for="running again on master-1 and master-2"
    )
    assert finished.ending is Ending.STOPPED and "again on master-1 and master-2" in finished.message
    wait_until(lambda: user.list_written(*OLD_HOSTS))
    user.operations.abandon(user.operations.get_interruption(plan.id), "the hosts are back")

    def find_repair():
        steps = assess_cluster(user.monitor.observe().view).next_steps
        return steps and steps[0].kind is NextStepKind.REPAIR and steps[0]

    user.run(RepairRequest(wait_until(find_repair).member_id))
    assert count_lost_writes(user) == 0


def restore_with_return(user, step):
    _, finished, notices = restore(
        user, step, StepState.RUNNING, waits_for="master-1 and master-2.*moved aside"
    )
    assert (finished.ending, finished.incomplete) == (Ending.DONE, ""), finished.message
    return finished, " ".join(notices)


def test_unknown_hosts_that_boot_in_the_second_outage_join_and_the_old_cluster_accepts_nothing(
    user, strangers
):
    finished, notices = restore_with_return(user, step_keys.STOP_RESTORE_POD)
    for node in OLD_HOSTS:
        assert re.search(f"{node.name} accepts the key, [^“]*“[^”]*System is booting up", notices)
    assert "moved aside before etcd could start" in finished.message
    assert count_lost_writes(user) == 0


def test_hosts_that_return_during_the_rollout_join_and_the_old_cluster_accepts_nothing(user):
    finished, _ = restore_with_return(user, "redeploy etcd")
    assert count_lost_writes(user) == 0 or "The old cluster" in finished.message
