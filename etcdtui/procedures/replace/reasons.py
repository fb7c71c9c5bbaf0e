"""Summary lines and reasons of a replacement plan."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace

from etcdtui.model.advice.member_removal import mark_verdict
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.members import MemberList
from etcdtui.procedures.engine.procedure import Labelled
from etcdtui.procedures.replace import checks
from etcdtui.procedures.replace.backup_steps import describe_reused_backup
from etcdtui.procedures.replace.death_evidence import in_one, signs_of
from etcdtui.procedures.replace.decision import Case, MachineReplacement, ReplaceDecision
from etcdtui.text import listed

_CAUSES = {
    Case.GONE: "its machine is gone",
    Case.NOT_READY: "its node is not Ready",
    Case.CRASHING: "etcd is down, its host is up",
    Case.SURPLUS: "no control plane node needs it",
    Case.UNSTARTED: "it never started",
    Case.FORMER: "its host has another member",
}
_HOSTS = {
    MachineReplacement.STAYS: "stays, old data is kept",
    MachineReplacement.MACHINE: "deleted, a new machine is created",
    MachineReplacement.MACHINE_SET: "deleted, the machine set creates a new one",
    MachineReplacement.BY_HAND: "rebuilt by you",
}


def summary(view: ClusterView, all_of_them: Sequence[ReplaceDecision], offered: bool) -> Labelled:
    first = all_of_them[0]
    new_backup = "taken first" if offered else "not possible from here (press d on step 2)"
    return (
        *(("Member", f"{decided.name}: {_CAUSES[decided.case]}") for decided in all_of_them),
        ("Quorum", checks.quorum_after(view, first.target.id)),
        ("Host", "not touched" if first.only_removed else _HOSTS[first.platform.rebuild]),
        ("Backup", describe_reused_backup(view) or new_backup),
    )


def why(view: ClusterView, decided: ReplaceDecision, now: float) -> tuple[str, ...]:
    told = in_one(signs_of(view, decided.target))
    # Members earlier in the order are already removed at that point.
    then = replace(view, members=replace(view.members, value=_still_there(view, decided)))
    verdict = mark_verdict(then, decided.target.id, decided.turn, now=now)
    target = decided.target
    return (
        f"{decided.name}, ID {target.hex_id}, {listed(target.peer_urls)}: {decided.case.value}. "
        f"{told[:1].upper()}{told[1:]}.",
        verdict.reason,
        _how(decided),
    )


def _still_there(view: ClusterView, decided: ReplaceDecision) -> MemberList | None:
    return replace(view.members.value, members=decided.members) if view.members.value else None


def why_together(all_of_them: Sequence[ReplaceDecision]) -> tuple[str, ...]:
    if len(all_of_them) < 2:
        return ()
    names = listed([decided.name for decided in all_of_them])
    return (
        f"{names} are removed one after the other, because no member can be added while one is unhealthy. "
        "Then they are added back one after the other.",
    )


def _how(decided: ReplaceDecision) -> str:
    if decided.only_removed:
        return "It is only removed from the member list, and nothing replaces it."
    platform = decided.platform
    machine = {
        MachineReplacement.STAYS: "Its host stays. The old etcd there is stopped, and its data is kept under "
        "a dated name.",
        MachineReplacement.MACHINE: f"Its machine {platform.machine} is deleted, and the Machine API "
        "creates a new one.",
        MachineReplacement.MACHINE_SET: f"Its machine {platform.machine} is deleted, and the machine set "
        "creates a new one.",
        MachineReplacement.BY_HAND: "You rebuild its host while etcdtui waits for it.",
    }[platform.rebuild]
    adds = "The etcd operator adds the new member." if platform.operator else "etcdtui adds the new member."
    version = f" OpenShift {platform.version}." if platform.version else ""
    return f"{machine} {adds}{version}"
