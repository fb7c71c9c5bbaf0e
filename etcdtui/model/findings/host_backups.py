"""Rules about backups on hosts."""

from __future__ import annotations

from collections.abc import Iterator

from etcdtui import text
from etcdtui.model.backups.time_taken import age_of
from etcdtui.model.cluster.backup_inventory import looked_in
from etcdtui.model.cluster.health import ClusterHealth
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.findings.codes import Code
from etcdtui.model.findings.finding import Finding, Rule, Severity
from etcdtui.model.write_keys import WriteKey


def backups(view: ClusterView, health: ClusterHealth) -> Iterator[Finding]:
    """Report incomplete backups on hosts and, if no other location is configured, the age of the latest
    backup.
    """
    for backup in view.backups:
        if not backup.complete and not backup.writing and backup.packed is None:
            yield Finding(
                Code.BACKUP_INCOMPLETE,
                f"half-{backup.host}-{backup.stamp}",
                Severity.ADVICE,
                f"{backup.host}: backup {backup.stamp} is incomplete.",
                f"{backup.completeness.value}: {', '.join(text.clean(f.name) for f in backup.files)}",
                "Do not restore from it.",
                backup.host,
            )
    if all(seen.place.is_host for seen in view.places):
        yield from _on_hosts(view, health)


def _on_hosts(view: ClusterView, health: ClusterHealth) -> Iterator[Finding]:
    looked = [host for host in view.hosts if host.facts.value is not None]
    if not looked:
        return
    complete = [backup for backup in view.backups if backup.complete and not backup.dirty]
    if not complete:
        unseen = [host.name for host in view.hosts if host.facts.value is None]
        unreachable_note = f"Could not reach {text.listed(unseen)}." if unseen else ""
        yield Finding(
            Code.BACKUP_MISSING,
            "backup",
            Severity.WARNING,
            none_found(view),
            f"{looked_in(view)} {unreachable_note}".strip(),
            take_one(view, health),
        )
        return
    ages = [(old, b) for b in complete if (old := age_of(b.taken, view.now)) is not None]
    if not ages:
        yield Finding(
            Code.BACKUP_AGE_UNKNOWN,
            "backup",
            Severity.WARNING,
            "The last backup is dated in the future; its age is unknown.",
            f"{complete[0].stamp} on {complete[0].host}. "
            "Compare this machine's clock with the hosts' clocks.",
            take_one(view, health),
        )
        return
    old, last = min(ages, key=lambda aged: aged[0])
    late = old > view.max_backup_age
    if late:
        summary = f"The last backup is {text.age(old)} old."
    else:
        summary = f"The last backup ({text.age(old)} old) is on the cluster only."
    yield Finding(
        Code.BACKUP_OLD if late else Code.BACKUP_ON_CLUSTER,
        "backup",
        Severity.WARNING if late else Severity.ADVICE,
        summary,
        f"{last.stamp} on {last.host}. A backup on a host is lost with that host.",
        take_one(view, health) if late else WriteKey.BACKUP.to("take one and copy it off", view.read_only),
    )


def none_found(view: ClusterView) -> str:
    """Return the message that no backup was found, noting any hosts that could not be searched."""
    hidden = any(host.facts.value is not None and not host.facts.value.whole for host in view.hosts)
    if hidden:
        return "No backup found. Hosts are not searched through the API."
    return "No backup found."


def take_one(view: ClusterView, health: ClusterHealth) -> str:
    """Return the next step for a missing backup."""
    # An alarm blocks writes, but not snapshots
    possible = any(row.votes for row in health.members)
    goal = "back up now" if possible else "back up as soon as a member is healthy"
    return WriteKey.BACKUP.to(goal, view.read_only)


def cut(view: ClusterView, health: ClusterHealth) -> Iterator[Finding]:
    """Report hosts that have too many backup files to list."""
    for host in view.hosts:
        facts = host.facts.value
        if facts is not None and facts.backups_cut:
            yield Finding(
                Code.BACKUPS_TOO_MANY,
                f"backups-cut-{host.name}",
                Severity.ADVICE,
                f"{host.name}: too many backups, {text.counted(facts.backups_cut, 'file')} not shown.",
                f"Subdirectories of {text.clean(facts.backup_directory)} are left out first, "
                "then the oldest files.",
                "Copy old backups off the host and delete them there.",
                host.name,
            )


RULES: tuple[Rule, ...] = (backups, cut)
