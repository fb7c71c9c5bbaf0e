"""Defragments members one after another: the next starts once the previous one votes and follows again."""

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

LONGEST = 1800  # seconds of etcdctl's time limit; the member itself continues
RETURN = 120.0  # seconds for a member to respond and follow again


@dataclass(frozen=True, slots=True)
class Turn:
    """The defragmentation of one member: the command, its host, and a
    transfer of leadership if it leads then.

    ``file`` and ``used`` are the sizes of its database in bytes at planning time; ``led``: it was the leader.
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
    """One turn for each of these members, in order. Raises Unreachable if no host can run etcdctl."""
    health = judge(view)
    rows, (host, access) = in_turn(health), world.etcdctl()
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
    """Two steps for each member: transfer leadership if it leads then, and defragment it. ``also`` are
    further checks before each."""
    return tuple(
        replace(step, prechecks=(*step.prechecks, *also))
        for turn in turns
        for step in (
            *((_lead(turn, turn.hand_over, out_of_space),) if turn.hand_over else ()),
            adapt_to_pod(_defragment(turn, out_of_space)),
        )
    )


def adapt_to_pod(job: Step) -> Step:
    """``job`` as a plain command if it runs in etcd's pod, which has no jobs.

    etcd finishes a compaction or defragmentation without its client, and a second one does no harm.
    """
    if not isinstance(job.action, HostJob) or not is_exec(job.argv):
        return job
    command = HostCommand(job.argv, LONGEST + 30.0, repeatable=True, explain=job.action.explain)
    return replace(job, action=command, cancel="Stops when etcdctl has ended.")


def tell_progress(turns: Sequence[Turn], history: RunHistory) -> str:
    """How far a run has come that ends early, as a sentence."""
    done = [turn.name for turn in turns if history.of(turn.key).state is StepState.DONE]
    if not done:
        return "No member is known to be defragmented."
    return f"Defragmented: {listed(done)} ({len(done)} of {len(turns)})."


def _lead(turn: Turn, move: Move, out_of_space: bool) -> Step:
    return Step(
        key=f"lead {turn.member:x}",
        title=f"Let {move.name} lead{'' if turn.led else ' if needed'}",
        why=f"Only if {turn.name} leads then: every write would wait while a leader is defragmented. Handed "
        "over, the leadership moves within milliseconds.",
        action=HostCommand(move.argv, explain=leadership.explain(move)),
        host=move.host,
        prechecks=(may_begin((turn.member,), out_of_space=out_of_space, leads=True),),
        already_done=leadership.another_leads(turn.member, turn.name),
        verify=Goal(leadership.another_leads(turn.member, turn.name)),
        cancel=f"Stops. Until its command has run {turn.name} leads.",
        skippable=False,
        phase=f"Defragment {turn.name}",
        changes=(Change(f"{move.name} was made the leader"),),
    )


def _defragment(turn: Turn, out_of_space: bool) -> Step:
    return Step(
        key=turn.key,
        title=f"Defragment {turn.name}",
        why=f"{turn.name} rewrites its database without the free pages ({turn.database.sentence}) and "
        "does not respond meanwhile: seconds for each gigabyte. The others serve the cluster.",
        action=HostJob(turn.argv, directory=turn.directory, explain=_explain(turn)),
        host=turn.host,
        prechecks=(may_begin((turn.member,), out_of_space=out_of_space),),
        # Pages freed by a compaction are reported late, so the database size does
        # not prove that nothing is left to do.
        already_done=None if out_of_space else _defragmented(turn, out_of_space),
        verify=Goal(_defragmented(turn, out_of_space), RETURN),
        cancel=f"etcdctl is ended; {turn.name} finishes its defragmentation all the same.",
        skippable=False,  # the member may still be at it, and a second one would cost the quorum
        phase=f"Defragment {turn.name}",
        estimate=10.0 + 10.0 * turn.used / (1 << 30),
        changes=(Change(f"{turn.name} was defragmented"),),
    )


@deferred
def may_begin(
    world: StepContext, members: Sequence[int], *, out_of_space: bool, leads: bool = False
) -> CheckResult:
    """Every other member can do without these, one at a time. ``leads``: the member may lead,
    because leadership is transferred next."""
    view = world.view()
    verdict = CheckResult(True, "")
    for member in members:
        verdict = may_defragment(view, member, out_of_space=out_of_space, leads=leads)
        if not verdict.allowed:
            return verdict
    return verdict


@deferred
def _defragmented(world: StepContext, turn: Turn, out_of_space: bool) -> CheckResult:
    """The database has few free pages, and the member votes and follows the leader."""
    row = judge(world.view()).member(turn.member)
    database = database_of(row) if row is not None else None
    if row is None or database is None:
        return CheckResult(False, f"{turn.name} does not tell the size of its database.")
    if not follows(row, out_of_space=out_of_space):
        return CheckResult(False, f"{turn.name} {in_words(row.state)}; it has yet to follow the leader.")
    if database.worthwhile:
        return CheckResult(False, f"The database of {turn.name} has {database.sentence}.")
    return CheckResult(True, f"{turn.name} has {size(database.file)}, and follows the leader.")


def follows(row: MemberHealth, *, out_of_space: bool) -> bool:
    """Whether the member votes and is close behind the leader."""
    healthy = row.votes if out_of_space else row.well
    return row.current and healthy and row.lag is not None and row.lag <= LAGGING


def _explain(turn: Turn) -> Callable[[int, str], str]:
    def words(status: int, output: str) -> str:
        problem = causes.explain(output)
        if problem is None:
            return ""
        return (
            f"Whether {turn.name} was defragmented is not known: etcdctl on {turn.host} ended with exit code "
            f"{status}: {problem.message}. It said last: “{clean(causes.last_words(output))}”. It may "
            "still be at it; trying again looks first."
        )

    return words


def summary_step(turns: Sequence[Turn]) -> Step:
    """Final check of all members, with the space gained."""

    def all_vote(world: StepContext) -> CheckResult:
        health = judge(world.view())
        away = [row.member.label for row in health.members if not follows(row, out_of_space=False)]
        if away or not health.members:
            return CheckResult(
                False, f"{listed(away) or 'No member'} does not vote and follow the leader yet."
            )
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
        why="A defragmentation is over when every member votes and is close behind the leader.",
        verify=Goal(all_vote, RETURN),
    )
