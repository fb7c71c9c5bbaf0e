"""Replaces a member of a lab, and then restores it after a loss of quorum.

See oc_starts.py for the arguments.
"""

import json
import sys
import time
from contextlib import closing
from pathlib import Path
from queue import SimpleQueue

from etcdtui.config.clusters import load_config
from etcdtui.config.user import get_state_directory
from etcdtui.errors import NotAllowed
from etcdtui.lab.control import send_action
from etcdtui.monitoring import Cluster
from etcdtui.procedures.backup.backup_plan import BackupRequest
from etcdtui.procedures.engine.events import StepChanged, UserAnswer
from etcdtui.procedures.engine.finished import Finished
from etcdtui.procedures.replace.replace_plan import ReplaceRequest
from etcdtui.procedures.restore.quorum_plan import QuorumRequest
from etcdtui.procedures.service import Operations
from etcdtui.procedures.states import Ending, UserChoice

PLAN_TIMEOUT, REFRESH_TIMEOUT = 120.0, 10.0
NOTICE_SECONDS = 10.0  # in which a user reads the dashboard, and the operator notices the fault
CHOICES_BY_PREFERENCE = (UserChoice.PROCEED, UserChoice.WAIT, UserChoice.RETRY)


def plan_once_allowed(cluster, operations, make_request):
    deadline = time.monotonic() + PLAN_TIMEOUT
    while True:
        try:
            view = cluster.refresh_view(REFRESH_TIMEOUT)
            return operations.plan(make_request(view))
        except NotAllowed:
            if time.monotonic() > deadline:
                raise
            time.sleep(1)


def run_plan(operations, plan):
    events = SimpleQueue()
    handle = operations.run(plan, events.put)
    while not isinstance(event := events.get(), Finished):
        if not isinstance(event, StepChanged):
            continue
        step = event.step
        print(f"{time.monotonic():.1f} {step}: {event.state} {event.message}")
        if step == "backup" and event.choices and all(planned.key != "take" for planned in plan.steps):
            handle.answer(UserAnswer(UserChoice.SKIP, "none can be taken", step))
        elif choice := next((choice for choice in CHOICES_BY_PREFERENCE if choice in event.choices), None):
            handle.answer(UserAnswer(choice, (event.gate or plan.get_step(step).gate).phrase, step))
    assert event.ending is Ending.DONE, event.message


def make_replace_request(view, node):
    member_id = next((member.id for member in view.members.value.members if member.name == node), None)
    return ReplaceRequest(member_id) if member_id else ReplaceRequest(node=node)


def run_procedures(config, lab, starts_file, result_file):
    def run_after_damage(nodes, make_request):
        for node in nodes:
            send_action(lab, "damage-data", node)
        time.sleep(NOTICE_SECONDS)
        starts_file.write_text("")
        run_plan(operations, plan_once_allowed(cluster, operations, make_request))
        starts = starts_file.read_text().split()
        print(f"oc was started {starts.count('oc')} times")
        return starts

    with closing(Cluster(load_config(config).get_cluster(None), get_state_directory())) as cluster:
        cluster.start_diagnosing()
        cluster.start()
        operations = Operations(cluster, get_state_directory())
        run_plan(operations, plan_once_allowed(cluster, operations, lambda _: BackupRequest()))
        replacement = run_after_damage(
            ["masternode3"], lambda view: make_replace_request(view, "masternode3")
        )
        restore = run_after_damage(
            ["masternode2", "masternode3"], lambda _: QuorumRequest(operations.survey_for_restore())
        )
    result_file.write_text(json.dumps({"replacement": replacement, "quorum restore": restore}))


if __name__ == "__main__":
    run_procedures(*map(Path, sys.argv[1:]))
