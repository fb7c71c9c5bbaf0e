"""Defragments members one at a time. The next starts once the previous one votes and follows again."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from dataclasses import dataclass, replace

from etcdtui.etcd import stderr_causes as causes
from etcdtui.etcd.commands import defragment
from etcdtui.model.advice.defragmentation import DatabaseSize, database_of, in_turn, may_defragment
from etcdtui.model.cluster.health import MemberHealth, in_words, judge
from etcdtui.model.cluster.member_state import LAGGING
from etcdtui.model.cluster.quorum import CheckResult
from etcdtui.model.cluster.view import ClusterView
from etcdtui.openshift.etcd_pod import is_exec
from etcdtui.procedures.engine.changes import Change
from etcdtui.procedures.engine.deferred import deferred
from etcdtui.procedures.engine.history import RunHistory
from etcdtui.procedures.engine.procedure import (
    Check,
    ClusterAccess,
    Goal,
    HostCommand,
    HostJob,
    Step,
    StepContext,
)
from etcdtui.procedures.member import leadership
from etcdtui.procedures.member.leadership import Move
from etcdtui.procedures.states import StepState
from etcdtui.text import clean, listed, size

LONGEST = 1800  # seconds; the member carries on after etcdctl gives up
RETURN = 120.0  # seconds for a member to respond and follow again


@dataclass(frozen=True, slots=True)
class Turn:
    """One member to defragment, with the command and the host that runs it.

    ``file`` and ``used`` are the sizes of its database in bytes at planning time, and ``led`` is whether it
    was the leader then. ``hand_over`` transfers leadership if it leads when its turn comes.
    """

    member: int
    name: str
    file: int
    used: int
    host: str
    argv: tuple[str, ...]
    directory: str
    hand_over: Move | None = None
    led: bool = False

    @property
    def key(self) -> str:
        return f"defragment {self.member:x}"

    @property
    def database(self) -> DatabaseSize:
        return DatabaseSize(self.file, self.used)


def turns_of(view: ClusterView, world: ClusterAccess, members: Sequence[int]) -> tuple[Turn, ...]:
    """Return a target for each of these members, in the order in which to defragment them.

    Raises Unreachable if no host can run etcdctl.
    """
    health = judge(view)
    rows = in_turn(health)
    host, access = world.etcdctl()
    layout = world.layout_of(host)
    made = []
    for row in rows:
        if row.member.id not in members:
            continue
        database = database_of(row) or DatabaseSize(0, 0)
        url = row.endpoint.url if row.endpoint else row.member.client_urls[0]
        to = next((one for one in (health.leader, *rows) if one is not None and one is not row), None)
        made.append(
            Turn(
                row.member.id,
                row.member.label,
                database.file,
                database.used,
                host,
                defragment(access, url, f"{LONGEST}s"),
                layout.at(layout.jobs),
                leadership.move(row, to, lambda: (host, access)) if to else None,
                row is health.leader,
            )
        )
    return tuple(made)


def steps(turns: Sequence[Turn], *also: Check, out_of_space: bool = False) -> tuple[Step, ...]:
    """Return two steps for each member: move leadership away if it leads by then, and defragment it.

    ``extra_checks`` are added to the prechecks of every step.
    """
    member_steps = []
    for turn in turns:
        if turn.hand_over:
            member_steps.append(_lead(turn, turn.hand_over, out_of_space))
        member_steps.append(adapt_to_pod(_defragment(turn, out_of_space)))
    return tuple(replace(step, prechecks=(*step.prechecks, *also)) for step in member_steps)


def adapt_to_pod(job: Step) -> Step:
    """Turn the step's job into a plain command if it runs in the etcd pod, where jobs are not available.

    etcd finishes a compaction or defragmentation even without its client, and repeating one is harmless.
    """
    if not isinstance(job.action, HostJob) or not is_exec(job.argv):
        return job
    command = HostCommand(job.argv, LONGEST + 30.0, repeatable=True, explain=job.action.explain)
    return replace(job, action=command, cancel="The run stops when etcdctl has finished.")


def tell_progress(turns: Sequence[Turn], history: RunHistory) -> str:
    """Describe how far a run got before it ended early."""
    done = [turn.name for turn in turns if history.of(turn.key).state is StepState.DONE]
    if not done:
        return "No member is known to have been defragmented."
    return f"Defragmented: {listed(done)} ({len(done)} of {len(turns)})."


def _lead(turn: Turn, move: Move, out_of_space: bool) -> Step:
    return Step(
        key=f"lead {turn.member:x}",
        title=f"Let {move.name} lead{'' if turn.led else ' if needed'}",
        why=f"Runs only if {turn.name} is the leader by then, because all writes wait while a leader is "
        "defragmented. Moving leadership takes milliseconds.",
        action=HostCommand(move.argv, explain=leadership.explain(move)),
        host=move.host,
        prechecks=(may_begin((turn.member,), out_of_space=out_of_space, leads=True),),
        already_done=leadership.another_leads(turn.member, turn.name),
        verify=Goal(leadership.another_leads(turn.member, turn.name)),
        cancel=f"The run stops. {turn.name} stays leader unless the command has already run.",
        skippable=False,
        phase=f"Defragment {turn.name}",
        changes=(Change(f"{move.name} was made the leader"),),
    )


def _defragment(turn: Turn, out_of_space: bool) -> Step:
    return Step(
        key=turn.key,
        title=f"Defragment {turn.name}",
        why=f"{turn.name} rewrites its database without the free pages ({turn.database.sentence}). It does "
        "not respond for several seconds per gigabyte, while the others serve the cluster.",
        action=HostJob(turn.argv, directory=turn.directory, explain=_explain(turn)),
        host=turn.host,
        prechecks=(may_begin((turn.member,), out_of_space=out_of_space),),
        # Pages freed by a compaction are reported late, so the database size does
        # not prove that nothing is left to do.
        already_done=None if out_of_space else _defragmented(turn, out_of_space),
        verify=Goal(_defragmented(turn, out_of_space), RETURN),
        cancel=f"etcdctl is stopped, but {turn.name} still finishes its defragmentation.",
        # The member may still be defragmenting, and starting on a second one would lose quorum.
        skippable=False,
        phase=f"Defragment {turn.name}",
        estimate=10.0 + 10.0 * turn.used / (1 << 30),
        changes=(Change(f"{turn.name} was defragmented"),),
    )


@deferred
def may_begin(
    world: StepContext, members: Sequence[int], *, out_of_space: bool, leads: bool = False
) -> CheckResult:
    """Check that the cluster can do without each of these members, one at a time.

    With ``leads``, the member is allowed to be the leader, because leadership is transferred next.
    """
    view = world.view()
    verdict = CheckResult(True, "")
    for member in members:
        verdict = may_defragment(view, member, out_of_space=out_of_space, leads=leads)
        if not verdict.allowed:
            return verdict
    return verdict


@deferred
def _defragmented(world: StepContext, turn: Turn, out_of_space: bool) -> CheckResult:
    """Check that the database has few free pages, and that the member votes and follows the leader."""
    row = judge(world.view()).member(turn.member)
    database = database_of(row) if row is not None else None
    if row is None or database is None:
        return CheckResult(False, f"{turn.name} is not reporting its database size.")
    if not follows(row, out_of_space=out_of_space):
        return CheckResult(False, f"{turn.name} {in_words(row.state)} and is not following the leader yet.")
    if database.worthwhile:
        return CheckResult(False, f"The database of {turn.name} has {database.sentence}.")
    return CheckResult(True, f"{turn.name} is now {size(database.file)} and follows the leader.")


def follows(row: MemberHealth, *, out_of_space: bool) -> bool:
    """Return whether the member votes and is close behind the leader."""
    healthy = row.votes if out_of_space else row.well
    return row.current and healthy and row.lag is not None and row.lag <= LAGGING


def _explain(turn: Turn) -> Callable[[int, str], str]:
    def words(status: int, output: str) -> str:
        problem = causes.explain(output)
        if problem is None:
            return ""
        return (
            f"It is unknown whether {turn.name} was defragmented. etcdctl on {turn.host} exited with code "
            f"{status}: {problem.message}. Last output: “{clean(causes.last_words(output))}”. The member "
            "may still be defragmenting; a retry checks that first."
        )

    return words


def summary_step(turns: Sequence[Turn]) -> Step:
    """Return the step that checks all members at the end and reports the space freed."""

    def all_vote(world: StepContext) -> CheckResult:
        health = judge(world.view())
        away = [row.member.label for row in health.members if not follows(row, out_of_space=False)]
        if away or not health.members:
            if not away:
                return CheckResult(False, "No member is voting and following the leader yet.")
            return CheckResult(False, f"Waiting for {listed(away)} to vote and follow the leader.")
        now = {row.member.id: database.file for row in health.members if (database := database_of(row))}
        freed = [
            f"{turn.name} {size(turn.file)} → {size(now[turn.member])}"
            for turn in turns
            if turn.member in now
        ]
        return CheckResult(True, f"All members vote and follow the leader. Database: {', '.join(freed)}.")

    return Step(
        key="votes",
        title="Check that all members vote",
        why="The defragmentation is complete when every member votes and has caught up with the leader.",
        verify=Goal(all_vote, RETURN),
    )
