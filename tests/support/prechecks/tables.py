"""A plan on the simulated cluster with its table of faults, and the faults that several tables use."""

import inspect
from collections.abc import Callable
from dataclasses import dataclass, field, replace
from fnmatch import fnmatchcase
from unittest.mock import patch

from etcdtui.model.sources.failures import Fault, SourceFailure
from etcdtui.procedures.engine.procedure import Procedure, Step
from tests.sim.cluster import NODE_2
from tests.sim.faults import start_node_update
from tests.sim.files import LAYOUT, Manifest
from tests.sim.hosts import EtcdContainer, Pod


@dataclass(eq=False)
class Scenario:
    """``make_plan`` gets a cluster with these ``options``, and etcdtui.

    ``faults`` maps a pattern of step keys to the faults that must block them. A fault gets a ``Situation``.
    ``guide_user`` gets the user and the cluster, if a run needs help to reach every step.
    """

    make_plan: Callable
    faults: dict
    options: dict = field(default_factory=dict)
    guide_user: Callable = lambda user, cluster: None
    tier: str = "quick"
    callers: set = field(default_factory=set)  # the files and lines through which its steps were made
    _plan: Procedure | None = None

    @property
    def name(self):
        return "-".join([self.make_plan.__name__, *map(str, self.options.values())])

    def list_faults(self, key):
        return [fault for keys, faults in self.faults.items() if fnmatchcase(key, keys) for fault in faults]

    def start(self, simulate):
        """Return the cluster, etcdtui and the plan, which is made only once for all tests."""
        cluster, etcdtui = simulate(self._prepare, **self.options)
        return cluster, etcdtui, etcdtui.prepared

    def make_plan_once(self, simulate):
        return self._plan or self.start(simulate)[-1]

    def _prepare(self, cluster, etcdtui):
        with record_step_callers(self.callers):
            self._plan = self.make_plan(cluster, etcdtui)
        return self._plan


def record_step_callers(callers):
    initialise = Step.__init__

    def record(*args, **fields):
        frame = inspect.currentframe()
        while frame := frame.f_back:
            callers.add((frame.f_code.co_filename, frame.f_lineno))
        initialise(*args, **fields)

    return patch.object(Step, "__init__", record)


def run_pod(host, name, data=None):
    """Run a pod's containers, whether or not its manifest is there. etcd responds only if it has ``data``."""
    host.pods[name] = Pod(Manifest(1), host.booted_at)
    if name == "etcd":
        host.etcd = EtcdContainer("e" * 64, host.booted_at, data=data, ready_at=data and host.booted_at)


def change_state(situation, **changes):
    situation.cluster.etcd.settle()
    situation.cluster.etcd.quorum.commit(**changes)


def finish_rollout(situation):
    """Show the API as it is once a change of the voters has been rolled out."""
    api, voters = situation.monitor.view().api, situation.cluster.state.voters
    facts = replace(api.value, revision_voters=frozenset(member.id for member in voters))
    situation.alter_view(api=replace(api, value=facts))


def make_read_only(situation):
    situation.alter_view(read_only=True)


def fail_second_member(situation):
    situation.hosts[NODE_2].end_etcd(1)


def fill_second_disk(situation):
    """Its member still votes, and there is still room for a copy of its database."""
    host = situation.hosts[NODE_2]
    host.disk = replace(host.disk, free=200 << 20)


def update_second_node(situation):
    start_node_update(situation.cluster, NODE_2)


def swap_machine(situation):
    situation.host.hostname = "worker7"


def silence_crictl(situation):
    situation.host.is_runtime_up = False


def mount_data_directory(situation):
    situation.host.data_is_mount_point = True


def lose_backups(situation):
    situation.alter_view(locations=())


def mark_locations_unavailable(view):
    problem = SourceFailure(Fault.SILENT, "It does not respond.")
    return tuple(
        replace(listing, copies=listing.copies.with_problem(problem, view.now)) for listing in view.locations
    )


def lose_backup_location(situation):
    view = situation.monitor.refresh_backup_listings()
    situation.alter_view(locations=mark_locations_unavailable(view))


def lose_api(situation):
    situation.cluster.api.is_unreachable = True


def prune_revision(situation):
    situation.host.files.remove(f"{LAYOUT.resources}/etcd-pod-7")
