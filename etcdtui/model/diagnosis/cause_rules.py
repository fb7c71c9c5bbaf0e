"""The rules that derive a cause from the evidence. The first rule that matches wins.

They are ordered by how much they explain. The rules for members that do not respond are in
``unreachable_rules``.
"""

from __future__ import annotations

from collections.abc import Callable

from etcdtui.model.cluster.certificate_expiry import advise_rotation
from etcdtui.model.cluster.health import Level, MemberState, in_words
from etcdtui.model.cluster.member_state import LAGGING
from etcdtui.model.cluster.platform import CLOCK_LIMIT
from etcdtui.model.cluster.probe import Port, Try
from etcdtui.model.cluster.surplus_member import surplus
from etcdtui.model.diagnosis import early_rules as early
from etcdtui.model.diagnosis import slow_rules
from etcdtui.model.diagnosis import unreachable_rules as silence
from etcdtui.model.diagnosis.causes import START_WITHOUT_API, Advice, Cause, Diagnosis, Sure
from etcdtui.model.diagnosis.evidence import NO_WAY, Evidence, hosts_of
from etcdtui.model.diagnosis.unreachable_rules import seen_by
from etcdtui.model.diagnosis.unread_host_rules import diagnose_unread_host
from etcdtui.model.problems import Fault
from etcdtui.text import age, listed

# openssl's error codes for invalid certificates
_BY_CODE = {9: Cause.NOT_YET_VALID, 10: Cause.EXPIRED, 62: Cause.MISNAMED, 64: Cause.MISNAMED}


def diagnose(e: Evidence) -> Diagnosis:
    """Return the diagnosis that explains most of the evidence."""
    for rule in _RULES:
        found = rule(e)
        if found is not None:
            return found
    what = f"{e.name} {in_words(e.row.state)}: cause unknown"
    return Diagnosis(Cause.UNKNOWN, what, sure=Sure.UNSURE, by_silence=True)


def _impostor(e: Evidence) -> Diagnosis | None:
    """Detect a different etcd at the member's address, which must be stopped before any removal."""
    problem = e.row.problem
    if e.row.state is not MemberState.FOREIGN or problem is None:
        return None
    listed_now, status = e.view.members.value, e.row.status
    other = bool(listed_now and status and status.cluster_id != listed_now.cluster_id)
    mine = e.own_asked and e.running and e.said("alien") is not None
    cause, sure = Cause.IMPOSTOR, _sure(e, 1)
    cluster_note = ", from another cluster" if other else ""
    what = f"another etcd responds at {e.name}'s address{cluster_note}"
    if other and mine:
        cause, sure = Cause.OTHER_CLUSTER, Sure.CERTAIN
        what = f"etcd on {e.name} belongs to another cluster"
    step = "Stop it before clients write to it. Then replace the member"
    if not other:
        step = "Compare the member list with the hosts before you change anything"
    return Diagnosis(cause, what, (problem.message,), sure, step, advice=Advice.REPAIR)


def _former(e: Evidence) -> Diagnosis | None:
    """Detect a member that stayed in the member list after its host was rebuilt with a new member."""
    member, heir = e.row.member, e.namesake
    if e.answers or (heir is None and not e.serves_another):
        return None
    if not e.unreached:  # not enough evidence for a removal
        reason = "another service responds there" if e.tries else "it could not be checked"
        what = f"{e.name} has no host of its own: {reason}"
        return Diagnosis(Cause.UNKNOWN, what, sure=Sure.UNSURE, by_silence=not e.tries)
    if heir is not None:
        what = f"{e.name} is a former member: its host was rebuilt"
        first = f"the member at {heir.member.apart} is responding and owns the host; do not touch it"
    else:
        url = e.on_host.peer_url if e.on_host else ""
        where = "" if member.apart else f" at {member.address}"
        what = f"{e.name}{where} is a former member: its host has another address"
        first = f"the etcd on its host is a different member: {url}"
    step = "" if e.health.quorum.present else "Start the other members first, then remove it"
    sure = Sure.CERTAIN if len({t.host for t in e.tries}) > 1 else Sure.LIKELY
    late = not e.all_are(Fault.REFUSED, Fault.UNREACHABLE)
    return Diagnosis(
        Cause.FORMER, what, (first, *seen_by(e)), sure, step, "" if step else None, by_silence=late
    )


def _unneeded(e: Evidence) -> Diagnosis | None:
    """Detect a member that is left over from the installation, or was added and never started."""
    if e.answers or not surplus(e.view, e.row.member):
        return None
    because = ("every control plane node already has another member", *seen_by(e))
    return Diagnosis(Cause.FORMER, f"no control plane node needs {e.name}", because, Sure.CERTAIN)


def _namesakes_down(e: Evidence) -> Diagnosis | None:
    """Detect two failed members with the same name. Neither may be removed, as either may own the host."""
    name = e.row.member.name
    if e.view.holder_of_name(e.row.member) is not None or not e.unreached:
        return None
    return Diagnosis(
        Cause.PROCESS_ENDED,
        f"two members are named {name}, and both are down",
        seen_by(e),
        Sure.LIKELY,
        f"Start etcd on {name}. Do not remove either until one of them responds",
    )


def _another_machine(e: Evidence) -> Diagnosis | None:
    """Detect a different machine at the member's address. Its files and processes say nothing about the
    member.
    """
    if not e.stranger or e.row.current:
        return None
    address = e.row.host.address if e.row.host else "its address"
    because = [f"the machine that responds over SSH at {address} is named {e.stranger}"]
    away = e.node_gone or (e.node is not None and not e.node.ready)
    if away:
        because.append(f"its node is {'deleted' if e.node_gone else 'not Ready'}")
    if e.unreached:
        because.append(f"no etcd responds there, checked from {hosts_of(e.tries)}")
    sure = Sure.CERTAIN if len(because) > 1 else Sure.LIKELY
    what = f"another machine has {e.name}'s address: {e.stranger}"
    return Diagnosis(Cause.IMPOSTOR, what, tuple(because), sure)


def _unstarted(e: Evidence) -> Diagnosis | None:
    if e.row.member.started:
        return None
    return Diagnosis(
        Cause.UNSTARTED,
        f"{e.name} was added, but never started",
        ("the member list has no name for it",),
        Sure.CERTAIN,
        "Start it, or remove it if no node is joining. It does not vote" if e.row.member.learner else "",
    )


def _certificate(e: Evidence) -> Diagnosis | None:
    """Detect an invalid certificate. If only the client port is affected, the member can still work with its
    peers.
    """
    bad = [t for t in (*e.tries, *e.peer_tries) if t.certificate is not None and t.verified]
    if not bad:
        return None
    first = bad[0]
    cause = _BY_CODE.get(first.verified or 0, Cause.UNTRUSTED)
    good = [t for t in e.probe.tries if t.port is first.port and t.trusted]
    because = [f"at {first.target}, seen from {hosts_of(bad)}: {first.verdict}"]
    peers = [t for t in e.peer_tries if t.trusted]
    kind = "serving" if first.port is Port.CLIENT else "peer"
    if first.port is Port.CLIENT and peers:
        because.append(f"its peer port works from {hosts_of(peers)}, so it is probably still voting")
    if good:
        because.append(f"it is accepted by {hosts_of(good)}; compare the hosts' clocks and CA bundles")
        sure = Sure.UNSURE
    elif len({t.host for t in bad}) > 1:
        sure = Sure.CERTAIN
    else:
        sure = Sure.LIKELY
    facts = e.row.host.facts.value if e.row.host else None
    ends = [
        one.not_after
        for one in (facts.certificates if facts else ())
        if one.bundle and one.signer == "etcd-signer"
    ]
    if cause is Cause.EXPIRED and ends and max(ends) < e.view.now:  # a renewal would gain nothing
        expired_for = age(e.view.now - max(ends))
        what = f"the signer of {e.name}'s certificates expired {expired_for} ago"
        return Diagnosis(Cause.TLS, what, tuple(because), sure, advise_rotation(e.view.api.value))
    error = _flaw(cause, first, e)
    return Diagnosis(cause, f"{e.name}'s {kind} certificate {error}", tuple(because), sure)


def _flaw(cause: Cause, tried: Try, e: Evidence) -> str:
    shown = tried.certificate
    assert shown is not None
    if cause is Cause.EXPIRED and shown.not_after is not None and e.view.now > shown.not_after:
        return f"expired {age(e.view.now - shown.not_after)} ago"
    if cause is Cause.EXPIRED:
        return "or its CA has expired"
    if cause is Cause.NOT_YET_VALID:
        return "is not valid yet"
    if cause is Cause.MISNAMED:
        valid_names = listed(shown.names[:4]) or "other names"
        return f"is for {valid_names}, not for {tried.target.rpartition(':')[0]}"
    return f"is signed by an unknown authority: {shown.issuer or 'no name'}"


def _tls(e: Evidence) -> Diagnosis | None:
    refused = [t for t in e.tries if t.problem is not None and t.problem.fault is Fault.TLS]
    if not refused or e.row.current:
        return None
    told = refused[0].problem.message if refused[0].problem else ""
    because = [f"from {hosts_of(refused)}: {told}"]
    words = e.said("client-expired", "untrusted", "misnamed", "tls")
    if words is not None:
        because.append(f"its log: {words.line}")
    return Diagnosis(Cause.TLS, f"TLS handshake with {e.name} fails", tuple(because))


def _leaderless(e: Evidence) -> Diagnosis | None:
    if e.row.state not in (MemberState.NO_LEADER, MemberState.ISOLATED):
        return None
    quorum = e.health.quorum
    if e.health.level is Level.NO_QUORUM or not any(r.votes for r in e.health.members):
        others = [r for r in e.health.members if r is not e.row and not r.member.learner and not r.votes]
        states = listed([f"{r.member.label} {in_words(r.state)}" for r in others])
        because: tuple[str, ...] = (
            f"{quorum.healthy} of {quorum.voters} members healthy, {quorum.needed} needed",
            states,
        )
        what = f"etcd on {e.name} is up, but the cluster has no quorum"
        return Diagnosis(Cause.NO_QUORUM, what, because, Sure.CERTAIN)
    stuck = [t for t in e.peer_tries if t.problem is not None and t.problem.fault in NO_WAY]
    state = in_words(e.row.state)
    because = (f"the other members have a leader, but {e.name} {state}",)
    if stuck:
        because += (f"its peer port cannot be reached from {hosts_of(stuck)}",)
    what = f"etcd on {e.name} is up, but cut off from the other members"
    return Diagnosis(Cause.CUT_OFF, what, because)


def _alarm(e: Evidence) -> Diagnosis | None:
    if e.row.state is not MemberState.ALARM or e.row.status is None:
        return None
    alarms = e.row.status.own_alarms
    because = (f"alarm {listed(alarms)}",)
    if "CORRUPT" in alarms:
        if e.row.status.corrupt_members:
            what = f"{e.name} holds different data than the other members"
            return Diagnosis(Cause.DIVERGED, what, because, Sure.CERTAIN)
        what = "members hold different data; etcd cannot tell which one is wrong"
        return Diagnosis(Cause.DIVERGED, what, because, Sure.UNSURE)
    what = f"{e.name}'s database is at its quota: etcd is rejecting writes"
    return Diagnosis(Cause.QUOTA, what, because, Sure.CERTAIN)


def _diagnose_kubelet(e: Evidence) -> Diagnosis | None:
    """Detect a stopped kubelet on a healthy member. Its containers keep running, and the node stays Ready for
    40 s.
    """
    if not e.kubelet_trouble or not e.row.well:
        return None
    what = f"{e.name}'s kubelet {e.kubelet_trouble}; etcd is still up"
    risk = "nothing will restart etcd if it exits"
    if e.probe.own_problem is None:
        return Diagnosis(Cause.KUBELET_STOPPED, what, (risk,), Sure.CERTAIN)
    because = (e.probe.own_problem.message.rstrip("."), risk)
    return Diagnosis(Cause.KUBELET_STOPPED, what, because, step=START_WITHOUT_API)


def clock(e: Evidence) -> Diagnosis | None:
    offset, error = e.clock
    if offset is None or abs(offset) <= CLOCK_LIMIT:
        return None
    seen = [h.facts.value for h in e.view.hosts if h is not e.row.host and h.facts.value is not None]
    others = [facts.clock_offset for facts in seen if facts.clock_offset is not None]
    if others and sum(facts.shows_time(offset, error) for facts in seen) == len(others):
        return None  # if all hosts agree, the local clock is wrong
    way = "ahead" if offset > 0 else "behind"
    margin = f", give or take {error:.1f} s" if error else ""
    because = [f"{offset:+z.1f} s compared with this machine{margin}"]
    if others:
        formatted_offsets = [f"{other:+z.1f} s" for other in others]
        because.append(f"the other hosts: {listed(formatted_offsets)}")
    sure = Sure.CERTAIN if others else Sure.LIKELY
    what = f"the clock on {e.name} is {abs(offset):.0f} s {way}"
    return Diagnosis(Cause.CLOCK, what, tuple(because), sure)


def _behind(e: Evidence) -> Diagnosis | None:
    learner = e.row.state is MemberState.LEARNER
    if not e.row.current or (not learner and (e.row.lag is None or e.row.lag <= LAGGING)):
        return None
    lag = f"{e.row.lag} entries" if e.row.lag is not None else "an unknown number of entries"
    role = "a learner " if learner else ""
    what = f"{e.name} is {role}catching up with the leader"
    return Diagnosis(Cause.CATCHING_UP, what, (f"{lag} behind the leader",), Sure.CERTAIN)


def _well(e: Evidence) -> Diagnosis | None:
    if not e.row.well or not e.row.current:
        return None
    good = [t for t in e.tries if t.problem is None]
    seen = (f"it responds to {hosts_of(good)}",) if good else ()
    own = e.probe.own
    # A slow response has no clock reading, and an earlier reading is outdated.
    timeless = own is not None and own.clock_offset is None
    unseen = "; its clock could not be read" if timeless else ""
    if e.probe.own_problem is not None:
        unseen = "; its host cannot be read through the API" if e.by_api else "; its host is unreachable"
    return Diagnosis(
        Cause.NOTHING,
        f"{e.name} is healthy{unseen}",
        (*seen, "it has just completed a quorum read"),
        Sure.CERTAIN if good and not timeless else Sure.LIKELY,
    )


def _sure(e: Evidence, one: int) -> Sure:
    """Return CERTAIN if more than ``host_threshold`` hosts, or the member's own host, confirm the view."""
    return Sure.CERTAIN if len({t.host for t in e.tries}) > one or e.own_asked else Sure.LIKELY


_RULES: tuple[Callable[[Evidence], Diagnosis | None], ...] = (
    _impostor,
    _former,
    _unneeded,
    _namesakes_down,
    _another_machine,
    _unstarted,
    silence.other_machine,
    silence.machine,
    silence.fatal_words,
    silence.joining,
    silence.manifest,
    silence.full_disk,
    silence.ended,
    silence.diagnose_defragmentation,
    slow_rules.diagnose_stalls,
    silence.frozen,
    _certificate,
    _tls,
    _leaderless,
    silence.starting,
    silence.network,
    diagnose_unread_host,
    silence.silent,
    silence.unasked,
    _alarm,
    _diagnose_kubelet,
    clock,
    slow_rules.diagnose_slowness,
    _behind,
    early.soon,
    slow_rules.get_bottleneck,
    _well,
)
