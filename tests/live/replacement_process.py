"""Runs a replacement in a separate process that can be killed: resumes an
interrupted one, or starts a new one.

Prints every step change as a line of JSON.
"""

from __future__ import annotations

import json
import sys
from dataclasses import asdict
from pathlib import Path

from etcdtui.config import clusters
from etcdtui.monitoring import Cluster
from etcdtui.procedures.engine.engine import Engine
from etcdtui.procedures.engine.events import Event, Finished, StepChanged
from etcdtui.procedures.journal.writer import Journal
from etcdtui.procedures.service import Operations
from etcdtui.procedures.states import UserChoice
from tests.live.lab_monitor import LabMonitor
from tests.live.repair_runs import plan_repair
from tests.live.replacement_runs import choose_answer, is_reported_down, plan_replacement


def main(configuration: Path, state: Path, name: str, repair: str = "") -> None:
    """Run until the end or until killed. ``repair``: the member is repaired, not replaced."""
    cluster = Cluster(clusters.load_config(configuration).get_cluster(None), state)
    cluster.start()
    operations = Operations(cluster, state)
    interrupted = operations.list_interrupted_runs(query_hosts=bool(repair))
    monitor = LabMonitor(None, cluster, state)  # type: ignore[arg-type]  # it only reads the cluster
    if interrupted:
        print(json.dumps({"resumed": f"{interrupted[0].message} {interrupted[0].current_state}"}), flush=True)
        plan = operations.resume(interrupted[0])
    elif repair:
        plan = plan_repair(cluster, operations, name)
    else:
        observed = monitor.wait_until(
            lambda observed: _is_listed_as_down(monitor, observed.view.members.value is not None, name)
        )
        plan = plan_replacement(monitor, operations, observed.member(name).member.id)
    tries = 0

    def emit(event: Event) -> None:
        nonlocal tries
        if isinstance(event, StepChanged | Finished):
            print(json.dumps(asdict(event)), flush=True)
        if isinstance(event, StepChanged) and event.choices:
            tries += UserChoice.RETRY in event.choices
            engine.answer(choose_answer(plan, event, tries))

    engine = Engine(plan, cluster, Journal(state / "journal"), emit)
    engine.run()
    cluster.close()


def _is_listed_as_down(monitor: LabMonitor, has_member_list: bool, name: str) -> bool:
    rows = monitor.observe().health.members if has_member_list else ()
    member = next((row.member for row in rows if row.member.name == name), None)
    return member is not None and is_reported_down(monitor, member.id)


if __name__ == "__main__":
    main(Path(sys.argv[1]), Path(sys.argv[2]), *sys.argv[3:])
