"""Backup plans, cluster views and scripted host output for tests of the backup procedure."""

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
from tests.support.clusters.views import NOW, make_api_reading, make_healthy_view, make_host_view
from tests.support.procedures.fakes import (
    FakeContext,
    FakeJobs,
    FakeRunner,
    FakeUser,
    run_procedure,
    with_goal_timeout,
)

BACKUP_RUN_ID = "backup-20260921-101112-ab12"
HOST_BACKUP_DIRECTORY = "/home/core/backup"
STAMP = "2026-09-21_101113"
BACKUP_SCRIPT_OUTPUT = (
    f"Snapshot saved at {HOST_BACKUP_DIRECTORY}/snapshot_{STAMP}.db\n"
    f"snapshot db and kube resources are successfully saved to {HOST_BACKUP_DIRECTORY}\n"
)
SNAPSHOT_SHA256 = "ab" * 32
LOCATIONS = BackupLocations("prod", Path("/backups/prod"))


def make_backup_plan(
    view: ClusterView | None = None,
    host_name: str | None = None,
    layout: Layout | None = None,
    locations: BackupLocations = LOCATIONS,
    **options: object,
) -> Procedure:
    host_layout = layout or Layout()
    cluster_view = view or make_healthy_view(api=make_stable_api())
    return backup_plan.plan_backup(
        cluster_view,
        lambda _: host_layout,
        locations,
        procedure_id=BACKUP_RUN_ID,
        now=NOW,
        host=host_name,
        **options,
    )


def make_host_only_plan() -> Procedure:
    """Return the steps up to the creation of the two files on the host, with short timeouts."""
    full_plan = make_backup_plan()
    return replace(full_plan, steps=tuple(with_goal_timeout(step, 0.02) for step in full_plan.steps[:3]))


def make_stable_api(progressing: str = "") -> Reading[object]:
    names = ("etcd", "kube-apiserver", "kube-controller-manager", "kube-scheduler", "dns")
    return make_api_reading(
        operators=tuple(OperatorFacts(name, True, name == progressing, False) for name in names)
    )


def make_host_with_facts(number: int, **changes: object) -> HostView:
    facts = make_host_view(number).facts.value
    assert facts is not None
    return make_host_view(number, facts=Reading(replace(facts, **changes), NOW - 3))


def make_view_with_hosts(build_host: Callable[[int], HostView]) -> ClusterView:
    return make_healthy_view(hosts=tuple(build_host(n) for n in (1, 2, 3)), api=make_stable_api())


def fail_if_store_is_opened() -> BackupStore:
    raise AssertionError("a plan opens no store")


def format_file_listing(*lines: str) -> str:
    return "".join(f"file {line}\n" for line in lines)


OLD_BACKUP_LINES = (
    "96469024 1 600 root snapshot_2026-09-21_020000.db",
    "7 1 600 root static_kuberesources_2026-09-21_020000.tar.gz",
)
NEW_BACKUP_LINES = (
    f"96469024 2 600 root snapshot_{STAMP}.db",
    f"70000 2 600 root static_kuberesources_{STAMP}.tar.gz",
)


def make_backup_runner(
    files: str,
    verification_output: str = f"sum {SNAPSHOT_SHA256} {SNAPSHOT_SHA256}\ntar 42\n",
    **root_check: object,
) -> FakeRunner:
    runner = FakeRunner()
    runner.on("sh", "etcdtui-check", **root_check)
    runner.on("list-backups", HOST_BACKUP_DIRECTORY, out=files)
    runner.on("sh", f"{HOST_BACKUP_DIRECTORY}/snapshot_{STAMP}.db", out=verification_output)
    return runner


def run_backup_on_host(
    tmp_path: Path,
    runner: FakeRunner,
    *answers: UserAnswer,
    jobs: FakeJobs | None = None,
    view: ClusterView | None = None,
) -> tuple[Ending, str, FakeUser]:
    context = FakeContext(view or make_healthy_view(api=make_stable_api()), runner)
    fake_jobs = jobs or FakeJobs(out=BACKUP_SCRIPT_OUTPUT.encode(), err=b"")
    finished, user = run_procedure(
        make_host_only_plan(), Journal(tmp_path), *answers, context=context, jobs=fake_jobs
    )
    return finished.ending, finished.message, user
