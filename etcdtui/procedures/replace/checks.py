"""The checks of a replacement.

Before the removal: it is still the planned member, it is down, and it may be removed. Afterwards: no member
lists it any more.
"""

from __future__ import annotations

from collections.abc import Callable

from etcdtui.errors import EtcdTuiError
from etcdtui.etcd import etcdctl_output as answers
from etcdtui.etcd import stderr_causes as causes
from etcdtui.etcd.commands import member_list_json
from etcdtui.model.advice.member_removal import STALE, mark_verdict
from etcdtui.model.cluster.backup_inventory import last_proven
from etcdtui.model.cluster.health import judge
from etcdtui.model.cluster.quorum import CheckResult, quorum_of
from etcdtui.model.cluster.surplus_member import surplus
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.hints import name_command, name_diagnosis, pick
from etcdtui.model.members import Member
from etcdtui.model.write_keys import WriteKey
from etcdtui.procedures.engine.deferred import deferred, precheck
from etcdtui.procedures.engine.procedure import (
    ClusterAccess,
    Gate,
    Reporter,
    StepContext,
    keep_ages_current,
    refuse_for_now,
)
from etcdtui.procedures.replace.death_evidence import in_short, signs_of, signs_probed, weigh
from etcdtui.procedures.replace.decision import ReplaceDecision
from etcdtui.procedures.states import GateKind
from etcdtui.refusals import Refusal
from etcdtui.text import age, clean, listed

ASK = 15.0  # seconds for one request to a host
YOUNG_BACKUP = 3600.0  # up to this age, a verified backup off the cluster counts as fresh


@precheck(Refusal.QUORUM_AT_RISK)
def may_go(world: StepContext, decided: ReplaceDecision) -> CheckResult:
    """Check the quorum, the freshness of the data and etcd's own rules against the current view."""
    verdict = mark_verdict(world.view(), decided.target.id, decided.turn, now=world.now())
    return CheckResult(verdict.allowed, f"{verdict.reason} {verdict.hint}".strip(), code=verdict.code)


@precheck(Refusal.STATE_CHANGED)
def same_member(world: StepContext, decided: ReplaceDecision) -> CheckResult:
    """Check that the cluster, the member list, and the member's ID, name and URLs are as planned."""
    return identity(decided, world.view())


@precheck(Refusal.MEMBER_ALIVE)
def dead(world: StepContext, decided: ReplaceDecision) -> CheckResult:
    """Check that two independent sources say that the member is down, and that none contradicts them."""
    signs = signs_of(world.view(), decided.target)
    if all(sign.dead for sign in signs):
        probed = signs_probed(world.examine(decided.target.id, lambda seen: None), decided.host)
        # The probe takes up to 25 s, in which the member may have returned.
        signs = (*signs_of(world.view(), decided.target), *probed)
    return weigh(decided.name, signs)


@precheck(Refusal.STATE_CHANGED)
def still_unneeded(world: StepContext, decided: ReplaceDecision) -> CheckResult:
    """Check that there is still no control plane node that needs this member."""
    if surplus(world.view(), decided.target):
        return CheckResult(True, f"No control plane node needs {decided.name}.")
    return CheckResult(
        False,
        f"A control plane node may need {decided.name} now, and would be left without a member. Plan again.",
    )


@precheck(Refusal.MEMBER_UNHEALTHY)
def others_well(world: StepContext, decided: ReplaceDecision) -> CheckResult:
    """Check that no other member has failed since the plan was made. The next steps need all of them."""
    rows = [r for r in judge(world.view()).members if r.member.id != decided.target.id]
    if not rows:
        return CheckResult(
            False, "The state of the other members is unknown right now. Try again.", code=Refusal.STALE_DATA
        )
    failed = [r for r in rows if not r.member.learner and not r.votes]
    unwell = [r.member.label for r in failed if r.member.id not in decided.ailing]
    if unwell and _rolls_out_after_removal(world.view(), decided):
        return refuse_for_now(
            f"{listed(unwell)} is unhealthy while the etcd operator restarts the members one by one. "
            f"That takes a few minutes. If it does not come back, diagnose it ({name_diagnosis('its row')})."
        )
    if unwell:
        return CheckResult(
            False,
            f"{listed(unwell)} is unhealthy too, so the replacement of {decided.name} cannot continue. "
            f"Bring it back ({name_diagnosis('its row')} shows how), then try again.",
            code=Refusal.QUORUM_AT_RISK,
        )
    return CheckResult(True, "All other members are healthy.")


def _rolls_out_after_removal(view: ClusterView, decision: ReplaceDecision) -> bool:
    """Return whether the member is gone and the operator is rolling out a new revision.

    Uses the API's last response, however old, because with two members each restart takes the API down.
    """
    facts = view.api.value
    rollout = facts.condition("NodeInstallerProgressing") if facts else None
    return rollout is not None and rollout.status == "True" and judge(view).member(decision.target.id) is None


def advise_abandoning() -> str:
    guard = WriteKey.QUORUM_GUARD
    return f"Stop, abandon this run ({WriteKey.ABANDON}), and turn the quorum guard on ({guard})."


def identity(decided: ReplaceDecision, view: ClusterView) -> CheckResult:
    """Check that the current member list matches the plan."""
    member_list, target = view.members.value, decided.target
    old = view.members.age(view.now)
    if member_list is None or old is None or old > STALE:
        return CheckResult(
            False,
            f"The member list is {age(old)} old. Another member may have failed since, and the removal "
            "could cost quorum. Refresh and try again.",
        )
    if decided.cluster_id and member_list.cluster_id and member_list.cluster_id != decided.cluster_id:
        return CheckResult(
            False,
            f"This is not the cluster that the plan was made for: its ID is {member_list.cluster_id:x}, not "
            f"{decided.cluster_id:x}. It has been restored or rebuilt since. Nothing is removed from a "
            "cluster that was not checked. Plan again.",
        )
    present = next((m for m in member_list.members if m.id == target.id), None)
    namesakes = {m.id for m in decided.members if m.name == target.name}
    for other in member_list.members:
        taken = sorted(set(other.peer_urls) & set(target.peer_urls))
        if other.id != target.id and taken:
            words = f"The address {taken[0]} now belongs to the member {other.label} ({other.hex_id})"
            then = "The address was reused, so the removal could affect the wrong member. Plan again."
            return CheckResult(False, f"{words}, not to {target.hex_id}. {then}")
        if other.id not in namesakes and target.name and other.name == target.name:
            words = f"The name {target.name} now belongs to the member {other.hex_id}"
            then = "The removal could affect the wrong member. Plan again."
            return CheckResult(False, f"{words}, but the plan was for {target.hex_id}. {then}")
    if present is None:
        return CheckResult(False, f"{decided.name} ({target.hex_id}) is no longer in the member list.")
    if present.name != target.name:
        return CheckResult(
            False,
            f"The member {target.hex_id} is now called {present.label}, but the plan was for {decided.name}. "
            f"Continuing would remove {present.label}. Plan again.",
        )
    if set(present.peer_urls) != set(target.peer_urls):
        return CheckResult(
            False,
            f"The addresses of {decided.name} have changed from {listed(target.peer_urls)} to "
            f"{listed(present.peer_urls)}. It may have come back at the new address. Plan again.",
        )
    changed = _changes(decided, member_list.members)
    if changed:
        return CheckResult(
            False,
            f"The member list has changed since the plan was made: {changed}. The effect on quorum was "
            "calculated for the old list. Plan again.",
        )
    return CheckResult(
        True,
        f"It is {decided.name}, ID {target.hex_id}, {listed(target.peer_urls)}; the list of "
        f"{len(member_list.members)} members is unchanged.",
    )


def _changes(decided: ReplaceDecision, members: tuple[Member, ...]) -> str:
    before, now = {m.id: m for m in decided.members}, {m.id: m for m in members}
    said = [f"{now[one].label} is new" for one in now if one not in before]
    said += [f"{before[one].label} is gone" for one in before if one not in now]
    said += [
        f"{before[one].label} is {'a learner' if now[one].learner else 'a voter'} now"
        for one in before.keys() & now.keys()
        if before[one].learner != now[one].learner
    ]
    return listed(said)


@precheck(Refusal.STATE_CHANGED)
def removed(world: StepContext, decided: ReplaceDecision) -> CheckResult:
    """Check that the member is missing from a fresh list that comes from a member with a leader."""
    view = world.view()
    member_list, old = view.members.value, view.members.age(world.now())
    if member_list is None or old is None or old > STALE or not judge(view).quorum.present:
        return CheckResult(False, "The member list cannot be confirmed now. Try again when quorum is back.")
    if any(m.id == decided.target.id for m in member_list.members):
        return CheckResult(False, f"{decided.name} ({decided.target.hex_id}) is still in the member list.")
    if decided.cluster_id and member_list.cluster_id and member_list.cluster_id != decided.cluster_id:
        other_id = f"{member_list.cluster_id:x}"
        return CheckResult(False, f"The member list now comes from another cluster, {other_id}.")
    return CheckResult(True, f"{decided.name} ({decided.target.hex_id}) is no longer in the member list.")


@deferred
def removed_everywhere(world: StepContext, decided: ReplaceDecision) -> CheckResult:
    """Query each remaining member directly, and check that none still lists the removed one."""
    rest = [r for r in judge(world.view()).members if r.member.id != decided.target.id]
    asked = [r for r in rest if not r.member.learner and r.member.client_urls]
    voters = [r for r in asked if r.member.id not in decided.ailing]
    if not voters:
        return CheckResult(False, "The member list is not known yet.")
    host, access = world.etcdctl(decided.host)
    runner = world.runner(host)
    for row in voters:
        name = row.member.label
        done = runner.run(member_list_json(access, [row.member.client_urls[0]]), timeout=ASK)
        if not done.ok:
            problem = causes.explain(done.err())
            reason = problem.message if problem else causes.last_words(done.err())
            return CheckResult(False, f"{name} did not return its member list: {reason or 'no output'}.")
        listing = answers.member_list(done.out())
        if any(m.id == decided.target.id for m in listing.members):
            return CheckResult(False, f"{decided.name} is still in the member list of {name}.")
    names = listed([row.member.label for row in voters])
    return CheckResult(True, f"No member lists {decided.name} any more (checked {names}).")


@deferred
def ask_name(world: StepContext, decided: ReplaceDecision) -> Gate:
    """Build the gate at which the user types the member's name. It shows the current effect on quorum."""
    view = world.view()
    return keep_ages_current(lambda: _build_removal_gate(decided, view, world.now()))


def _build_removal_gate(decided: ReplaceDecision, view: ClusterView, now: float) -> Gate:
    target = decided.target
    return Gate(
        GateKind.PHRASE,
        decided.phrase,
        f"Remove {decided.name} from the cluster? This cannot be undone.",
        facts=(
            ("Member", f"{decided.name} · ID {target.hex_id} · {listed(target.peer_urls)}"),
            ("Down", in_short(signs_of(view, target)) or "checked"),
            ("Quorum", quorum_after(view, target.id)),
            ("Backup", _newest_backup(view, now)),
        ),
        command=f"etcdctl member remove {target.hex_id}",
        action="Remove",
    )


def quorum_after(view: ClusterView, member_id: int) -> str:
    """Describe the quorum without this member, compared with the current one."""
    rows = judge(view).members
    voting = [row.member.id for row in rows if row.votes]
    now = quorum_of([row.member for row in rows], voting)
    after = quorum_of([row.member for row in rows if row.member.id != member_id], voting)
    word = "kept" if after.present else "LOST"
    return f"{word}: {now.healthy} of {now.voters} healthy now, {after.healthy} of {after.voters} after"


def _newest_backup(view: ClusterView, now: float) -> str:
    found = last_proven(view, off_cluster=True)
    if found is None:
        return "NONE verified off the cluster"
    old = f", {age(now - found.taken)} old" if found.taken is not None else ""
    return f"verified, off the cluster{old}"


def explain_removal(decided: ReplaceDecision) -> Callable[[int, str], str]:
    """Return a function that turns etcd's known errors about a removal into messages."""

    def words(status: int, output: str) -> str:
        host = decided.remove.host
        if "unhealthy cluster" in output:
            return (
                "etcd refused the removal: a member came back less than 5 s ago, or too few are connected. "
                f"Nothing was changed. Wait a few seconds and try again. (via {host})"
            )
        if "member not found" in output.lower():
            return f"etcd has no member {decided.target.hex_id}: somebody already removed it. Try again."
        problem = causes.explain(output)
        if problem is None:
            return ""
        last = clean(causes.last_words(output))
        return (
            f"It is unknown whether {decided.name} was removed. etcdctl on {host} exited with code "
            f"{status}: {problem.message}. Its last output was “{last}”. "
            "A retry first checks whether the member is gone."
        )

    return words


def fresh_backup(world: ClusterAccess) -> CheckResult:
    """Check that a verified backup exists off the cluster and is at most ``MAX_BACKUP_AGE_SECONDS`` old."""
    view = world.look_at_places(ASK)
    backup = last_proven(view, off_cluster=True)
    way = f"To take one, {pick('press b or ', '')}run {name_command('backup')}"
    if backup is None:
        return CheckResult(
            False, f"There is no verified backup off the cluster. {way}", code=Refusal.NO_BACKUP
        )
    old = world.now() - backup.taken if backup.taken is not None else None
    if old is None or old > YOUNG_BACKUP:
        stale = (
            f"The last verified backup off the cluster is {age(old)} old; the limit is {age(YOUNG_BACKUP)}."
        )
        return CheckResult(False, f"{stale} {way}", code=Refusal.NO_BACKUP)
    return CheckResult(True, f"A verified backup off the cluster is {age(old)} old ({backup.stamp}).")


def only_watched(world: StepContext, report: Reporter) -> CheckResult:
    """Serve as the action of a step that only waits. A run that is stopped at such a step can be resumed."""
    return CheckResult(True, "")


@precheck(Refusal.NO_HOST)
def reachable(world: StepContext, host: str) -> CheckResult:
    """Check that the host for the next command answers. If it does not, the reason says what to do."""
    try:
        done = world.runner(host).run(("true",), timeout=ASK)
    except EtcdTuiError as exc:
        return CheckResult(
            False,
            f"This step runs on {host}, which does not answer: {exc.message} Nothing was done. Try again "
            f"when it is back. To use another host, stop, abandon this run ({WriteKey.ABANDON}) and "
            "start again.",
        )
    return CheckResult(done.ok, f"{host} answers." if done.ok else f"{host} cannot run commands.")
