"""Runs the replacement of a member with automatic answers, and checks the result."""

from __future__ import annotations

import time
from collections.abc import Callable, Mapping
from pathlib import Path

from etcdtui.errors import NotAllowed
from etcdtui.guidance.refusals import Refusal
from etcdtui.model.advice.open_items import list_open_items
from etcdtui.model.cluster.health import HealthLevel, assess_cluster_health
from etcdtui.monitoring import Cluster
from etcdtui.openshift.api_objects import ETCD_PATH
from etcdtui.openshift.operator_activity import LEASE_PATH
from etcdtui.openshift.operators import parse_rollout
from etcdtui.procedures.engine.engine import Engine
from etcdtui.procedures.engine.events import Event, Finished, Progress, StepChanged, UserAnswer
from etcdtui.procedures.engine.procedure import Procedure
from etcdtui.procedures.journal.writer import Journal
from etcdtui.procedures.operator.wait import STEADY_RENEWALS
from etcdtui.procedures.replace.failure_evidence import collect_view_evidence
from etcdtui.procedures.replace.operator_steps import GUARD_ON_KEY
from etcdtui.procedures.replace.replace_plan import ReplaceRequest
from etcdtui.procedures.service import Operations
from etcdtui.procedures.states import Ending, GateKind, StepState, UserChoice
from tests.live.watched import Watched
from tests.waiting import GIVE_UP, until

GONE = "masternode3"
AGAIN = 1.0  # seconds before a retry
TRIES = 20  # retries for steps that fail on an overloaded machine

Deed = Callable[[], object]


def willing(made: Procedure, asked: StepChanged, tries: int) -> UserAnswer:
    """Confirm every question, but skip the backup with a reason."""
    if UserChoice.NO in asked.choices:
        return UserAnswer(UserChoice.NO, step=asked.step)
    if asked.step == "backup":
        return UserAnswer(UserChoice.SKIP, "only a test", asked.step)
    if UserChoice.PROCEED in asked.choices:
        gate = made.get_step(asked.step).gate
        return UserAnswer(UserChoice.PROCEED, gate.phrase if gate.kind is GateKind.PHRASE else "", asked.step)
    again = UserChoice.RETRY in asked.choices and tries < TRIES
    wait = UserChoice.WAIT in asked.choices and tries < TRIES
    choice = UserChoice.RETRY if again else UserChoice.WAIT if wait else UserChoice.STOP
    return UserAnswer(choice, step=asked.step)


class Guided:
    """One run. ``deeds`` are called when a step reaches a state for the first time, before it continues."""

    def __init__(
        self,
        watch: Watched,
        made: Procedure,
        journal: Journal,
        deeds: Mapping[tuple[str, StepState], Deed] | None = None,
    ) -> None:
        self.watch, self.made = watch, made
        self.events: list[Event] = []
        self.tries = 0
        self._deeds = dict(deeds or {})
        self.engine = Engine(made, watch.cluster, journal, self._emit)

    def run(self) -> Finished:
        return self.engine.run()

    def _emit(self, event: Event) -> None:
        self.events.append(event)
        if not isinstance(event, StepChanged):
            return
        deed = self._deeds.pop((event.step, event.state), None)
        if deed is not None:
            deed()
        # Such steps continue by themselves as soon as their condition is met.
        if event.choices and not self._by_itself(event):
            self.tries += UserChoice.RETRY in event.choices
            answer = willing(self.made, event, self.tries)
            if answer.choice is UserChoice.RETRY:
                time.sleep(AGAIN)
            self.engine.answer(answer)

    @property
    def left(self) -> list[tuple[str, StepState]]:
        """The hooks that were never called."""
        return list(self._deeds)

    def _by_itself(self, asked: StepChanged) -> bool:
        return UserChoice.WAIT not in asked.choices and self.made.get_step(asked.step).key in {
            "host",
            "start",
        }

    def done(self, step: str) -> str:
        return next(
            e.message
            for e in reversed(self.events)
            if isinstance(e, StepChanged) and e.step == step and e.state is StepState.DONE
        )

    @property
    def awaited(self) -> list[str]:
        """All displayed reasons to wait, in order and without repetitions."""
        return list(dict.fromkeys(e.awaiting for e in self.events if isinstance(e, Progress)))

    @property
    def told(self) -> str:
        """All step messages of the run, joined."""
        return " ".join(e.message for e in self.events if isinstance(e, StepChanged))


def keys_of(watch: Watched) -> set[tuple[bytes, int]]:
    """Return all keys with their last revision, except the leases that the cluster renews constantly."""
    with watch.cluster.open_contents(lambda *_: None, lambda: False) as contents:
        return {(one.key, one.revision[0]) for one in contents.iter_live_keys() if b"/leases/" not in one.key}


def looks_dead(watch: Watched, member: int) -> bool:
    """Return whether two sources report the member as down, and none contradicts them."""
    view = watch.look().view
    row = assess_cluster_health(view).find_member(member)
    signs = collect_view_evidence(view, row.member) if row else ()
    return len({sign.source for sign in signs}) >= 2 and all(sign.is_down for sign in signs)


def planned(watch: Watched, operations: Operations, name: str = GONE, *marked: str) -> Procedure:
    """Wait until two sources report the member as down, then plan its replacement."""
    ids = [watch.look().member(one).member.id for one in (name, *marked)]
    watch.until(lambda seen: looks_dead(watch, ids[0]))
    return plan_of(watch, operations, *ids)


def plan_of(watch: Watched, operations: Operations, *ids: int) -> Procedure:
    """Plan for the first ID, with all IDs marked. Raises NotAllowed, except for
    outdated data on an overloaded machine."""
    return plan_on_fresh_data(watch.cluster, operations, ReplaceRequest(ids[0], ids))


def plan_on_fresh_data(cluster: Cluster, operations: Operations, request: ReplaceRequest) -> Procedure:
    """Refresh and plan until no source is refused as stale or lagging. Raises any other refusal."""
    refusals: list[NotAllowed] = []

    def try_to_plan() -> Procedure | None:
        try:
            return operations.plan(request, cluster.refresh_view(GIVE_UP))
        except NotAllowed as refusal:
            if refusal.code not in (Refusal.STALE_DATA, Refusal.OPERATOR_LAGGING):
                raise
            refusals.append(refusal)
            return None

    return until(try_to_plan, lambda: refusals[-1:])


def replaced(
    watch: Watched,
    state: Path,
    deeds: Mapping[tuple[str, StepState], Deed] | None = None,
    *,
    name: str = GONE,
    voters: int = 3,
    guard: bool = True,
    flickers: bool = False,
) -> Guided:
    """Run the complete replacement and check the cluster after it.

    ``flickers``: the member's pod is ready for a moment at each restart, and its removal is refused then.
    """
    operations = Operations(watch.cluster, state)
    target = watch.look().member(name).member.id

    def replace_once() -> Guided | None:
        try:
            guided = Guided(watch, planned(watch, operations, name), Journal(state / "journal"), deeds)
        except NotAllowed as refusal:
            if flickers and refusal.code is Refusal.MEMBER_ALIVE:
                return None
            raise
        finished = guided.run()
        if flickers and (finished.ending, finished.code) == (Ending.REFUSED, Refusal.MEMBER_ALIVE):
            return None
        assert finished.ending is Ending.DONE, (finished.message, guided.awaited[-3:])
        return guided

    guided = until(replace_once, "the member never looked dead for long enough")
    assert_settled(watch)
    whole(watch, operations, target, voters)
    assert "identical keys" in guided.done("hash")
    assert not guard or "guard is on" in guided.done(GUARD_ON_KEY)
    return guided


def whole(watch: Watched, operations: Operations, gone: int, voters: int = 3) -> None:
    """Check that all voters are healthy without the failed one, and that nothing has to be restored.

    A permanently destroyed host remains in the configuration and is not waited for.
    """
    assert operations.list_guard_reminders() == ()
    after = watch.until(lambda seen: seen.health.level is HealthLevel.HEALTHY).health
    assert after.quorum.voters == voters, after.summary
    assert after.find_member(gone) is None


def assert_settled(watch: Watched) -> None:
    """Check that no restore pod, rollout or disabled quorum guard is left, or appears while the operator
    runs.
    """
    api = watch.cluster.get_api_client()
    revision = parse_rollout(api.get(ETCD_PATH)).latest
    renewals = set()

    def count_renewals() -> int:
        renewals.add(api.get(LEASE_PATH)["spec"]["renewTime"])
        return len(renewals)

    until(lambda: count_renewals() > STEADY_RENEWALS)
    rollout = parse_rollout(api.get(ETCD_PATH))
    assert rollout.is_complete and rollout.latest == revision, rollout
    assert list_open_items(watch.cluster.refresh_view(GIVE_UP)) == ()
