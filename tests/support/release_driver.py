"""Runs a procedure on a lab, and prints each change of a step as a line of JSON.

Arguments: the lab's configuration, the state directory, the kind, and the member's name or the run to undo.
``run_driver`` starts it with the source of this version, or of the newest release.
"""

import json
import sys
import time
from pathlib import Path
from queue import SimpleQueue

from etcdtui.config import clusters
from etcdtui.errors import NotAllowed
from etcdtui.monitoring import Cluster
from etcdtui.procedures.backup.backup_plan import BackupRequest
from etcdtui.procedures.engine.events import StepChanged, UserAnswer
from etcdtui.procedures.replace.replace_plan import ReplaceRequest
from etcdtui.procedures.restore.plan import RestoreRequest
from etcdtui.procedures.restore.quorum_plan import QuorumRequest
from etcdtui.procedures.restore.undo.undo_plan import UndoRequest
from etcdtui.procedures.service import Operations
from etcdtui.procedures.states import UserChoice


def main(configuration, state, kind, name=""):
    cluster = Cluster(clusters.load_config(configuration).get_cluster(None), state)
    cluster.start()
    cluster.wait(lambda view: sum(bool(h.facts.value or h.link.problem) for h in view.hosts) >= 3, 120)
    operations = Operations(cluster, state)
    plan = None
    while plan is None:
        try:
            plan = operations.plan(make_request(cluster, operations, kind, name))
        except NotAllowed as refusal:  # it does not know enough yet
            print_event(refused=str(refusal))
            time.sleep(0.5)
    events = SimpleQueue()
    handle = operations.run(plan, events.put)
    while not hasattr(event := events.get(), "ending"):  # its class is not in the same module in each version
        if isinstance(event, StepChanged):
            print_event(step=event.step, state=event.state.value, message=event.message)
            if event.choices:
                handle.answer(choose_answer(event))
    print_event(ending=event.ending.value)
    cluster.close()


def make_request(cluster, operations, kind, name):
    if kind == "backup":
        return BackupRequest()
    if kind == "restore":
        return RestoreRequest(operations.survey_for_restore())
    if kind == "quorum-restore":
        return QuorumRequest(operations.survey_for_restore())
    if kind == "undo":
        return UndoRequest(name, abandon=True)
    member_list = cluster.view().members.value
    members = member_list.members if member_list else ()
    return ReplaceRequest(next((member.id for member in members if member.name == name), 0))


def choose_answer(question):
    """Confirm everything, but take no optional backup."""
    if UserChoice.NO in question.choices:
        return UserAnswer(UserChoice.NO, step=question.step)
    if question.step == "backup":
        return UserAnswer(UserChoice.SKIP, "only a test", question.step)
    if UserChoice.PROCEED in question.choices:
        return UserAnswer(UserChoice.PROCEED, question.gate.phrase if question.gate else "", question.step)
    choice = UserChoice.RETRY if UserChoice.RETRY in question.choices else UserChoice.WAIT
    return UserAnswer(choice, step=question.step)


def print_event(**fields):
    print(json.dumps(fields), flush=True)


if __name__ == "__main__":
    main(Path(sys.argv[1]), Path(sys.argv[2]), *sys.argv[3:])
