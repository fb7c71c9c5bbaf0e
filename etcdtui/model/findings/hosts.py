"""Rules about the hosts: their connection, disks, clock and certificates."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from datetime import UTC, datetime

from etcdtui import text
from etcdtui.model.cluster.certificate_expiry import (
    SIGNER_CRITICAL,
    advise_rotation,
    find_overdue,
    is_due,
    secret_of,
)
from etcdtui.model.cluster.disk_room import DiskRoom, room_of
from etcdtui.model.cluster.health import ClusterHealth, not_in_cluster
from etcdtui.model.cluster.measurements.growth_rate import GrowthRate
from etcdtui.model.cluster.platform import CLOCK_LIMIT, Certificate, HostFacts
from etcdtui.model.cluster.reach import Reach
from etcdtui.model.cluster.view import ClusterView, HostView
from etcdtui.model.findings.alerts import Alert
from etcdtui.model.findings.codes import Code
from etcdtui.model.findings.finding import (
    NO_HOST,
    NO_NETWORK,
    Finding,
    Rule,
    Severity,
    member_key,
    only_leaderless,
)
from etcdtui.model.findings.members import HOST_DOWN
from etcdtui.model.hints import advise_diagnosis, pick
from etcdtui.model.members import Member
from etcdtui.model.problems import ACCESS, Fault
from etcdtui.model.write_keys import advise_repair

EXACTLY = 600.0
KEY_FAULTS = frozenset({Fault.HOST_KEY, Fault.OTHER_HOST})  # each host key needs its own decision


def hosts(view: ClusterView, health: ClusterHealth) -> Iterator[Finding]:
    """Check each host, starting with its connection and then the facts read from it."""
    barred = [host for host in view.hosts if _barred(host)]
    if barred:
        yield _without_exec(barred)
    elif (none_reached := _none_reached(view)) is not None:
        yield none_reached
        return
    for host in view.hosts:
        if host.link.problem is not None:
            if host not in barred:
                yield _unreachable(view, health, host)
            continue
        if host.facts.problem is not None:
            yield Finding(
                Code.HOST_UNREADABLE,
                f"look-{host.name}",
                Severity.WARNING,
                f"{host.name}: files and disks cannot be read.",
                host.facts.problem.message,
                host.facts.problem.hint,
                host.name,
            )
        if host.missing:
            yield Finding(
                Code.HOST_LACKS_TOOLS,
                f"missing-{host.name}",
                Severity.ADVICE,
                f"{host.name}: etcd cannot be queried from this host.",
                f"{'; '.join(text.clean(words) for words in host.missing)}. "
                "On a rebuilt host, this is normal until etcd is running there.",
                "No action needed as long as another host works.",
                host.name,
            )
        if host.facts.value is not None:
            rows = [row for row in health.members if row.host is not None and row.host.name == host.name]
            here = [row.member for row in rows]
            yield from _disks(view, host, host.facts.value, here)
            yield from _clock(view, host, host.facts.value, here)
            failed = tuple(member_key(row.member) for row in rows if not only_leaderless(health, row))
            yield from _certificates(view, host, host.facts.value, here, failed)


def _barred(host: HostView) -> bool:
    """Return whether the host is accessed only through the API, where this login may not run commands."""
    problem = host.link.problem
    return problem is not None and problem.fault in ACCESS and host.reach is not Reach.SSH


def _without_exec(hosts: Sequence[HostView]) -> Finding:
    """Return a single finding for all these hosts, because the login is the cause."""
    problem = hosts[0].link.problem
    assert problem is not None
    return Finding(
        Code.EXEC_FORBIDDEN,
        "exec",
        Severity.WARNING,
        "Cannot query etcd: this login may not run commands in its pods.",
        problem.message,
        problem.hint,
        effect_of=("api",),
    )


def _none_reached(view: ClusterView) -> Finding | None:
    """Return a single finding if all hosts fail in the same way, as the cause then lies elsewhere."""
    problems = [host.link.problem for host in view.hosts if host.link.problem is not None]
    faults = {problem.fault for problem in problems}
    if len(problems) < max(2, len(view.hosts)) or len(faults) > 1 or faults & KEY_FAULTS:
        return None
    if any(host.reach is not Reach.SSH for host in view.hosts):
        return None  # the finding about the API covers them
    off = bool(faults & {Fault.SILENT, Fault.UNREACHABLE})
    if off:
        step = "Check this machine's network and VPN."
    else:
        step = problems[0].hint or pick("Press Enter for details.", "")
    return Finding(
        Code.NO_HOST_REACHABLE,
        NO_NETWORK if off else NO_HOST,
        Severity.WARNING,
        f"No host is reachable over SSH ({problems[0].fault}).",
        " ".join(text.clean(problem.message) for problem in problems),
        step,
    )


def _unreachable(view: ClusterView, health: ClusterHealth, host: HostView) -> Finding:
    problem = host.link.problem
    assert problem is not None
    since = ""
    if host.link.since is not None:
        since = f" Unreachable for {text.age(view.now - host.link.since)}."
    if not_in_cluster(view, health, host):
        return Finding(
            Code.HOST_NOT_IN_CLUSTER,
            f"left-{host.name}",
            Severity.ADVICE,
            f"{host.name} is not in the cluster.",
            f"No member or node has this name. {problem.message}{since}",
            "If it is in your configuration, remove it from there.",
            host.name,
        )
    here = [row.member for row in health.members if row.host is not None and row.host.name == host.name]
    causes = tuple(map(member_key, here)) or ("voters",)
    # While the API is down, that is the cause.
    by_api = () if host.reach is Reach.SSH else ("api",)
    return Finding(
        Code.HOST_UNREACHABLE,
        f"host-{host.name}",
        Severity.CRITICAL if problem.fault in KEY_FAULTS else Severity.WARNING,
        f"{host.name}: not reachable {host.reach.by} ({problem.fault}).",
        problem.message + since,
        problem.hint or pick("Press Enter for details.", ""),
        host.name,
        problem.host_key,
        effect_of=(*by_api, *(causes if problem.fault in HOST_DOWN else ())),
    )


def _repair(view: ClusterView, members: Sequence[Member], goal: str, otherwise: str) -> str:
    """Return the repair hint for the member on this host, or ``fallback`` if there is no member on it."""
    return advise_repair(goal, view.read_only, members[0].label) if members else otherwise


def _disks(
    view: ClusterView, host: HostView, facts: HostFacts, members: Sequence[Member]
) -> Iterator[Finding]:
    of_data = facts.data_disk.path if facts.data_disk else ""
    for disk in {d.path: d for d in (facts.backup_disk, facts.data_disk) if d}.values():
        path = text.clean(disk.path, 60)
        data = disk.path == of_data
        room = room_of(view, host) if data else DiskRoom(disk, GrowthRate())
        key = f"disk-{host.name}-{disk.path}"
        member_id = members[0].id if data and members else None
        frees = "Free up space there: backups and defragmentation need it."
        step = _repair(view, members, "free space. Do not delete etcd's own files", frees) if data else frees
        stops = " etcd stops when it cannot write its log." if data else ""
        if data and disk.full:
            inodes = ", no inodes left" if disk.inodes_free == 0 else ""
            yield Finding(
                Code.DISK_FULL,
                key,
                Severity.CRITICAL,
                f"{host.name}: the etcd disk is full ({text.size(disk.free)} free{inodes}).",
                f"{path}, {text.size(disk.total)}.{stops}",
                step,
                host.name,
                member_id=member_id,
            )
        elif room is not None and room.tight:
            holds = "the etcd" if data else "the backup"
            yield Finding(
                Code.DISK_LOW,
                key,
                Severity.WARNING,
                f"{host.name}: {holds} disk has {text.size(disk.free)} of {text.size(disk.total)} free.",
                f"{path}.{stops}",
                step,
                host.name,
                member_id=member_id,
            )
        elif room is not None and room.full_in is not None:
            rate, seen = text.size(int(room.growth.rate * 3600)), text.age(room.growth.seconds)
            yield Finding(
                Code.DISK_FILLS,
                key,
                Severity.WARNING,
                f"{host.name}: the etcd disk will be full in {text.age(room.full_in)}.",
                f"{path} has grown by {rate} per hour over the last {seen}; "
                f"{text.size(disk.free)} is free.{stops}",
                step,
                host.name,
                member_id=member_id,
            )


def _clock(
    view: ClusterView, host: HostView, facts: HostFacts, members: Sequence[Member]
) -> Iterator[Finding]:
    off, source = facts.clock_offset, facts.time_source
    by_hand = ""
    if source and source.without_chrony:
        by_hand = "Check PTP on the host: chrony does not set this clock."
    if off is not None and abs(off) > CLOCK_LIMIT:
        told = f"{abs(off):.0f} s" if abs(off) < EXACTLY else text.age(abs(off))
        told = f"about {told}" if facts.clock_error else told
        if ours_is_off(view, facts):
            yield Finding(  # identical for all hosts, so only one is kept
                Code.LOCAL_CLOCK_OFF,
                "clock-here",
                Severity.WARNING,
                f"This machine's clock is {told} {'behind' if off > 0 else 'ahead'}.",
                "All hosts agree on a different time. Backup and certificate ages depend on this clock.",
                "Set this machine's clock.",
            )
            return
        yield Finding(
            Code.CLOCK_OFF,
            f"clock-{host.name}",
            Severity.WARNING,
            f"{host.name}: clock is {told} {'ahead' if off > 0 else 'behind'}.",
            "Compared with this machine. Certificates and leases depend on the time.",
            by_hand
            or _repair(view, members, "sync it with its time server", "Check chronyc tracking on the host."),
            host.name,
            member_id=members[0].id if members else None,
        )
    elif source is not None and source.lost:
        if source.server:
            has = f"has had no time server for {text.age(source.silent)}"
        else:
            has = "has no time server"
        yield Finding(
            Code.NO_TIME_SERVER,
            f"clock-{host.name}",
            Severity.WARNING,
            f"{host.name}: clock {has}.",
            "It drifts by about a second every day or two, and etcd warns from one second on.",
            by_hand
            or _repair(view, members, "start or check chrony", "Check chronyc sources -v on the host."),
            host.name,
            member_id=members[0].id if members else None,
        )


def ours_is_off(view: ClusterView, facts: HostFacts) -> bool:
    """Return whether all hosts agree with this host's clock, so that it is the local clock that is wrong."""
    known = [h.facts.value for h in view.hosts if h.facts.value and h.facts.value.clock_offset is not None]
    return len(known) > 1 and all(
        one.shows_time(facts.clock_offset or 0.0, facts.clock_error) for one in known
    )


def _certificates(
    view: ClusterView, host: HostView, facts: HostFacts, members: Sequence[Member], failed: tuple[str, ...]
) -> Iterator[Finding]:
    """Report expired certificates in one finding, and those that expire soon in another.

    They are grouped because they are issued together. ``failed_member_keys`` are the keys of the findings
    that an expired certificate would explain.
    """
    ends = find_overdue(facts, view.now)
    expired = [one for one in ends if one.not_after < view.now]
    if expired:
        yield _expiry(view, host, expired, members, failed)
    if soon := ends[len(expired) :]:
        yield _expiry(view, host, soon, members, ())


def _expiry(
    view: ClusterView,
    host: HostView,
    ends: Sequence[Certificate],
    members: Sequence[Member],
    failed: tuple[str, ...],
) -> Finding:
    """Return one finding for ``certificates``, which are sorted by expiry and are either all expired or all
    valid.
    """
    left = ends[0].not_after - view.now
    expired = ends[0].not_after < view.now
    names = [text.clean(one.path.rsplit("/", 1)[-1]) for one in ends]
    when = f"{text.age(-left)} ago" if expired else f"in {text.age(left)}"
    if len(ends) == 1:
        sentence, them = f"{names[0]} {'expired' if expired else 'expires'} {when}.", "it"
    else:
        sentence = f"{len(ends)} certificates {'expired' if expired else 'expire'}, the first {when}."
        them = "them"
    dates = [f"{datetime.fromtimestamp(one.not_after, UTC):%Y-%m-%d %H:%M} UTC" for one in ends]
    each = ", ".join(f"{name} {date}" for name, date in zip(names, dates, strict=True))
    own = [member for member in members if any(secret_of(one, member.name) for one in ends)]
    diagnose = advise_diagnosis(members[0].label) if members else ""
    check = "Check the operator: oc describe clusteroperator etcd"
    return Finding(
        Code.CERTIFICATE_EXPIRED if expired else Code.CERTIFICATE_EXPIRES,
        f"certificate-{host.name}-{names[0]}",
        Severity.CRITICAL if expired else Severity.WARNING,
        f"{host.name}: {sentence}",
        f"{each}. The etcd operator should renew {them} 7 months before expiry, so renewal is stuck.",
        (diagnose if expired else "") or _repair(view, own, f"renew {them}", check),
        host.name,
        member_id=members[0].id if members and (expired or own) else None,
        effect_of=failed,
    )


def signers(view: ClusterView, health: ClusterHealth) -> Iterator[Finding]:
    """Report each expiring signer once, however many hosts have it."""
    seen = (one for host in view.hosts if host.facts.value for one in host.facts.value.certificates)
    due = sorted(
        (one for one in seen if one.bundle and is_due(one, view.now)), key=lambda one: -one.not_after
    )
    for name, end in {one.signer: one.not_after for one in due}.items():
        left = end - view.now
        when = f"expires in {text.age(left)}" if left > 0 else f"expired {text.age(-left)} ago"
        if name == "etcd-signer":
            stops = "members and API servers reject each other"
        else:
            stops = "etcd's metrics are unavailable"
        critical = left < SIGNER_CRITICAL * 86400
        yield Finding(
            Code.SIGNER_EXPIRES,
            f"signer-{name}",
            Severity.CRITICAL if critical else Severity.WARNING,
            f"The CA {name} {when}.",
            f"From {datetime.fromtimestamp(end, UTC):%Y-%m-%d} on, {stops}. "
            "No certificate is valid for longer than its CA.",
            advise_rotation(view.api.value),
            alert=Alert.SIGNER_CRITICAL if critical else Alert.SIGNER_WARNING,
        )


RULES: tuple[Rule, ...] = (hosts, signers)
