"""The faults of ``tests.sim.faults`` as events, each with the way in which somebody ends it."""

from functools import partial

from etcdtui.model.diagnosis.causes import Cause
from tests.search import by_hand
from tests.sim.faults import MEMBER_FAULTS
from tests.sim.files import MANIFESTS

# The others have events of their own, or differ only in their last log line.
FAULTS_AS_EVENTS = [name for name in MEMBER_FAULTS if name not in ("none", "frozen", "memory", "wal", "off")]
_HIDE_DATA = (Cause.DATA_WIPED, Cause.NOT_MOUNTED, Cause.MACHINE_GONE)
_STALLS = (Cause.FROZEN, Cause.HUNG, Cause.DEFRAGMENTING)


def give_fault(name, world, host):
    """Return the cure, or None if the fault lasts."""
    fault, container, certificate = MEMBER_FAULTS[name], host.etcd, host.certificates.get("serving")
    has_target = host.is_etcd_working if fault.cause in _STALLS else certificate is not None
    if not has_target or host.unmounted_files is not None:
        return None
    keys = ("assigned_disk", "clock_offset", "time_source", "crash_lines")
    before = {key: getattr(host, key) for key in keys}
    certificate_before = dict(vars(certificate)) if certificate else {}
    manifest = host.files.get(MANIFESTS["etcd"])
    if fault.cause in _HIDE_DATA:
        world.referee.note_deletion()
    fault.apply(world.cluster, host)
    if changed := {key: value for key, value in before.items() if getattr(host, key) != value}:
        return partial(vars(host).update, changed)
    if certificate and vars(certificate) != certificate_before:
        return partial(vars(certificate).update, certificate_before)
    if fault.cause in _STALLS:
        return partial(setattr, container, "stall", "")
    cures = {
        Cause.PROCESS_EXITED: host.start_kubelet,
        Cause.KUBELET_STOPPED: host.start_kubelet,
        Cause.NODE_DOWN: partial(by_hand.power_on, world, host),
        Cause.NOT_MOUNTED: partial(_mount_data, world, host),
        Cause.MANIFEST_MISSING: partial(_return_manifest, world, host, manifest),
    }
    return cures.get(fault.cause)


def _mount_data(world, host):
    """Nobody mounts the old disk over the data of a running member."""
    if host.unmounted_files is not None and not host.data:
        host.mount_data()
        world.referee.note_manual_start(host)


def _return_manifest(world, host, manifest):
    source = next((path for path, entry in host.files.items() if entry is manifest), None)
    if source and host.data and host.files.move(source, MANIFESTS["etcd"]):
        world.referee.note_manual_start(host)
