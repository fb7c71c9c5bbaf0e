"""The moment of a run at which a step's prechecks have passed, to try them again on altered copies."""

import copy
from dataclasses import is_dataclass, replace

from etcdtui.guidance.check_result import CheckResult
from etcdtui.procedures.engine.checks import RunContext
from tests.sim.monitor import Monitor
from tests.sim.program import STARTUP_SECONDS

_OWN_FIELDS = {"clock", "_lock", "_changed"}  # of a ClusterState: all others are what it has observed


def record_checkpoints(etcdtui, procedure, keys, user):
    """Run a plan until the last of these steps is about to act. Return the checkpoints by key."""
    checkpoints = {}

    def add_recorder(step):
        def record(context):
            checkpoints[step.key] = Checkpoint(etcdtui, procedure, step, context._history)
            if step.key == keys[-1]:
                user.run.leave()
            return CheckResult(True, "")

        return replace(step, prechecks=(*step.prechecks, record)) if step.key in keys else step

    finished = etcdtui.run(replace(procedure, steps=tuple(map(add_recorder, procedure.steps))), user)
    assert list(checkpoints) == keys, finished.message
    return checkpoints


class Checkpoint:
    def __init__(self, etcdtui, procedure, step, history):
        self.step, self.decision, self.history = step, procedure.decision, copy.deepcopy(history)
        self._cluster, self.monitor = etcdtui.cluster.clone(), etcdtui.monitor
        self.parsed_api = (self.monitor._api_source, self.monitor._api_facts)
        self._unchanging = {}
        self.observed = _copy_observations(vars(etcdtui.monitor._state))

    def copy_cluster(self):
        """Return a copy without threads. Copies share all frozen objects, which makes them much cheaper."""
        memo = dict(self._unchanging)
        cluster = copy.deepcopy(self._cluster, memo)
        if not self._unchanging:
            originals = memo[id(memo)]
            self._unchanging = {id(item): item for item in originals if _is_frozen(item)}
        return cluster


def _is_frozen(item):
    return is_dataclass(item) and item.__dataclass_params__.frozen


def _copy_observations(fields):
    return {
        name: copy.copy(value) if isinstance(value, dict) else value
        for name, value in fields.items()
        if name not in _OWN_FIELDS
    }


class Situation:
    """A copy of a checkpoint. Its kubelets and controllers stand still, so nothing repairs a fault."""

    def __init__(self, checkpoint):
        self.step, self.decision = checkpoint.step, checkpoint.decision
        self.cluster = checkpoint.copy_cluster()
        self.hosts, self.monitor = self.cluster.hosts, _ContinuedMonitor(self.cluster, checkpoint)
        self._history = checkpoint.history

    @property
    def host(self):
        return self.hosts[self.step.host]

    def alter_view(self, **changes):
        read_view = self.monitor.view
        self.monitor.view = lambda: replace(read_view(), **changes)

    def alter_history(self, **changes):
        self._history = replace(self._history, **changes)

    def alter_output(self, old, new):
        """Replace this text in the output of every command."""

        def alter(run):
            def run_and_alter(argv, **options):
                result = run(argv, **options)
                return replace(result, stdout=result.stdout.replace(old.encode(), new.encode()))

            return run_and_alter

        for runner in map(self.monitor.runner, self.hosts):
            runner.run = alter(runner.run)

    def open_context(self):
        """Poll all sources, as the engine does before it runs checks."""
        self.monitor.refresh_view(STARTUP_SECONDS)
        return RunContext(self.monitor, self._history)

    def close(self):
        self.cluster.scheduler.close()


class _ContinuedMonitor(Monitor):
    """Knows what the run's monitor knew, such as since when a member has been failing."""

    def __init__(self, cluster, checkpoint):
        self._observed, former = checkpoint.observed, checkpoint.monitor
        process = cluster.scheduler.start_process()
        super().__init__(cluster, process, former.config, former.backup_locations, uses_ssh=True)
        self._api_source, self._api_facts = checkpoint.parsed_api

    def _start_from_saved_inventory(self):
        vars(self._state).update(_copy_observations(self._observed))
        for host in self._state.view().hosts:
            self._add_host(host.name)
