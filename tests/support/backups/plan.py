"""Backup plans, cluster views and scripted host output for tests of the backup procedure."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import replace
from pathlib import Path

from etcdtui.model.cluster.platform import OperatorFacts
from etcdtui.model.cluster.view import ClusterView, HostView
from etcdtui.model.sources.readings import Reading
from etcdtui.openshift.paths import Layout
from etcdtui.procedures.backup import backup_plan
from etcdtui.procedures.engine.events import UserAnswer
from etcdtui.procedures.engine.procedure import Procedure
from etcdtui.procedures.journal.writer import Journal
from etcdtui.procedures.states import Ending
from etcdtui.stores.backup_locations import BackupLocations
from etcdtui.stores.base import BackupStore
from tests.procedures import FakeJobs, FakeRunner, FakeWorld, Human, limit_patience, run
from tests.views import (
    NOW,
    api,
    healthy,
    host,
)

ID = "backup-20260921-101112-ab12"
FOLDER = "/home/core/backup"
STAMP = "2026-09-21_101113"
SAVED = (
    f"Snapshot saved at {FOLDER}/snapshot_{STAMP}.db\n"
    f"snapshot db and kube resources are successfully saved to {FOLDER}\n"
)
SUM = "ab" * 32
LOCATIONS = BackupLocations("prod", Path("/backups/prod"))


def plan(
    view: ClusterView | None = None,
    name: str | None = None,
    layout: Layout | None = None,
    locations: BackupLocations = LOCATIONS,
    **more: object,
) -> Procedure:
    found = layout or Layout()
    seen = view or healthy(api=quiet())
    return backup_plan.plan_backup(
        seen, lambda _: found, locations, procedure_id=ID, now=NOW, host=name, **more
    )  # type: ignore[arg-type]


def on_the_host() -> Procedure:
    """Return the steps up to the creation of the two files on the host, with short timeouts."""
    whole = plan()
    return replace(whole, steps=tuple(limit_patience(s, 0.02) for s in whole.steps[:3]))


def quiet(progressing: str = "") -> Reading[object]:
    names = ("etcd", "kube-apiserver", "kube-controller-manager", "kube-scheduler", "dns")
    return api(operators=tuple(OperatorFacts(n, True, n == progressing, False) for n in names))  # type: ignore[return-value]


def with_facts(number: int, **changes: object) -> HostView:
    facts = host(number).facts.value
    assert facts is not None
    return host(number, facts=Reading(replace(facts, **changes), NOW - 3))  # type: ignore[arg-type]


def each(change: Callable[[int], HostView]) -> ClusterView:
    return healthy(hosts=tuple(change(n) for n in (1, 2, 3)), api=quiet())


def never() -> BackupStore:
    raise AssertionError("a plan opens no store")


def listing(*lines: str) -> str:
    return "".join(f"file {line}\n" for line in lines)


OLD = (
    "96469024 1 600 root snapshot_2026-09-21_020000.db",
    "7 1 600 root static_kuberesources_2026-09-21_020000.tar.gz",
)
GOOD = (f"96469024 2 600 root snapshot_{STAMP}.db", f"70000 2 600 root static_kuberesources_{STAMP}.tar.gz")


def runner_with(files: str, proof: str = f"sum {SUM} {SUM}\ntar 42\n", **root: object) -> FakeRunner:
    runner = FakeRunner()
    runner.on("test", "-x", **root)  # type: ignore[arg-type]
    runner.on("sh", FOLDER, out=files)
    runner.on("sh", f"{FOLDER}/snapshot_{STAMP}.db", out=proof)
    return runner


def taken(
    tmp_path: Path,
    runner: FakeRunner,
    *answers: UserAnswer,
    jobs: FakeJobs | None = None,
    view: ClusterView | None = None,
) -> tuple[Ending, str, Human]:
    context = FakeWorld(view or healthy(api=quiet()), runner)
    work = jobs or FakeJobs(out=SAVED.encode(), err=b"")
    finished, human = run(on_the_host(), Journal(tmp_path), *answers, context=context, jobs=work)
    return finished.ending, finished.message, human
