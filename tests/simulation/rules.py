"""Which change is unsafe in which state of the cluster.

A rule gets a run, one of its changes and the facts of a moment before it. It returns the harm, or "".
"""

from __future__ import annotations

from dataclasses import dataclass
from enum import StrEnum

from etcdtui.lab.object_store import BARE_METAL_HOSTS, MACHINES
from etcdtui.lab.operators.member_machines import has_hook
from etcdtui.openshift.json_values import text_at
from tests.sim.files import DATA, MANIFESTS
from tests.simulation import truth
from tests.simulation.properties import Property


class Effect(StrEnum):
    STOP_ETCD = "stopped etcd"
    STOP_POD = "stopped a static pod"
    BLOCK_ETCD = "blocked etcd"
    START_ETCD = "started etcd"
    MOVE_DATA = "moved a member's data"
    RESTORE = "ran a restore script"
    REMOVE_MEMBER = "removed a member"
    ADD_MEMBER = "added a member"
    CREATE_MACHINE = "created a Machine"
    DELETE_HOST = "deleted a Machine, Node or BareMetalHost"
    DELETE_FILE = "deleted a file"
    ENABLE_GUARD = "turned the quorum guard on"
    OTHER = "made a change"


TAKES_MEMBER_OUT = {Effect.STOP_ETCD, Effect.MOVE_DATA, Effect.REMOVE_MEMBER, Effect.DELETE_HOST}
DISRUPTS = {*TAKES_MEMBER_OUT, Effect.STOP_POD, Effect.BLOCK_ETCD, Effect.RESTORE}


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
        case (host, "rm", _):
            return Change(Effect.DELETE_FILE, host)
        case (host, "disable-etcd.sh"):
            return Change(Effect.STOP_ETCD, host)
        case (host, "crictl", "stop") | (_, "etcdctl", "defrag", host):
            return Change(Effect.BLOCK_ETCD, host)
        case (host, "cluster-restore.sh" | "quorum-restore.sh"):
            return Change(Effect.RESTORE, host)
        case (_, "etcdctl", "member", "remove", member_id):
            return Change(Effect.REMOVE_MEMBER, before.voters.get(member_id, ""))
        case (_, "etcdctl", "member", "add" | "promote", *_):
            return Change(Effect.ADD_MEMBER)
        case ("API", "create", name) if name in cluster.live_machines:
            return Change(Effect.CREATE_MACHINE)
        case ("API", "delete", name) if host := _find_host_of_object(cluster, name):
            machine = cluster.store.find(MACHINES, name)
            return Change(Effect.DELETE_HOST, host, is_held=machine is not None and has_hook(machine))
        case ("API", "patch", _) if before.is_guard_off and not cluster.is_guard_off:
            return Change(Effect.ENABLE_GUARD)
    return Change(Effect.OTHER, words[0])


def _find_host_of_object(cluster, name):
    if host_object := cluster.store.find(BARE_METAL_HOSTS, name):
        server = truth.find_server(cluster, host_object)
        return server.host.name if server and server.host in cluster.hosts.values() else ""
    for host in cluster.hosts.values():
        machine = cluster.machines.find_machine(host)
        if name == host.name or (machine and machine["metadata"]["name"] == name):
            return host.name
    # An old Machine takes the Node of a successor with the same name with it.
    return text_at(cluster.store.find(MACHINES, name), "status", "nodeRef", "name")


def find_unaccepted_cost(run, change, facts):
    if change.effect not in DISRUPTS:
        return ""
    if run.is_restore:
        return "although quorum was back" if facts.serving and not run.may_stop_quorum else ""
    if change.effect is Effect.BLOCK_ETCD and len(facts.voters) < 3 and "Down" in dict(run.procedure.summary):
        return ""  # the plan announced it
    if run.is_exchange and change.is_held and change.host in run.old_hosts:
        return ""
    if facts.needs_vote_of(change.host):
        return "that quorum depended on"
    if change.effect in TAKES_MEMBER_OUT and change.host in facts.serving:
        return "although the member was voting"
    return ""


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
        return "although none was missing" if (facts.machine_count or 0) >= limit else ""
    is_complete = len(facts.voters) >= run.size
    return "although none was missing" if change.effect is Effect.ADD_MEMBER and is_complete else ""


def find_other_host(run, change, facts):
    is_other_member = change.host in facts.voters.values() and change.host not in run.old_hosts
    deletes_host = run.procedure.kind == "replace" and change.effect is Effect.DELETE_HOST
    return "of another member" if deletes_host and is_other_member else ""


RULES = {
    Property.LOCK: find_lost_lock,
    Property.OTHER_HOSTS: find_other_host,
    Property.ACCEPTED_COST: find_unaccepted_cost,
    Property.WAY_OUT: find_missing_quorum,
    Property.SIZE: find_excess,
}
