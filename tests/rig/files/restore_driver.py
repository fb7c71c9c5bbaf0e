"""Restores with etcdtui until the API is back, monitoring as the dashboard does.

It prints one line as the run starts, and the steps to standard error.
"""

import sys
import time
from pathlib import Path
from queue import SimpleQueue

from etcdtui.config import clusters
from etcdtui.monitoring import Cluster
from etcdtui.procedures.engine.events import StepChanged, UserAnswer
from etcdtui.procedures.engine.finished import Finished
from etcdtui.procedures.restore import step_keys
from etcdtui.procedures.restore.plan import RestoreRequest
from etcdtui.procedures.restore.quorum_plan import QuorumRequest
from etcdtui.procedures.service import Operations
from etcdtui.procedures.states import StepState, UserChoice

config, state, host, data = sys.argv[1:]
cluster = Cluster(clusters.load_config(Path(config)).get_cluster("ssh"), Path(state))
cluster.start()
cluster.start_diagnosing()
cluster.wait(lambda view: sum(bool(host.facts.value) for host in view.hosts) == 3, 120)
cluster.refresh_view(30)
operations, events = Operations(cluster, Path(state)), SimpleQueue()
survey = operations.survey_for_restore()
plan = operations.plan(RestoreRequest(survey, host=host) if data == "backup" else QuorumRequest(survey))
print(plan.title, flush=True)
run, started_at = operations.run(plan, events.put), time.monotonic()
while not isinstance(event := events.get(), Finished):
    if not isinstance(event, StepChanged):
        continue
    print(f"{time.monotonic() - started_at:6.1f} s  {event.step}: {event.state.value}", file=sys.stderr)
    if event.gate:
        run.answer(UserAnswer(UserChoice.PROCEED, event.gate.phrase, event.step))
    elif UserChoice.WAIT in event.choices:
        run.answer(UserAnswer(UserChoice.WAIT, "", event.step))
    elif event.choices:
        break
    if (event.step, event.state) == (step_keys.API_STARTED, StepState.DONE):
        sys.exit()
sys.exit(event.message)
