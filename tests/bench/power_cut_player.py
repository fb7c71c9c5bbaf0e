"""Plays the drill ``power-cut`` up to OpenShift's script, with a user who answers at once.

The seconds that it measures are written to the file in its argument.
"""

import json
import runpy
import sys
import time
from itertools import pairwise, takewhile
from pathlib import Path
from queue import SimpleQueue
from unittest import mock

from etcdtui.cli import drill as drill_command
from etcdtui.config.user import get_state_directory
from etcdtui.monitoring import Cluster
from etcdtui.procedures.engine.events import StepChanged, UserAnswer
from etcdtui.procedures.engine.finished import Finished
from etcdtui.procedures.restore import step_keys
from etcdtui.procedures.restore.quorum_plan import QuorumRequest
from etcdtui.procedures.states import StepState, UserChoice

NOTICE_SECONDS = 15.0  # in which a user reads the dashboard


def run_until_script(operations, plan):
    events = SimpleQueue()
    handle = operations.run(plan, events.put)
    while not isinstance(event := events.get(), Finished):
        if not isinstance(event, StepChanged):
            continue
        assert event.state is not StepState.FAILED, event.message
        if event.gate:
            handle.answer(UserAnswer(UserChoice.PROCEED, event.gate.phrase, event.step))
        if (event.step, event.state) == (step_keys.SCRIPT, StepState.DONE):
            handle.leave()


def sum_check_seconds(journal):
    """Add up the intervals before the script that end with the result of a check, other than a goal's."""
    entries = takewhile(
        lambda entry: (entry["kind"], entry.get("step")) != ("command", step_keys.SCRIPT),
        map(json.loads, journal.read_text().splitlines()),
    )
    return sum(
        entry["at"] - previous["at"]
        for previous, entry in pairwise(entries)
        if entry["kind"] == "verdict" and entry["check"] != "verify"
    )


def play_drill(config, make_app, **_):
    cluster = Cluster(config, get_state_directory())
    cluster.start_diagnosing()
    cluster.start()
    operations = make_app(cluster).procedures
    time.sleep(NOTICE_SECONDS)
    pressed_at = time.monotonic()
    survey = operations.load_restore_options(lambda progress: None).survey
    answer_seconds = time.monotonic() - pressed_at
    plan = operations.plan(QuorumRequest(survey))
    run_until_script(operations, plan)
    cluster.close()
    (journal,) = get_state_directory().rglob(f"{plan.id}.jsonl")
    result_file.write_text(json.dumps({"answer": answer_seconds, "checks": sum_check_seconds(journal)}))


if __name__ == "__main__":
    result_file = Path(sys.argv[1])
    sys.argv[1:] = ["demo", "--drill", "power-cut"]
    result_file.unlink(missing_ok=True)
    with mock.patch.object(drill_command, "open_dashboard", play_drill):
        runpy.run_module("etcdtui", run_name="__main__")
