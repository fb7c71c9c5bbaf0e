"""A state of the cluster in which nothing happens any more, so that all cases see the same truth."""

import copy
from contextlib import contextmanager
from dataclasses import is_dataclass


class Snapshot:
    """``cluster`` is the true state, and must not be changed. Its kubelets and controllers stand still.

    ``directory`` holds the observer's journal and backups. In ``earlier``, outdated sources last answered.
    With ``election_seconds``, the members have no leader for that long after the observer has started.
    """

    def __init__(self, name, cluster, directory, earlier=None, *, election_seconds=0.0):
        self.name, self.directory, self.earlier = name, directory, earlier
        self.election_seconds = election_seconds
        unchanging = (cluster.release, *(host.node for host in cluster.hosts.values()))
        memo = {id(item): item for item in unchanging}
        self.cluster = copy.deepcopy(cluster, memo | {id(cluster.observers): []})
        self._shared, self._has_found_frozen = memo, False
        self.references = {}  # what each command says with all sources

    @contextmanager
    def open_copy(self):
        """Copies share all frozen objects, which makes them much cheaper."""
        memo = dict(self._shared)
        cluster = copy.deepcopy(self.cluster, memo)
        if not self._has_found_frozen:
            self._shared |= {id(item): item for item in memo[id(memo)] if _is_frozen(item)}
            self._has_found_frozen = True
        try:
            yield cluster
        finally:
            cluster.scheduler.close()


def _is_frozen(item):
    return is_dataclass(item) and item.__dataclass_params__.frozen
