"""The states in which sources are withheld. A scene is simulated once, and gives one or more of them."""

from functools import partial

from etcdtui.procedures.backup.backup_plan import BackupRequest
from tests.search.advice.states import FAULTS, RESTART_EXIT_CODES, STATES, compute_seed
from tests.search.attendant import Attendant
from tests.search.referee import Referee
from tests.search.starts import KIB, MIB, RELEASES, STARTS, back_up, write_keys
from tests.search.unread.moments import record_moments
from tests.search.unread.snapshots import Snapshot
from tests.sim.cluster import NODE_1, NODE_2, NODE_3
from tests.sim.faults import (
    MEMBER_FAULTS,
    SETTLE_SECONDS,
    inject,
    keep_restarting,
    start_node_update,
    start_rollout,
)

ELECTION_SECONDS = 2.0
_healthy_snapshots = {}  # by history and options


def _back_up_everywhere(world):
    """The backup is on a host, on this machine and in a store."""
    world.start_etcdtui(has_store=True)
    back_up(world)
    _fragment_database(world)


def _write_without_backup(world):
    write_keys(world)
    _fragment_database(world)


def _fragment_database(world):
    """Otherwise a defragmentation is always refused, as needless."""
    world.cluster.set_database_size(live=48 * KIB, free=100 * MIB)


def _record_state(arrange, trials, name, seed, *, release="", machines="api", has_backup=True, **options):
    history = _back_up_everywhere if has_backup else _write_without_backup
    release = release or RELEASES[seed % 2]
    with trials.copy_world(history, seed, release=release, machines=machines) as world:
        world.cluster.observers.clear()
        key = (trials, history, release, machines)
        if key not in _healthy_snapshots:
            _healthy_snapshots[key] = Snapshot("", world.cluster, world.directory)
        arrange(world)
        return [Snapshot(name, world.cluster, world.directory, _healthy_snapshots[key], **options)]


def _make_scene(arrange, **options):
    return partial(_record_state, arrange, **options)


def _arrange_and_settle(arrange, world):
    arrange(world.cluster)
    world.cluster.advance(SETTLE_SECONDS)


def _generate_advice_scenes():
    for name, state in STATES.items():
        # Those repeat other states, or need etcdtui to arrange them.
        if not (state.plans_at_once or state.follows_refusals or state.abandons_exchange):
            options = {"release": state.release, "machines": state.machines, "has_backup": state.has_backup}
            yield name, _make_scene(partial(_arrange_and_settle, state.arrange), **options)


# -- States that last too short a time for the advice search, or that no advice can cure


def _catch_restarting_member(exit_code, is_up, world):
    cluster, host = world.cluster, world.cluster.hosts[NODE_3]
    keep_restarting(cluster, NODE_3, exit_code)
    cluster.advance_until(lambda: host.is_etcd_answering == is_up)
    cluster.advance(20)


def _restart_leader_in_rollout(world):
    cluster = world.cluster
    cluster.advance(SETTLE_SECONDS)
    start_rollout(cluster)
    leader = next(h for h in cluster.etcd.quorum.hosts if h.data.member_id == cluster.etcd.quorum.leader_id)
    cluster.advance_until(lambda: not leader.is_etcd_listening)


def _update_node(fault, world):
    start_node_update(world.cluster, NODE_3)
    inject(world.cluster, fault, NODE_3)


def _fail_in_turn(faults, world):
    """Each member has less data than the next, and the first has less than the newest backup."""
    cluster = world.cluster
    for number, (node, fault) in enumerate(zip((NODE_3, NODE_2, NODE_1), faults, strict=True)):
        if number == 1:
            world.referee = Referee(world)  # the former one has not watched the faults
            world.start_etcdtui(has_store=True)
            Attendant(world, world.plan(BackupRequest())).attend()
            cluster.observers.clear()
            cluster.advance(SETTLE_SECONDS)
        MEMBER_FAULTS[fault].apply(cluster, cluster.hosts[node])
        cluster.advance(20)
    cluster.advance(SETTLE_SECONDS)


def _lose_two_members(fault, world):
    for node in (NODE_2, NODE_3):
        FAULTS[fault](world.cluster, world.cluster.hosts[node])
    world.cluster.advance(SETTLE_SECONDS)


def _generate_own_scenes():
    stay_healthy = partial(_arrange_and_settle, lambda cluster: None)
    for release in RELEASES:
        make_scene = partial(_make_scene, release=release)
        yield f"healthy/{release}", make_scene(stay_healthy)
        yield f"election/all-up/{release}", make_scene(stay_healthy, election_seconds=ELECTION_SECONDS)
        yield (
            f"election/rollout/{release}",
            make_scene(_restart_leader_in_rollout, election_seconds=ELECTION_SECONDS),
        )
        for fault in ("none", "off"):
            yield f"node-update/{fault}/{release}", make_scene(partial(_update_node, fault))
        for last_faults in ("stopped,stopped", "stopped,none", "wal,none", "wal,wal", "off,stopped"):
            faults = ["stopped", *last_faults.split(",")]
            yield f"in-turn/{last_faults}/{release}", make_scene(partial(_fail_in_turn, faults))
        # No kubelet is stopped here, so a restore can be planned.
        yield f"in-turn/all-wal/{release}", make_scene(partial(_fail_in_turn, ["wal"] * 3))
    for exit_code in RESTART_EXIT_CODES:
        for phase in ("up", "down"):
            arrange = partial(_catch_restarting_member, exit_code, phase == "up")
            yield f"restarts/exit-{exit_code}/{phase}", _make_scene(arrange)
    for fault in ("wal", "machine-gone", "off"):
        arrange = partial(_lose_two_members, fault)
        yield f"no-backup/older/{fault}", _make_scene(arrange, release=RELEASES[0], has_backup=False)


def _generate_procedure_scenes():
    for name, start in STARTS.items():
        if name.startswith(("restore", "undo")):  # their steps differ between the releases
            for release in start.releases:
                yield f"during/{name}-{release}", partial(record_moments, name, [release])
        elif start.weight:  # the others have the moments of a restore
            yield f"during/{name}", partial(record_moments, name, start.releases)


# Each function gets the trials, the scene's name and a seed, and returns snapshots.
SCENES = dict((*_generate_advice_scenes(), *_generate_own_scenes(), *_generate_procedure_scenes()))


def record_scene(trials, name, seed=0):
    """Return the scene's snapshots. Their directory lasts until ``trials`` is used again."""
    return SCENES[name](trials, name, compute_seed(name) + seed)


def find_scene(state_name):
    """Return the name of the scene that gives this state, or None."""
    return next((name for name in (state_name, state_name.rpartition("/")[0]) if name in SCENES), None)
