"""The subcommands of etcdctl that etcdtui uses, with their output and errors."""

import json
import zlib

from tests.sim.data import encode_member
from tests.sim.etcd import EtcdError

DEFRAGMENT_SECONDS = 12.0
DIAL_SECONDS = 2.0
_COMPACTED = "etcdserver: mvcc: required revision has been compacted"
_KNOWN_FLAGS = {
    *("cacert", "cert", "key", "endpoints", "command-timeout", "dial-timeout", "learner", "peer-urls"),
    *("consistency", "from-key", "keys-only", "limit", "physical", "print-value-only", "rev"),
}
_NO_ANSWER = "context deadline exceeded"


def run_etcdctl(shell, *argv):
    flags = dict(arg[2:].partition("=")[::2] for arg in argv if arg.startswith("--") and arg != "--")
    words = [arg for arg in argv if not arg.startswith("--")]
    words = words[2:] if words[:2] == ["-w", "json"] else words
    if not flags.keys() <= _KNOWN_FLAGS:
        return shell.reject(("etcdctl", *argv))
    try:
        host = _connect(shell, flags.get("endpoints"))
        result = _run_subcommand(shell, host, words, flags)
    except EtcdError as error:
        return shell.fail(f"Error: {error}")
    shell.print(result if isinstance(result, str) else json.dumps(result))
    return 0


def _connect(shell, endpoints):
    """Return the first host that answers. The default endpoints are those of all hosts."""
    cluster = shell.cluster
    hosts = [
        host for host in cluster.hosts.values() if not endpoints or host.client_url in endpoints.split(",")
    ]
    for host in hosts:
        is_reachable = host is shell.host or not (host.is_partitioned or shell.host.is_partitioned)
        if is_reachable and host.is_etcd_answering and not cluster.check_serving_certificate(host):
            return host
    shell.sleep(DIAL_SECONDS)
    raise EtcdError(_NO_ANSWER)


def _run_subcommand(shell, host, words, flags):
    """Answer from the member's own data if etcd does, and otherwise through its quorum."""
    etcd, data = shell.cluster.etcd, host.etcd.data
    state = data.state
    header = {"cluster_id": state.cluster_id, "member_id": data.member_id, "revision": state.revision}
    revision = int(flags.get("rev", state.revision))
    match words:
        case ["member", "list"]:
            return {"header": header, "members": list(map(encode_member, state.members))}
        case ["endpoint", "status"]:
            return [
                {
                    "Endpoint": host.client_url,
                    "Status": _encode_status(header, shell.cluster.read_status(host)),
                }
            ]
        case ["endpoint", "hashkv"]:
            _require_revision(state, revision)
            key_hash = zlib.crc32(repr((state.read_keys(revision), data.is_diverged)).encode())
            result = {"header": header, "hash": key_hash, "compact_revision": state.compacted or -1}
            return [{"Endpoint": host.client_url, "HashKV": {**result, "hash_revision": revision}}]
        case ["defrag"]:
            return _defragment(shell, host)
        case ["watch", _] if revision < state.compacted:
            return {"Header": header, "Events": [], "CompactRevision": state.compacted, "Canceled": True}
        case ["get", key] if flags.get("consistency") == "s":
            return _get(state, key, revision, flags)
    quorum = etcd.find_quorum(host)
    if quorum is None:
        shell.sleep(DIAL_SECONDS)
        raise EtcdError(_NO_ANSWER)
    if words[0] == "get":
        return _get(state, words[1], revision, flags)
    if words == ["alarm", "list"]:
        return {"header": header, "alarms": [{"memberID": id_, "alarm": kind} for id_, kind in state.alarms]}
    result = _change(shell, host, quorum, words, flags)
    shell.record("etcdctl", *words)
    etcd.settle()
    return result


def _change(shell, host, quorum, words, flags):
    state = quorum.state
    match words:
        case ["member", "remove", member_id]:
            quorum.remove_member(int(member_id, 16))
            return f"Member {member_id} removed from cluster {state.cluster_id:x}"
        case ["member", "promote", member_id]:
            quorum.promote_member(int(member_id, 16))
            return f"Member {member_id} promoted in cluster {state.cluster_id:x}"
        case ["move-leader", member_id]:
            if host.etcd.data.member_id != quorum.leader_id:
                raise EtcdError(f"no leader endpoint given at [{host.client_url}]")
            if int(member_id, 16) not in {member.id for member in state.voters}:
                raise EtcdError("etcdserver: bad leader transferee")
            if int(member_id, 16) not in quorum.connected_ids:
                raise EtcdError("etcdserver: request timed out, leader transfer took too long")
            quorum.leader_id = int(member_id, 16)
            quorum.commit(term=state.term + 1)
            return f"Leadership transferred from {host.etcd.data.member_id:x} to {member_id}"
        case ["alarm", "disarm"]:
            quorum.commit(alarms=())
            return ""
        case ["compaction", revision]:
            _require_revision(state, int(revision))
            if int(revision) == state.compacted:
                raise EtcdError(_COMPACTED)
            quorum.commit(compacted=int(revision), history_bytes=0)
            return f"compacted revision {revision}"
        case ["put", key, value]:
            shell.cluster.enforce_quota(quorum)
            quorum.put(key, value)
            return {"header": {"revision": quorum.state.revision}}
        case ["del", key]:
            quorum.put(key, None)
            return {"deleted": int(key in state.keys)}
    return shell.reject(("etcdctl", *words))


def _require_revision(state, revision):
    if revision < state.compacted:
        raise EtcdError(_COMPACTED)
    if revision > state.revision:
        raise EtcdError("etcdserver: mvcc: required revision is a future revision")


def _get(state, key, revision, flags):
    _require_revision(state, revision)
    keys = state.read_keys(revision)
    if "print-value-only" in flags:
        return keys[key][1] if key in keys else ""
    matches = [entry for name, entry in keys.items() if name == key or ("from-key" in flags and name > key)]
    return {"count": len(matches), "kvs": [{"mod_revision": written_at} for written_at, _ in matches[:1]]}


def _defragment(shell, host):
    shell.record("etcdctl", "defrag", host.name)
    container = host.etcd
    container.stall = "defragmenting"
    shell.sleep(DEFRAGMENT_SECONDS)
    if not container.is_running:
        raise EtcdError("error reading from server: EOF")
    container.stall = ""
    container.data.file_bytes = container.data.state.live_bytes + container.data.state.history_bytes
    return f"Finished defragmenting etcd member[{host.client_url}]"


def _encode_status(header, status):
    return {
        "header": header,
        "version": status.version,
        "dbSize": status.db_size,
        "dbSizeInUse": status.db_in_use,
        "leader": status.leader_id,
        "raftIndex": status.raft_index,
        "raftAppliedIndex": status.raft_applied,
        "raftTerm": status.raft_term,
        "isLearner": status.learner,
        "errors": status.errors,
    }
