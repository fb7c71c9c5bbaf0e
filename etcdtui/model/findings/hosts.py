"""Rules about the hosts: their connection, disks, clock and certificates."""

from collections.abc import Iterator, Sequence
from dataclasses import replace
from datetime import UTC, datetime

from etcdtui import text
from etcdtui.advice_text import Advice, punctuate
from etcdtui.guidance.next_step import NextStep, NextStepKind, make_manual_step
from etcdtui.model.cluster.access_advice import advise_on_connection, is_network_down
from etcdtui.model.cluster.access_method import AccessMethod
from etcdtui.model.cluster.alerts import Alert
from etcdtui.model.cluster.certificate_expiry import (
    SIGNER_CRITICAL_DAYS,
    advise_signer_rotation,
    find_overdue_certificates,
    is_due_for_renewal,
    predict_signer_rotation,
)
from etcdtui.model.cluster.health import (
    ClusterHealth,
    HealthLevel,
    is_host_outside_cluster,
    is_local_clock_wrong,
)
from etcdtui.model.cluster.measurements.growth_rate import GrowthRate
from etcdtui.model.cluster.platform import MAX_CLOCK_SKEW_SECONDS, DiskSpace, HostFacts
from etcdtui.model.cluster.quorum import USUAL_NODE_COUNT
from etcdtui.model.cluster.storage.disk_forecast import DiskForecast
from etcdtui.model.cluster.view import ClusterView, HostView
from etcdtui.model.diagnosis.causes import Cause, Trait, capitalize_summary, format_default_step, has_trait
from etcdtui.model.diagnosis.host_conditions import diagnose_host_conditions, format_skew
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
from etcdtui.model.problems.held_steps import make_answer_wait
from etcdtui.model.problems.ordering import find_problem
from etcdtui.model.sources.evidence_rows import EvidenceRow, make_rows
from etcdtui.model.sources.failures import ACCESS_FAULTS, Fault, SourceFailure

LASTING_TIMEOUT_SECONDS = 30.0  # two more readings have timed out by then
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
        if login := view.find_first_login(host):
            yield Finding(
                FindingCode.LOGIN_PENDING,
                f"login-{host.name}",
                Severity.ADVICE,
                login.describe(),
                make_rows("Note", "Its files and disks have not been read yet."),
                make_manual_step(FindingCode.LOGIN_PENDING.step),
                host.name,
            )
        if host.facts.problem is not None:
            yield _make_unreadable_finding(view, host, host.facts.problem)
        if host.missing_tools:
            yield Finding(
                FindingCode.HOST_LACKS_TOOLS,
                f"missing-{host.name}",
                Severity.ADVICE,
                f"{host.name}: etcd cannot be queried from this host.",
                make_rows("Error", *host.missing_tools)
                + make_rows("Note", "On a rebuilt host, this is normal until etcd is running there."),
                make_manual_step("No action needed as long as another host works."),
                host.name,
            )
        if host.facts.value is not None:
            yield from _report_host_conditions(view, health, host, host.facts.value)
            yield from _check_backup_disk(host, host.facts.value)
            yield from _check_local_clock(view, host.facts.value)


def _make_unreadable_finding(view: ClusterView, host: HostView, problem: SourceFailure) -> Finding:
    """A busy host misses a time limit now and then, so only a lasting timeout is a fault to repair."""
    finding = Finding(
        FindingCode.HOST_UNREADABLE,
        f"look-{host.name}",
        Severity.WARNING,
        f"{host.name}: files and disks cannot be read.",
        make_rows("Error", problem.message),
        make_manual_step(problem.hint),
        host.name,
    )
    seconds_failing = view.now - (host.facts.failing_since or view.now)
    if problem.fault is not Fault.SILENT or seconds_failing >= LASTING_TIMEOUT_SECONDS:
        return finding
    wait = make_answer_wait(view, NextStep(NextStepKind.WAIT, "", node=host.name))
    return replace(
        finding,
        summary=f"{host.name}: its files and disks were not read in time.",
        evidence=finding.evidence
        + make_rows("Note", "The host may only be busy. If this repeats, look for a hung disk."),
        step=wait,
    )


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
        make_rows("Error", problem.message),
        make_manual_step(problem.hint, changes_nothing=True),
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
    step = advise_on_connection(view, view.hints.choose_wording("Press Enter for details.", ""))
    return Finding(
        FindingCode.NO_HOST_REACHABLE,
        NO_NETWORK_FINDING_KEY if is_network_down(view) else NO_LOGIN_FINDING_KEY,
        Severity.WARNING,
        f"No host is reachable over SSH ({problems[0].fault}).",
        make_rows("Error", *(problem.message for problem in problems)),
        make_manual_step(step, changes_nothing=True),
    )


def _make_unreachable_finding(view: ClusterView, health: ClusterHealth, host: HostView) -> Finding:
    """Return the finding for a host that cannot be reached, or that is no longer part of the cluster."""
    problem = host.link.problem
    assert problem is not None
    evidence = make_rows("Error", problem.message)
    if host.link.failing_since is not None:
        evidence += make_rows("Ongoing for", text.format_short_duration(view.now - host.link.failing_since))
    if is_host_outside_cluster(view, health, host):
        step = "If it is in your configuration, remove it from there."
        if (
            health.quorum.voters < (view.required_voters or USUAL_NODE_COUNT)
            and health.level is not HealthLevel.HEALTHY
        ):
            step = "Keep it in your configuration until the missing members are replaced."
        return Finding(
            FindingCode.HOST_NOT_IN_CLUSTER,
            f"left-{host.name}",
            Severity.ADVICE,
            f"{host.name} is not in the cluster.",
            (EvidenceRow("Name", "No member or node has it."), *evidence),
            make_manual_step(step),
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
        f"{host.name}: not reachable {host.failed_access_phrase} ({problem.fault}).",
        evidence,
        make_manual_step(problem.hint or FindingCode.HOST_UNREACHABLE.step, changes_nothing=True),
        host.name,
        problem.host_key,
        effect_of=tuple(cause_keys),
    )


def _choose_topic(cause: Cause) -> str:
    """Return the start of the finding's key, which stays the same when the condition gets worse."""
    if has_trait(cause, Trait.CERTIFICATE):
        return "certificate"
    if cause is Cause.MANIFEST_COPY:
        return cause.value
    return "clock" if has_trait(cause, Trait.CLOCK) else "disk"


def _report_host_conditions(
    view: ClusterView, health: ClusterHealth, host: HostView, facts: HostFacts
) -> Iterator[Finding]:
    """Report the problems of a host's disk, clock and certificates, with or without a member on it."""
    row = next((row for row in health.members if row.host is host), None)
    name = row.member.name if row else host.node or host.name
    probe = view.probes.get(row.member.id) if row else None
    for condition in diagnose_host_conditions(view, name, host, probe.own_host if probe else None):
        code = FindingCode(condition.cause.info.finding_code)
        topic = _choose_topic(condition.cause)
        if code is FindingCode.DISK_LOW and facts.data_disk and not _is_nearly_full(facts.data_disk):
            code = FindingCode.DISK_FILLS
        if topic == "certificate" and find_overdue_certificates(facts, view.now)[0].not_after < view.now:
            code = FindingCode.CERTIFICATE_EXPIRED
        is_critical = code in (FindingCode.DISK_FULL, FindingCode.CERTIFICATE_EXPIRED)
        instruction = punctuate(condition.step or format_default_step(condition.cause, view.hints))
        # Without a member, nothing else in the list of next steps says which host is meant.
        step = replace(make_manual_step(instruction if row else Advice(f"{name}:", instruction)), node=name)
        if code is FindingCode.MANIFEST_COPY:
            step = replace(step, command=condition.command or "", host=host.name, problem=condition.cause)
        finding = Finding(
            code,
            f"{topic}-{host.name}",
            Severity.CRITICAL if is_critical else Severity.WARNING,
            f"{capitalize_summary(condition.summary, name)}.",
            condition.reasons,
            step,
            host.name,
            cause=condition.cause,
        )
        if row and (
            problem := find_problem(view, row.member.id, condition.cause) or find_problem(view, row.member.id)
        ):
            finding = replace(
                finding,
                step=problem.step,
                member_id=row.member.id,
            )
            if code is FindingCode.CERTIFICATE_EXPIRED and not is_only_missing_leader(health, row):
                finding = replace(finding, effect_of=(make_failed_member_key(row.member),))
        yield finding


def _is_nearly_full(disk: DiskSpace) -> bool:
    return DiskForecast(disk, GrowthRate()).is_nearly_full


def _check_backup_disk(host: HostView, facts: HostFacts) -> Iterator[Finding]:
    disk = facts.backup_disk
    if disk and _is_nearly_full(disk) and not (facts.data_disk and facts.data_disk.path == disk.path):
        yield Finding(
            FindingCode.DISK_LOW,
            f"backup-disk-{host.name}",
            Severity.WARNING,
            f"{host.name}: the backup disk has {text.format_size(disk.free)} of "
            f"{text.format_size(disk.total)} free.",
            make_rows("Path", disk.path),
            make_manual_step("Free up space there: backups and defragmentation need it."),
            host.name,
        )


def _check_local_clock(view: ClusterView, facts: HostFacts) -> Iterator[Finding]:
    offset = facts.clock_offset or 0.0
    is_host_off = facts.time_source is not None and facts.time_source.reports_skew
    if abs(offset) > MAX_CLOCK_SKEW_SECONDS and not is_host_off and is_local_clock_wrong(view, facts):
        step, doubt = "Set this machine's clock.", ""
        if not facts.has_host_access:
            step, doubt = "", "Their time servers were not read, so it may be the hosts that are wrong."
        yield Finding(  # identical for all hosts, so only one is kept
            FindingCode.LOCAL_CLOCK_OFF,
            "clock-here",
            Severity.WARNING,
            f"This machine's clock is {format_skew(-offset, facts.clock_error)}.",
            make_rows("Hosts", "All agree on a different time.", doubt)
            + make_rows("Risk", "Backup and certificate ages depend on this clock."),
            make_manual_step(step),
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
        severity = Severity.CRITICAL if critical else Severity.WARNING
        advice = advise_signer_rotation(view.last_platform)
        if rotates_at := predict_signer_rotation(view.last_platform, expires_at, view.now):
            severity, day = Severity.ADVICE, datetime.fromtimestamp(rotates_at, UTC)
            advice = f"The operator will rotate it by {day:%Y-%m-%d}. Nothing is needed until then."
        yield Finding(
            FindingCode.SIGNER_EXPIRES,
            f"signer-{name}",
            severity,
            f"The CA {name} {when}.",
            make_rows("Risk", f"From {datetime.fromtimestamp(expires_at, UTC):%Y-%m-%d} on, {impact}.")
            + make_rows("Note", "No certificate is valid for longer than its CA."),
            make_manual_step(advice),
            alert=Alert.SIGNER_CRITICAL if critical else Alert.SIGNER_WARNING,
        )


RULES: tuple[Rule, ...] = (check_hosts, check_signers)
