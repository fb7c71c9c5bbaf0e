"""Runs one case from its start until the cluster is healthy again."""

import itertools
import logging
import os
import shutil
import traceback
from contextlib import contextmanager
from dataclasses import dataclass
from enum import StrEnum
from unittest import mock

from etcdtui.errors import EtcdTuiError
from etcdtui.procedures.states import Ending
from tests.search import users
from tests.search.attendant import Attendant
from tests.search.case import Case, Conduct, Departure, Kubeconfig, Moment, Trait
from tests.search.conduct import other_cluster
from tests.search.conduct.absence import play_absence
from tests.search.conduct.departure import DepartingOwner
from tests.search.events import apply_event
from tests.search.old_objects import check_old_objects
from tests.search.properties import Property, Violation
from tests.search.recovery import CorrectRefusal, Cure, recover
from tests.search.starts import STARTS, apply_traits
from tests.search.variations import choose_cluster_options
from tests.search.world import World
from tests.sim.cluster import SimulatedCluster

MAX_HISTORIES = 64  # of those last used, so that memory does not grow with the number of seeds
_SLOWING_TRAITS = {Trait.SLOW_LEARNER, Trait.FAILING_INSTALLER}


class Outcome(StrEnum):
    FINISHED = "finished"  # in spite of the events
    REFUSED = "refused"  # before it changed anything
    RECOVERED = "recovered"  # it stopped halfway, and the user went on from there
    LEFT = "left"  # by its owner, and somebody followed the advice later
    VIOLATED = "violated"


@dataclass(frozen=True)
class Result:
    case: Case
    outcome: Outcome
    cure: Cure | None
    timeline: tuple[str, ...]
    signature: str = ""  # of the violation
    detail: str = ""
    correct_refusal: CorrectRefusal | None = None  # why the user needed help
    reached: frozenset = frozenset()  # the keys of ``coverage.count_checks``


class Trials:
    """Runs cases one after the other in ``directory``, and keeps the histories that they start from."""

    def __init__(self, directory):
        self._directory, self._histories, self._numbers = directory, {}, itertools.count()
        self._state = directory / "state"  # always the same, because the journal holds paths

    def run(self, case):
        world = None
        try:
            with self.open_world(case) as world:
                outcome, cure = _play(world, case)
                world.let_operators_finish()
                return Result(
                    case, outcome, cure, tuple(world.timeline), correct_refusal=world.correct_refusal
                )
        except Violation as error:
            violation = error
        except Exception as error:
            violation = describe_crash(error)
        timeline = tuple(world.timeline) if world else ()
        return Result(case, Outcome.VIOLATED, None, timeline, str(violation), violation.detail)

    def count_steps(self, case):
        """Return the length of the plan without events, or 0 if it is refused."""
        with self.open_world(case) as world:
            try:
                return len(world.plan(STARTS[case.start].arrange(world)()).procedure.steps)
            except EtcdTuiError, Violation:
                return 0

    @contextmanager
    def open_world(self, case):
        start = STARTS[case.start]
        with self.copy_world(
            start.choose_history(case.traits),
            case.seed,
            has_pool=_needs_pool(case),
            release=case.release,
            size=case.size,
            **start.cluster,
            **choose_cluster_options(case.traits),
        ) as world:
            world.start_etcdtui(ssh=case.transport == "ssh", **start.etcdtui)
            apply_traits(world, case.traits, case.past)
            users.log_in(world, case.user)
            yield world

    def copy_world(self, history, seed, *, has_pool=False, **cluster_options):
        """Return the context of a world after this history, in which etcdtui has not been started."""
        key = (history, has_pool, repr(cluster_options))
        entry = self._histories.pop(key, None) or self._simulate_history(history, has_pool, cluster_options)
        cluster, files, runs, seen = self._histories[key] = entry
        if len(self._histories) > MAX_HISTORIES:
            _, oldest_files, *_ = self._histories.pop(next(iter(self._histories)))
            shutil.rmtree(oldest_files)
        shutil.rmtree(self._state, ignore_errors=True)
        shutil.copytree(files, self._state)
        return self._guard(World(cluster.clone(), self._state, seed, runs, seen))

    def _simulate_history(self, history, has_pool, cluster_options):
        shutil.rmtree(self._state, ignore_errors=True)
        self._state.mkdir(parents=True)
        cluster = SimulatedCluster(**cluster_options)
        if has_pool:
            cluster.machine_config.create_pool()
        with self._guard(World(cluster, self._state, seed=0)) as world:
            world.start_etcdtui()
            history(world)
            assert all(run.ending is Ending.DONE for run in world.runs.values()), world.timeline[-3:]
            cluster.advance(120)
            files = shutil.copytree(self._state, self._directory / f"history-{next(self._numbers)}")
            return cluster.clone(), files, world.runs, world.referee.memory

    @contextmanager
    def _guard(self, world):
        """Keep reports inside the directory, and fail on an exception that etcdtui logs and survives."""
        handler, logger = _CrashHandler(world), logging.getLogger("etcdtui")
        logger.addHandler(handler)
        try:
            with (
                mock.patch.dict(os.environ, XDG_STATE_HOME=str(self._state)),
                world.patch_night.commands.installed(),
            ):
                yield world
        finally:
            world.close()
            logger.removeHandler(handler)


class _CrashHandler(logging.Handler):
    def __init__(self, world):
        super().__init__(logging.ERROR)
        self._world = world

    def handle(self, record):
        if record.exc_info:
            self._world.fail(describe_crash(record.exc_info[1]))


def _needs_pool(case):
    """Every cluster has one, but simulating it takes time. The event ``node-updates`` stands in for it."""
    events = {occurrence.event for occurrence in case.occurrences}
    is_paused = case.start.startswith(("replace", "exchange")) and "node-updates" not in events
    return is_paused or "pool-updates" in events


def describe_crash(error):
    frames = traceback.extract_tb(error.__traceback__)
    summary = f"{type(error).__name__} in {frames[-1].name}"
    return Violation(Property.NO_CRASH, summary, "".join(traceback.format_exception(error, limit=-4)))


def _play(world, case):
    early = [occurrence for occurrence in case.occurrences if occurrence.moment is Moment.PLANNING]
    earlier_ids = set(world.runs)
    try:
        make_request = STARTS[case.start].arrange(world)
        if not case.user.is_prepared:
            users.arrive(world, case.user, keeps_journal=case.start.startswith("undo"))
        if case.conduct.kubeconfig is Kubeconfig.OTHER:
            other_cluster.use_other_kubeconfig(world, case)
        for occurrence in early:
            apply_event(world, occurrence.event, occurrence.host, occurrence.seconds)
            world.etcdtui.wait(30)
        run = world.plan(make_request())
    except EtcdTuiError as error:
        world.log(f"refused: {error}")
        other_cluster.correct_kubeconfig(world)
        unfinished = next((run for id_, run in world.runs.items() if id_ not in earlier_ids), None)
        return Outcome.REFUSED, recover(world, unfinished, case.policy)
    change_count = len(world.cluster.changes)
    occurrences = [item for item in case.occurrences if item not in early]
    if case.conduct.leaves is Departure.NEVER:
        finished = Attendant(world, run, occurrences).attend()
    else:
        owner = DepartingOwner(world, run, occurrences, case.conduct)
        finished = owner.attend_until_gone()
        if run.ending is not Ending.DONE:
            return Outcome.LEFT, recover(world, play_absence(world, owner, case), case.policy)
    other_cluster.correct_kubeconfig(world)
    outcome = Outcome.RECOVERED if len(world.cluster.changes) > change_count else Outcome.REFUSED
    if finished.ending is Ending.DONE:
        outcome = Outcome.FINISHED
        check_old_objects(world, run)
        if _is_calm(world, case, run):
            world.let_operators_finish()
            world.referee.outages.check_length(run)
    return outcome, recover(world, run, case.policy)


def _is_calm(world, case, run):
    """Return whether no fault and no slow user can have made the run's outage longer."""
    is_disturbed = world.surprised_at >= run.planned_at or case.occurrences or run.has_hidden_fault
    return not (is_disturbed or _SLOWING_TRAITS & set(case.traits)) and case.conduct == Conduct()
