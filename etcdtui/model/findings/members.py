"""Rules about the members: failures, alarms, learners, versions and identity."""

from __future__ import annotations

from collections.abc import Iterator

from etcdtui import text
from etcdtui.model.advice.next_step import advise_member
from etcdtui.model.cluster.etcd_versions import landmines
from etcdtui.model.cluster.health import ClusterHealth, Level, MemberHealth, MemberState
from etcdtui.model.cluster.member_state import DENYING
from etcdtui.model.cluster.reach import Reach
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.diagnosis.report import Cause, get_diagnosis
from etcdtui.model.findings.alerts import Alert
from etcdtui.model.findings.codes import Code
from etcdtui.model.findings.finding import Finding, Rule, Severity, member_key, only_leaderless
from etcdtui.model.hints import ReadKey, advise_diagnosis, name_page, pick
from etcdtui.model.problems import Fault
from etcdtui.model.write_keys import advise_repair
from etcdtui.way_on import WayKind, WayOn

HOST_DOWN = frozenset({Fault.SILENT, Fault.UNREACHABLE, Fault.REFUSED, Fault.KUBELET, Fault.NO_POD})


def failed(view: ClusterView, health: ClusterHealth) -> Iterator[Finding]:
    """Report each failed member. Enter on the finding opens its diagnosis."""
    for row in health.members:
        if row.well or row.state in {MemberState.LEARNER, MemberState.ALARM}:
            continue
        if row.state is MemberState.UNKNOWN and (not row.problem or row.problem.fault is Fault.NOT_ASKED):
            continue  # a finding about its host explains this
        seen = get_diagnosis(view, row.member.id)
        way = advise_member(view, health, row)
        sentence = f"{row.member.label}: {_describe_symptom(row)}"
        lasted = row.lasted(view.now)
        evidence = [row.problem.message if row.problem else "", f"Ongoing for {lasted}." if lasted else ""]
        # If it never started, the symptom says it all.
        if seen is not None and row.member.started:
            sentence = f"{seen.trouble}."
            evidence += [f"Evidence: {why.rstrip('.')}." for why in seen.because[:1]]
        mild = row.state is MemberState.UNSTARTED or (seen is not None and seen.cause is Cause.DEFRAGMENTING)
        yield Finding(
            Code.MEMBER_FAILED,
            member_key(row.member),
            Severity.WARNING if mild else Severity.CRITICAL,
            sentence,
            " ".join(filter(None, evidence)),
            _word_step(health, row, way),
            row.member.label,
            member_id=row.member.id,
            effect_of=("quorum",) if only_leaderless(health, row) else (),
            cause=seen.cause if seen else None,
            way=way,
            alert=Alert.NO_LEADER if row.state in DENYING else Alert.MEMBERS_DOWN,
        )


def _word_step(health: ClusterHealth, row: MemberHealth, way: WayOn) -> str:
    if way.kind is WayKind.DIAGNOSE and row.member.learner and not row.member.started:
        diagnose = pick("Press Enter to diagnose it.", advise_diagnosis(row.member.label))
        return f"Start it, or remove it if no node is joining. {diagnose}"
    if health.level is Level.NO_QUORUM and way.member_id != row.member.id:
        return ""  # the quorum finding already gives the next step
    at_limit = health.level is Level.DEGRADED and not health.quorum.tolerance and health.quorum.voters > 1
    if not at_limit:
        return way.sentence
    step = f"Do not reboot other nodes. {way.sentence}"
    if way.kind is WayKind.DIAGNOSE:
        return pick(f"{way.sentence} Do not reboot other nodes.", step)
    return step


def _describe_symptom(row: MemberHealth) -> str:
    """Describe what is visibly wrong with the member, for use until the cause is known."""
    link = row.host.link.problem if row.host else None
    # Through the API, any other fault may be the API server's own.
    uses_ssh = row.host is not None and row.host.reach is Reach.SSH
    host_down = link and link.fault in (HOST_DOWN if uses_ssh else {Fault.KUBELET})
    fault = row.problem.fault if row.problem else None
    match row.state:
        # A refused connection shows that the host is up, even if SSH timed out.
        case MemberState.DOWN | MemberState.SILENT if host_down and fault is not Fault.REFUSED:
            return "host unreachable, etcd not responding"
        case MemberState.DOWN if fault is Fault.UNREACHABLE:
            return "no network route to it"
        case MemberState.DOWN if fault is Fault.DROPPED:
            return "etcd is closing connections (starting, stopping or failing)"
        case MemberState.DOWN:
            return "etcd is not running (connection refused)"
        case MemberState.SILENT:
            return "etcd is not responding"
        case MemberState.TLS:
            return "TLS handshake is failing"
        case MemberState.NO_LEADER:
            return "running, but without a leader"
        case MemberState.ISOLATED:
            return "running, but cut off from the quorum"
        case MemberState.FOREIGN:
            return "another etcd is responding at its address"
        case MemberState.UNSTARTED if row.member.learner:
            return "a learner that never started; it does not vote"
        case MemberState.UNSTARTED:
            return "added, but never started; it counts toward quorum"
    return "state unknown"


def alarms(view: ClusterView, health: ClusterHealth) -> Iterator[Finding]:
    """Report active etcd alarms, and any other errors that the members report."""
    kinds = {kind for row in health.members if row.current and row.status for kind in row.status.alarms}
    if "NOSPACE" in kinds:
        full = next(row for row in health.members if row.current and row.status and row.status.alarms)
        goal = "free space (compact, defragment, disarm the alarm)"
        step = advise_repair(goal, view.read_only, full.member.label, row="a member")
        way = WayOn(WayKind.REPAIR, step, full.member.id)
        yield Finding(
            Code.ALARM_NOSPACE,
            "alarm-nospace",
            Severity.CRITICAL,
            "Alarm NOSPACE: the database is full and etcd is rejecting writes.",
            "An alarm on one member blocks writes in the whole cluster. Check the database sizes after each "
            "step, and write a test key at the end.",
            way.sentence,
            cause=Cause.QUOTA,
            way=way,
        )
    if "CORRUPT" in kinds:
        corrupt = {one for row in health.members if row.status for one in row.status.corrupt_members}
        named = [row.member.label for row in health.members if row.member.id in corrupt]
        affected = f"The alarm names {text.listed(named)}. " if named else ""
        yield Finding(
            Code.ALARM_CORRUPT,
            "alarm-corrupt",
            Severity.CRITICAL,
            "Alarm CORRUPT: members hold different data.",
            f"{affected}Take a snapshot of every member before you repair anything.",
            f"{ReadKey.HASHES} shows which member differs. Then: {name_page('replace')}",
            cause=Cause.DIVERGED,
        )
    for row in health.members:
        errors = row.status.errors if row.current and row.status else ()
        others = [e for e in errors if not any(word in e for word in ("NOSPACE", "CORRUPT", "no leader"))]
        if others:
            yield Finding(
                Code.MEMBER_ERROR,
                f"error-{row.member.hex_id}",
                Severity.WARNING,
                f"{row.member.label} reports: {text.clean(others[0])}",
                " ".join(map(text.clean, others[1:])),
                advise_diagnosis(row.member.label),
                row.member.label,
                member_id=row.member.id,
            )


def learners(view: ClusterView, health: ClusterHealth) -> Iterator[Finding]:
    """Report members that do not vote yet."""
    for row in health.members:
        if row.member.learner and row.member.started:
            behind = f"It is {text.grouped(row.lag)} entries behind." if row.lag is not None else ""
            yield Finding(
                Code.LEARNER,
                f"learner-{row.member.hex_id}",
                Severity.WARNING,
                f"{row.member.label} is a learner and does not vote yet.",
                (
                    f"{behind} The etcd operator will promote it. "
                    "Without the operator, run: etcdctl member promote"
                ).strip(),
                "Wait until it has caught up. Do not reboot any node.",
                row.member.label,
                member_id=row.member.id,
                effect_of=("voters",),
            )


def versions(view: ClusterView, health: ClusterHealth) -> Iterator[Finding]:
    """Report members that run different versions, which means that an update is in progress or stuck."""
    by_version: dict[str, list[str]] = {}
    for row in health.members:
        if row.status and row.current:
            by_version.setdefault(row.status.version, []).append(row.member.label)
    if len(by_version) > 1:
        members_by_version = "; ".join(
            f"{version}: {text.listed(names)}" for version, names in sorted(by_version.items())
        )
        yield Finding(
            Code.VERSIONS_DIFFER,
            "versions",
            Severity.WARNING,
            "Members run different versions of etcd.",
            members_by_version,
            "Wait: this is normal during an update. Make no other changes meanwhile.",
        )


def known_defects(view: ClusterView, health: ClusterHealth) -> Iterator[Finding]:
    """Report the most serious known defect of each running version."""
    running = {row.status.version for row in health.members if row.status and row.current}
    operated = view.api.value is not None and view.api.value.etcd_operator
    for version in sorted(running):
        known = landmines(version)
        if not known:
            continue
        worst, more = known[0], len(known) - 1
        defects = [worst.issue] if worst.issue else []
        if more:
            defects.append(f"{text.counted(more, 'other known defect')} in this version")
        evidence = [f"{'; '.join(defects)}."] if defects else []
        if operated:
            evidence.append("etcd is updated as part of OpenShift.")
        yield Finding(
            Code.ETCD_DEFECT,
            f"defect-{version}",
            Severity.ADVICE,
            f"etcd {text.clean(version, 20)}: {worst.summary}.",
            " ".join(evidence),
            worst.advice,
        )


def clusters_disagree(view: ClusterView, health: ClusterHealth) -> Iterator[Finding]:
    """Report members that belong to different clusters, or follow different leaders."""
    ids: dict[int, list[str]] = {}
    for row in health.members:
        if row.status and row.current and row.status.cluster_id:
            ids.setdefault(row.status.cluster_id, []).append(row.member.label)
    if len(ids) > 1:
        members_by_id = "; ".join(f"{cid:x}: {text.listed(names)}" for cid, names in ids.items())
        yield Finding(
            Code.CLUSTER_IDS_DIFFER,
            "cluster-ids",
            Severity.CRITICAL,
            "Members belong to different clusters.",
            f"{members_by_id}. One of them was restored or bootstrapped on its own.",
            "Stop the separate member before clients write to both.",
        )
    leaders = {row.status.leader_id for row in health.members if row.status and row.current}
    leaders.discard(0)
    if len(leaders) > 1:
        yield Finding(
            Code.LEADERS_DIFFER,
            "leaders",
            Severity.WARNING,
            "Members report different leaders.",
            ", ".join(f"{leader:x}" for leader in sorted(leaders)),
            "Wait a few seconds for the election. If this persists, check the network.",
        )


RULES: tuple[Rule, ...] = (
    failed,
    alarms,
    learners,
    versions,
    known_defects,
    clusters_disagree,
)
