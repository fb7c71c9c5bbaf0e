"""Takes the backups that a lab already has when the user first sees it."""

from collections.abc import Callable, Iterator
from contextlib import contextmanager
from dataclasses import replace
from functools import partial
from pathlib import Path

from etcdtui.config.clusters import ClusterConfig
from etcdtui.drill.pace import DEMO_INTERVALS
from etcdtui.errors import CommandFailed
from etcdtui.model.assessment.assessment import assess_cluster
from etcdtui.model.cluster.health import HealthLevel
from etcdtui.model.cluster.view import ClusterView
from etcdtui.monitoring import Cluster
from etcdtui.procedures.backup.backup_plan import BackupRequest
from etcdtui.procedures.engine.engine import Engine
from etcdtui.procedures.engine.events import Event, StepChanged, UserAnswer
from etcdtui.procedures.journal.writer import Journal
from etcdtui.procedures.service import Operations
from etcdtui.procedures.states import Ending, UserChoice

HEALTHY_TIMEOUT = 60.0  # seconds for the cluster to become healthy
LOCATION_POLL_TIMEOUT = 20.0


@contextmanager
def open_backup_session(config: ClusterConfig, state_dir: Path) -> Iterator[Callable[[], None]]:
    """Yield a function that takes a backup and confirms every prompt. That function raises EtcdTuiError."""
    cluster = Cluster(replace(config, read_only=False), state_dir)
    cluster.start()
    try:
        cluster.wait(_is_ready_for_backup, HEALTHY_TIMEOUT)
        yield partial(_take_backup, cluster, state_dir)
    finally:
        cluster.close()


def _take_backup(cluster: Cluster, state_dir: Path) -> None:
    """Take one backup, and confirm every prompt that offers to proceed. Raises EtcdTuiError."""
    # Without a refresh, the view may still show the job of the previous backup.
    cluster.refresh_backup_listings(LOCATION_POLL_TIMEOUT)
    procedure = Operations(cluster, state_dir).plan(BackupRequest(second_node=False))

    def confirm_prompt(event: Event) -> None:
        if isinstance(event, StepChanged) and event.choices:
            choice = UserChoice.PROCEED if UserChoice.PROCEED in event.choices else UserChoice.STOP
            engine.answer(UserAnswer(choice, step=event.step))

    engine = Engine(
        procedure, cluster, Journal(state_dir / "journal"), confirm_prompt, intervals=DEMO_INTERVALS
    )
    result = engine.run()
    if result.ending is not Ending.DONE:
        raise CommandFailed(f"The lab's backup could not be taken: {result.message}")


def _is_ready_for_backup(view: ClusterView) -> bool:
    health = assess_cluster(view).health
    return health.level is HealthLevel.HEALTHY and all(host.facts.value is not None for host in view.hosts)
