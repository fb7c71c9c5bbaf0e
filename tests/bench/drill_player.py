"""Runs ``etcdtui demo --drill NAME`` with a user who answers at once, in place of the dashboard.

It also runs on 0.5.0. The seconds that each step took are written to the file in its second argument.
"""

import json
import runpy
import sys
import time
from pathlib import Path
from queue import SimpleQueue
from unittest import mock

from etcdtui.cli import drill as drill_command
from etcdtui.config.user import get_state_directory
from etcdtui.drill.catalogue import find_drill
from etcdtui.errors import NotAllowed
from etcdtui.lab.control import send_action
from etcdtui.monitoring import Cluster
from etcdtui.procedures.engine.events import Finished, StepChanged, UserAnswer
from etcdtui.procedures.replace.replace_plan import ReplaceRequest
from etcdtui.procedures.restore.quorum_plan import QuorumRequest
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


def time_steps(operations, plan, node_to_build=""):
    """Run the plan, and return the seconds of each step."""
    events, seconds, step, last_at = SimpleQueue(), {}, "lock", time.monotonic()
    handle = operations.run(plan, events.put)
    while True:
        event, now = events.get(), time.monotonic()
        seconds[step], last_at = seconds.get(step, 0.0) + now - last_at, now
        if isinstance(event, Finished):
            assert event.ending is Ending.DONE, event.message
            return seconds
        if not isinstance(event, StepChanged):
            continue
        step = event.step
        print(f"{now:.1f} {step}: {event.state} {event.message}")
        if step == "host" and event.choices and node_to_build:
            send_action(get_state_directory().parents[1], "build-node", node_to_build)
            node_to_build = ""
        if step == "backup" and event.choices and all(planned.key != "take" for planned in plan.steps):
            handle.answer(UserAnswer(UserChoice.SKIP, "none can be taken", step))
        elif choice := next((choice for choice in CHOICES_BY_PREFERENCE if choice in event.choices), None):
            handle.answer(UserAnswer(choice, (event.gate or plan.get_step(step).gate).phrase, step))


def make_replace_request(view, node):
    member_id = next((member.id for member in view.members.value.members if member.name == node), None)
    return ReplaceRequest(member_id) if member_id else ReplaceRequest(node=node)


def solve_drill(config, make_app, **_):
    drill, cluster, runs = find_drill(sys.argv[-1]), Cluster(config, get_state_directory()), {}
    cluster.start_diagnosing()
    cluster.start()
    operations = make_app(cluster).procedures
    time.sleep(NOTICE_SECONDS)
    if "quorum-restore" in drill.expected_procedures:
        plan = plan_once_allowed(
            cluster, operations, lambda _: QuorumRequest(operations.survey_for_restore())
        )
        runs["restore"] = time_steps(operations, plan)
    for node in sorted(drill.lost_members):
        plan = plan_once_allowed(
            cluster, operations, lambda view, node=node: make_replace_request(view, node)
        )
        runs[f"replace {node}"] = time_steps(operations, plan, node)
    cluster.close()
    result_file.write_text(json.dumps(runs))


if __name__ == "__main__":
    result_file = Path(sys.argv[2])
    sys.argv[1:] = ["demo", "--drill", sys.argv[1]]
    with mock.patch.object(drill_command, "open_dashboard", solve_drill):
        runpy.run_module("etcdtui", run_name="__main__")
