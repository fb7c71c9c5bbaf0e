"""The backup commands: their exit codes when a location is unreachable or a file cannot be written."""

import json
from collections.abc import Callable, Iterator
from contextlib import contextmanager, nullcontext
from dataclasses import replace
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest

from etcdtui.cli import main
from etcdtui.cli.backup import backups, prometheus_metrics
from etcdtui.cli.backup.backups_text import format_backup_table
from etcdtui.cli.backup.prometheus_metrics import MetricsFile
from etcdtui.config.clusters import ClusterConfig
from etcdtui.errors import NotAllowed
from etcdtui.guidance.check_result import CheckResult
from etcdtui.model.backups.locations import LOCAL_MACHINE, LocationView
from etcdtui.model.backups.retention import RetentionRule
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.sources.failures import Fault, SourceFailure
from etcdtui.model.sources.readings import Reading
from etcdtui.procedures.engine.procedure import Gate, Procedure
from etcdtui.procedures.journal.reader import JournalError
from etcdtui.procedures.planning import PlanRequest
from etcdtui.procedures.states import GateKind
from etcdtui.stores.backup_locations import BackupLocations
from etcdtui.stores.factory import BackupsConfig
from tests.support.backups.listed_copies import NEXUS, STAMP, make_copy, make_manifest
from tests.support.clusters.run_starter import make_run_starter
from tests.support.clusters.views import NOW, make_api_reading, make_healthy_view
from tests.support.procedures.fakes import make_procedure
from tests.support.procedures.work_steps import make_work_step

UNREACHABLE_STORE = LocationView(
    NEXUS, Reading(None, None, SourceFailure(Fault.UNREACHABLE, "nexus is down"))
)
EMPTY_STORE = LocationView(NEXUS, Reading((), NOW))
LOCAL_VERIFIED = LocationView(LOCAL_MACHINE, Reading((make_copy(LOCAL_MACHINE, make_manifest()),), NOW))
CONFIG_WITH_RETENTION = ClusterConfig(
    "prod", backups=BackupsConfig(Path("/srv"), keep=RetentionRule(count=1))
)


class FakeClusterAndOperations:
    """Stands in for a cluster and its operations, as far as these commands use them."""

    def __init__(self, journal: Path, view: ClusterView, plan: Procedure | Exception) -> None:
        self.current_view, self.planned = view, plan
        self.run = make_run_starter(journal)
        store: Any = SimpleNamespace(name="nexus", rule=RetentionRule(count=1))
        self.backup_locations = BackupLocations("prod", Path("/srv"), (store,), max_age=1e12)

    def view(self) -> ClusterView:
        return self.current_view

    def wait(self, condition, timeout):
        return self.current_view

    def refresh_backup_listings(self, timeout: float) -> ClusterView:
        return self.current_view

    def plan(self, request: PlanRequest) -> Procedure:
        if isinstance(self.planned, Exception):
            raise self.planned
        return self.planned

    def list_interrupted_runs(self, *, query_hosts: bool) -> list[object]:
        if isinstance(self.planned, JournalError):
            raise self.planned
        return []

    def advise_after_run(self, run_id: str, resume_options: object = ()) -> None:
        return None


@pytest.fixture
def install_cluster(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Callable[..., None]:
    def install(
        *locations: LocationView, plan: Procedure | Exception | None = None, **view_fields: Any
    ) -> None:
        default_plan = make_procedure(
            make_work_step(lambda context, report: CheckResult(True, "It is there."))
        )
        fake = FakeClusterAndOperations(
            tmp_path / "journal", make_healthy_view(locations=locations, **view_fields), plan or default_plan
        )

        @contextmanager
        def open_cluster(config: ClusterConfig) -> Iterator[Any]:
            yield fake, fake

        monkeypatch.setattr(backups, "open_cluster", open_cluster)

    return install


@pytest.mark.parametrize(
    ("locations", "code", "expected"),
    [
        ((LOCAL_VERIFIED, EMPTY_STORE), 0, ""),
        ((LOCAL_VERIFIED, UNREACHABLE_STORE), 0, "nexus could not be listed: nexus is down."),
        ((UNREACHABLE_STORE,), 3, "nexus could not be listed: nexus is down."),
        ((EMPTY_STORE,), 1, "– not verified  masternode2"),
    ],
)
def test_unreachable_store_changes_the_exit_code_only_if_no_verified_backup_is_found(
    locations, code, expected, install_cluster, capsys
):
    install_cluster(*locations)
    assert backups.list_backups(CONFIG_WITH_RETENTION, as_json=False, metrics_path=None) == code
    assert expected in capsys.readouterr().out


def test_backup_list_marks_old_backups_forced_backups_and_those_of_another_cluster(install_cluster, capsys):
    """The OpenShift cluster ID decides, because a clone has the same members."""
    clone = make_copy(LOCAL_MACHINE, make_manifest(openshift_id="77aa"))
    stamp = "2026-09-20_020000"
    forced = make_copy(LOCAL_MACHINE, stamp=stamp, suffix="__POSSIBLY_DIRTY__")
    install_cluster(
        LocationView(LOCAL_MACHINE, Reading((clone, forced), NOW)),
        api=make_api_reading(cluster_id="8c1f"),
        max_backup_age=60.0,
    )
    backups.list_backups(CONFIG_WITH_RETENTION, as_json=False, metrics_path=None)
    lines = {line.split()[0]: line for line in capsys.readouterr().out.splitlines()}
    assert "▲ other cluster" in lines[STAMP] and ", old" in lines[STAMP]
    assert "▲ inconsistent?" in lines[stamp]
    backups.list_backups(CONFIG_WITH_RETENTION, as_json=True, metrics_path=None)
    by_stamp = {entry["stamp"]: entry for entry in json.loads(capsys.readouterr().out)["backups"]}
    assert by_stamp[STAMP]["foreign"] is True and by_stamp[stamp]["foreign"] is None


def test_location_that_could_not_be_listed_is_not_reported_as_empty(install_cluster, capsys):
    install_cluster(LocationView(LOCAL_MACHINE, Reading()), hosts=())
    assert backups.list_backups(CONFIG_WITH_RETENTION, as_json=False, metrics_path=None) == 3
    assert capsys.readouterr().out.splitlines() == [
        "Cluster: prod",
        "No backup of prod was found in the locations that could be listed.",
        "local could not be listed: it has not responded yet.",
    ]


@pytest.mark.parametrize(("store", "code"), [(EMPTY_STORE, 0), (UNREACHABLE_STORE, 2)])
def test_prune_fails_and_names_a_store_that_it_could_not_list(store, code, install_cluster, capsys):
    install_cluster(LOCAL_VERIFIED, store)
    assert backups.prune_backups(CONFIG_WITH_RETENTION, yes=True, as_json=False) == code
    expected = "nexus could not be listed: nexus is down. Nothing was removed there."
    assert (expected in capsys.readouterr().err) is (code == 2)


@pytest.mark.parametrize(
    ("work", "yes", "code"),
    [
        (lambda context, report: CheckResult(True, "3 removed."), True, 0),
        (lambda context, report: CheckResult(True, "3 removed."), False, 0),
        (lambda context, report: CheckResult(False, "The share is full of old ones."), True, 1),
    ],
    ids=["pruned", "declined", "failed"],
)
def test_backup_exits_with_1_when_pruning_fails(work, yes, code, install_cluster, tmp_path):
    gate = Gate(GateKind.CONFIRM, prompt="Remove 3?", optional=True)
    install_cluster(
        LOCAL_VERIFIED,
        plan=make_procedure(replace(make_work_step(work, make_gate=lambda context: gate), key="thin")),
    )
    assert run_backup(tmp_path / "etcdtui.prom", yes=yes) == code


def run_backup(metrics: Path, *, yes: bool = True, second_node: bool = False) -> int:
    options = {"host": None, "stores": None, "second_node": second_node, "yes": yes, "as_json": False}
    with MetricsFile(metrics, prometheus_metrics.format_failed_backup_metrics("prod", NOW)) as file:
        return backups.take_backup(CONFIG_WITH_RETENTION, **options, metrics=file)


def test_backup_exits_with_1_when_the_second_node_gets_no_copy(install_cluster, tmp_path):
    install_cluster(LOCAL_VERIFIED)
    assert run_backup(tmp_path / "etcdtui.prom", second_node=True) == 1


@pytest.mark.parametrize("name", ["/no such folder/etcdtui.prom", "", "/"])
def test_unwritable_metrics_file_warns_without_changing_the_exit_code(name, install_cluster, capsys):
    """The name is empty when a script uses a variable that is not set."""
    install_cluster(LOCAL_VERIFIED)
    assert run_backup(Path(name)) == 0
    assert f"{Path(name)} cannot be written" in capsys.readouterr().err


@pytest.mark.parametrize("error", [NotAllowed("No quorum."), RuntimeError("oops"), JournalError("full")])
def test_metrics_record_a_failed_backup(error, install_cluster, tmp_path):
    metrics = tmp_path / "etcdtui.prom"
    install_cluster(LOCAL_VERIFIED)
    assert run_backup(metrics) == 0
    assert 'etcdtui_backup_last_run_success{cluster="prod"} 1' in metrics.read_text()
    install_cluster(LOCAL_VERIFIED, plan=error)
    with nullcontext() if isinstance(error, NotAllowed) else pytest.raises(type(error)):
        assert run_backup(metrics) == 2
    assert 'etcdtui_backup_last_run_success{cluster="prod"} 0' in metrics.read_text()


@pytest.mark.parametrize("args", [["--store", "nosuch"], ["--cluster", "nosuch"]])
def test_metrics_record_a_failure_when_the_options_are_invalid(args, tmp_path, monkeypatch):
    config, metrics = tmp_path / "clusters.toml", tmp_path / "etcdtui.prom"
    config.write_text("[[clusters.prod.hosts]]\nname = 'masternode1'\n")
    metrics.write_text('etcdtui_backup_last_run_success{cluster="prod"} 1\n')
    cluster_args = ["--config", str(config), "--cluster", "prod", *args]
    assert main.main(["backup", "--metrics-file", str(metrics), *cluster_args]) == 64
    name = "nosuch" if "--cluster" in args else "prod"
    assert f'etcdtui_backup_last_run_success{{cluster="{name}"}} 0' in metrics.read_text()


def test_backup_from_the_future_has_an_unknown_age():
    ahead = "2026-09-29_020000"
    location = LocationView(
        LOCAL_MACHINE, Reading((make_copy(LOCAL_MACHINE, make_manifest(ahead), stamp=ahead),), NOW)
    )
    (row,) = (
        line
        for line in format_backup_table(make_healthy_view(locations=(location,)))
        if line.startswith(ahead)
    )
    assert row.split()[1] == "?"
