"""Takes the backups that a lab already has when the user first sees it."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from contextlib import contextmanager
from dataclasses import replace
from functools import partial
from pathlib import Path

from etcdtui.config.clusters import ClusterConfig
from etcdtui.errors import CommandFailed
from etcdtui.model.cluster.health import Level, judge
from etcdtui.model.cluster.view import ClusterView
from etcdtui.monitoring import Cluster
from etcdtui.procedures.backup.plan import BackupRequest
from etcdtui.procedures.engine.engine import Engine
from etcdtui.procedures.engine.events import Event, StepChanged, UserAnswer
from etcdtui.procedures.journal.writer import Journal
from etcdtui.procedures.service import Operations
from etcdtui.procedures.states import Choice, Ending

READY = 60.0  # seconds for the cluster to become healthy
PLACES = 20.0


@contextmanager
def open_for_backups(config: ClusterConfig, state: Path) -> Iterator[Callable[[], None]]:
    """Yield a function that takes a backup and confirms every prompt. That function raises EtcdTuiError."""
    cluster = Cluster(replace(config, read_only=False), state)
    cluster.start()
    try:
        cluster.wait(_well, READY)
        yield partial(_back_up, cluster, state)
    finally:
        cluster.close()


def _back_up(cluster: Cluster, state: Path) -> None:
    cluster.look_at_places(PLACES)  # the view may still show the job of the previous backup
    made = Operations(cluster, state).plan(BackupRequest(second_node=False))

    def answer(event: Event) -> None:
        if isinstance(event, StepChanged) and event.choices:
            choice = Choice.GO if Choice.GO in event.choices else Choice.STOP
            engine.answer(UserAnswer(choice, step=event.step))

    engine = Engine(made, cluster, Journal(state / "journal"), answer)
    finished = engine.run()
    if finished.ending is not Ending.DONE:
        raise CommandFailed(f"The lab's backup could not be taken: {finished.sentence}")


def _well(view: ClusterView) -> bool:
    health = judge(view)
    return health.level is Level.HEALTHY and all(host.facts.value is not None for host in view.hosts)
