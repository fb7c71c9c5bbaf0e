"""Runs a planned procedure in a separate process, and kills that process with SIGKILL."""

import signal
import subprocess
import sys
import time
from pathlib import Path

from etcdtui.child_processes.processes import make_python_environment
from etcdtui.config import clusters
from etcdtui.monitoring import Cluster
from etcdtui.procedures.engine.procedure import Procedure
from etcdtui.procedures.journal.writer import Journal
from etcdtui.procedures.registry import rebuild_for_resume
from etcdtui.procedures.replace.bare_metal.secret_steps import supply_secrets
from etcdtui.procedures.replace.bare_metal.server import ServerChoice
from tests.live.lab_monitor import LabMonitor
from tests.live.replacement_runs import AutoAnsweredRun
from tests.support.waiting import PROCEDURE_TIMEOUT, WAIT_TIMEOUT, poll_until


def run_until_killed(
    monitor: LabMonitor,
    plan: Procedure,
    state: Path,
    step: str,
    entry_kind: str,
    credentials: tuple[str, ...] = (),
) -> None:
    """Run the plan until the journal has an entry of that kind for the step, and kill its process there.

    ``credentials`` are the username and password of a new server's BMC, which the journal does not hold.
    """
    journal = Journal(state / "journal")
    record, _ = journal.open_run(plan, time.time())
    record.close()

    def has_entry() -> bool:
        return any((entry.step, entry.kind) == (step, entry_kind) for entry in journal.iter_entries())

    argv = [sys.executable, "-m", __name__, monitor.lab.config, state, plan.id, *credentials]
    with subprocess.Popen(argv, cwd=Path(__file__).parents[2], env=make_python_environment()) as child:
        try:
            poll_until(
                lambda: has_entry() or child.poll() is not None, timeout=PROCEDURE_TIMEOUT, interval=0.2
            )
        finally:
            child.kill()
    assert child.returncode == -signal.SIGKILL, "the run ended before that step"


def main(configuration: str, state: str, run: str, username: str = "", password: str = "") -> None:
    journal = Journal(Path(state) / "journal")
    plan = rebuild_for_resume(journal.read_run(run))
    cluster = Cluster(clusters.load_config(Path(configuration)).get_cluster(None), Path(state))
    cluster.start()
    cluster.wait(
        lambda view: bool(view.hosts) and all(host.link.read_at or host.link.problem for host in view.hosts),
        WAIT_TIMEOUT,
    )
    if username:
        choice = ServerChoice(username=username, password=password)
        plan = supply_secrets(plan, plan.decision.members[0], choice, cluster)
    AutoAnsweredRun(LabMonitor(None, cluster, Path(state)), plan, journal).run()
    cluster.close()


if __name__ == "__main__":
    main(*sys.argv[1:])
