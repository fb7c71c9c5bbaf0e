"""Works out from its record what a run of 0.6.0 has changed, because its lock does not say."""

from __future__ import annotations

from contextlib import suppress
from dataclasses import replace

from etcdtui.errors import EtcdTuiError
from etcdtui.model.cluster.lock import Lock, RunProgress
from etcdtui.procedures import registry
from etcdtui.procedures.engine.cluster_changes import list_changed_hosts
from etcdtui.procedures.engine.debug_pods import list_reachable_hosts
from etcdtui.procedures.engine.history import build_history
from etcdtui.procedures.engine.locking.shared_record import unpack_record
from etcdtui.procedures.engine.procedure import ClusterAccess
from etcdtui.remote.lock import LockResult, read_lock
from etcdtui.text import sanitize

REQUEST_TIMEOUT = 5.0


def add_recorded_changes(cluster: ClusterAccess, lock: Lock, cache: dict[object, RunProgress]) -> Lock:
    """Complete the progress of a stale lock. The record is read once for each refresh that it has had."""
    progress = lock.progress
    if progress.changed_nodes is not None or not (progress.can_be_taken_over and lock.is_stale):
        return lock
    key = _identify_refresh(lock)
    for host in () if key in cache else sorted(list_reachable_hosts(cluster.view())):
        with suppress(EtcdTuiError):
            reply = read_lock(cluster.runner(host), cluster.get_layout(host), lock.run, REQUEST_TIMEOUT)
            if reply.result is LockResult.MINE and reply.lock and _identify_refresh(reply.lock) == key:
                cache[key] = _derive_progress(progress, reply.record)
                break
    return replace(lock, progress=cache.get(key, progress))


def _identify_refresh(lock: Lock) -> object:
    return lock.run, lock.progress, lock.age - lock.seconds_since_refresh


def _derive_progress(progress: RunProgress, data: bytes) -> RunProgress:
    record = unpack_record(data)
    if record is None:
        return progress
    try:
        procedure = registry.build_from_parameters(record.kind, record.run, "", record.parameters)
        history = build_history(record.entries)
    except (EtcdTuiError, *registry.DAMAGED_RECORD_ERRORS):
        return progress
    hosts = list_changed_hosts(procedure, history, record.acting)
    nodes = tuple(sanitize(record.hosts.get(host, ("", ""))[0] or host) for host in hosts)
    return replace(progress, changed_nodes=nodes)
