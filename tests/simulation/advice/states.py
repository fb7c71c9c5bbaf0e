"""The states of the cluster in which the user first asks etcdtui for advice."""

from __future__ import annotations

import zlib
from collections.abc import Callable
from dataclasses import dataclass
from functools import partial
from itertools import combinations, combinations_with_replacement

from tests.sim.cluster import NODE_1, NODE_2, NODE_3
from tests.sim.faults import MEMBER_FAULTS
from tests.simulation.advice import documented, incidents
from tests.simulation.starts import KIB, MIB, RELEASES

DEFRAGMENTATION_SECONDS = 240.0
SECONDS_PER_MANUAL_STEP = 90.0


@dataclass(frozen=True)
class State:
    """``arrange`` gets the cluster. Without a ``release``, the state's name decides on one."""

    arrange: Callable
    release: str = ""
    machines: str = "api"


def _exceed_quota(cluster, host):
    cluster.set_database_size(live=48 * KIB, history=16 * KIB, free=100 * MIB)
    cluster.raise_alarm("NOSPACE", host.name)


def _corrupt_keys(cluster, host):
    host.data.is_diverged = True
    cluster.raise_alarm("CORRUPT", host.name)


def _defragment(cluster, host):
    container = host.etcd

    def finish():
        cluster.scheduler.wait(DEFRAGMENTATION_SECONDS)
        container.stall = ""

    if not container.stall:
        container.stall = "defragmenting"
        cluster.process.start_thread("defragmentation", finish)


# They are applied in this order. Alarms come first, because they need quorum.
FAULTS = {
    "nospace": _exceed_quota,
    "corrupt": _corrupt_keys,
    **{name.replace(" ", "-"): fault.apply for name, fault in MEMBER_FAULTS.items() if name != "none"},
    "defragmenting": _defragment,
}


def compute_seed(name):
    return zlib.crc32(name.encode())


def sample_states(names, count):
    """Return ``count`` of the names. A larger sample begins with the smaller one."""
    return sorted(names, key=compute_seed)[:count]


def _apply_faults(faults, nodes, cluster):
    for fault, node in zip(faults, nodes, strict=True):
        FAULTS[fault](cluster, cluster.hosts[node])


def _generate_fault_states():
    nodes = (NODE_1, NODE_2, NODE_3)
    for fault in FAULTS:
        yield f"one/{fault}", State(partial(_apply_faults, [fault], [NODE_3]))
        yield f"all/{fault}", State(partial(_apply_faults, [fault] * 3, nodes))
    for pair in combinations(FAULTS, 2):
        yield f"same/{','.join(pair)}", State(partial(_apply_faults, pair, [NODE_3] * 2))
    for pair in combinations_with_replacement(FAULTS, 2):
        name = f"two/{','.join(pair)}"
        first = compute_seed(name) % 3  # so the order of the nodes and the leader's part vary
        yield name, State(partial(_apply_faults, pair, [nodes[first], nodes[first - 1]]))


def _take_steps(steps, cluster):
    *earlier_steps, last_step = steps
    for step in earlier_steps:
        step(cluster)
        cluster.advance(SECONDS_PER_MANUAL_STEP)
        # A rollout takes the API away for a while if there are fewer than three members.
        if cluster.state is None and len(cluster.last_agreed_state.voters) < 3:
            cluster.advance_until(lambda: cluster.api.is_up)
    last_step(cluster)


def _generate_abandoned_states():
    older, newer = RELEASES
    procedures = {
        "host-kept": (documented.list_steps_with_host_kept(), "", "api"),
        "machine-lost": (documented.list_steps_with_machine_lost(), "", "api"),
        "host-lost": (documented.list_steps_with_machine_lost(), "", "none"),
        "restore": (documented.list_restore_steps("wal"), older, "api"),
        "rollback": (documented.list_restore_steps("none"), older, "api"),
        "etcd-restore": (documented.list_etcd_restore_steps("wal"), newer, "api"),
        "etcd-rollback": (documented.list_etcd_restore_steps("none"), newer, "api"),
        "quorum-restore": (documented.list_quorum_restore_steps(), newer, "api"),
    }
    for procedure, (steps, release, machines) in procedures.items():
        for count, name in enumerate(steps, 1):
            arrange = partial(_take_steps, list(steps.values())[:count])
            yield f"abandoned/{procedure}/{name}", State(arrange, release, machines)


def _generate_incident_states():
    for release in RELEASES:
        yield f"incident/reinstalled/{release}", State(incidents.reinstall_host, release, "none")
        for name, arrange in incidents.INCIDENTS.items():
            yield f"incident/{name}/{release}", State(arrange, release)


STATES = dict((*_generate_fault_states(), *_generate_abandoned_states(), *_generate_incident_states()))
