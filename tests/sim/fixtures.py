"""Gives a test its simulated clusters, and ends their threads afterwards."""

import functools
import shutil
from pathlib import Path
from tempfile import mkdtemp

import pytest

from etcdtui.lab.timing import LabDelays
from etcdtui.procedures.journal import reader
from tests.sim.cluster import SimulatedCluster
from tests.sim.declared_writes import forbid_undeclared_writes
from tests.sim.program import Etcdtui

CLUSTER_OPTIONS = (
    "release",
    "seed",
    "size",
    "machines",
    "has_operator",
    "delays",
    "installed_size",
    "ipv6",
    "names",
    "static_addresses",
)
# For the option ``delays``, if only the end of a run matters: waiting for the operator costs the most time.
SHORT_DELAYS = LabDelays(install=4, retry=10, settle=2, sign=2, report=4, health=4, renew=26, takeover=30)


class Simulations:
    """Makes a cluster and starts etcdtui on it, with the options of ``SimulatedCluster`` and ``Etcdtui``.

    ``prepare(cluster, etcdtui)`` brings both into the state that a test starts from. It runs once for all
    tests, each of which gets a copy of the cluster, journal and backups, and a newly started etcdtui. What
    it returned is in ``etcdtui.prepared``.
    """

    def __init__(self, directory, prepared_states, monkeypatch):
        self._monkeypatch = monkeypatch
        self._directory, self._prepared_states = directory, prepared_states
        self._clusters = []

    def __call__(self, prepare=None, **options):
        cluster_options = {name: options.pop(name) for name in CLUSTER_OPTIONS if name in options}
        if prepare is None:
            return self.start_on(SimulatedCluster(**cluster_options), **options)
        key = (prepare, repr(cluster_options), repr(options))
        if key not in self._prepared_states:
            cluster, etcdtui = self.start_on(SimulatedCluster(**cluster_options), **options)
            result = prepare(cluster, etcdtui)
            self._prepared_states[key] = (cluster.clone(), etcdtui.directory, result)
        template, files, result = self._prepared_states[key]
        cluster, etcdtui = self.start_on(template.clone(), files, **options)
        etcdtui.prepared = result
        return cluster, etcdtui

    def start_on(self, cluster, files=None, **options):
        """Start one more etcdtui on a cluster, with a copy of the directory ``files`` or an empty one."""
        self._clusters.append(cluster)
        directory = Path(mkdtemp(dir=self._directory))
        self._monkeypatch.setenv("XDG_STATE_HOME", str(directory))  # a restore saves its report there
        if files is not None:
            shutil.copytree(files, directory, dirs_exist_ok=True)
        return cluster, Etcdtui(cluster, directory, **options)

    def close(self):
        while self._clusters:
            self._clusters.pop(0).scheduler.close()


@pytest.fixture(scope="session")
def simulation_storage(tmp_path_factory):
    return tmp_path_factory.mktemp("simulations"), {}


@pytest.fixture
def simulate(simulation_storage, monkeypatch):
    forbid_undeclared_writes(monkeypatch)
    # Each plan reads all records again.
    monkeypatch.setattr(reader, "_parse_entry", functools.lru_cache(4096)(reader._parse_entry))
    simulations = Simulations(*simulation_storage, monkeypatch)
    yield simulations
    simulations.close()
