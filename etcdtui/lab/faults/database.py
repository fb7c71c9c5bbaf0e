"""Faults that concern the size of etcd's database: fragmentation and an exhausted quota."""

import os
import time

from etcdtui.errors import NotAllowed
from etcdtui.lab import paths
from etcdtui.lab.action_registry import ActionTarget, register_action
from etcdtui.lab.faults.http_ports import rewrite_etcd_manifest
from etcdtui.lab.hosts.fleet import LabHost
from etcdtui.lab.members import encode_base64
from etcdtui.lab.protobuf import encode_object
from etcdtui.lab.sample_keys import make_key
from etcdtui.lab.sample_objects import KINDS_BY_NAME, make_object
from etcdtui.lab.supervisor import LabSupervisor

MIB = 1 << 20
CHURN_MIB = 48  # written to the same few keys
CHURN_KEY_COUNT = 4
_MAX_FILL_WRITES = 3 * CHURN_MIB  # of one MiB each; far more than the quota leaves space for
_LOW_QUOTA_FRACTION = 0.8  # between the warning and the critical alert
_NAMESPACE = "shop-production"
_STALLED_WRITE_TIMEOUT = 30.0  # seconds without a successful write before filling gives up
_RESTART_TIMEOUT = 45.0  # seconds for a member to come back with a new quota


@register_action("fragment", ActionTarget.LAB)
def fragment_database(lab: LabSupervisor) -> str:
    """Fragment the database by overwriting a few keys many times and then compacting."""
    for write_count in range(CHURN_MIB):
        _write_one_mib(lab, write_count)
    revision = _write_one_mib(lab, 0)
    lab.post_to_etcd("/v3/kv/compaction", {"revision": revision, "physical": True})
    return f"The database now has about {CHURN_MIB} MiB of free pages."


@register_action("fill-database", ActionTarget.LAB)
def fill_database(lab: LabSupervisor) -> str:
    """Fill the database up to its quota, so that all writes fail."""
    size = max(_read_database_size(lab, name) for name in _list_node_names(lab))
    _restart_with_quota(lab, str(size + CHURN_MIB * MIB))
    write_count = 0
    deadline = time.monotonic() + _STALLED_WRITE_TIMEOUT
    while write_count < _MAX_FILL_WRITES and time.monotonic() < deadline:
        try:
            _write_one_mib(lab, write_count)
            write_count += 1
            deadline = time.monotonic() + _STALLED_WRITE_TIMEOUT
        except OSError as exc:
            if "database space exceeded" in str(exc):
                return "The database has reached its quota."
            time.sleep(0.2)  # writes also fail during an election, so try again
    raise NotAllowed("Could not fill the database up to its quota.")


@register_action("tight-quota", ActionTarget.LAB)
def tighten_quota(lab: LabSupervisor) -> str:
    """Set the quota to half the database size: the next write raises NOSPACE until keys are deleted."""
    smallest_size = min(_read_database_size(lab, name) for name in _list_node_names(lab))
    _restart_with_quota(lab, str(smallest_size // 2))
    return "The database is over its quota."


@register_action("low-quota", ActionTarget.LAB)
def lower_quota(lab: LabSupervisor) -> str:
    """Lower the quota until the database fills about 80 % of it. Writes still succeed."""
    size = max(_read_database_size(lab, name) for name in _list_node_names(lab))
    _restart_with_quota(lab, str(round(size / _LOW_QUOTA_FRACTION)))
    return "The database is close to its quota."


@register_action("roomy-quota", ActionTarget.LAB)
def reset_quota(lab: LabSupervisor) -> str:
    """Restore the default quota; an alarm that was already raised stays."""
    _restart_with_quota(lab, "")
    return "The quota is back to its default."


def _restart_with_quota(lab: LabSupervisor, quota: str) -> None:
    """Restart the members one at a time with this quota. An empty string means the default quota."""
    for host in [lab.fleet.get_running_host(name) for name in _list_node_names(lab)]:
        quota_file = host.node.local_path(paths.QUOTA_MARKER)
        if quota:
            quota_file.write_text(quota)
        else:
            quota_file.unlink(missing_ok=True)
        old_pid = host.kubelet.pid
        rewrite_etcd_manifest(lab, host)
        _wait_for_restart(lab, host, old_pid)


def _wait_for_restart(lab: LabSupervisor, host: LabHost, old_pid: int | None) -> None:
    """Wait until etcd has a new process, and a later health check has passed. Raises NotAllowed."""
    name = host.node.name
    deadline = time.monotonic() + _RESTART_TIMEOUT
    restarted_at: float | None = None
    while True:
        if restarted_at is None:
            if host.kubelet.pid not in (None, old_pid):
                restarted_at = time.monotonic()
        elif lab.monitor.get_last_result(name).at > restarted_at and lab.monitor.is_healthy(name):
            return
        if time.monotonic() > deadline:
            raise NotAllowed(f"etcd on {name} did not come back.")
        time.sleep(0.1)


def _list_node_names(lab: LabSupervisor) -> list[str]:
    return [node.name for node in lab.operator.get_layout().nodes]


def _read_database_size(lab: LabSupervisor, name: str) -> int:
    return int(lab.monitor.post(name, "/v3/maintenance/status", {}).get("dbSize", 0))


def _write_one_mib(lab: LabSupervisor, write_count: int) -> str:
    """Write one MiB to one of a few keys, and return the revision. Raises OSError."""
    kind, name = KINDS_BY_NAME["Event"], f"restarted-{write_count % CHURN_KEY_COUNT:02d}"
    # A valid object, or a later recovery of the namespace would report it as unreadable.
    event = {**make_object(kind, _NAMESPACE, name), "message": ""}
    message_length = MIB - len(encode_object(event))
    event["message"] = encode_base64(os.urandom(MIB))[:message_length]
    key = make_key(kind, _NAMESPACE, name).encode()
    body = {"key": encode_base64(key), "value": encode_base64(encode_object(event))}
    return str(lab.post_to_etcd("/v3/kv/put", body)["header"]["revision"])
