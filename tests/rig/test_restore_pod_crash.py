"""A restore whose pod crashes, as it did when a program was missing from etcd's image."""

import json
import time
from concurrent.futures import ThreadPoolExecutor

import pytest
import yaml

from etcdtui.config import clusters
from etcdtui.lab import paths
from etcdtui.procedures.engine.events import StepChanged
from etcdtui.procedures.engine.session import Intervals
from etcdtui.procedures.journal.writer import Journal
from etcdtui.procedures.restore import step_keys
from etcdtui.procedures.restore.plan import RestoreRequest
from tests.rig.administrator import PrintedRun, log_in
from tests.rig.driving import CONFIG, PROCEDURE_TIMEOUT, run_as_root, run_etcdtui, wait_until
from tests.rig.layout import NODES
from tests.rig.orders import read_keys_of_three_members, write_key
from tests.support.waiting import poll_until

pytestmark = [pytest.mark.rig, pytest.mark.usefixtures("rig")]

RECOVERY = NODES[0]
MAX_REPORT_SECONDS = 30.0
LOG_LINE = "uuidgen: command not found"
EXITS = "exit-times"  # while this file is among etcd's certificates, the pod adds a line to it and fails
FAULT = f"""\
if [ -e {paths.POD_CERTIFICATES_DIR}/{EXITS} ]; then
  date +%s.%N >>{paths.POD_CERTIFICATES_DIR}/{EXITS}
  PATH=/nowhere uuidgen || exit
fi
"""


class TimedRun(PrintedRun):
    asked_at = None

    def _emit(self, event):
        is_question = (
            isinstance(event, StepChanged) and event.choices and event.step == step_keys.ETCD_STARTED
        )
        if is_question and LOG_LINE in event.message and self.asked_at is None:
            self.asked_at = time.time()
        super()._emit(event)


def break_restore_pod(node):
    """Return the file with the times of its exits. The operator's next revision brings a sound pod."""
    for path in node.local_path(paths.RESOURCES_DIR).glob("*/configmaps/restore-etcd-pod/pod.yaml"):
        pod = yaml.safe_load(path.read_text())
        command = next(item["command"] for item in pod["spec"]["containers"] if item["name"] == "etcd")
        command[-1] = FAULT + command[-1]
        path.write_text(yaml.safe_dump(pod))
    exits = node.local_path(f"{paths.HOST_CERTIFICATES_DIR}/{EXITS}")
    exits.touch()
    return exits


def read_status_and_cure(run, exits):
    """Return when the pod first exited, what a colleague's status said right afterwards, and when it did."""
    try:
        exited_at = float(poll_until(exits.read_text, timeout=PROCEDURE_TIMEOUT, interval=0.2).split()[0])
        status = json.loads(run_etcdtui("second", "status", "--json", code=None))
        reported_at = time.time()
        wait_until(lambda: run.asked_at)
        return exited_at, status, reported_at
    finally:
        exits.unlink()


def test_crashing_restore_pod_is_reported_in_the_run_and_to_a_colleague_and_its_cure_is_enough(tmp_path):
    key = wait_until(write_key)
    run_etcdtui("second", "status")  # without the API, the colleague needs the hosts' addresses
    exits = break_restore_pod(RECOVERY)
    run_as_root(RECOVERY, "/usr/local/bin/cluster-backup.sh /home/core/assets/backup")
    with (
        log_in(clusters.load_config(CONFIG).get_cluster("ssh"), tmp_path) as user,
        ThreadPoolExecutor() as pool,
    ):
        plan = user.operations.plan(RestoreRequest(user.operations.survey_for_restore(), host=RECOVERY.name))
        run = TimedRun(user.monitor, plan, Journal(tmp_path / "journal"), intervals=Intervals())
        colleague = pool.submit(read_status_and_cure, run, exits)
        run.complete()
        exited_at, status, reported_at = colleague.result()
    run_seconds, status_seconds = run.asked_at - exited_at, reported_at - exited_at
    print(f"Reported {run_seconds:.1f} s after its exit in the run, and {status_seconds:.1f} s in status.")
    first_step = status["next_steps"][0]
    assert first_step["action"] == "by-hand" and LOG_LINE in first_step["sentence"]
    assert max(run_seconds, status_seconds) < MAX_REPORT_SECONDS
    assert key in read_keys_of_three_members()
