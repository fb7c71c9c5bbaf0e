"""Resumes a restore from the journal in a separate process that can be
killed, and types the required answers.

Arguments: configuration of the lab, state directory, run. Prints every step
change and the end as a line of JSON.
"""

from __future__ import annotations

import json
import sys
from pathlib import Path

from etcdtui.config import clusters
from etcdtui.monitoring import Cluster
from etcdtui.procedures.engine.engine import Engine, Intervals
from etcdtui.procedures.engine.events import Event, StepChanged, UserAnswer
from etcdtui.procedures.journal.writer import Journal
from etcdtui.procedures.registry import rebuild_for_resume
from etcdtui.procedures.states import GateKind, StepState, UserChoice

HOST_READ_TIMEOUT = 20.0  # seconds for the first reading of the hosts


def main(configuration: str, state: str, run: str) -> None:
    journal = Journal(Path(state) / "journal")
    procedure = rebuild_for_resume(journal.read_run(run))
    cluster = Cluster(clusters.load_config(Path(configuration)).get_cluster(None), Path(state) / "etcdtui")
    cluster.start()
    cluster.wait(
        lambda view: all(h.link.read_at or h.link.problem for h in view.hosts) and bool(view.hosts),
        HOST_READ_TIMEOUT,
    )

    def emit(event: Event) -> None:
        if not isinstance(event, StepChanged):
            return
        print_json({"step": event.step, "state": event.state.value, "message": event.message})
        if not event.choices:
            return
        step = procedure.get_step(event.step)
        if UserChoice.PROCEED in event.choices and event.state is StepState.WAITING:
            text = step.gate.phrase if step.gate.kind is GateKind.PHRASE else ""
            engine.answer(UserAnswer(UserChoice.PROCEED, text, step.key))
        elif UserChoice.WAIT in event.choices or UserChoice.RETRY in event.choices:
            # Waits or retries, like a patient user.
            choice = UserChoice.WAIT if UserChoice.WAIT in event.choices else UserChoice.RETRY
            engine.answer(UserAnswer(choice, "", step.key))

    engine = Engine(procedure, cluster, journal, emit, intervals=Intervals(refresh_timeout=2.0))
    finished = engine.run()
    print_json({"ending": finished.ending.value, "message": finished.message})
    cluster.close()


def print_json(fields: dict[str, str]) -> None:
    sys.stdout.write(json.dumps(fields) + "\n")
    sys.stdout.flush()


if __name__ == "__main__":
    main(*sys.argv[1:])
