"""The diagnosis report for one member: its cause, the advice, the confidence, and every layer."""

from __future__ import annotations

import shlex
from dataclasses import dataclass, replace
from functools import lru_cache

from etcdtui.model.cluster.certificate_expiry import expiring
from etcdtui.model.cluster.health import Level, judge
from etcdtui.model.cluster.probe import Probe
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.diagnosis.cause_rules import clock, diagnose
from etcdtui.model.diagnosis.causes import (
    NEED_SSH,
    REPAIRED_HERE,
    SLOW_CAUSES,
    TREATMENTS,
    Advice,
    Case,
    Cause,
    Culprit,
    Diagnosis,
    Sure,
    capitalize,
    word_step,
)
from etcdtui.model.diagnosis.early_rules import drifting_clock
from etcdtui.model.diagnosis.evidence import Evidence
from etcdtui.model.diagnosis.layers import Layer, Outcome, layers_of
from etcdtui.model.diagnosis.next_leader import find_quick_heir
from etcdtui.model.hints import name_key
from etcdtui.model.identity_key import IdentityKey
from etcdtui.model.write_keys import WriteKey
from etcdtui.text import clean, listed

__all__ = [
    "Advice",
    "Case",
    "Cause",
    "Examination",
    "Layer",
    "Outcome",
    "Sure",
    "clock_trouble",
    "examine",
    "get_diagnosis",
    "settled",
]

_MAY_BE_SLOW = SLOW_CAUSES | {Cause.NOTHING, Cause.HUNG, Cause.NO_QUORUM, Cause.CATCHING_UP}


@dataclass(frozen=True, slots=True)
class Examination:
    """The result of diagnosing a member.

    ``summary`` is the cause in one line, and ``step`` is the next safe step. ``command`` performs that step
    and is ready to copy. It must be run on ``host`` or, if that is empty, anywhere that has oc or etcdctl.
    The report is preliminary until ``is_complete`` is set.
    """

    name: str
    layers: tuple[Layer, ...]
    cause: Cause
    sure: Sure
    what: str
    advice: Advice
    step: str = ""
    command: str = ""
    host: str = ""
    case: Case = Case.NONE
    because: tuple[str, ...] = ()
    complete: bool = True
    # The repair needs SSH, but the host is reachable only through the API.
    needs_ssh: bool = False
    member_id: int = 0
    heir_id: int | None = None  # the member that should take over from a slow leader
    culprits: tuple[Culprit, ...] = ()
    rivals: tuple[Cause, ...] = ()

    @property
    def repairable(self) -> bool:
        """Whether etcdtui can plan a repair."""
        return self.heir_id is not None or (self.cause in REPAIRED_HERE and not self.needs_ssh)

    @property
    def sentence(self) -> str:
        """The cause, the step and the command in one line."""
        command = f": {self.command}" if self.command else "."
        return f"{self.what}. {self.step}{command}"

    @property
    def ails(self) -> bool:
        """Whether the member has a problem or its state is unknown."""
        return self.cause is not Cause.NOTHING

    @property
    def trouble(self) -> str:
        """The summary as a sentence without a full stop. A name at the start keeps its case."""
        return capitalize(self.what, self.name)


def examine(view: ClusterView, member_id: int, probe: Probe) -> Examination:
    """Diagnose a member from the view and the probe results."""
    health = judge(view)
    row = health.member(member_id)
    if row is None:
        name = f"{member_id:x}"
        gone = Diagnosis(Cause.GONE, f"{name} is not in the member list", sure=Sure.CERTAIN)
        return Examination(name, (), gone.cause, gone.sure, gone.what, Advice.LEAVE, word_step(gone.cause))
    evidence = Evidence(view, health, row, probe)
    found = diagnose(evidence)
    if not probe.complete and found.by_silence:
        found = _still_asking(evidence)
    elif not probe.complete and found.sure is Sure.CERTAIN and found.cause is not Cause.UNSTARTED:
        found = replace(found, sure=Sure.LIKELY)  # outstanding results may disagree
    seen = _examination(evidence, found)
    if seen.cause in SLOW_CAUSES and (heir := find_quick_heir(view, row)):
        how = f" ({WriteKey.LEADERSHIP.by_hand} {heir.member.hex_id})" if view.read_only else ""
        step = f"Transfer leadership{how}. Then {seen.step[:1].lower()}{seen.step[1:]}"
        return replace(seen, step=step, heir_id=heir.member.id)
    return seen


def get_diagnosis(view: ClusterView, member_id: int) -> Examination | None:
    """Return the diagnosis from the probe in the view, or None if the member was not probed or is healthy
    again.
    """
    probe = view.probes.get(member_id)
    seen = _examine_once(IdentityKey(view), member_id) if probe is not None and probe.complete else None
    return seen if seen is not None and seen.ails else None


@lru_cache(maxsize=16)  # all advice needs the diagnosis, at every redraw
def _examine_once(view: IdentityKey[ClusterView], member_id: int) -> Examination:
    return examine(view.value, member_id, view.value.probes[member_id])


def clock_trouble(view: ClusterView, member_id: int, probe: Probe) -> str:
    """Describe any problem with the clock of a member's host, regardless of other problems.

    Return "" if the clock is fine.
    """
    health = judge(view)
    row = health.member(member_id)
    if row is None:
        return ""
    evidence = Evidence(view, health, row, probe)
    found = clock(evidence) or drifting_clock(evidence)
    return f"{found.what[:1].upper()}{found.what[1:]}" if found else ""


def settled(view: ClusterView, member_id: int, probe: Probe, *, profiling: bool = False) -> bool:
    """Return whether the diagnosis is final, whatever the outstanding results turn out to be.

    ``profiling`` says that a profile is one of those outstanding results.
    """
    health = judge(view)
    row = health.member(member_id)
    if row is None:
        return True
    found = diagnose(Evidence(view, health, row, probe))
    if profiling and found.cause in _MAY_BE_SLOW:
        return False
    unheard = probe.own is None and probe.own_problem is None
    if found.cause is Cause.NOTHING and unheard and row.host is not None and row.host.link.problem is None:
        return False  # only the host can reveal a stopped kubelet or a wrong clock
    return found.sure is Sure.CERTAIN and not found.by_silence


def _still_asking(evidence: Evidence) -> Diagnosis:
    awaited = listed(evidence.probe.pending) or "every host"
    return Diagnosis(Cause.ASKING, f"Diagnosing {evidence.name}: waiting for {awaited}", sure=Sure.UNSURE)


def _examination(e: Evidence, found: Diagnosis) -> Examination:
    usual = TREATMENTS[found.cause]
    advice = found.advice or usual.advice
    case = usual.case if advice is Advice.REPLACE else Case.NONE
    if case is Case.MACHINE and e.probe.machine is not None and e.probe.machine.bare_metal:
        case = Case.BARE_METAL
    command = _command(e, usual.command if found.command is None else found.command)
    step = found.step or word_step(found.cause)
    if advice is Advice.REPLACE and e.health.level is Level.NO_QUORUM:
        restore = WriteKey.RESTORE.shown(e.view.read_only)
        step = f"It cannot be replaced without quorum. Start another member, or restore: {restore}"
        if found.cause is Cause.CRASH_LOOP:
            logs = name_key("l in its diagnosis", ":logs")
            step = f"Read its log ({logs}). If that suggests no fix, restore: {restore}"
    return Examination(
        e.name,
        layers_of(e),
        found.cause,
        found.sure,
        found.what,
        advice,
        step,
        command,
        "" if usual.anywhere or not command else e.host_name,
        case,
        found.because,
        e.probe.complete,
        e.by_api and found.cause in NEED_SSH,
        e.row.member.id,
        culprits=found.culprits,
        rivals=found.rivals,
    )


def _command(e: Evidence, template: str) -> str:
    """Insert the member's values into a command template. Return "" if a required value is unknown."""
    facts = e.row.host.facts.value if e.row.host else None
    own = e.probe.own
    soon = expiring(facts, e.row.member.name, e.view.now) if facts else {}
    known = {
        "id": e.row.member.hex_id,
        "container": e.container.id[:13] if e.container else "",
        "disk": (facts.data_directory if facts else "") or (own.data.path if own and own.data else ""),
        "secret": next(iter(soon), ""),
    }
    if any(f"{{{name}}}" in template and not value for name, value in known.items()):
        return ""
    return template.format(**{name: shlex.quote(clean(value, 300)) for name, value in known.items()})
