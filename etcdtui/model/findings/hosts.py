"""Rules about the hosts: their connection, disks, clock and certificates."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from datetime import UTC, datetime

from etcdtui import text
from etcdtui.guidance.next_step import NextStep, NextStepKind
from etcdtui.model.cluster.access_method import AccessMethod
from etcdtui.model.cluster.certificate_expiry import (
    SIGNER_CRITICAL_DAYS,
    advise_signer_rotation,
    find_overdue_certificates,
    get_secret_name,
    is_due_for_renewal,
)
from etcdtui.model.cluster.disk_forecast import DiskForecast, forecast_disk_space
from etcdtui.model.cluster.health import ClusterHealth, is_host_outside_cluster
from etcdtui.model.cluster.measurements.growth_rate import GrowthRate
from etcdtui.model.cluster.platform import MAX_CLOCK_SKEW_SECONDS, Certificate, HostFacts
from etcdtui.model.cluster.view import ClusterView, HostView
from etcdtui.model.findings.alerts import Alert
from etcdtui.model.findings.codes import FindingCode
from etcdtui.model.findings.finding import (
    NO_LOGIN_FINDING_KEY,
    NO_NETWORK_FINDING_KEY,
    Finding,
    Rule,
    Severity,
    is_only_missing_leader,
    make_failed_member_key,
)
from etcdtui.model.findings.members import HOST_DOWN_FAULTS
from etcdtui.model.membership.members import Member
from etcdtui.model.sources.problems import ACCESS_FAULTS, Fault

MAX_SKEW_SHOWN_IN_SECONDS = 600.0
HOST_KEY_FAULTS = frozenset({Fault.HOST_KEY, Fault.HOST_KEY_CHANGED})  # each host key needs its own decision


def check_hosts(view: ClusterView, health: ClusterHealth) -> Iterator[Finding]:
    """Check each host, starting with its connection and then the facts read from it."""
    forbidden_hosts = [host for host in view.hosts if _is_exec_forbidden(host)]
    if forbidden_hosts:
        yield _make_exec_forbidden_finding(forbidden_hosts)
    elif (none_reachable := _check_no_host_reachable(view)) is not None:
        yield none_reachable
        return
    for host in view.hosts:
        if host.link.problem is not None:
            if host not in forbidden_hosts:
                yield _make_unreachable_finding(view, health, host)
            continue
        if host.facts.problem is not None:
            yield Finding(
                FindingCode.HOST_UNREADABLE,
                f"look-{host.name}",
                Severity.WARNING,
                f"{host.name}: files and disks cannot be read.",
                host.facts.problem.message,
                host.facts.problem.hint,
                host.name,
            )
        if host.missing_tools:
            yield Finding(
                FindingCode.HOST_LACKS_TOOLS,
                f"missing-{host.name}",
                Severity.ADVICE,
                f"{host.name}: etcd cannot be queried from this host.",
                f"{'; '.join(text.sanitize(message) for message in host.missing_tools)}. "
                "On a rebuilt host, this is normal until etcd is running there.",
                "No action needed as long as another host works.",
                host.name,
            )
        if host.facts.value is not None:
            rows = [row for row in health.members if row.host is not None and row.host.name == host.name]
            host_members = [row.member for row in rows]
            yield from _check_disks(view, host, host.facts.value, host_members)
            yield from _check_clock(view, host, host.facts.value, host_members)
            failed_member_keys = tuple(
                make_failed_member_key(row.member) for row in rows if not is_only_missing_leader(health, row)
            )
            yield from _check_certificates(view, host, host.facts.value, host_members, failed_member_keys)


def _is_exec_forbidden(host: HostView) -> bool:
    """Return whether the host is accessed only through the API, where this login may not run commands."""
    problem = host.link.problem
    return (
        problem is not None and problem.fault in ACCESS_FAULTS and host.access_method is not AccessMethod.SSH
    )


def _make_exec_forbidden_finding(hosts: Sequence[HostView]) -> Finding:
    """Return a single finding for all these hosts, because the login is the cause."""
    problem = hosts[0].link.problem
    assert problem is not None
    return Finding(
        FindingCode.EXEC_FORBIDDEN,
        "exec",
        Severity.WARNING,
        "Cannot query etcd: this login may not run commands in its pods.",
        problem.message,
        problem.hint,
        effect_of=("api",),
    )


def _check_no_host_reachable(view: ClusterView) -> Finding | None:
    """Return a single finding if all hosts fail in the same way, as the cause then lies elsewhere."""
    problems = [host.link.problem for host in view.hosts if host.link.problem is not None]
    faults = {problem.fault for problem in problems}
    all_hosts_fail = len(problems) >= 2 and len(problems) == len(view.hosts)
    if not all_hosts_fail or len(faults) > 1 or faults & HOST_KEY_FAULTS:
        return None
    if any(host.access_method is not AccessMethod.SSH for host in view.hosts):
        return None  # the finding about the API covers them
    is_network_down = bool(faults & {Fault.SILENT, Fault.UNREACHABLE})
    if is_network_down:
        step = "Check this machine's network and VPN."
    else:
        step = problems[0].hint or view.hints.choose_wording("Press Enter for details.", "")
    return Finding(
        FindingCode.NO_HOST_REACHABLE,
        NO_NETWORK_FINDING_KEY if is_network_down else NO_LOGIN_FINDING_KEY,
        Severity.WARNING,
        f"No host is reachable over SSH ({problems[0].fault}).",
        " ".join(text.sanitize(problem.message) for problem in problems),
        step,
    )


def _make_unreachable_finding(view: ClusterView, health: ClusterHealth, host: HostView) -> Finding:
    """Return the finding for a host that cannot be reached, or that is no longer part of the cluster."""
    problem = host.link.problem
    assert problem is not None
    duration_note = ""
    if host.link.failing_since is not None:
        duration_note = f" Unreachable for {text.format_duration(view.now - host.link.failing_since)}."
    if is_host_outside_cluster(view, health, host):
        return Finding(
            FindingCode.HOST_NOT_IN_CLUSTER,
            f"left-{host.name}",
            Severity.ADVICE,
            f"{host.name} is not in the cluster.",
            f"No member or node has this name. {problem.message}{duration_note}",
            "If it is in your configuration, remove it from there.",
            host.name,
        )
    host_members = [
        row.member for row in health.members if row.host is not None and row.host.name == host.name
    ]
    cause_keys = []
    if host.access_method is not AccessMethod.SSH:
        cause_keys.append("api")  # while the API is down, that is the cause
    if problem.fault in HOST_DOWN_FAULTS:
        # A host that is down belongs to the finding about its failed member, or about the missing member.
        cause_keys += [make_failed_member_key(member) for member in host_members] or ["voters"]
    return Finding(
        FindingCode.HOST_UNREACHABLE,
        f"host-{host.name}",
        Severity.CRITICAL if problem.fault in HOST_KEY_FAULTS else Severity.WARNING,
        f"{host.name}: not reachable {host.access_method.via_phrase} ({problem.fault}).",
        problem.message + duration_note,
        problem.hint or view.hints.choose_wording("Press Enter for details.", ""),
        host.name,
        problem.host_key,
        effect_of=tuple(cause_keys),
    )


def _advise_host_repair(view: ClusterView, members: Sequence[Member], goal: str, fallback: str) -> str:
    """Return the repair hint for the member on this host, or ``fallback`` if there is no member on it."""
    return view.hints.advise_repair(goal, view.read_only, members[0].label) if members else fallback


def _make_repair_action(members: Sequence[Member], step: str) -> NextStep | None:
    """Return ``step`` as a repair of the member on this host, or None if there is no member on it."""
    return NextStep(NextStepKind.REPAIR, step, members[0].id) if members else None


def _check_disks(
    view: ClusterView, host: HostView, facts: HostFacts, members: Sequence[Member]
) -> Iterator[Finding]:
    """Report a data disk that is full, nearly full or filling up, and a backup disk that is nearly full."""
    data_path = facts.data_disk.path if facts.data_disk else ""
    # If both have the same path, it is checked only once, as the data disk.
    disks_by_path = {disk.path: disk for disk in (facts.backup_disk, facts.data_disk) if disk}
    for disk in disks_by_path.values():
        path = text.sanitize(disk.path, 60)
        is_data_disk = disk.path == data_path
        forecast = forecast_disk_space(view, host) if is_data_disk else DiskForecast(disk, GrowthRate())
        key = f"disk-{host.name}-{disk.path}"
        member_id = members[0].id if is_data_disk and members else None
        step = "Free up space there: backups and defragmentation need it."
        if is_data_disk and members:
            repair = view.hints.advise_repair("free space", view.read_only, members[0].label)
            warning = "Do not delete etcd's own files."
            step = view.hints.choose_wording(f"{repair} {warning}", f"{warning} {repair}")
        action = _make_repair_action(members, step) if is_data_disk else None
        impact = " etcd stops when it cannot write its log." if is_data_disk else ""
        if is_data_disk and disk.is_full:
            inode_note = ", no inodes left" if disk.inodes_free == 0 else ""
            yield Finding(
                FindingCode.DISK_FULL,
                key,
                Severity.CRITICAL,
                f"{host.name}: the etcd disk is full ({text.format_size(disk.free)} free{inode_note}).",
                f"{path}, {text.format_size(disk.total)}.{impact}",
                step,
                host.name,
                member_id=member_id,
                action=action,
            )
        elif forecast is not None and forecast.is_nearly_full:
            disk_name = "the etcd" if is_data_disk else "the backup"
            yield Finding(
                FindingCode.DISK_LOW,
                key,
                Severity.WARNING,
                f"{host.name}: {disk_name} disk has {text.format_size(disk.free)} of "
                f"{text.format_size(disk.total)} free.",
                f"{path}.{impact}",
                step,
                host.name,
                member_id=member_id,
                action=action,
            )
        elif forecast is not None and forecast.seconds_until_full is not None:
            hourly_growth = text.format_size(int(forecast.growth.rate * 3600))
            period = text.format_duration(forecast.growth.seconds)
            yield Finding(
                FindingCode.DISK_FILLS,
                key,
                Severity.WARNING,
                f"{host.name}: the etcd disk will be full in "
                f"{text.format_duration(forecast.seconds_until_full)}.",
                f"{path} has grown by {hourly_growth} per hour over the last {period}; "
                f"{text.format_size(disk.free)} is free.{impact}",
                step,
                host.name,
                member_id=member_id,
                action=action,
            )


def _check_clock(
    view: ClusterView, host: HostView, facts: HostFacts, members: Sequence[Member]
) -> Iterator[Finding]:
    """Report a wrong clock on the host or on this machine, or a host that has no time server."""
    offset = facts.clock_offset  # positive if the host is ahead of this machine
    source = facts.time_source
    ptp_step = ""
    if source and source.must_not_run_chrony:
        ptp_step = "Check PTP on the host: chrony does not set this clock."
    if offset is not None and abs(offset) > MAX_CLOCK_SKEW_SECONDS:
        skew = (
            f"{abs(offset):.0f} s"
            if abs(offset) < MAX_SKEW_SHOWN_IN_SECONDS
            else text.format_duration(abs(offset))
        )
        skew = f"about {skew}" if facts.clock_error else skew
        if is_local_clock_wrong(view, facts):
            yield Finding(  # identical for all hosts, so only one is kept
                FindingCode.LOCAL_CLOCK_OFF,
                "clock-here",
                Severity.WARNING,
                f"This machine's clock is {skew} {'behind' if offset > 0 else 'ahead'}.",
                "All hosts agree on a different time. Backup and certificate ages depend on this clock.",
                "Set this machine's clock.",
            )
            return
        sync_step = _advise_host_repair(
            view, members, "sync it with its time server", "Check chronyc tracking on the host."
        )
        yield Finding(
            FindingCode.CLOCK_OFF,
            f"clock-{host.name}",
            Severity.WARNING,
            f"{host.name}: clock is {skew} {'ahead' if offset > 0 else 'behind'}.",
            "Compared with this machine. Certificates and leases depend on the time.",
            ptp_step or sync_step,
            host.name,
            action=None if ptp_step else _make_repair_action(members, sync_step),
            member_id=members[0].id if members else None,
        )
    elif source is not None and source.is_unsynchronized:
        if source.server:
            predicate = f"has had no time server for {text.format_duration(source.seconds_since_sync)}"
        else:
            predicate = "has no time server"
        chrony_step = _advise_host_repair(
            view, members, "start or check chrony", "Check chronyc sources -v on the host."
        )
        yield Finding(
            FindingCode.NO_TIME_SERVER,
            f"clock-{host.name}",
            Severity.WARNING,
            f"{host.name}: clock {predicate}.",
            "It drifts by about a second every day or two, and etcd warns from one second on.",
            ptp_step or chrony_step,
            host.name,
            action=None if ptp_step else _make_repair_action(members, chrony_step),
            member_id=members[0].id if members else None,
        )


def is_local_clock_wrong(view: ClusterView, facts: HostFacts) -> bool:
    """Return whether all hosts agree with this host's clock, so that it is the local clock that is wrong."""
    with_clock = [
        host.facts.value
        for host in view.hosts
        if host.facts.value and host.facts.value.clock_offset is not None
    ]
    return len(with_clock) > 1 and all(
        host_facts.clock_agrees_with(facts.clock_offset or 0.0, facts.clock_error)
        for host_facts in with_clock
    )


def _check_certificates(
    view: ClusterView,
    host: HostView,
    facts: HostFacts,
    members: Sequence[Member],
    failed_member_keys: tuple[str, ...],
) -> Iterator[Finding]:
    """Report expired certificates in one finding, and those that expire soon in another.

    They are grouped because they are issued together. ``failed_member_keys`` are the keys of the findings
    that an expired certificate would explain.
    """
    overdue = find_overdue_certificates(facts, view.now)
    expired = [certificate for certificate in overdue if certificate.not_after < view.now]
    if expired:
        yield _make_expiry_finding(view, host, expired, members, failed_member_keys)
    expiring_soon = [certificate for certificate in overdue if certificate.not_after >= view.now]
    if expiring_soon:
        yield _make_expiry_finding(view, host, expiring_soon, members, ())


def _make_expiry_finding(
    view: ClusterView,
    host: HostView,
    certificates: Sequence[Certificate],
    members: Sequence[Member],
    failed_member_keys: tuple[str, ...],
) -> Finding:
    """Return one finding for ``certificates``, which are sorted by expiry and are either all expired or all
    valid.
    """
    seconds_left = certificates[0].not_after - view.now
    expired = certificates[0].not_after < view.now
    names = [text.sanitize(certificate.path.rsplit("/", 1)[-1]) for certificate in certificates]
    when = (
        f"{text.format_duration(-seconds_left)} ago"
        if expired
        else f"in {text.format_duration(seconds_left)}"
    )
    if len(certificates) == 1:
        summary = f"{names[0]} {'expired' if expired else 'expires'} {when}."
        pronoun = "it"
    else:
        summary = f"{len(certificates)} certificates {'expired' if expired else 'expire'}, the first {when}."
        pronoun = "them"
    dates = [
        f"{datetime.fromtimestamp(certificate.not_after, UTC):%Y-%m-%d %H:%M} UTC"
        for certificate in certificates
    ]
    expiry_list = ", ".join(f"{name} {date}" for name, date in zip(names, dates, strict=True))
    affected_members = [
        member
        for member in members
        if any(get_secret_name(certificate, member.name) for certificate in certificates)
    ]
    if expired and members:
        step = view.hints.advise_diagnosis(members[0].label)
    else:
        operator_step = "Check the operator: oc describe clusteroperator etcd"
        step = _advise_host_repair(view, affected_members, f"renew {pronoun}", operator_step)
    return Finding(
        FindingCode.CERTIFICATE_EXPIRED if expired else FindingCode.CERTIFICATE_EXPIRES,
        f"certificate-{host.name}-{names[0]}",
        Severity.CRITICAL if expired else Severity.WARNING,
        f"{host.name}: {summary}",
        f"{expiry_list}. The etcd operator should renew {pronoun} 7 months before expiry, "
        "so renewal is stuck.",
        step,
        host.name,
        member_id=members[0].id if members and (expired or affected_members) else None,
        effect_of=failed_member_keys,
        action=None if expired else _make_repair_action(affected_members, step),
    )


def check_signers(view: ClusterView, health: ClusterHealth) -> Iterator[Finding]:
    """Report each expiring signer once, however many hosts have it."""
    certificates = (
        certificate
        for host in view.hosts
        if host.facts.value
        for certificate in host.facts.value.certificates
    )
    due = sorted(
        (
            certificate
            for certificate in certificates
            if certificate.is_ca_bundle and is_due_for_renewal(certificate, view.now)
        ),
        key=lambda certificate: -certificate.not_after,
    )
    # The latest expiry comes first, so each signer ends up with the earliest expiry that any host has.
    expiry_by_signer = {certificate.signer_secret: certificate.not_after for certificate in due}
    for name, expires_at in expiry_by_signer.items():
        seconds_left = expires_at - view.now
        when = (
            f"expires in {text.format_duration(seconds_left)}"
            if seconds_left > 0
            else f"expired {text.format_duration(-seconds_left)} ago"
        )
        if name == "etcd-signer":
            impact = "members and API servers reject each other"
        else:
            impact = "etcd's metrics are unavailable"
        critical = seconds_left < SIGNER_CRITICAL_DAYS * 86400
        yield Finding(
            FindingCode.SIGNER_EXPIRES,
            f"signer-{name}",
            Severity.CRITICAL if critical else Severity.WARNING,
            f"The CA {name} {when}.",
            f"From {datetime.fromtimestamp(expires_at, UTC):%Y-%m-%d} on, {impact}. "
            "No certificate is valid for longer than its CA.",
            advise_signer_rotation(view.api.value),
            alert=Alert.SIGNER_CRITICAL if critical else Alert.SIGNER_WARNING,
        )


RULES: tuple[Rule, ...] = (check_hosts, check_signers)
