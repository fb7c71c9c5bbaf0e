"""The checks of the NOSPACE repair: alarms, quota, compaction and a test write."""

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
QUIET = 3.0  # A compaction counts as finished once no member has freed a page for this long.


def _alarms(world: StepContext) -> dict[str, tuple[str, ...]]:
    """Return each member's alarms. Members that do not respond are left out."""
    rows = judge(world.view()).members
    return {row.member.label: row.status.alarms for row in rows if row.current and row.status}


def only_nospace(world: StepContext) -> CheckResult:
    """Check that NOSPACE is the only raised alarm."""
    raised = {alarm for alarms in _alarms(world).values() for alarm in alarms}
    if raised == {NOSPACE}:
        return CheckResult(True, f"The {NOSPACE} alarm is raised.")
    if raised:
        return CheckResult(
            False,
            f"Raised: {listed(sorted(raised))}. etcd clears all alarms at once, so compare the data first: "
            f"{ReadKey.HASHES}",
            code=Refusal.ALARM,
        )
    return CheckResult(
        False,
        f"The {NOSPACE} alarm is no longer raised, so there is nothing left to do.",
        code=Refusal.NOTHING_TO_DO,
    )


def no_alarm(world: StepContext) -> CheckResult:
    told = _alarms(world)
    having = [name for name, alarms in told.items() if alarms]
    if having:
        return CheckResult(False, f"An alarm is still raised on {listed(having)}.")
    if not told:
        return CheckResult(False, "No member is reporting its alarms.")
    return CheckResult(True, "No alarm is raised.")


def below_quota(world: StepContext) -> CheckResult:
    """Check that every database file is below its quota, which is when etcd accepts writes."""
    rows = judge(world.view()).members
    for row in rows:
        if database_of(row) is None:
            silent = f"{row.member.label} is not reporting its database size. Try again when it responds."
            return CheckResult(False, silent, code=Refusal.STALE_DATA)
    if not (full := _list_fuller(rows, 1.0)):
        return CheckResult(True, "Every member is below its quota.")
    if all(deletes_over_quota(row.status.version) for row in rows if row.status):
        how = "oc delete events -A --all"
    else:
        how = "etcdctl del --prefix /kubernetes.io/events/ (before 3.5.7 etcd refuses oc delete)"
    return CheckResult(
        False,
        f"Not enough space was freed: {full}. Delete objects that you do not need, such as events: {how}. "
        f"{ReadKey.SPACE} shows what is largest. Then repair again ({name_key('F', 'fix NODE')}), because "
        "only a new compaction frees the deleted keys.",
        code=Refusal.DATABASE_FULL,
    )


def ask_if_tight(world: StepContext) -> Gate:
    """Return a gate that warns before the alarm is disarmed, if the alarm may soon return."""
    if not (tight := _list_fuller(judge(world.view()).members, MARGIN)):
        return Gate()
    return Gate(
        GateKind.CONFIRM,
        prompt="Disarm the alarm? Little space is left, so it may soon return.",
        facts=(
            ("Database", tight),
            ("Then", f"delete unneeded objects ({ReadKey.SPACE}), and {WriteKey.DEFRAGMENTATION}"),
        ),
        action="Disarm",
    )


def _list_fuller(rows: Sequence[MemberHealth], share: float) -> str:
    """Describe the members whose database takes at least this share of the quota, with both sizes."""
    return ", ".join(
        f"{row.member.label} {size(database.file)} of {size(quota)}"
        for row in rows
        if (database := database_of(row)) and (quota := row.quota) and database.file >= share * quota
    )


@deferred
def compacted(world: StepContext, host: str, argv: tuple[str, ...], revision: int) -> CheckResult:
    """Check that earlier revisions can no longer be read."""
    done = world.runner(host).run(argv, timeout=ASK)
    if "has been compacted" in done.err() + done.out():
        return CheckResult(True, f"Compacted to revision {grouped(revision)}.")
    return CheckResult(False, f"Revisions below {grouped(revision)} can still be read.")


@dataclass(slots=True)
class Settled:
    """Passes once no member is freeing pages any more. Each member compacts at its own pace."""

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
            return CheckResult(False, "The members are still freeing pages.")
        return CheckResult(True, f"Compacted to revision {grouped(self.revision)}.")


@deferred_work
def write_and_delete(
    world: StepContext, report: Reporter, host: str, put: tuple[str, ...], delete: tuple[str, ...]
) -> CheckResult:
    for argv in (put, delete):
        done = world.runner(host).run(argv, timeout=ASK)
        if not done.ok:
            said = clean(causes.last_words(done.err()), 200)
            return CheckResult(False, f"etcd rejected the test write: {said or 'no reason given'}.")
    return CheckResult(True, "The cluster is accepting writes.")


def explain(host: str, what: str) -> Callable[[int, str], str]:
    """Return a function that turns a command's failure into a message starting with ``consequence``."""

    def words(status: int, said: str) -> str:
        problem = causes.explain(said)
        why = problem.message if problem else clean(causes.last_words(said), 200)
        return f"{what}. etcdctl on {host} exited with code {status}: {why or 'no reason given'}."

    return words
