"""Restores the newest backup with this or a released etcdtui, monitoring as the dashboard does."""

import subprocess
import sys
import time
from pathlib import Path
from queue import SimpleQueue

from etcdtui.config import clusters
from etcdtui.monitoring import Cluster
from etcdtui.procedures.engine.events import Finished, StepChanged, UserAnswer
from etcdtui.procedures.restore.plan import RestoreRequest
from etcdtui.procedures.service import Operations
from etcdtui.procedures.states import StepState, UserChoice

config, state, host = sys.argv[1:]
cluster = Cluster(clusters.load_config(Path(config)).get_cluster("ssh"), Path(state))
cluster.start()
cluster.start_diagnosing()
cluster.wait(lambda view: sum(bool(host.facts.value) for host in view.hosts) == 3, 120)
cluster.refresh_view(30)
operations, events = Operations(cluster, Path(state)), SimpleQueue()
plan = operations.plan(RestoreRequest(operations.survey_for_restore(), host=host))
leaves_kubelet_to_user = all(step.key != "start restore pod" for step in plan.steps)
run, started_at = operations.run(plan, events.put), time.monotonic()
while not isinstance(event := events.get(), Finished):
    if not isinstance(event, StepChanged):
        continue
    print(f"{time.monotonic() - started_at:6.1f} s  {event.step}: {event.state.value}", flush=True)
    if event.gate:
        run.answer(UserAnswer(UserChoice.PROCEED, event.gate.phrase, event.step))
    if (event.step, event.state) == ("restore", StepState.DONE) and leaves_kubelet_to_user:
        subprocess.run(["rig-ssh", host, "sudo systemctl restart kubelet"], check=True)
sys.exit(event.message)
