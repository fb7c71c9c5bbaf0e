"""The backup commands: their exit codes when a location is unreachable or a file cannot be written."""

from __future__ import annotations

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
from etcdtui.model.sources.problems import Fault, Problem
from etcdtui.model.sources.readings import Reading
from etcdtui.procedures.engine.procedure import Gate, Procedure, Work
from etcdtui.procedures.journal.reader import JournalError
from etcdtui.procedures.planning import PlanRequest
from etcdtui.procedures.states import GateKind
from etcdtui.stores.backup_locations import BackupLocations
from etcdtui.stores.factory import BackupsConfig
from tests.procedures import procedure
from tests.support.backups.places import NEXUS, STAMP, manifest, placed
from tests.support.clusters.unattended import begin
from tests.support.procedures.engine_work import work_step
from tests.views import NOW, api, healthy

GONE = LocationView(NEXUS, Reading(None, None, Problem(Fault.UNREACHABLE, "nexus is down")))
EMPTY = LocationView(NEXUS, Reading((), NOW))
PROVEN = LocationView(LOCAL_MACHINE, Reading((placed(LOCAL_MACHINE, manifest()),), NOW))
RULED = ClusterConfig("prod", backups=BackupsConfig(Path("/srv"), keep=RetentionRule(count=1)))


class Now:
    """Stands in for a cluster and its operations, as far as these commands use them."""

    def __init__(self, journal: Path, view: ClusterView, plan: Procedure | Exception) -> None:
        self.seen, self.made = view, plan
        self.run = begin(journal)
        store: Any = SimpleNamespace(name="nexus", rule=RetentionRule(count=1))
        self.backup_locations = BackupLocations("prod", Path("/srv"), (store,), max_age=1e12)

    def view(self) -> ClusterView:
        return self.seen

    def wait(self, condition, timeout):
        return self.seen

    def refresh_backup_listings(self, timeout: float) -> ClusterView:
        return self.seen

    def plan(self, request: PlanRequest) -> Procedure:
        if isinstance(self.made, Exception):
            raise self.made
        return self.made

    def list_interrupted_runs(self, *, query_hosts: bool) -> list[object]:
        if isinstance(self.made, JournalError):
            raise self.made
        return []

    def can_resume(self, run_id: str) -> bool:
        return False


@pytest.fixture
def at(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Callable[..., None]:
    def put(*places: LocationView, plan: Procedure | Exception | None = None, **seen: Any) -> None:
        good = procedure(work_step(lambda context, report: CheckResult(True, "It is there.")))
        now = Now(tmp_path / "journal", healthy(locations=places, **seen), plan or good)

        @contextmanager
        def opened(config: ClusterConfig) -> Iterator[Any]:
            yield now, now

        monkeypatch.setattr(backups, "open_cluster", opened)

    return put


@pytest.mark.parametrize(
    ("places", "code", "said"),
    [
        ((PROVEN, EMPTY), 0, ""),
        ((PROVEN, GONE), 0, "nexus could not be listed: nexus is down."),
        ((GONE,), 3, "nexus could not be listed: nexus is down."),
        ((EMPTY,), 1, "– not verified  masternode2"),
    ],
)
def test_a_silent_place_counts_where_it_could_change_the_answer(
    places: tuple[LocationView, ...],
    code: int,
    said: str,
    at: Callable[..., None],
    capsys: pytest.CaptureFixture[str],
) -> None:
    at(*places)
    assert backups.list_backups(RULED, as_json=False, metrics_path=None) == code
    assert said in capsys.readouterr().out


def test_the_list_says_what_is_foreign_forced_and_too_old(
    at: Callable[..., None], capsys: pytest.CaptureFixture[str]
) -> None:
    """The OpenShift cluster ID decides, because a clone has the same members."""
    clone = placed(LOCAL_MACHINE, manifest(openshift_id="77aa"))
    stamp = "2026-09-20_020000"
    forced = placed(LOCAL_MACHINE, stamp=stamp, mark="__POSSIBLY_DIRTY__")
    at(
        LocationView(LOCAL_MACHINE, Reading((clone, forced), NOW)),
        api=api(cluster_id="8c1f"),
        max_backup_age=60.0,
    )
    backups.list_backups(RULED, as_json=False, metrics_path=None)
    lines = {line.split()[0]: line for line in capsys.readouterr().out.splitlines()}
    assert "▲ other cluster" in lines[STAMP] and ", old" in lines[STAMP]
    assert "▲ inconsistent?" in lines[stamp]
    backups.list_backups(RULED, as_json=True, metrics_path=None)
    told = {found["stamp"]: found for found in json.loads(capsys.readouterr().out)["backups"]}
    assert told[STAMP]["foreign"] is True and told[stamp]["foreign"] is None


def test_what_could_not_be_listed_is_not_called_empty(
    at: Callable[..., None], capsys: pytest.CaptureFixture[str]
) -> None:
    at(LocationView(LOCAL_MACHINE, Reading()), hosts=())
    assert backups.list_backups(RULED, as_json=False, metrics_path=None) == 3
    assert capsys.readouterr().out.splitlines() == [
        "No backup of prod was found in the locations that could be listed.",
        "here could not be listed: it has not responded yet.",
    ]


@pytest.mark.parametrize(("store", "code"), [(EMPTY, 0), (GONE, 2)])
def test_thinning_out_names_the_places_that_it_could_not_list(
    store: LocationView, code: int, at: Callable[..., None], capsys: pytest.CaptureFixture[str]
) -> None:
    at(PROVEN, store)
    assert backups.prune_backups(RULED, yes=True, as_json=False) == code
    said = "nexus could not be listed: nexus is down. Nothing was removed there."
    assert (said in capsys.readouterr().err) is (code == 2)


@pytest.mark.parametrize(
    ("work", "yes", "code"),
    [
        (lambda context, report: CheckResult(True, "3 removed."), True, 0),
        (lambda context, report: CheckResult(True, "3 removed."), False, 0),
        (lambda context, report: CheckResult(False, "The share is full of old ones."), True, 1),
    ],
    ids=["pruned", "declined", "failed"],
)
def test_old_ones_that_could_not_be_removed_are_no_success(
    work: Work, yes: bool, code: int, at: Callable[..., None], tmp_path: Path
) -> None:
    gate = Gate(GateKind.CONFIRM, prompt="Remove 3?", optional=True)
    at(PROVEN, plan=procedure(replace(work_step(work, make_gate=lambda context: gate), key="thin")))
    assert backup(tmp_path / "etcdtui.prom", yes=yes) == code


def backup(metrics: Path, *, yes: bool = True, second_node: bool = False) -> int:
    how = {"host": None, "stores": None, "second_node": second_node, "yes": yes, "as_json": False}
    with MetricsFile(metrics, prometheus_metrics.format_failed_backup_metrics("prod", NOW)) as file:
        return backups.take_backup(RULED, **how, metrics=file)  # type: ignore[arg-type]


def test_a_copy_that_no_other_node_could_take_is_lacking(at: Callable[..., None], tmp_path: Path) -> None:
    at(PROVEN)
    assert backup(tmp_path / "etcdtui.prom", second_node=True) == 1


@pytest.mark.parametrize("name", ["/no such folder/etcdtui.prom", "", "/"])
def test_metrics_that_cannot_be_written_change_nothing_about_how_it_went(
    name: str, at: Callable[..., None], capsys: pytest.CaptureFixture[str]
) -> None:
    """The name is empty when a script uses a variable that is not set."""
    at(PROVEN)
    assert backup(Path(name)) == 0
    assert f"{Path(name)} cannot be written" in capsys.readouterr().err


@pytest.mark.parametrize("error", [NotAllowed("No quorum."), RuntimeError("oops"), JournalError("full")])
def test_metrics_tell_of_a_run_that_failed(error: Exception, at: Callable[..., None], tmp_path: Path) -> None:
    metrics = tmp_path / "etcdtui.prom"
    at(PROVEN)
    assert backup(metrics) == 0
    assert 'etcdtui_backup_last_run_success{cluster="prod"} 1' in metrics.read_text()
    at(PROVEN, plan=error)
    with nullcontext() if isinstance(error, NotAllowed) else pytest.raises(type(error)):
        assert backup(metrics) == 2
    assert 'etcdtui_backup_last_run_success{cluster="prod"} 0' in metrics.read_text()


@pytest.mark.parametrize("words", [["--store", "nosuch"], ["--cluster", "nosuch"]])
def test_metrics_tell_of_a_run_that_never_began(
    words: list[str], tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    config, metrics = tmp_path / "clusters.toml", tmp_path / "etcdtui.prom"
    config.write_text("[[clusters.prod.hosts]]\nname = 'masternode1'\n")
    metrics.write_text('etcdtui_backup_last_run_success{cluster="prod"} 1\n')
    asked = ["--config", str(config), "--cluster", "prod", *words]
    assert main.main(["backup", "--metrics-file", str(metrics), *asked]) == 64
    name = "nosuch" if "--cluster" in words else "prod"
    assert f'etcdtui_backup_last_run_success{{cluster="{name}"}} 0' in metrics.read_text()


def test_the_age_of_a_backup_from_the_future_is_not_known() -> None:
    ahead = "2026-09-29_020000"
    seen = LocationView(LOCAL_MACHINE, Reading((placed(LOCAL_MACHINE, manifest(ahead), stamp=ahead),), NOW))
    (row,) = (line for line in format_backup_table(healthy(locations=(seen,))) if line.startswith(ahead))
    assert row.split()[1] == "?"
