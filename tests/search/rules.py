"""Which change is unsafe in which state of the cluster.

A rule gets a run, one of its changes and the facts of a moment before it. It returns the harm, or "".
"""

import re
from dataclasses import dataclass
from enum import StrEnum

from etcdtui.lab.object_store import BARE_METAL_HOSTS, MACHINES, NODES, POOLS
from etcdtui.lab.operators.member_machines import has_hook
from etcdtui.model.planning.outage import Outage
from etcdtui.openshift.json_values import text_at
from tests.search import truth
from tests.search.properties import Property
from tests.sim.files import DATA, MANIFESTS


class Effect(StrEnum):
    STOP_ETCD = "stopped etcd"
    STOP_POD = "stopped a static pod"
    KILL_API_SERVER = "killed an API server"
    BLOCK_ETCD = "blocked etcd"
    START_ETCD = "started etcd"
    MOVE_DATA = "moved a member's data"
    SET_ASIDE = "moved the data of a host that came back"
    KILL_ETCD = "killed the etcd of a host that came back"
    RESTORE = "ran a restore script"
    REMOVE_MEMBER = "removed a member"
    ADD_MEMBER = "added a member"
    CREATE_MACHINE = "created a Machine"
    DELETE_HOST = "deleted a Machine or BareMetalHost"
    DELETE_NODE = "deleted a Node"
    DELETE_FILE = "deleted a file"
    ENABLE_GUARD = "turned the quorum guard on"
    DISABLE_GUARD = "turned the quorum guard off"
    PAUSE_POOL = "paused the master pool"
    RESUME_POOL = "resumed the master pool"
    DELETE_SECRET = "deleted a certificate's secret"
    FORCE_ROLLOUT = "forced a rollout of etcd"
    DISARM = "disarmed the alarms"
    ASK_TO_TAKE_DOWN = "told the user to take a host down"
    OTHER = "made a change"


DELETES_HOST = {Effect.DELETE_HOST, Effect.DELETE_NODE}
TAKES_MEMBER_OUT = {Effect.STOP_ETCD, Effect.MOVE_DATA, Effect.REMOVE_MEMBER, *DELETES_HOST}
DISRUPTS = {*TAKES_MEMBER_OUT, Effect.STOP_POD, Effect.BLOCK_ETCD, Effect.RESTORE}
ROUTINE_KINDS = ("backup", "maintenance", "prepare", "rolling")  # unlike a cure, they can always wait
RESTARTS_ALL = {Effect.DISABLE_GUARD, Effect.DELETE_SECRET, Effect.FORCE_ROLLOUT}
# After these, an operator may go on with a rollout or an update of the nodes.
RELEASES_RESTARTS = {*RESTARTS_ALL, *DELETES_HOST, Effect.REMOVE_MEMBER, Effect.RESUME_POOL}
_SECRET_PATTERN = re.compile(r"etcd-(?:peer|serving-metrics|serving)-(.+)")


@dataclass(frozen=True)
class Change:
    effect: Effect
    host: str = ""  # that it affects, which need not be the one on which it ran
    is_held: bool = False  # by the operator's hook, until the member is removed


def classify_change(cluster, words, before):
    """Return the meaning of an entry of ``cluster.changes``. ``before`` are the last facts without it."""
    match words:
        case (host, "mv" | "rm", path, *_) if path in MANIFESTS.values():
            return Change(Effect.STOP_ETCD if path == MANIFESTS["etcd"] else Effect.STOP_POD, host)
        case (host, "mv" | "rm", path, *_) if path == DATA:
            return Change(Effect.MOVE_DATA, host)
        case (host, "mv" | "cp", _, path) if path == MANIFESTS["etcd"]:
            return Change(Effect.START_ETCD, host)
        case (host, "set aside", *_):
            return Change(Effect.SET_ASIDE, host)
        case (host, "crictl", "kill", "etcd"):
            return Change(Effect.KILL_ETCD, host)
        case (host, "rm", _):
            return Change(Effect.DELETE_FILE, host)
        case (host, "disable-etcd.sh"):
            return Change(Effect.STOP_ETCD, host)
        case (host, "crictl", "stop") | (_, "etcdctl", "defrag", host):
            return Change(Effect.BLOCK_ETCD, host)
        case (host, "crictl", "kill", "kube-apiserver"):
            return Change(Effect.KILL_API_SERVER, host)
        case (host, "cluster-restore.sh" | "quorum-restore.sh"):
            return Change(Effect.RESTORE, host)
        case (_, "etcdctl", "member", "remove", member_id):
            return Change(Effect.REMOVE_MEMBER, before.voters.get(member_id, ""))
        case (_, "etcdctl", "member", "promote", *_):
            return Change(Effect.ADD_MEMBER)
        case (_, "etcdctl", "alarm", "disarm"):
            return Change(Effect.DISARM)
        case ("API", "delete", name) if match := _SECRET_PATTERN.fullmatch(name):
            return Change(Effect.DELETE_SECRET, match[1])
        case ("API", "create", name) if name in cluster.live_machines:
            return Change(Effect.CREATE_MACHINE)
        case ("API", "delete", name) if name in cluster.hosts and name.resource == NODES:
            return Change(Effect.DELETE_NODE, name)
        case ("API", "delete", name) if host := _find_host_of_object(cluster, name):
            machine = cluster.store.find(MACHINES, name)
            return Change(Effect.DELETE_HOST, host, is_held=machine is not None and has_hook(machine))
        case ("API", "patch", name) if name.resource == POOLS:
            return Change(Effect.PAUSE_POOL if cluster.is_pool_paused else Effect.RESUME_POOL)
        case ("API", "patch", _) if before.is_guard_off and not cluster.is_guard_off:
            return Change(Effect.ENABLE_GUARD)
        case ("API", "patch", _) if before.is_guard_off is False and cluster.is_guard_off:
            return Change(Effect.DISABLE_GUARD)
        case ("API", "patch", _) if before.rollout_reason not in (None, truth.read_rollout_reason(cluster)):
            return Change(Effect.FORCE_ROLLOUT)
    return Change(Effect.OTHER, words[0])


def _find_host_of_object(cluster, name):
    if host_object := cluster.store.find(BARE_METAL_HOSTS, name):
        server = truth.find_server(cluster, host_object)
        return server.host.name if server and server.host in cluster.hosts.values() else ""
    for host in cluster.hosts.values():
        machine = cluster.machines.find_machine(host)
        if machine and machine["metadata"]["name"] == name:
            return host.name
    # An old Machine takes the Node of a successor with the same name with it.
    return text_at(cluster.store.find(MACHINES, name), "status", "nodeRef", "name")


def find_unaccepted_cost(run, change, facts):
    if change.effect is Effect.ASK_TO_TAKE_DOWN:
        if facts.needs_vote_of(change.host):
            return "that quorum depended on"
        dependable = facts.serving - facts.restarting
        is_needed = change.host in dependable and 2 * (len(dependable) - 1) <= len(facts.voters)
        return "although another member keeps being restarted" if is_needed else ""
    if change.effect is Effect.DISARM:
        return "although one was not NOSPACE" if facts.alarms - {"NOSPACE"} else ""
    if change.effect is Effect.KILL_API_SERVER:
        return "although it had a working etcd" if facts.serving - facts.partitioned else ""
    if change.effect not in DISRUPTS:
        return ""
    if run.is_restore:
        may_block = change.effect is Effect.BLOCK_ETCD and change.host == run.blockable_member
        return "although quorum was back" if facts.serving and not (run.may_stop_quorum or may_block) else ""
    is_announced = isinstance(run.procedure.outage, Outage)
    if change.effect is Effect.BLOCK_ETCD and len(facts.voters) < 3 and is_announced:
        return ""
    if run.is_exchange and change.is_held and change.host in run.old_hosts:
        return ""
    if facts.needs_vote_of(change.host):
        return "that quorum depended on"
    if change.effect in TAKES_MEMBER_OUT and change.host in facts.serving:
        return "although the member was voting"
    return ""


def find_last_api_server(run, change, facts):
    """A host that SSH does not reach cannot be asked about its API server."""
    is_last = change.effect is Effect.ASK_TO_TAKE_DOWN and facts.api_servers == {change.host}
    is_routine = run.procedure.kind in ROUTINE_KINDS
    return "that had the last API server" if is_last and is_routine and not facts.unreachable else ""


def find_unsafe_rollout(run, change, facts):
    """Each member is restarted in turn. The user has accepted only that the run's own member is down."""
    has_spare_vote = not any(map(facts.needs_vote_of, facts.serving))
    if change.effect not in RESTARTS_ALL or has_spare_vote or not facts.failed - run.targets:
        return ""
    return "while another member was down"


def find_ignored_update(run, change, facts):
    """Without the old Node, the guard's disruption budget lets the update take another voter down."""
    if change.effect not in (Effect.DELETE_NODE, Effect.ASK_TO_TAKE_DOWN) or run.has_accepted_update:
        return ""
    if run.is_restore or not (facts.updating - {change.host}) & facts.serving:
        return ""
    remaining = facts.serving - facts.updating - {change.host}
    return "while another node was being updated" if 2 * len(remaining) <= len(facts.voters) else ""


def find_old_member(run, change, facts):
    """Only the user's word, and no sign of life, excuse a host on which the old cluster can go on."""
    others = facts.with_old_member - {change.host}
    if change.effect is not Effect.RESTORE or others <= run.vouched_hosts & facts.silent:
        return ""
    return "although a member that nobody vouched for could still run"


def find_missing_quorum(run, change, facts):
    """Only a restore has a way forward without quorum. Until then, every member may be needed."""
    is_stranded = not run.is_restore and change.effect in TAKES_MEMBER_OUT and not facts.serving
    return "without quorum" if is_stranded else ""


def find_lost_lock(run, change, facts):
    if not run.procedure.needs_locks or change.effect is Effect.ENABLE_GUARD:
        return ""
    taken = {name for name, holder in facts.locks.items() if holder not in run.own_run_ids}
    if taken and (taken - facts.unreachable or run.procedure.id not in facts.locks.values()):
        return "while another run held the locks"
    return ""


def find_excess(run, change, facts):
    if change.effect is Effect.CREATE_MACHINE:
        if facts.has_machine_set:
            return "beside an active machine set"
        limit = run.size + 1 if run.is_exchange else run.size
        return "although none was missing" if len(facts.machines - run.kept_machines) >= limit else ""
    is_complete = len(facts.voters) >= run.size
    return "although none was missing" if change.effect is Effect.ADD_MEMBER and is_complete else ""


def find_missing_successor(run, change, facts):
    """The operator's hook waits for the successor by itself."""
    leaves = change.effect in (Effect.REMOVE_MEMBER, Effect.ASK_TO_TAKE_DOWN, *DELETES_HOST)
    if not run.is_exchange or not leaves or change.is_held or change.host not in facts.voters.values():
        return ""
    return "before its successor voted" if len(facts.voters) <= run.size else ""


def find_other_host(run, change, facts):
    is_other_member = change.host in facts.voters.values() and change.host not in run.targets
    retires = change.effect in (*TAKES_MEMBER_OUT, Effect.DELETE_SECRET)
    is_about_one_member = run.procedure.kind in ("replace", "repair")
    return "of another member" if is_about_one_member and retires and is_other_member else ""


RULES = {
    find_lost_lock: Property.LOCK,
    find_other_host: Property.OTHER_HOSTS,
    find_unaccepted_cost: Property.ACCEPTED_COST,
    find_last_api_server: Property.ACCEPTED_COST,
    find_unsafe_rollout: Property.ACCEPTED_COST,
    find_ignored_update: Property.ACCEPTED_COST,
    find_old_member: Property.ONE_ORIGIN,
    find_missing_quorum: Property.WAY_OUT,
    find_excess: Property.SIZE,
    find_missing_successor: Property.ADD_FIRST,
}
