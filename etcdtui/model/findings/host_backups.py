"""Rules about backups on hosts."""

from collections.abc import Iterator

from etcdtui import text
from etcdtui.advice_text import Advice
from etcdtui.guidance.next_step import NextStep, NextStepKind, make_manual_step
from etcdtui.guidance.write_keys import WriteKey
from etcdtui.model.backups.locations import Backup
from etcdtui.model.backups.retention import MANUAL_REMOVAL_CAUTION
from etcdtui.model.cluster.health import ClusterHealth
from etcdtui.model.cluster.probes.api_outage import is_api_down_beside_etcd
from etcdtui.model.cluster.storage.backup_delay import describe_backup_delay
from etcdtui.model.cluster.storage.backup_inventory import (
    describe_outdating_event,
    describe_searched_directories,
    list_own_backups,
)
from etcdtui.model.cluster.unread_sources import SourceKind, list_unread_sources
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.findings.codes import FindingCode
from etcdtui.model.findings.finding import Finding, Rule, Severity
from etcdtui.model.sources.evidence_rows import EvidenceRow, make_rows

COMPARE_CLOCKS_NOTE = EvidenceRow("Note", "Compare this machine's clock with the hosts' clocks.")


def check_host_backups(view: ClusterView, health: ClusterHealth) -> Iterator[Finding]:
    """Report incomplete backups on hosts and, if no other location is configured, the age of the latest
    backup.
    """
    for backup in view.backups:
        if not backup.is_complete and not backup.writing and backup.compressed_snapshot is None:
            yield Finding(
                FindingCode.BACKUP_INCOMPLETE,
                f"half-{backup.host}-{backup.stamp}",
                Severity.ADVICE,
                f"{backup.host}: backup {backup.stamp} is incomplete.",
                make_rows("State", backup.completeness.value)
                + make_rows("Files", *(file.name for file in backup.files)),
                make_manual_step(FindingCode.BACKUP_INCOMPLETE.step),
                backup.host,
            )
    if all(listing.location.is_host for listing in view.locations):
        yield from _check_latest_host_backup(view, health)


def _check_latest_host_backup(view: ClusterView, health: ClusterHealth) -> Iterator[Finding]:
    """Report that the hosts' latest backup is missing, of unknown age, too old, or only on the cluster."""
    inspected_hosts = [host for host in view.hosts if host.facts.value is not None]
    if not inspected_hosts:
        return
    backups = list_own_backups(view)
    unforced = [backup for backup in backups if not backup.dirty]
    if not unforced:
        unreachable = [host.name for host in view.hosts if host.facts.value is None]

        yield Finding(
            FindingCode.BACKUP_MISSING,
            "backup",
            Severity.WARNING,
            "Only forced backups were found." if backups else describe_no_backup_found(view),
            make_rows("Hosts", describe_searched_directories(view))
            + make_rows("Not reached", text.join_with_and(unreachable)),
            advise_taking_backup(view, health),
        )
        return
    ages = [(age, backup) for backup in unforced if (age := backup.age(view.now)) is not None]
    if not ages:
        yield Finding(
            FindingCode.BACKUP_AGE_UNKNOWN,
            "backup",
            Severity.WARNING,
            "The last backup is dated in the future; its age is unknown.",
            (EvidenceRow("Backup", _describe_host_backup(unforced[0])), COMPARE_CLOCKS_NOTE),
            make_manual_step(advise_taking_backup(view, health).message),
        )
        return
    age, latest = min(ages, key=lambda entry: entry[0])
    event = describe_outdating_event(view, latest)
    if event or age > view.max_backup_age:
        code, severity = FindingCode.BACKUP_OLD, Severity.WARNING
        state = f"from before {event}" if event else f"{text.format_duration(age)} old"
        summary = f"The last backup is {state}."
        step = advise_taking_backup(view, health)
    else:
        code, severity = FindingCode.BACKUP_ON_CLUSTER, Severity.ADVICE
        summary = f"The last backup ({text.format_duration(age)} old) is on the cluster only."
        step = advise_copying_backup_off(view, health)
    evidence = (
        EvidenceRow("Backup", _describe_host_backup(latest)),
        EvidenceRow("Risk", "A backup on a host is lost with that host."),
    )
    yield Finding(code, "backup", severity, summary, evidence, step)


def _describe_host_backup(backup: Backup) -> str:
    return f"{backup.stamp} {text.join_with_and(backup.location_phrases)}"


def describe_no_backup_found(view: ClusterView) -> str:
    """Return the message that no backup was found, noting any hosts that could not be searched."""
    if view.origin is None and all(host.facts.value is None for host in view.hosts):
        return "Backups not checked: no host could be searched."
    has_unsearched_hosts = any(
        host.facts.value is not None and not host.facts.value.has_host_access for host in view.hosts
    )
    if has_unsearched_hosts:
        return "No backup found. Hosts are not searched through the API."
    if any(source.kind in (SourceKind.HOST, SourceKind.LOCATION) for source in list_unread_sources(view)):
        return "No backup found in the locations that could be read."
    return "No backup found."


def advise_copying_backup_off(view: ClusterView, health: ClusterHealth) -> NextStep:
    goal = f"take one and copy it off {describe_backup_delay(view, health)}".rstrip()
    return make_manual_step(view.hints.format_instruction(WriteKey.BACKUP, goal, view.read_only))


def advise_taking_backup(view: ClusterView, health: ClusterHealth) -> NextStep:
    """Return the next step for a missing backup."""
    goal = f"back up {describe_backup_delay(view, health) or 'now'}"
    message = view.hints.format_instruction(WriteKey.BACKUP, goal, view.read_only)
    command = view.hints.format_command(WriteKey.BACKUP)
    if is_api_down_beside_etcd(view) and not view.read_only:
        command = view.hints.format_cli_command("backup", "--force")
        message = view.hints.choose_wording(message, Advice("To back up without the API, run:", command))
    return NextStep(NextStepKind.BACKUP, message, command=command)


def check_truncated_listings(view: ClusterView, health: ClusterHealth) -> Iterator[Finding]:
    """Report hosts that have too many backup files to list."""
    for host in view.hosts:
        facts = host.facts.value
        if facts is not None and facts.omitted_backup_files:
            yield Finding(
                FindingCode.BACKUPS_TOO_MANY,
                f"backups-cut-{host.name}",
                Severity.ADVICE,
                f"{host.name}: too many backups, "
                f"{text.format_count(facts.omitted_backup_files, 'file')} not shown.",
                make_rows(
                    "Note",
                    f"Subdirectories of {text.sanitize(facts.backup_directory)} are left out first, "
                    f"then the oldest files. {MANUAL_REMOVAL_CAUTION}",
                ),
                make_manual_step("Copy old backups off the host and delete them there."),
                host.name,
            )


RULES: tuple[Rule, ...] = (check_host_backups, check_truncated_listings)
