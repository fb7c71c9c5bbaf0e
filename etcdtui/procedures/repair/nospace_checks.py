"""Checks while space is freed: alarm, quota, compaction, test write."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from dataclasses import dataclass, field

from etcdtui.etcd import stderr_causes as causes
from etcdtui.model.advice.defragmentation import NOSPACE, database_of
from etcdtui.model.advice.space import MARGIN
from etcdtui.model.cluster.etcd_versions import deletes_over_quota
from etcdtui.model.cluster.health import MemberHealth, judge
from etcdtui.model.cluster.quorum import CheckResult
from etcdtui.model.hints import ReadKey, name_key
from etcdtui.model.write_keys import WriteKey
from etcdtui.procedures.engine.deferred import deferred, deferred_work
from etcdtui.procedures.engine.procedure import Gate, Reporter, StepContext
from etcdtui.procedures.states import GateKind
from etcdtui.refusals import Refusal
from etcdtui.text import clean, grouped, listed, size

ASK = 15.0  # seconds for one command
QUIET = 3.0  # seconds without a freed page after which all members have finished a compaction


def _alarms(world: StepContext) -> dict[str, tuple[str, ...]]:
    """Alarms by member; members that do not answer are missing."""
    rows = judge(world.view()).members
    return {row.member.label: row.status.alarms for row in rows if row.current and row.status}


def only_nospace(world: StepContext) -> CheckResult:
    """NOSPACE is the only raised alarm."""
    raised = {alarm for alarms in _alarms(world).values() for alarm in alarms}
    if raised == {NOSPACE}:
        return CheckResult(True, f"The alarm {NOSPACE} is raised.")
    if raised:
        return CheckResult(
            False,
            f"{listed(sorted(raised))} is raised: etcd disarms all at once. Compare the data first: "
            f"{ReadKey.HASHES}",
            code=Refusal.ALARM,
        )
    return CheckResult(
        False,
        f"The alarm {NOSPACE} is not raised any more: nothing is left to do.",
        code=Refusal.NOTHING_TO_DO,
    )


def no_alarm(world: StepContext) -> CheckResult:
    told = _alarms(world)
    having = [name for name, alarms in told.items() if alarms]
    if having or not told:
        return CheckResult(False, f"{listed(having) or 'No member'} still tells of an alarm.")
    return CheckResult(True, "No alarm is raised.")


def below_quota(world: StepContext) -> CheckResult:
    """Every database file is below its quota: etcd takes writes up to there."""
    rows = judge(world.view()).members
    for row in rows:
        if database_of(row) is None:
            silent = f"{row.member.label} does not tell the size of its database. Try again when it responds."
            return CheckResult(False, silent, code=Refusal.STALE_DATA)
    if not (full := _list_fuller(rows, 1.0)):
        return CheckResult(True, "Every member has room below its quota.")
    if all(deletes_over_quota(row.status.version) for row in rows if row.status):
        how = "oc delete events -A --all"
    else:
        how = "etcdctl del --prefix /kubernetes.io/events/ (before 3.5.7 etcd refuses oc delete)"
    return CheckResult(
        False,
        f"Too little was freed: {full}. Delete what is needless, such as events: {how}. {ReadKey.SPACE} "
        f"names what is largest. Then repair again ({name_key('F', 'fix NODE')}): only a new compaction "
        "frees the deleted keys.",
        code=Refusal.DATABASE_FULL,
    )


def ask_if_tight(world: StepContext) -> Gate:
    """A warning before the disarm, if the alarm may soon return."""
    if not (tight := _list_fuller(judge(world.view()).members, MARGIN)):
        return Gate()
    return Gate(
        GateKind.CONFIRM,
        prompt="Disarm the alarm? Little room is left, and it may soon return.",
        facts=(
            ("Database", tight),
            ("Then", f"delete what is needless ({ReadKey.SPACE}), and {WriteKey.DEFRAGMENTATION}"),
        ),
        action="Disarm",
    )


def _list_fuller(rows: Sequence[MemberHealth], share: float) -> str:
    """The members whose file takes this share of the quota or more, with both sizes."""
    return ", ".join(
        f"{row.member.label} {size(database.file)} of {size(quota)}"
        for row in rows
        if (database := database_of(row)) and (quota := row.quota) and database.file >= share * quota
    )


@deferred
def compacted(world: StepContext, host: str, argv: tuple[str, ...], revision: int) -> CheckResult:
    """Earlier revisions can no longer be read."""
    done = world.runner(host).run(argv, timeout=ASK)
    if "has been compacted" in done.err() + done.out():
        return CheckResult(True, f"Compacted to revision {grouped(revision)}.")
    return CheckResult(False, f"Revisions below {grouped(revision)} are still there.")


@dataclass(slots=True)
class Settled:
    """No member frees pages any more: each compacts at its own pace."""

    revision: int
    used: dict[int, int] = field(default_factory=dict)
    since: float = 0.0

    def __call__(self, world: StepContext) -> CheckResult:
        view = world.view()
        rows = judge(view).members
        used = {row.member.id: database.used for row in rows if (database := database_of(row))}
        if used != self.used or len(used) < len(rows):
            self.used, self.since = used, view.now
        if view.now - self.since < QUIET:
            return CheckResult(False, "The members free pages.")
        return CheckResult(True, f"Compacted to revision {grouped(self.revision)}.")


@deferred_work
def write_and_delete(
    world: StepContext, report: Reporter, host: str, put: tuple[str, ...], delete: tuple[str, ...]
) -> CheckResult:
    for argv in (put, delete):
        done = world.runner(host).run(argv, timeout=ASK)
        if not done.ok:
            said = clean(causes.last_words(done.err()), 200)
            return CheckResult(False, f"etcd refuses the test write: {said or 'it gave no reason'}.")
    return CheckResult(True, "The cluster takes writes.")


def explain(host: str, what: str) -> Callable[[int, str], str]:
    """Known failures of a command as sentences, after ``what`` they mean."""

    def words(status: int, said: str) -> str:
        problem = causes.explain(said)
        why = problem.message if problem else clean(causes.last_words(said), 200)
        return f"{what}: etcdctl on {host} ended with exit code {status}: {why or 'no reason given'}."

    return words
