"""Rules about members: failures, alarms, learners, versions, identity."""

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
    """Each failed member; `enter` opens its diagnosis."""
    for row in health.members:
        if row.well or row.state in {MemberState.LEARNER, MemberState.ALARM}:
            continue
        if row.state is MemberState.UNKNOWN and (not row.problem or row.problem.fault is Fault.NOT_ASKED):
            continue  # findings about hosts explain it
        seen, way = get_diagnosis(view, row.member.id), advise_member(view, health, row)
        sentence, lasted = f"{row.member.label}: {_describe_symptom(row)}", row.lasted(view.now)
        evidence = [row.problem.message if row.problem else "", f"For {lasted}." if lasted else ""]
        if seen is not None and row.member.started:  # else the symptom says it all
            sentence = f"{seen.trouble}."
            evidence += [f"Seen: {why.rstrip('.')}." for why in seen.because[:1]]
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
        diagnose = pick("enter: diagnose it.", advise_diagnosis(row.member.label))
        return f"Start it, or remove it if no node is joining. {diagnose}"
    if health.level is Level.NO_QUORUM and way.member_id != row.member.id:
        return ""  # the finding about the quorum says it
    at_limit = health.level is Level.DEGRADED and not health.quorum.tolerance and health.quorum.voters > 1
    if not at_limit:
        return way.sentence
    step = f"Reboot no other node. {way.sentence}"
    if way.kind is WayKind.DIAGNOSE:
        return pick(f"{way.sentence} Until then reboot no other node.", step)
    return step


def _describe_symptom(row: MemberHealth) -> str:
    """What is seen of it until its cause is known."""
    link = row.host.link.problem if row.host else None
    # Through the API, any other fault may be the API server's own.
    host_down = link and link.fault in (
        HOST_DOWN if row.host and row.host.reach is Reach.SSH else {Fault.KUBELET}
    )
    fault = row.problem.fault if row.problem else None
    match row.state:
        # A refused connection proves that the host responds, even if SSH timed out.
        case MemberState.DOWN | MemberState.SILENT if host_down and fault is not Fault.REFUSED:
            return "host unreachable, etcd not responding"
        case MemberState.DOWN if fault is Fault.UNREACHABLE:
            return "no network route to it"
        case MemberState.DOWN if fault is Fault.DROPPED:
            return "etcd closes connections (starting, stopping or failing)"
        case MemberState.DOWN:
            return "etcd is not running (connection refused)"
        case MemberState.SILENT:
            return "etcd is not responding"
        case MemberState.TLS:
            return "TLS handshake fails"
        case MemberState.NO_LEADER:
            return "running, but without a leader"
        case MemberState.ISOLATED:
            return "running, but cut off from the quorum"
        case MemberState.FOREIGN:
            return "another etcd answers at its address"
        case MemberState.UNSTARTED if row.member.learner:
            return "a learner that never started; it does not vote"
        case MemberState.UNSTARTED:
            return "added, but never started; it counts for the quorum"
    return "state unknown"


def alarms(view: ClusterView, health: ClusterHealth) -> Iterator[Finding]:
    """Active etcd alarms, and other errors reported by members."""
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
            "Alarm NOSPACE: the database is full, etcd accepts no writes.",
            "One member's alarm stops the whole cluster. Check the sizes between the steps, and write a test "
            "key at the end.",
            way.sentence,
            cause=Cause.QUOTA,
            way=way,
        )
    if "CORRUPT" in kinds:
        corrupt = {one for row in health.members if row.status for one in row.status.corrupt_members}
        named = [row.member.label for row in health.members if row.member.id in corrupt]
        yield Finding(
            Code.ALARM_CORRUPT,
            "alarm-corrupt",
            Severity.CRITICAL,
            "Alarm CORRUPT: members hold different data.",
            f"{f'It names {text.listed(named)}. ' if named else ''}Take a snapshot of every member before a "
            "repair.",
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
    """Members that do not vote yet."""
    for row in health.members:
        if row.member.learner and row.member.started:
            behind = f"It is {text.grouped(row.lag)} entries behind." if row.lag is not None else ""
            yield Finding(
                Code.LEARNER,
                f"learner-{row.member.hex_id}",
                Severity.WARNING,
                f"{row.member.label} is a learner and does not vote yet.",
                f"{behind} The etcd operator promotes it; without one: etcdctl member promote".strip(),
                "Wait until it has caught up. Reboot no node.",
                row.member.label,
                member_id=row.member.id,
                effect_of=("voters",),
            )


def versions(view: ClusterView, health: ClusterHealth) -> Iterator[Finding]:
    """Members with different versions: an update is in progress or stuck."""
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
            "Wait: this is normal during an update. Change nothing else meanwhile.",
        )


def known_defects(view: ClusterView, health: ClusterHealth) -> Iterator[Finding]:
    """The most serious known defect of each running version."""
    running = {row.status.version for row in health.members if row.status and row.current}
    operated = view.api.value is not None and view.api.value.etcd_operator
    for version in sorted(running):
        known = landmines(version)
        if not known:
            continue
        worst, more = known[0], len(known) - 1
        defects = [worst.issue] if worst.issue else []
        defects += [f"{text.counted(more, 'other known defect')} of this version"] if more else []
        evidence = [f"{'; '.join(defects)}."] if defects else []
        evidence += ["etcd is updated with OpenShift."] if operated else []
        yield Finding(
            Code.ETCD_DEFECT,
            f"defect-{version}",
            Severity.ADVICE,
            f"etcd {text.clean(version, 20)}: {worst.summary}.",
            " ".join(evidence),
            worst.advice,
        )


def clusters_disagree(view: ClusterView, health: ClusterHealth) -> Iterator[Finding]:
    """Members of different clusters, or with different leaders."""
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
            f"{members_by_id}. One of them was restored or bootstrapped by itself.",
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
            "Wait some seconds for the election. If it stays: check the network.",
        )


RULES: tuple[Rule, ...] = (
    failed,
    alarms,
    learners,
    versions,
    known_defects,
    clusters_disagree,
)
