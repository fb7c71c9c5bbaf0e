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
from tests.live.guiding import looks_dead, plan_of, willing
from tests.live.repairing import repair_of
from tests.live.watched import Watched


def main(configuration: Path, state: Path, name: str, repair: str = "") -> None:
    """Run until the end or until killed. ``repair``: the member is repaired, not replaced."""
    cluster = Cluster(clusters.load_config(configuration).get_cluster(None), state)
    cluster.start()
    operations = Operations(cluster, state)
    earlier = operations.list_interrupted_runs(query_hosts=bool(repair))
    watch = Watched(None, cluster, state)  # type: ignore[arg-type]  # it only reads the cluster
    if earlier:
        print(json.dumps({"resumed": f"{earlier[0].message} {earlier[0].current_state}"}), flush=True)
        made = operations.resume(earlier[0])
    elif repair:
        made = repair_of(cluster, operations, name)
    else:
        seen = watch.until(lambda seen: _known(watch, seen.view.members.value is not None, name))
        made = plan_of(watch, operations, seen.member(name).member.id)
    tries = 0

    def emit(event: Event) -> None:
        nonlocal tries
        if isinstance(event, StepChanged | Finished):
            print(json.dumps(asdict(event)), flush=True)
        if isinstance(event, StepChanged) and event.choices:
            tries += UserChoice.RETRY in event.choices
            engine.answer(willing(made, event, tries))

    engine = Engine(made, cluster, Journal(state / "journal"), emit)
    engine.run()
    cluster.close()


def _known(watch: Watched, listed: bool, name: str) -> bool:
    rows = watch.look().health.members if listed else ()
    found = next((row.member for row in rows if row.member.name == name), None)
    return found is not None and looks_dead(watch, found.id)


if __name__ == "__main__":
    main(Path(sys.argv[1]), Path(sys.argv[2]), *sys.argv[3:])
