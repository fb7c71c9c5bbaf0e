"""Findings about the backups in all locations, each with a summary, evidence and a next step."""

from __future__ import annotations

import json
from collections.abc import Sequence
from dataclasses import replace
from datetime import UTC, datetime

import pytest

from etcdtui.cli.status_text import status_to_json
from etcdtui.model.backups.locations import LOCAL_MACHINE, BackupCopy, Location, LocationView
from etcdtui.model.backups.manifest import Manifest
from etcdtui.model.backups.verification import Check, CheckOutcome
from etcdtui.model.cluster.health import assess_cluster_health
from etcdtui.model.cluster.view import ClusterView, HostView
from etcdtui.model.findings.all_rules import collect_findings
from etcdtui.model.findings.codes import FindingCode
from etcdtui.model.findings.finding import Finding, Severity
from etcdtui.model.sources.problems import Fault, Problem
from etcdtui.model.sources.readings import Reading
from etcdtui.ui.backups.symbols import format_backup_status
from tests.support.backups.places import ELSEWHERE, GOOD, M1, NEXUS, SIZE, manifest, placed, view_of
from tests.views import NOW, healthy, host


def stamp(hours: float) -> str:
    return datetime.fromtimestamp(NOW - hours * 3600, UTC).strftime("%Y-%m-%d_%H%M%S")


def of(hours: float, **changes: object) -> Manifest:
    when = datetime.fromtimestamp(NOW - hours * 3600, UTC)
    return manifest(stamp(hours), **{"verified_at": when, **changes})


def proven(place: Location, hours: float, **changes: object) -> BackupCopy:
    return placed(place, of(hours, **changes), stamp=stamp(hours))


def found(view: ClusterView, key: str) -> list[Finding]:
    return [f for f in collect_findings(view, assess_cluster_health(view)) if key in f.key]


def one(view: ClusterView, key: str) -> Finding:
    (finding,) = found(view, key)
    assert finding.summary.endswith(".") and (finding.next_step or finding.severity is Severity.GOOD)
    return finding


def test_a_young_proven_backup_off_the_cluster_is_good_news() -> None:
    finding = one(view_of(proven(LOCAL_MACHINE, 2), proven(NEXUS, 2)), "backup")
    assert finding.severity is Severity.GOOD
    assert "off the cluster: 2 h old" in finding.summary
    assert finding.evidence == f"{stamp(2)}, here and in nexus."


def test_a_place_that_has_it_twice_is_named_once() -> None:
    again = replace(proven(NEXUS, 2), file_set=replace(proven(NEXUS, 2).file_set, directory="restore-1"))
    view = view_of(proven(NEXUS, 2), again, proven(LOCAL_MACHINE, 2))
    assert len(view.known_backups[0].copies) == 3
    assert one(view, "backup").evidence.count("nexus") == 1


def test_no_backup_anywhere() -> None:
    problem = Problem(Fault.REFUSED, "nexus: connection refused.")
    finding = one(view_of(problem=problem), "backup")
    assert finding.severity is Severity.WARNING and finding.summary == "No backup found."
    assert finding.evidence == "Could not reach nexus." and "Press b" in finding.next_step


def test_backups_of_which_none_is_proven() -> None:
    view = view_of(placed(LOCAL_MACHINE, stamp=stamp(2)))
    assert "No backup has been verified" in one(view, "backup").summary
    assert stamp(2) in one(view, "backup").evidence
    foreign = proven(LOCAL_MACHINE, 1, cluster="test", members=ELSEWHERE)
    assert "No backup has been verified" in one(view_of(foreign), "backup").summary


def test_a_last_proven_backup_older_than_the_limit_that_is_configured() -> None:
    view = view_of(proven(LOCAL_MACHINE, 30), proven(NEXUS, 30), placed(LOCAL_MACHINE, stamp=stamp(1)))
    finding = one(view, "backup")
    assert finding.summary == "The last verified backup is 30 h old."
    assert (
        f"The limit is 24 h. {stamp(30)}, here and in nexus. Not verified: {stamp(1)}, here."
        == finding.evidence
    )
    assert one(replace(view, max_backup_age=36 * 3600.0), "backup").severity is Severity.GOOD


def test_a_backup_from_the_future_is_not_young() -> None:
    finding = one(view_of(proven(LOCAL_MACHINE, -48)), "backup")
    assert "dated in the future" in finding.summary and "Compare this machine's clock" in finding.evidence
    assert "2 h old" in one(view_of(proven(LOCAL_MACHINE, -48), proven(LOCAL_MACHINE, 2)), "backup").summary
    assert "30 h old" in one(view_of(proven(LOCAL_MACHINE, -48), proven(LOCAL_MACHINE, 30)), "backup").summary
    assert (
        one(view_of(proven(LOCAL_MACHINE, -0.01)), "backup").severity is Severity.GOOD
    )  # clocks differ a little


def test_a_proven_backup_on_the_cluster_only() -> None:
    hosts, sets = on_host(proven(M1, 2))
    finding = one(view_of(*sets, hosts=hosts), "backup")
    assert finding.summary == "The last backup (2 h old) is on the cluster only."
    assert "on masternode1" in finding.evidence
    older = one(view_of(*sets, proven(LOCAL_MACHINE, 50), hosts=hosts), "backup")
    assert "off the cluster is 2 d 2 h old" in older.summary and stamp(50) in older.evidence


def test_on_a_host_of_the_cluster_here_is_no_place_off_it() -> None:
    here = replace(LOCAL_MACHINE, on_host=True)
    finding = one(view_of(proven(here, 2)), "backup")
    assert "on the cluster only" in finding.summary
    assert finding.evidence == f"{stamp(2)}, here (a host of the cluster)."
    assert "off the cluster: 2 h" in one(view_of(proven(here, 2), proven(NEXUS, 2)), "backup").summary
    broken = LocationView(here, Reading(None, None, Problem(Fault.REFUSED, "Permission denied.")))
    assert "on this machine cannot be listed" in one(healthy(locations=(broken,)), "place-here").summary


def on_host(read: BackupCopy) -> tuple[tuple[HostView, ...], list[BackupCopy]]:
    facts = host(1).facts.value
    assert facts is not None
    view = host(1, facts=Reading(replace(facts, backups=read.file_set.files), NOW))
    return (view,), [read]  # as listed, and as read with its manifest


@pytest.mark.parametrize(
    "sets", [(), (proven(LOCAL_MACHINE, 50),)], ids=["nothing known", "only an old backup"]
)
def test_nothing_is_called_missing_before_every_place_was_looked_at(sets: Sequence[BackupCopy]) -> None:
    view = view_of(*sets)
    waiting = replace(view, locations=(view.locations[0], LocationView(NEXUS)))
    assert not found(waiting, "backup")
    looked = replace(waiting, locations=(view.locations[0], LocationView(NEXUS, Reading((), NOW))))
    assert found(looked, "backup")


def test_a_place_that_cannot_be_listed_speaks_for_itself() -> None:
    problem = Problem(Fault.LOGIN, "nexus: the server says 401.", "Check the password.")
    finding = one(view_of(proven(LOCAL_MACHINE, 2), problem=problem), "place-nexus")
    assert finding.summary == "Backups in “nexus” cannot be listed."
    assert "says 401" in finding.evidence and finding.next_step == "Check the password."
    assert not found(view_of(proven(LOCAL_MACHINE, 2), problem=problem), "owed")


def test_uploads_that_are_owed_once_they_should_have_arrived() -> None:
    finding = one(view_of(proven(LOCAL_MACHINE, 2), proven(LOCAL_MACHINE, 3)), "owed-nexus")
    assert finding.severity is Severity.WARNING
    assert finding.summary == "Store “nexus” is missing 2 verified backups."
    assert finding.evidence.startswith(f"{stamp(2)} and {stamp(3)}.")
    assert one(view_of(proven(LOCAL_MACHINE, 0.1)), "owed-nexus").severity is Severity.ADVICE
    assert not found(view_of(proven(LOCAL_MACHINE, 2), proven(NEXUS, 2)), "owed")


def test_half_of_a_backup_and_one_that_still_arrives() -> None:
    half = placed(NEXUS, stamp=stamp(5), sizes=(SIZE,))
    finding = one(view_of(half), "half-nexus")
    assert finding.summary == "1 incomplete backup in “nexus”."
    assert finding.evidence.startswith(f"{stamp(5)} (only the snapshot).")
    arriving = replace(half, file_set=replace(half.file_set, writing=True))
    assert not found(view_of(arriving), "half")


def test_many_halves_are_one_finding() -> None:
    halves = [placed(LOCAL_MACHINE, stamp=stamp(n), sizes=(SIZE,)) for n in range(1, 6)]
    finding = one(view_of(*halves), "half-here")
    assert finding.summary == "5 incomplete backups on this machine." and "and 2 more" in finding.evidence


@pytest.mark.parametrize(
    ("copy", "said"),
    [
        (replace(proven(LOCAL_MACHINE, 2), manifest=None, manifest_error="It is not JSON."), "not JSON"),
        (
            placed(LOCAL_MACHINE, of(2), stamp=stamp(2), sizes=(SIZE + 512, 70_000)),
            "other file names or sizes",
        ),
        (
            proven(LOCAL_MACHINE, 2, checks=(*GOOD, Check("structure", CheckOutcome.FAILED, "No."))),
            "failed checks: structure",
        ),
    ],
)
def test_a_manifest_that_does_not_prove_what_lies_beside_it(copy: BackupCopy, said: str) -> None:
    finding = one(view_of(copy), "manifest-here")
    assert finding.severity is Severity.WARNING and said in finding.evidence
    assert "verify" in finding.next_step


def test_backups_taken_by_force_are_told() -> None:
    dirty = placed(LOCAL_MACHINE, stamp=stamp(2), mark="__POSSIBLY_DIRTY__")
    finding = one(view_of(dirty, proven(LOCAL_MACHINE, 3)), "dirty")
    assert "may be inconsistent" in finding.summary and f"{stamp(2)} (here)" in finding.evidence


def test_safety_backup_of_a_restore_is_labelled_and_causes_no_finding() -> None:
    def view_forced_backup(directory: str) -> ClusterView:
        forced = placed(M1, stamp=stamp(2), mark="__POSSIBLY_DIRTY__")
        files = tuple(replace(file, directory=directory) for file in forced.file_set.files)
        hosts, _ = on_host(replace(forced, file_set=replace(forced.file_set, files=files)))
        return view_of(proven(LOCAL_MACHINE, 3), hosts=hosts)

    def find_codes(view: ClusterView) -> set[FindingCode]:
        return {finding.code for finding in collect_findings(view, assess_cluster_health(view))}

    by_hand = view_forced_backup("/home/core/backup")
    by_restore = view_forced_backup("/home/core/backup/before-restore-20260921-143000")
    assert FindingCode.BACKUP_DIRTY in find_codes(by_hand)
    assert find_codes(by_restore) == find_codes(by_hand) - {FindingCode.BACKUP_DIRTY}
    assert format_backup_status(by_restore.known_backups[0], is_foreign=None)[0] == "– pre-restore"


def test_where_only_hosts_are_known_all_is_as_before() -> None:
    assert "on the cluster only" in one(healthy(), "backup").summary
    only_hosts = healthy(locations=(LocationView(M1, Reading((), NOW)),))
    assert collect_findings(only_hosts, assess_cluster_health(only_hosts)) == collect_findings(
        healthy(), assess_cluster_health(healthy())
    )


def test_the_status_tells_where_backups_are_and_which_is_the_last_proven() -> None:
    view = view_of(proven(LOCAL_MACHINE, 2), proven(NEXUS, 2), placed(LOCAL_MACHINE, stamp=stamp(1)))
    health = assess_cluster_health(view)
    told = status_to_json(view, health, collect_findings(view, health))
    assert json.loads(json.dumps(told)) == told
    assert [(p["kind"], p["name"], p["answers"]) for p in told["places"]] == [
        ("here", "here", True),
        ("store", "nexus", True),
    ]
    assert [(b["stamp"], b["proven"]) for b in told["known_backups"]] == [(stamp(1), False), (stamp(2), True)]
    last = told["last_proven"]
    assert last == told["known_backups"][1] and last["off_cluster"] and last["taken_at"] == NOW - 7200
    assert [copy["place"] for copy in last["copies"]] == ["here", "nexus"]
    assert status_to_json(healthy(), health, ())["last_proven"] is None


def test_good_backups_raise_no_warning() -> None:
    view = view_of(proven(LOCAL_MACHINE, 2), proven(NEXUS, 2))
    assert not found(view, "place-") and not found(view, "manifest-")
    assert not [
        f for f in collect_findings(view, assess_cluster_health(view)) if f.severity is Severity.WARNING
    ]
