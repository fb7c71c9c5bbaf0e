"""Causes of a member's failure, certainty of a diagnosis, and treatments. Definitions only."""

from __future__ import annotations

from dataclasses import dataclass
from enum import StrEnum

from etcdtui.model.hints import ReadKey, name_key, pick


class Sure(StrEnum):
    """Certainty of a diagnosis."""

    CERTAIN = "certain"  # independent sources agree
    LIKELY = "likely"  # one source says so, none disagrees
    UNSURE = "unsure"  # too few responses, or sources disagree


class Advice(StrEnum):
    """Advised action for a member."""

    WAIT = "wait"
    RESTART = "restart"
    REPAIR = "repair in place"
    REPLACE = "replace"
    REMOVE = "remove"
    LEAVE = "do not touch"


class Case(StrEnum):
    """Chapters of the official documentation on replacing a member; NONE if no replacement is needed."""

    NONE = ""
    MACHINE = "the machine is not running or the node is not ready"
    CRASH_LOOP = "the etcd pod is crash-looping"
    BARE_METAL = "bare metal, the machine is not running or the node is not ready"


class Cause(StrEnum):
    """What is wrong. The values are public: they stand in JSON and in the journal, and never change."""

    NOTHING = "nothing"
    UNKNOWN = "unknown"
    ASKING = "still-asking"
    GONE = "not-listed"
    UNSTARTED = "never-started"
    STARTING = "starting"
    UNLISTED = "not-added-yet"
    CATCHING_UP = "catching-up"
    NO_QUORUM = "no-quorum"
    CUT_OFF = "cut-off"
    NETWORK = "network"
    IMPOSTOR = "address-reused"
    FORMER = "former-member"
    OTHER_CLUSTER = "another-cluster"
    MACHINE_GONE = "machine-gone"
    NODE_DOWN = "node-down"
    MANIFEST_AWAY = "manifest-taken-away"
    PROCESS_ENDED = "process-ended"
    KUBELET_STOPPED = "kubelet-stopped"
    CRASH_LOOP = "crash-loop"
    FROZEN = "frozen"
    DEFRAGMENTING = "being-defragmented"
    HUNG = "hangs"
    WIPED = "data-wiped"
    DAMAGED = "data-damaged"
    FILESYSTEM = "file-system-error"
    MEMORY = "out-of-memory"
    DIVERGED = "data-diverged"
    REMOVED = "removed"
    MISCONFIGURED = "misconfigured"
    ADDRESS_AWAY = "address-gone"
    PORT_TAKEN = "port-taken"
    LOCKED = "database-locked"
    FILES = "certificate-files"
    FORBIDDEN = "not-allowed-to-write"
    EXPIRED = "certificate-expired"
    NOT_YET_VALID = "certificate-not-yet-valid"
    UNTRUSTED = "certificate-of-a-foreign-authority"
    MISNAMED = "certificate-for-another-name"
    TLS = "tls-refused"
    EXPIRES = "certificate-expires-soon"
    CLOCK = "clock-off"
    CLOCK_ALONE = "clock-without-a-time-server"
    DISK_FULL = "disk-full"
    DISK_FILLS = "disk-almost-full"
    SLOW_DISK = "slow-disk"
    SHORT_OF_CPU = "short-of-cpu"
    SHORT_OF_MEMORY = "short-of-memory"
    SLOW_NETWORK = "slow-network"
    LARGE_READS = "expensive-requests"
    WRITE_LOAD = "write-load"
    COMPACTING = "compacting"
    WAITS = "waits-for-member"
    SLOW = "slow"
    BUSY = "host-overloaded"
    QUOTA = "quota-reached"
    UNASKED = "cannot-be-asked"

    @property
    def words(self) -> str:
        return self.replace("-", " ")


@dataclass(frozen=True, slots=True)
class Treatment:
    """Treatment of a cause. ``step``: the next safe step, starting with a verb; see ``word_step``.

    ``command`` performs it or shows what it needs, ready to copy, to run on the member's host unless
    ``anywhere``. {id}, {container}, {disk} and {secret} are replaced by the member's values.
    """

    advice: Advice
    step: str
    command: str = ""
    case: Case = Case.NONE
    anywhere: bool = False


_MACHINE, _CRASH = Case.MACHINE, Case.CRASH_LOOP
# After it the etcd operator issues a new certificate, but only while all members are healthy: an invalid one
# takes more than a command.
_NEW_SECRET = "oc delete secret -n openshift-etcd {secret}"
_NEW_ONE = "Have a new one issued. Do not replace the member"
_AUDIT = "Name the account from the audit log: {audit}"
DIAGNOSE_AGAIN = "Diagnose it again while it is slow. Do not remove the member"
START_KUBELET = "sudo systemctl start kubelet"
START_WITHOUT_API = "Start the kubelet over SSH or its console"

TREATMENTS: dict[Cause, Treatment] = {
    Cause.NOTHING: Treatment(Advice.LEAVE, "No action needed"),
    Cause.UNKNOWN: Treatment(
        Advice.LEAVE, "Read its log ({logs}), then diagnose again{again}. Do not remove it"
    ),
    Cause.ASKING: Treatment(Advice.WAIT, "Wait: a busy host answers late"),
    Cause.UNASKED: Treatment(Advice.LEAVE, "Repair the access to a host first: SSH, or the API"),
    Cause.GONE: Treatment(Advice.LEAVE, "Compare the member list with what you expect"),
    Cause.UNSTARTED: Treatment(Advice.WAIT, "Wait until it is started. It already counts for the quorum"),
    Cause.STARTING: Treatment(Advice.WAIT, "Wait up to 3 minutes. Do not restart it"),
    Cause.UNLISTED: Treatment(
        Advice.WAIT,
        "Wait 5 minutes: the etcd operator adds it. If not, read the operator's log",
        "oc logs -n openshift-etcd-operator deploy/etcd-operator",
        anywhere=True,
    ),
    Cause.CATCHING_UP: Treatment(Advice.WAIT, "Wait until it has caught up. Change no other member"),
    Cause.NO_QUORUM: Treatment(Advice.LEAVE, "Start the other members first"),
    Cause.CUT_OFF: Treatment(Advice.REPAIR, "Open port 2380 between the control plane hosts, both ways"),
    Cause.NETWORK: Treatment(Advice.REPAIR, "Repair the network path to it: firewall, route, interface"),
    Cause.IMPOSTOR: Treatment(
        Advice.REPLACE, "Find out whose machine it is, then replace the member", case=_MACHINE
    ),
    Cause.FORMER: Treatment(
        Advice.REMOVE, "Remove it from the member list", "etcdctl member remove {id}", anywhere=True
    ),
    Cause.OTHER_CLUSTER: Treatment(
        Advice.REPLACE, "Stop it before clients write to it, then replace the member", case=_CRASH
    ),
    Cause.MACHINE_GONE: Treatment(Advice.REPLACE, "Replace the member", case=_MACHINE),
    Cause.NODE_DOWN: Treatment(
        Advice.REPLACE, "Start the machine. If it cannot return, replace the member", case=_MACHINE
    ),
    Cause.MANIFEST_AWAY: Treatment(Advice.REPAIR, "Ask who moved etcd-pod.yaml away, then move it back"),
    Cause.PROCESS_ENDED: Treatment(
        Advice.RESTART, "Restart the kubelet, which starts etcd", "sudo systemctl restart kubelet"
    ),
    Cause.KUBELET_STOPPED: Treatment(Advice.REPAIR, "Start the kubelet", START_KUBELET),
    Cause.CRASH_LOOP: Treatment(
        Advice.REPLACE, "Read its log ({logs}). If that shows no repair, replace the member", case=_CRASH
    ),
    Cause.FROZEN: Treatment(
        Advice.RESTART, "Stop its container, the kubelet restarts it", "sudo crictl stop {container}"
    ),
    Cause.DEFRAGMENTING: Treatment(Advice.WAIT, "Wait until it has finished. Do not restart it"),
    Cause.HUNG: Treatment(
        Advice.RESTART, "Stop its container, the kubelet restarts it", "sudo crictl stop {container}"
    ),
    Cause.WIPED: Treatment(
        Advice.REPLACE, "Replace the member: it cannot rejoin with its old ID", case=_CRASH
    ),
    Cause.DAMAGED: Treatment(Advice.REPLACE, "Replace the member", case=_CRASH),
    Cause.FILESYSTEM: Treatment(
        Advice.REPAIR, "Repair the disk first: a new member would fail on it too", "sudo journalctl -k -p err"
    ),
    Cause.MEMORY: Treatment(
        Advice.REPAIR, "Free memory there. Do not replace the member", "ps -eo rss,comm --sort=-rss | head"
    ),
    Cause.DIVERGED: Treatment(
        Advice.REPLACE, "Compare all members ({hashes}), then replace the one that differs", case=_CRASH
    ),
    Cause.REMOVED: Treatment(Advice.REPLACE, "Replace the member: it has to be added again", case=_CRASH),
    Cause.MISCONFIGURED: Treatment(
        Advice.REPAIR, "Put the member list into ETCD_INITIAL_CLUSTER", case=_CRASH
    ),
    Cause.ADDRESS_AWAY: Treatment(Advice.REPAIR, "Give the host its address back", "ip address"),
    Cause.PORT_TAKEN: Treatment(
        Advice.REPAIR,
        "End the process that uses its ports",
        "sudo ss -tanp '( sport = :2379 or sport = :2380 or sport = :9978 )'",
    ),
    Cause.LOCKED: Treatment(
        Advice.REPAIR,
        "End the other process that has its database open",
        "sudo lslocks -o PID,COMMAND,PATH | grep {disk}",
    ),
    Cause.FILES: Treatment(Advice.REPAIR, "Put certificate and key back where the manifest names them"),
    Cause.FORBIDDEN: Treatment(
        Advice.REPAIR, "Check owner, mode and mount of its data folder", "sudo ls -ldZ {disk}"
    ),
    Cause.EXPIRED: Treatment(Advice.REPAIR, "Renew it. Do not replace the member"),
    Cause.NOT_YET_VALID: Treatment(Advice.REPAIR, "Compare the clocks of the hosts", "chronyc tracking"),
    Cause.UNTRUSTED: Treatment(Advice.REPAIR, _NEW_ONE),
    Cause.MISNAMED: Treatment(Advice.REPAIR, _NEW_ONE),
    Cause.TLS: Treatment(Advice.REPAIR, "Compare authority, dates and names of the certificates below"),
    Cause.EXPIRES: Treatment(Advice.REPAIR, _NEW_ONE, _NEW_SECRET, anywhere=True),
    Cause.CLOCK: Treatment(Advice.REPAIR, "Set its clock", "sudo chronyc makestep"),
    Cause.CLOCK_ALONE: Treatment(
        Advice.REPAIR, "Restart chrony, then check its time servers", "sudo systemctl restart chronyd"
    ),
    Cause.DISK_FULL: Treatment(
        Advice.REPAIR,
        "Free space there now. Do not delete etcd's own files",
        "sudo du -xhd2 {disk} | sort -h | tail",
    ),
    Cause.DISK_FILLS: Treatment(
        Advice.REPAIR,
        "Free space there. Do not delete etcd's own files",
        "sudo du -xhd2 {disk} | sort -h | tail",
    ),
    Cause.SLOW_DISK: Treatment(Advice.REPAIR, "Check its storage. Take no backup from this member"),
    Cause.SHORT_OF_CPU: Treatment(Advice.REPAIR, "Give its host more CPU. Do not remove the member"),
    Cause.SHORT_OF_MEMORY: Treatment(Advice.REPAIR, "Give its host more memory. Do not remove the member"),
    Cause.SLOW_NETWORK: Treatment(Advice.REPAIR, "Check the network between the hosts"),
    Cause.LARGE_READS: Treatment(Advice.REPAIR, _AUDIT),
    Cause.WRITE_LOAD: Treatment(Advice.REPAIR, _AUDIT),
    Cause.COMPACTING: Treatment(Advice.WAIT, "Wait: it ends by itself. {space} shows what is rewritten most"),
    Cause.WAITS: Treatment(Advice.LEAVE, "Diagnose the slow member first"),
    Cause.SLOW: Treatment(Advice.REPAIR, "Check whether its machine is paused or moved. Do not remove it"),
    Cause.BUSY: Treatment(Advice.WAIT, "Wait, then diagnose again{again}. Do not restart etcd"),
    Cause.QUOTA: Treatment(Advice.REPAIR, "Compact, defragment, then disarm the alarm"),
}


def word_step(cause: Cause) -> str:
    """The usual step, with its keys or commands."""
    return TREATMENTS[cause].step.format(
        logs=ReadKey.LOGS,
        hashes=ReadKey.HASHES,
        space=ReadKey.SPACE,
        again=pick(" (r)", ""),
        audit=name_key("a in its diagnosis", "diagnose --audit"),
    )


REPAIRED_HERE = frozenset(
    {
        Cause.PROCESS_ENDED,
        Cause.KUBELET_STOPPED,
        Cause.FROZEN,
        Cause.HUNG,
        Cause.MANIFEST_AWAY,
        Cause.EXPIRED,
        Cause.UNTRUSTED,
        Cause.MISNAMED,
        Cause.EXPIRES,
        Cause.CLOCK,
        Cause.CLOCK_ALONE,
        Cause.DISK_FULL,
        Cause.DISK_FILLS,
        Cause.QUOTA,
    }
)
"""Causes that etcdtui can plan a repair for."""

BY_CLIENTS = frozenset({Cause.LARGE_READS, Cause.WRITE_LOAD})

SLOW_CAUSES = frozenset(
    {Cause.SLOW_DISK, Cause.SHORT_OF_CPU, Cause.SHORT_OF_MEMORY, Cause.SLOW_NETWORK, Cause.SLOW}
)
"""The member works, but slowly. As the leader it slows every write, so another should lead."""

DIES_OF_DATA = frozenset({Cause.DAMAGED, Cause.WIPED, Cause.DIVERGED})
"""A member that has ended for one of these ends at every start, however readable its database is."""

NEED_SSH = frozenset(
    {
        Cause.PROCESS_ENDED,
        Cause.KUBELET_STOPPED,
        Cause.CLOCK,
        Cause.CLOCK_ALONE,
        Cause.DISK_FULL,
        Cause.DISK_FILLS,
    }
)
"""A debug pod needs the kubelet. The other plans need facts from the host, and planning makes no pod."""


class CulpritKind(StrEnum):
    """The values are public: they stand in JSON."""

    DEVICE = "device"
    PROCESS = "process"
    MEMBER = "member"
    RESOURCE = "resource"
    ACCOUNT = "account"


@dataclass(frozen=True, slots=True)
class Culprit:
    kind: CulpritKind
    name: str


@dataclass(frozen=True, slots=True)
class Diagnosis:
    """A diagnosis. ``what``: the fact in one line, ``because``: its evidence. ``step``, ``command`` and
    ``advice`` replace the cause's defaults if set.

    ``by_silence``: based on missing responses. A busy host looks the same, so it is not
    final until all timeouts have passed.
    """

    cause: Cause
    what: str
    because: tuple[str, ...] = ()
    sure: Sure = Sure.LIKELY
    step: str = ""
    command: str | None = None  # empty for no command
    advice: Advice | None = None
    by_silence: bool = False
    culprits: tuple[Culprit, ...] = ()
    rivals: tuple[Cause, ...] = ()  # causes that the evidence does not rule out


def capitalize(what: str, name: str) -> str:
    """``what`` as the start of a sentence; etcd and the member's ``name`` keep their case."""
    return what if what.startswith((name, "etcd ")) else f"{what[:1].upper()}{what[1:]}"
