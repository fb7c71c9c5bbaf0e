"""Reports the harm that etcd's logs record, even if it was over when they were read."""

import time
from collections.abc import Iterator, Sequence

from etcdtui.advice_text import Advice
from etcdtui.guidance.next_step import make_manual_step
from etcdtui.model.cluster.health import ClusterHealth
from etcdtui.model.cluster.measurements.log_review import EpisodeKind, LoggedHarm
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.findings.codes import FindingCode
from etcdtui.model.findings.finding import (
    Finding,
    Rule,
    Severity,
    list_failed_members,
    make_failed_member_key,
)
from etcdtui.model.findings.logged_faults import describe_last_seen, make_fatal_fault_key
from etcdtui.model.sources.evidence_rows import EvidenceRow
from etcdtui.text import format_count, join_with_and, sanitize

RECENT_SECONDS = 24 * 3600.0  # Older harm is no warning about the present.
MAX_LISTED_HARMS = 3
_PROCESS_KINDS = (EpisodeKind.CRASHES, EpisodeKind.KILLS, EpisodeKind.RESTART_LOOP)
_LEADER_KINDS = (EpisodeKind.NO_LEADER, EpisodeKind.ELECTIONS)


def check_logged_harm(view: ClusterView, health: ClusterHealth) -> Iterator[Finding]:
    harms = view.log_review.harms if view.log_review else ()
    slow = [harm for harm in harms if harm.kind == EpisodeKind.SLOWNESS]
    if slow_disks := [harm for harm in slow if harm.shows_slow_disk]:
        step = f"Check the storage of {_name_members(slow_disks)}, and what else used it at that time."
        yield _make_finding(view, "slowness", f"The disk of {_name_members(slow_disks)} stalled", slow, step)
    elif slow:
        step = "No slow disk flush was logged, so look at the CPU, the network and the clients at that time."
        yield _make_finding(view, "slowness", f"etcd on {_name_members(slow)} was slow", slow, step)
    if leaderless := [harm for harm in harms if harm.kind in _LEADER_KINDS]:
        step = "Check the leader's disk and CPU, and the network between the members, at that time."
        summary = f"etcd on {_name_members(leaderless)} lost the leader"
        yield _make_finding(
            view, "leader", summary, leaderless, step, effect_of=("logged-slowness",) * bool(slow)
        )
    failed_keys = {row.member.name: make_failed_member_key(row.member) for row in list_failed_members(health)}
    for member in dict.fromkeys(harm.member for harm in harms if harm.kind in _PROCESS_KINDS):
        own = [harm for harm in harms if harm.member == member and harm.kind in _PROCESS_KINDS]
        summary = f"etcd on {_name_members(own)} {'crashed' if _has_crash(own) else 'was restarted'}"
        effect_of = (failed_keys[member],) if member in failed_keys else (make_fatal_fault_key(member),)
        yield _make_finding(view, f"exit-{member}", summary, own, "Read how its last run ended.", effect_of)


def _make_finding(
    view: ClusterView,
    key: str,
    subject: str,
    harms: Sequence[LoggedHarm],
    step: str,
    effect_of: tuple[str, ...] = (),
) -> Finding:
    paths = view.origin.paths if view.origin else ()
    age = max(0.0, view.now - max(harm.end for harm in harms))
    last_seen = describe_last_seen(age)
    is_warning = any(harm.is_severe and view.now - harm.end <= RECENT_SECONDS for harm in harms)
    listed = sorted(harms, key=lambda harm: (harm.is_severe, harm.end))[-MAX_LISTED_HARMS:]
    lines = [_describe_harm(harm) for harm in sorted(listed, key=lambda harm: harm.start)]
    if omitted_count := len(harms) - len(listed):
        lines.append(EvidenceRow("Also", format_count(omitted_count, "more such period")))
    return Finding(
        FindingCode.LOGGED_HARM,
        f"logged-{key}",
        Severity.WARNING if is_warning else Severity.ADVICE,
        f"{subject}, most recently {last_seen}.",
        tuple(lines),
        make_manual_step(
            Advice(
                step, "To see the lines, run:", view.hints.format_cli_command("logs --summary --from", *paths)
            )
        ),
        effect_of=effect_of,
    )


def _describe_harm(harm: LoggedHarm) -> EvidenceRow:
    moment = time.strftime("%Y-%m-%d %H:%M:%S UTC", time.gmtime(harm.start))
    return EvidenceRow("Logged", f"From {moment} on {sanitize(harm.member, 100)}, {harm.description}.")


def _name_members(harms: Sequence[LoggedHarm]) -> str:
    return join_with_and(sorted({sanitize(harm.member, 100) for harm in harms}))


def _has_crash(harms: Sequence[LoggedHarm]) -> bool:
    return any(harm.kind == EpisodeKind.CRASHES for harm in harms)


RULES: tuple[Rule, ...] = (check_logged_harm,)
