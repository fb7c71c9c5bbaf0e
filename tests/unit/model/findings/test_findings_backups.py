"""Findings about the backups in all locations, each with a summary, evidence and a next step."""

import json
from dataclasses import replace
from datetime import UTC, datetime

import pytest

from etcdtui.cli.health.status_text import status_to_json
from etcdtui.guidance.hints import HintStyle
from etcdtui.model.assessment.assessment import assess_cluster
from etcdtui.model.backups.locations import LOCAL_MACHINE, BackupCopy, Location, LocationView
from etcdtui.model.backups.manifest import Manifest
from etcdtui.model.backups.verification import Check, CheckOutcome
from etcdtui.model.cluster.health_rules import assess_cluster_health
from etcdtui.model.cluster.view import ClusterView, HostView
from etcdtui.model.findings.all_rules import collect_findings
from etcdtui.model.findings.codes import FindingCode
from etcdtui.model.findings.finding import Finding, Severity
from etcdtui.model.sources.failures import Fault, SourceFailure
from etcdtui.model.sources.readings import Reading
from etcdtui.ui.backups.symbols import format_backup_status
from tests.support.backups.listed_copies import (
    FOREIGN_MEMBERS,
    NEXUS,
    NODE1_LOCATION,
    PASSED_CHECKS,
    SNAPSHOT_BYTES,
    make_copy,
    make_manifest,
    make_view_with_copies,
)
from tests.support.clusters.views import NOW, make_healthy_view, make_host_view


def stamp_hours_ago(hours: float) -> str:
    return datetime.fromtimestamp(NOW - hours * 3600, UTC).strftime("%Y-%m-%d_%H%M%S")


def make_aged_manifest(hours: float, **changes: object) -> Manifest:
    when = datetime.fromtimestamp(NOW - hours * 3600, UTC)
    return make_manifest(stamp_hours_ago(hours), **{"verified_at": when, **changes})


def make_verified_copy(location: Location, hours: float, **changes: object) -> BackupCopy:
    return make_copy(location, make_aged_manifest(hours, **changes), stamp=stamp_hours_ago(hours))


def find_findings(view: ClusterView, key: str) -> list[Finding]:
    return [f for f in collect_findings(view, assess_cluster_health(view)) if key in f.key]


def get_single_finding(view: ClusterView, key: str) -> Finding:
    (finding,) = find_findings(view, key)
    assert finding.summary.endswith(".") and (finding.next_step or finding.severity is Severity.GOOD)
    return finding


def test_recent_verified_backup_off_the_cluster_is_reported_as_good():
    finding = get_single_finding(
        make_view_with_copies(make_verified_copy(LOCAL_MACHINE, 2), make_verified_copy(NEXUS, 2)), "backup"
    )
    assert finding.severity is Severity.GOOD
    assert "off the cluster: 2 hours old" in finding.summary
    assert finding.evidence_text == f"Backup: {stamp_hours_ago(2)}, on this machine and in “nexus”."


def test_location_with_two_copies_of_a_backup_is_named_once():
    again = replace(
        make_verified_copy(NEXUS, 2),
        file_set=replace(make_verified_copy(NEXUS, 2).file_set, directory="restore-1"),
    )
    view = make_view_with_copies(make_verified_copy(NEXUS, 2), again, make_verified_copy(LOCAL_MACHINE, 2))
    assert len(view.known_backups[0].copies) == 3
    assert get_single_finding(view, "backup").evidence_text.count("nexus") == 1


def test_missing_backup_is_a_warning_that_names_the_unreachable_stores():
    problem = SourceFailure(Fault.REFUSED, "nexus: connection refused.")
    finding = get_single_finding(make_view_with_copies(problem=problem), "backup")
    assert (
        finding.severity is Severity.WARNING
        and finding.summary == "Backups not checked: no host could be searched."
    )
    assert finding.evidence_text == "Not reached: nexus." and "Press b" in finding.next_step


def test_unverified_backup_or_backup_of_another_cluster_does_not_count_as_verified():
    view = make_view_with_copies(make_copy(LOCAL_MACHINE, stamp=stamp_hours_ago(2)))
    assert "No backup has been verified" in get_single_finding(view, "backup").summary
    assert stamp_hours_ago(2) in get_single_finding(view, "backup").evidence_text
    foreign = make_verified_copy(LOCAL_MACHINE, 1, cluster="test", members=FOREIGN_MEMBERS)
    finding = get_single_finding(make_view_with_copies(foreign), "backup")
    assert finding.code == "backup-missing" and "from another cluster" in finding.evidence_text
    assert stamp_hours_ago(1) not in finding.evidence_text


@pytest.mark.parametrize(("hours", "advises_verifying"), [(2, True), (30, False)])
def test_unverified_backup_is_to_be_verified_unless_it_is_too_old(hours, advises_verifying):
    view = make_view_with_copies(make_copy(LOCAL_MACHINE, stamp=stamp_hours_ago(hours)))
    next_step = get_single_finding(view, "backup").next_step
    assert (f"verify {stamp_hours_ago(hours)}" in next_step) == advises_verifying
    assert ("Press b" in next_step) != advises_verifying


def test_verified_backup_older_than_the_configured_limit_is_reported():
    view = make_view_with_copies(
        make_verified_copy(LOCAL_MACHINE, 30),
        make_verified_copy(NEXUS, 30),
        make_copy(LOCAL_MACHINE, stamp=stamp_hours_ago(1)),
    )
    finding = get_single_finding(view, "backup")
    assert finding.summary == "The last verified backup is 30 hours old."
    assert (
        f"Age: 30 hours (limit 24 hours). Backup: {stamp_hours_ago(30)}, on this machine and in “nexus”. "
        f"Not verified: {stamp_hours_ago(1)}, on this machine." == finding.evidence_text
    )
    assert get_single_finding(replace(view, max_backup_age=36 * 3600.0), "backup").severity is Severity.GOOD


def test_backup_dated_in_the_future_does_not_count_as_recent():
    finding = get_single_finding(make_view_with_copies(make_verified_copy(LOCAL_MACHINE, -48)), "backup")
    assert (
        "dated in the future" in finding.summary and "Compare this machine's clock" in finding.evidence_text
    )
    assert (
        "2 hours old"
        in get_single_finding(
            make_view_with_copies(
                make_verified_copy(LOCAL_MACHINE, -48), make_verified_copy(LOCAL_MACHINE, 2)
            ),
            "backup",
        ).summary
    )
    assert (
        "30 hours old"
        in get_single_finding(
            make_view_with_copies(
                make_verified_copy(LOCAL_MACHINE, -48), make_verified_copy(LOCAL_MACHINE, 30)
            ),
            "backup",
        ).summary
    )
    assert (
        get_single_finding(make_view_with_copies(make_verified_copy(LOCAL_MACHINE, -0.01)), "backup").severity
        is Severity.GOOD
    )  # clocks differ a little


def test_backup_that_exists_only_on_the_cluster_is_reported():
    hosts, copies = put_copy_on_host(make_verified_copy(NODE1_LOCATION, 2))
    finding = get_single_finding(make_view_with_copies(*copies, hosts=hosts), "backup")
    assert finding.summary == "The last backup (2 hours old) is on the cluster only."
    assert "on masternode1" in finding.evidence_text
    older = get_single_finding(
        make_view_with_copies(*copies, make_verified_copy(LOCAL_MACHINE, 50), hosts=hosts), "backup"
    )
    assert (
        "off the cluster is 2 days and 2 hours old" in older.summary
        and stamp_hours_ago(50) in older.evidence_text
    )


def test_local_copy_is_not_off_the_cluster_when_etcdtui_runs_on_a_cluster_host():
    here = replace(LOCAL_MACHINE, on_host=True)
    finding = get_single_finding(make_view_with_copies(make_verified_copy(here, 2)), "backup")
    assert "on the cluster only" in finding.summary
    assert finding.evidence_text == f"Backup: {stamp_hours_ago(2)}, on this machine (a host of the cluster)."
    assert (
        "off the cluster: 2 h"
        in get_single_finding(
            make_view_with_copies(make_verified_copy(here, 2), make_verified_copy(NEXUS, 2)), "backup"
        ).summary
    )
    broken = LocationView(here, Reading(None, None, SourceFailure(Fault.REFUSED, "Permission denied.")))
    assert (
        "on this machine cannot be listed"
        in get_single_finding(make_healthy_view(locations=(broken,)), "place-here").summary
    )


def put_copy_on_host(copy: BackupCopy) -> tuple[tuple[HostView, ...], list[BackupCopy]]:
    facts = make_host_view(1).facts.value
    assert facts is not None
    view = make_host_view(1, facts=Reading(replace(facts, backups=copy.file_set.files), NOW))
    return (view,), [copy]  # as listed, and as read with its manifest


@pytest.mark.parametrize(
    "copies", [(), (make_verified_copy(LOCAL_MACHINE, 50),)], ids=["nothing known", "only an old backup"]
)
def test_missing_backup_is_reported_only_after_every_location_has_been_listed(copies):
    view = make_view_with_copies(*copies)
    waiting = replace(view, locations=(view.locations[0], LocationView(NEXUS)))
    assert not find_findings(waiting, "backup")
    listed = replace(waiting, locations=(view.locations[0], LocationView(NEXUS, Reading((), NOW))))
    assert find_findings(listed, "backup")


def test_unreachable_store_is_reported_instead_of_its_pending_uploads():
    problem = SourceFailure(Fault.LOGIN, "nexus: the server says 401.", "Check the password.")
    finding = get_single_finding(
        make_view_with_copies(make_verified_copy(LOCAL_MACHINE, 2), problem=problem), "place-nexus"
    )
    assert finding.summary == "Backups in “nexus” cannot be listed."
    assert "says 401" in finding.evidence_text and finding.next_step == "Check the password."
    assert not find_findings(
        make_view_with_copies(make_verified_copy(LOCAL_MACHINE, 2), problem=problem), "owed"
    )


def test_pending_uploads_become_a_warning_once_they_are_overdue():
    finding = get_single_finding(
        make_view_with_copies(make_verified_copy(LOCAL_MACHINE, 2), make_verified_copy(LOCAL_MACHINE, 3)),
        "owed-nexus",
    )
    assert finding.severity is Severity.WARNING
    assert finding.summary == "Store “nexus” is missing 2 verified backups."
    assert finding.evidence_text.startswith(f"Backups: {stamp_hours_ago(2)} and {stamp_hours_ago(3)}.")
    assert (
        get_single_finding(
            make_view_with_copies(make_verified_copy(LOCAL_MACHINE, 0.1)), "owed-nexus"
        ).severity
        is Severity.ADVICE
    )
    assert not find_findings(
        make_view_with_copies(make_verified_copy(LOCAL_MACHINE, 2), make_verified_copy(NEXUS, 2)), "owed"
    )


def test_incomplete_backup_is_reported_unless_it_is_still_being_written():
    half = make_copy(NEXUS, stamp=stamp_hours_ago(5), sizes=(SNAPSHOT_BYTES,))
    finding = get_single_finding(make_view_with_copies(half), "half-nexus")
    assert finding.summary == "1 incomplete backup in “nexus”."
    assert finding.evidence_text.startswith(f"Backups: {stamp_hours_ago(5)} (only the snapshot).")
    arriving = replace(half, file_set=replace(half.file_set, writing=True))
    assert not find_findings(make_view_with_copies(arriving), "half")


def test_several_incomplete_backups_give_a_single_finding():
    halves = [
        make_copy(LOCAL_MACHINE, stamp=stamp_hours_ago(n), sizes=(SNAPSHOT_BYTES,)) for n in range(1, 6)
    ]
    finding = get_single_finding(make_view_with_copies(*halves), "half-here")
    assert (
        finding.summary == "5 incomplete backups on this machine." and "and 2 more" in finding.evidence_text
    )


@pytest.mark.parametrize(
    ("copy", "expected"),
    [
        (
            replace(make_verified_copy(LOCAL_MACHINE, 2), manifest=None, manifest_error="It is not JSON."),
            "not JSON",
        ),
        (
            make_copy(
                LOCAL_MACHINE,
                make_aged_manifest(2),
                stamp=stamp_hours_ago(2),
                sizes=(SNAPSHOT_BYTES + 512, 70_000),
            ),
            "other file names or sizes",
        ),
        (
            make_verified_copy(
                LOCAL_MACHINE, 2, checks=(*PASSED_CHECKS, Check("structure", CheckOutcome.FAILED, "No."))
            ),
            "failed checks: structure",
        ),
    ],
)
def test_unreadable_mismatched_or_failed_manifest_is_a_warning(copy, expected):
    finding = get_single_finding(make_view_with_copies(copy), "manifest-here")
    assert finding.severity is Severity.WARNING and expected in finding.evidence_text
    assert "verify" in finding.next_step


def test_forced_backups_are_reported_as_possibly_inconsistent():
    dirty = make_copy(LOCAL_MACHINE, stamp=stamp_hours_ago(2), suffix="__POSSIBLY_DIRTY__")
    finding = get_single_finding(make_view_with_copies(dirty, make_verified_copy(LOCAL_MACHINE, 3)), "dirty")
    assert (
        "may be inconsistent" in finding.summary and f"{stamp_hours_ago(2)} (local)" in finding.evidence_text
    )


def test_safety_backup_of_a_restore_is_labelled_and_causes_no_finding():
    def view_forced_backup(directory: str) -> ClusterView:
        forced = make_copy(NODE1_LOCATION, stamp=stamp_hours_ago(2), suffix="__POSSIBLY_DIRTY__")
        files = tuple(replace(file, directory=directory) for file in forced.file_set.files)
        hosts, _ = put_copy_on_host(replace(forced, file_set=replace(forced.file_set, files=files)))
        return make_view_with_copies(make_verified_copy(LOCAL_MACHINE, 3), hosts=hosts)

    def find_codes(view: ClusterView) -> set[FindingCode]:
        return {finding.code for finding in collect_findings(view, assess_cluster_health(view))}

    by_hand = view_forced_backup("/home/core/backup")
    by_restore = view_forced_backup("/home/core/backup/before-restore-20260921-143000")
    assert FindingCode.BACKUP_DIRTY in find_codes(by_hand)
    assert find_codes(by_restore) == find_codes(by_hand) - {FindingCode.BACKUP_DIRTY}
    assert format_backup_status(by_restore.known_backups[0], is_foreign=None)[0] == "– pre-restore"


def test_empty_backup_listing_from_a_host_does_not_change_the_findings():
    assert "on the cluster only" in get_single_finding(make_healthy_view(), "backup").summary
    only_hosts = make_healthy_view(locations=(LocationView(NODE1_LOCATION, Reading((), NOW)),))
    assert collect_findings(only_hosts, assess_cluster_health(only_hosts)) == collect_findings(
        make_healthy_view(), assess_cluster_health(make_healthy_view())
    )


def test_status_json_lists_the_locations_and_the_latest_verified_backup():
    view = make_view_with_copies(
        make_verified_copy(LOCAL_MACHINE, 2),
        make_verified_copy(NEXUS, 2),
        make_copy(LOCAL_MACHINE, stamp=stamp_hours_ago(1)),
    )
    document = status_to_json(assess_cluster(view))
    assert json.loads(json.dumps(document)) == document
    assert [(p["kind"], p["name"], p["answers"]) for p in document["places"]] == [
        ("here", "here", True),
        ("store", "nexus", True),
    ]
    assert [(b["stamp"], b["proven"]) for b in document["known_backups"]] == [
        (stamp_hours_ago(1), False),
        (stamp_hours_ago(2), True),
    ]
    last = document["last_proven"]
    assert last == document["known_backups"][1] and last["off_cluster"] and last["taken_at"] == NOW - 7200
    assert [copy["place"] for copy in last["copies"]] == ["here", "nexus"]
    assert status_to_json(assess_cluster(make_healthy_view()))["last_proven"] is None


def test_good_backups_raise_no_warning():
    view = make_view_with_copies(make_verified_copy(LOCAL_MACHINE, 2), make_verified_copy(NEXUS, 2))
    assert not find_findings(view, "place-") and not find_findings(view, "manifest-")
    assert not [
        f for f in collect_findings(view, assess_cluster_health(view)) if f.severity is Severity.WARNING
    ]


def test_command_line_cures_a_missing_upload_with_a_command():
    view = replace(make_view_with_copies(make_verified_copy(LOCAL_MACHINE, 2)), hints=HintStyle(()))
    assert get_single_finding(view, "owed-nexus").next_step.endswith("etcdtui backup")
