"""Restores after a power cut, when no kubelet has reached the API since its start.

The user has never run etcdtui, and has only an SSH key and the address of one node.
"""

import threading
import time
from base64 import b64encode
from contextlib import contextmanager
from dataclasses import replace

import pytest

from etcdtui.config import clusters
from etcdtui.config.selection import select_host
from etcdtui.lab import paths
from etcdtui.monitoring import Cluster
from etcdtui.procedures.engine.events import StepChanged
from etcdtui.procedures.engine.session import Intervals
from etcdtui.procedures.journal.writer import Journal
from etcdtui.procedures.restore import step_keys
from etcdtui.procedures.restore.advice import advise_on_survey
from etcdtui.procedures.restore.plan import RestoreRequest
from etcdtui.procedures.restore.quorum_plan import QuorumRequest
from etcdtui.procedures.restore.undo.undo_plan import UndoRequest
from etcdtui.procedures.service import Operations
from etcdtui.procedures.states import Ending, StepState
from tests.live.lab_monitor import LabMonitor
from tests.live.replacement_runs import AutoAnsweredRun
from tests.rig import nodes
from tests.rig.driving import CONFIG, is_healthy, read_member_ids, run_as_root, wait_until
from tests.rig.layout import NODES
from tests.rig.openshift import request_json, try_request

pytestmark = [pytest.mark.rig, pytest.mark.usefixtures("rig")]

SURVIVOR, *OTHERS = NODES
CRON_JOB = "/usr/local/bin/cluster-backup.sh /home/core/assets/backup"


class PrintedRun(AutoAnsweredRun):
    def _emit(self, event):
        if isinstance(event, StepChanged):
            print(time.strftime("%X"), event.step, event.state.value, event.message, flush=True)
        super()._emit(event)


class Administrator:
    def __init__(self, monitor):
        self.monitor = monitor
        self.operations = Operations(monitor.cluster, monitor.state)

    def run(self, request, last_step=""):
        """Run a plan, none of whose steps may fail."""
        plan = self.operations.plan(request)
        hooks = {(last_step, StepState.DONE): lambda: run.engine.leave()}
        run = PrintedRun(self.monitor, plan, Journal(self.monitor.state / "journal"), hooks, Intervals())
        finished = run.run()
        assert finished.ending is (Ending.STOPPED if last_step else Ending.DONE), finished.message
        assert not [e for e in run.events if isinstance(e, StepChanged) and e.state is StepState.FAILED]
        return plan


@contextmanager
def log_in(state):
    config = select_host(f"core@{SURVIVOR.address}", None, None, ())
    cluster = Cluster(replace(config, ssh=clusters.load_config(CONFIG).get_cluster("ssh").ssh), state)
    cluster.start()
    cluster.start_diagnosing()
    try:
        monitor = LabMonitor(None, cluster, state)
        monitor.wait_until(lambda observed: sum(bool(host.facts.value) for host in observed.view.hosts) == 3)
        yield Administrator(monitor)
    finally:
        cluster.close()


def encode(text):
    return b64encode(text.encode()).decode()


def write_key():
    """Return the new key, or None if the write was not acknowledged."""
    key = encode(f"/orders/{time.time_ns()}")
    return key if try_request(f"{SURVIVOR.client_url}/v3/kv/put", {"key": key}) else None


def read_keys(node):
    query = {"key": encode("/orders/"), "range_end": encode("/orders0")}
    return {entry["key"] for entry in request_json(f"{node.client_url}/v3/kv/range", query).get("kvs", ())}


def cut_power_during_writes(damaged_nodes):
    """Return the acknowledged keys, once the kubelets have started etcd's pods again."""
    keys, is_off = set(), threading.Event()

    def write_keys():
        while not is_off.is_set():
            keys.add(write_key())

    writer = threading.Thread(target=write_keys, daemon=True)
    writer.start()
    wait_until(lambda: len(keys) > 20)
    nodes.cut_power()
    is_off.set()
    writer.join()
    for node in damaged_nodes:
        with node.local_path(paths.DATABASE_FILE).open("r+b") as database:
            database.write(b"\xff" * 8192)  # both meta pages
    for node in NODES:
        nodes.power_on(node)
    wait_until(lambda: all(run_as_root(node, "crictl ps -q --name etcd-rev", check=False) for node in NODES))
    return keys - {None}


def read_keys_of_three_members():
    wait_until(is_healthy)
    assert read_member_ids().keys() == {node.name for node in NODES}
    first, second, third = map(read_keys, NODES)
    assert first == second == third
    return first


def test_survivor_leads_to_three_members_with_every_acknowledged_write(tmp_path):
    acknowledged = cut_power_during_writes(OTHERS)
    with log_in(tmp_path) as user:
        survey = user.operations.survey_for_restore()
        assert advise_on_survey(survey).prefers_survivor
        user.run(QuorumRequest(survey))
    assert acknowledged - read_keys_of_three_members() == set()


def test_backup_of_a_cron_job_leads_to_three_members_if_all_databases_are_damaged(tmp_path):
    wait_until(write_key)
    backed_up = read_keys(SURVIVOR)
    run_as_root(NODES[1], CRON_JOB)
    cut_power_during_writes(NODES)
    with log_in(tmp_path) as user:
        user.run(RestoreRequest(user.operations.survey_for_restore()))
    assert read_keys_of_three_members() == backed_up


def test_restore_that_was_stopped_after_its_kubelet_restart_is_undone(tmp_path):
    run_as_root(SURVIVOR, CRON_JOB)
    acknowledged = cut_power_during_writes(OTHERS)
    with log_in(tmp_path) as user:
        restore = user.run(RestoreRequest(user.operations.survey_for_restore()), step_keys.START_RESTORE_POD)
        user.run(UndoRequest(restore.id, abandon=True))
    assert acknowledged - read_keys_of_three_members() == set()
