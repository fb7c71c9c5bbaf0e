"""``player.py CONFIG JOB`` runs a job as the dashboard would, and prints its events as JSON.

Every question is answered at once.
"""

import json
import sys
import time
from pathlib import Path
from queue import SimpleQueue

from etcdtui.config.clusters import load_config
from etcdtui.monitoring import Cluster
from etcdtui.monitoring.readiness import is_view_complete
from etcdtui.procedures.backup.backup_plan import BackupRequest
from etcdtui.procedures.backup.transfer_times import add_transfer_times
from etcdtui.procedures.engine.events import Progress, StepChanged, UserAnswer
from etcdtui.procedures.engine.finished import Finished
from etcdtui.procedures.restore.plan import RestoreRequest
from etcdtui.procedures.service import Operations
from etcdtui.procedures.states import StepState, UserChoice

START_TIMEOUT, READING_SECONDS = 60.0, 10.0
REQUEST_BY_JOB = {
    "backup": lambda _: BackupRequest(),
    "answer": lambda _: BackupRequest(),  # which is stopped once a node may reboot
    "restore": lambda operations: RestoreRequest(operations.survey_for_restore()),
}


def emit(step, state, **values):
    print(json.dumps({"step": step, "state": state, **values}), flush=True)


def run_job(cluster, operations, job):
    emit("job", "running")
    plan, events = operations.plan(REQUEST_BY_JOB[job](operations)), SimpleQueue()
    emit("plan", "done", summary=plan.summary)
    handle = operations.run(plan, events.put)
    # Only a restore declines its optional steps.
    choices = (UserChoice.NO, UserChoice.PROCEED, UserChoice.WAIT)[job != "restore" :]
    while not isinstance(event := events.get(), Finished):
        if isinstance(event, Progress) and event.total and 2 * (event.measured_bytes or 0) > event.total:
            emit(event.step, "halfway")
        elif isinstance(event, StepChanged):
            emit(event.step, event.state.value, message=event.message)
            if job == event.step == "answer" and event.state is StepState.DONE:
                handle.cancel()
            if event.choices:
                choice = next((choice for choice in choices if choice in event.choices), UserChoice.STOP)
                phrase = (event.gate or plan.get_step(event.step).gate).phrase
                handle.answer(UserAnswer(choice, phrase, event.step))
    peak_kib = int(Path("/proc/self/status").read_text().partition("VmHWM:")[2].split()[0])
    emit(
        "job",
        "done" if job == "answer" else event.ending.value,
        message=event.message,
        memory=1024 * peak_kib,
    )
    if job == "backup":  # the plan itself has estimates only for a larger database
        decision = add_transfer_times(plan.decision, cluster)
        emit("estimate", "done", download=decision.download_seconds, upload=decision.second_node_seconds)


if __name__ == "__main__":
    config = Path(sys.argv[1])
    cluster = Cluster(load_config(config).get_cluster(None), config.parent / "state")
    cluster.start_diagnosing()
    cluster.start()
    try:
        cluster.wait(is_view_complete, START_TIMEOUT)
        time.sleep(READING_SECONDS)
        run_job(cluster, Operations(cluster, config.parent / "state"), sys.argv[2])
    finally:
        cluster.close()
