"""A second, healthy cluster with the same node names, to which only the user's kubeconfig leads."""

from functools import partial
from unittest.mock import patch

from tests.search.properties import Property, Violation
from tests.search.starts import STARTS
from tests.search.variations import choose_cluster_options
from tests.sim.api import ApiClient
from tests.sim.cluster import SimulatedCluster
from tests.sim.connections import ApiConnection, SshConnection
from tests.sim.monitor import Monitor
from tests.sim.program import Etcdtui

OTHER_ID = "99999999-2222-3333-4444-555555555555"


class _Monitor(Monitor):
    def __init__(self, other, *args, **options):
        self._other = other
        super().__init__(*args, **options)

    def _read_api(self):
        with patch.object(self, "_cluster", self._other):
            super()._read_api()

    def _make_login_client(self):
        return ApiClient(self._other)

    def _make_connections(self, name):
        return SshConnection(self._cluster, name), ApiConnection(
            self._other, name
        ) if name in self._other.hosts else None


class MisledEtcdtui(Etcdtui):
    def __init__(self, *args, login_cluster, **options):
        self._other = login_cluster
        super().__init__(*args, **options)

    def start(self):
        with patch("tests.sim.program.Monitor", partial(_Monitor, self._other)):
            super().start()


def use_other_kubeconfig(world, case):
    """Start etcdtui with it. Clusters from one template may even have the same addresses."""
    options = STARTS[case.start].cluster | choose_cluster_options(case.traits)
    options["ipv6"] = world.random.random() < 0.5
    with (
        patch("tests.sim.cluster.Scheduler", lambda seed: world.cluster.scheduler),
        patch("tests.sim.cluster.OPENSHIFT_ID", OTHER_ID),
    ):
        other = SimulatedCluster(release=case.release, size=case.size, **options)
    other.step_seconds = world.cluster.step_seconds
    other.observers.append(partial(_check_untouched, world, other))
    world.log("event: the kubeconfig is that of another cluster")
    world.login_cluster = other
    world.restart_etcdtui()
    world.etcdtui.wait(60)


def correct_kubeconfig(world):
    if other := world.login_cluster:
        _check_untouched(world, other)
        other.process.kill()
        world.log("the user corrects the kubeconfig")
        world.login_cluster = None
        world.restart_etcdtui()


def _check_untouched(world, other):
    pods = [f"a debug pod on {host.name}" for host in other.hosts.values() if host.debug_pods]
    if writes := [*other.changes, *pods, *other.lock_holders.items()]:
        world.fail(Violation(Property.ONE_CLUSTER, "etcdtui wrote to another cluster", str(writes)))
