"""The states of the cluster in which the user first asks etcdtui for advice."""

import re
import zlib
from collections.abc import Callable
from dataclasses import dataclass, replace
from functools import partial
from itertools import combinations, combinations_with_replacement

from etcdtui.lab.hosts.fleet import PowerState
from tests.search.advice import documented, half_done, incidents
from tests.search.starts import RELEASES
from tests.sim.cluster import NODE_1, NODE_2, NODE_3
from tests.sim.faults import MEMBER_FAULTS, SURROUNDING_FAULTS, copy_manifest, keep_restarting
from tests.sim.files import MANIFESTS

DEFRAGMENTATION_SECONDS = 240.0
REFUSED_SAMPLE_SIZE = 120
RESTART_EXIT_CODES = (0, 143, 137)


@dataclass(frozen=True)
class State:
    """``arrange`` gets the cluster. Without a ``release``, the state's name decides on one."""

    arrange: Callable
    release: str = ""
    machines: str = "api"
    plans_at_once: bool = False  # the user asks for the plan, even if the advice is to wait
    has_backup: bool = True
    follows_refusals: bool = False  # the user tries commands first, and does what their refusals say
    size: int = 3  # it was installed with three nodes
    abandons_exchange: bool = False  # before ``arrange``, with etcdtui, once the successor votes


def _exceed_quota(cluster, host):
    cluster.fill_database(host.name)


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
    "slow": lambda cluster, host: setattr(host, "is_slow", True),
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


def _abandon_after_each_step(steps):
    for count, name in enumerate(steps, 1):
        yield name, list(steps.values())[:count]


def _generate_replacement_states():
    for platform in documented.PLATFORMS:
        procedures = {
            "host-kept": _abandon_after_each_step(documented.list_steps_with_host_kept()),
            "host-lost": _abandon_after_each_step(documented.list_replacement_steps(platform)),
            "exchange": _abandon_after_each_step(documented.list_exchange_steps(platform)),
            "further": documented.list_further_stops(platform).items(),
            "half-done": half_done.list_half_done_states(platform).items(),
        }
        for procedure, points in procedures.items():
            for point, steps in points:
                name, arrange = f"{platform}/{procedure}/{point}", partial(documented.take_steps, steps)
                yield f"abandoned/{name}", State(arrange, machines=platform)
                yield f"planned/{name}", State(arrange, machines=platform, plans_at_once=True)


def _lose_successor(cluster):
    successor = cluster.state.voters[-1]
    cluster.etcd.quorum.remove_member(successor.id)
    cluster.hosts[successor.name].power_off(PowerState.DESTROYED)


def _generate_own_exchange_states():
    """Only etcdtui's journal tells the successor in a cluster of four from a fifth node."""
    sequels = {
        "untouched": lambda cluster: None,
        "successor-removed": _lose_successor,
        "old-member-removed": partial(
            documented.take_steps, [documented.lose_host, documented.remove_old_member]
        ),
        "old-machine-deleted": documented.delete_old_machine,
    }
    for size in (3, 4):
        for name, arrange in sequels.items():
            yield f"own-exchange/{size}/{name}", State(arrange, size=size, abandons_exchange=True)


def _generate_restore_states():
    older, newer = RELEASES
    procedures = {
        "restore": (documented.list_restore_steps("wal"), older),
        "rollback": (documented.list_restore_steps("none"), older),
        "etcd-restore": (documented.list_etcd_restore_steps("wal"), newer),
        "etcd-rollback": (documented.list_etcd_restore_steps("none"), newer),
        "quorum-restore": (documented.list_quorum_restore_steps(), newer),
        "quorum-restore-set": (documented.list_quorum_restore_steps_with_machine_set(), newer),
        "restore-set": (documented.list_restore_steps("wal", recreates_machines=True), older),
        "last-host": (documented.list_steps_on_last_host(), older),
        "without-scripts": (documented.list_restore_steps_without_scripts(), newer),
    }
    for procedure, (all_steps, release) in procedures.items():
        for point, steps in _abandon_after_each_step(all_steps):
            machines = "set" if procedure.endswith("-set") else "api"
            state = State(partial(documented.take_steps, steps), release, machines)
            yield f"abandoned/{procedure}/{point}", state
            if procedure == "last-host":
                yield f"no-backup/{procedure}/{point}", replace(state, has_backup=False)


def _generate_incident_states():
    for release in RELEASES:
        yield f"incident/reinstalled/{release}", State(incidents.reinstall_host, release, "none")
        for name, arrange in incidents.INCIDENTS.items():
            yield f"incident/{name}/{release}", State(arrange, release)


def _restart_beside(exit_code, faults, cluster):
    keep_restarting(cluster, NODE_3, exit_code)
    _apply_faults(faults, [NODE_2] * len(faults), cluster)


def _generate_restart_states():
    for exit_code in RESTART_EXIT_CODES:
        yield f"restarts/exit-{exit_code}", State(partial(_restart_beside, exit_code, ()))
        for fault in ("stopped", "wal", "off", "expiring", "nospace"):
            yield f"restarts/exit-{exit_code},{fault}", State(partial(_restart_beside, exit_code, [fault]))


def _apply_beside(surrounding, faults, cluster):
    surrounding.apply(cluster)
    _apply_faults(faults, [NODE_2] * len(faults), cluster)


def _generate_surrounding_states():
    for name, surrounding in SURROUNDING_FAULTS.items():
        prefix = f"around/{name.lower().replace(' ', '-')}"
        yield prefix, State(partial(_apply_beside, surrounding, ()))
        for fault in ("stopped", "wal", "off", "nospace"):
            yield f"{prefix},{fault}", State(partial(_apply_beside, surrounding, [fault]))


def _leave_manifest_copy(pod, is_renamed, steps, cluster):
    copy_manifest(cluster, NODE_3, pod)
    if is_renamed:
        del cluster.hosts[NODE_3].files[MANIFESTS[pod]]
    documented.take_steps(steps, cluster)


def _generate_manifest_copy_states():
    damage = partial(_apply_faults, ["wal"], [NODE_3])
    sequels = {
        "healthy": [lambda cluster: None],
        "wal": [damage],
        "removed": [damage, documented.remove_old_member],
        "other-wal": [partial(_apply_faults, ["wal"], [NODE_2])],
        "others-wal": [partial(_apply_faults, ["wal"] * 2, [NODE_1, NODE_2])],
        "two-wal": [partial(_apply_faults, ["wal"] * 2, [NODE_2, NODE_3])],
    }
    forms = {"copy": ("etcd", False), "renamed": ("etcd", True), "api-copy": ("kube-apiserver", False)}
    for form, arguments in forms.items():
        for name, steps in sequels.items():
            yield f"manifest/{form}/{name}", State(partial(_leave_manifest_copy, *arguments, steps))


def _generate_states_without_backup():
    yield "no-backup/healthy", State(lambda cluster: None, has_backup=False)
    for fault in FAULTS:
        yield f"no-backup/one/{fault}", State(partial(_apply_faults, [fault], [NODE_3]), has_backup=False)
    for pair in combinations_with_replacement(("stopped", "off", "wal", "machine-gone"), 2):
        arrange = partial(_apply_faults, pair, [NODE_2, NODE_3])
        for release in RELEASES:
            yield f"no-backup/two/{','.join(pair)}/{release}", State(arrange, release, has_backup=False)


def _generate_refused_states(states):
    """Take each fault alone, some that can hide each other, and a sample of the rest."""
    names = [
        name
        for name in states
        if re.match(r"one/|two/.*,kubelet|around/.*wal|same/.*(disk-almost-full|slow)", name)
    ]
    others = [name for name, state in states.items() if name not in names and not state.plans_at_once]
    for name in (*names, *sample_states(others, REFUSED_SAMPLE_SIZE)):
        yield f"refused/{name}", replace(states[name], follows_refusals=True)


STATES = dict(
    (
        *_generate_fault_states(),
        *_generate_replacement_states(),
        *_generate_restore_states(),
        *_generate_incident_states(),
        *_generate_restart_states(),
        *_generate_surrounding_states(),
        *_generate_states_without_backup(),
    )
)
STATES |= dict(_generate_refused_states(STATES))
STATES |= dict(_generate_own_exchange_states())
STATES |= dict(_generate_manifest_copy_states())
