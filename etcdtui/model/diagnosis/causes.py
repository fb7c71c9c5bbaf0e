"""Defines the causes of a member's failure, the confidence of a diagnosis, and the remedy for each cause."""

from __future__ import annotations

from dataclasses import dataclass
from enum import StrEnum

from etcdtui.model.hints import ReadKey, name_key, pick


class Sure(StrEnum):
    """How certain a diagnosis is."""

    CERTAIN = "certain"  # independent sources agree
    LIKELY = "likely"  # one source says so, and none disagrees
    UNSURE = "unsure"  # too few responses, or sources disagree


class Advice(StrEnum):
    """The action that is recommended for a member."""

    WAIT = "wait"
    RESTART = "restart"
    REPAIR = "repair in place"
    REPLACE = "replace"
    REMOVE = "remove"
    LEAVE = "do not touch"


class Case(StrEnum):
    """The chapter of the official documentation on replacing a member. NONE means that no replacement is
    needed.
    """

    NONE = ""
    MACHINE = "the machine is not running or the node is not ready"
    CRASH_LOOP = "the etcd pod is crash-looping"
    BARE_METAL = "bare metal, the machine is not running or the node is not ready"


class Cause(StrEnum):
    """What is wrong with a member. The values appear in JSON output and in the journal, and must never
    change.
    """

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
    """The default remedy for a cause.

    ``step`` is the next safe step and starts with a verb; see ``format_default_step``. ``command`` is ready
    to copy, and performs the step or shows what it needs. It must be run on the member's host unless
    ``runs_anywhere`` is set. {id}, {container}, {disk} and {secret} are replaced with the member's values.
    """

    advice: Advice
    step: str
    command: str = ""
    case: Case = Case.NONE
    anywhere: bool = False


_MACHINE, _CRASH = Case.MACHINE, Case.CRASH_LOOP
# Once the secret is deleted, the etcd operator issues a new certificate, but only while all members are
# healthy. A certificate that is already invalid therefore takes more than this command.
_NEW_SECRET = "oc delete secret -n openshift-etcd {secret}"
_NEW_ONE = "Have a new one issued. Do not replace the member"
_AUDIT = "Identify the account from the audit log: {audit}"
DIAGNOSE_AGAIN = "Diagnose it again while it is slow. Do not remove the member"
START_KUBELET = "sudo systemctl start kubelet"
START_WITHOUT_API = "Start the kubelet over SSH or from the console"

TREATMENTS: dict[Cause, Treatment] = {
    Cause.NOTHING: Treatment(Advice.LEAVE, "No action needed"),
    Cause.UNKNOWN: Treatment(
        Advice.LEAVE, "Read its log ({logs}), then diagnose again{again}. Do not remove it"
    ),
    Cause.ASKING: Treatment(Advice.WAIT, "Wait: a busy host responds slowly"),
    Cause.UNASKED: Treatment(Advice.LEAVE, "First restore access to a host, over SSH or the API"),
    Cause.GONE: Treatment(Advice.LEAVE, "Compare the member list with what you expect"),
    Cause.UNSTARTED: Treatment(Advice.WAIT, "Wait for it to start. It already counts toward quorum"),
    Cause.STARTING: Treatment(Advice.WAIT, "Wait up to 3 minutes. Do not restart it"),
    Cause.UNLISTED: Treatment(
        Advice.WAIT,
        "Wait 5 minutes for the etcd operator to add it, then read the operator's log",
        "oc logs -n openshift-etcd-operator deploy/etcd-operator",
        anywhere=True,
    ),
    Cause.CATCHING_UP: Treatment(Advice.WAIT, "Wait for it to catch up. Do not change other members"),
    Cause.NO_QUORUM: Treatment(Advice.LEAVE, "Start the other members first"),
    Cause.CUT_OFF: Treatment(Advice.REPAIR, "Open port 2380 between the control plane hosts, both ways"),
    Cause.NETWORK: Treatment(Advice.REPAIR, "Repair its network path (firewall, route, interface)"),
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
        Advice.REPLACE, "Start the machine. If that fails, replace the member", case=_MACHINE
    ),
    Cause.MANIFEST_AWAY: Treatment(Advice.REPAIR, "Find out who moved etcd-pod.yaml, then move it back"),
    Cause.PROCESS_ENDED: Treatment(
        Advice.RESTART, "Restart the kubelet, which starts etcd", "sudo systemctl restart kubelet"
    ),
    Cause.KUBELET_STOPPED: Treatment(Advice.REPAIR, "Start the kubelet", START_KUBELET),
    Cause.CRASH_LOOP: Treatment(
        Advice.REPLACE, "Read its log ({logs}). If that suggests no fix, replace the member", case=_CRASH
    ),
    Cause.FROZEN: Treatment(
        Advice.RESTART, "Stop its container so the kubelet restarts it", "sudo crictl stop {container}"
    ),
    Cause.DEFRAGMENTING: Treatment(Advice.WAIT, "Wait until it has finished. Do not restart it"),
    Cause.HUNG: Treatment(
        Advice.RESTART, "Stop its container so the kubelet restarts it", "sudo crictl stop {container}"
    ),
    Cause.WIPED: Treatment(
        Advice.REPLACE, "Replace the member: it cannot rejoin with its old ID", case=_CRASH
    ),
    Cause.DAMAGED: Treatment(Advice.REPLACE, "Replace the member", case=_CRASH),
    Cause.FILESYSTEM: Treatment(
        Advice.REPAIR, "Repair the disk first: a new member would fail on it too", "sudo journalctl -k -p err"
    ),
    Cause.MEMORY: Treatment(
        Advice.REPAIR, "Free up memory. Do not replace the member", "ps -eo rss,comm --sort=-rss | head"
    ),
    Cause.DIVERGED: Treatment(
        Advice.REPLACE, "Compare all members ({hashes}), then replace the one that differs", case=_CRASH
    ),
    Cause.REMOVED: Treatment(Advice.REPLACE, "Replace the member: it has to be added again", case=_CRASH),
    Cause.MISCONFIGURED: Treatment(
        Advice.REPAIR, "Put the member list into ETCD_INITIAL_CLUSTER", case=_CRASH
    ),
    Cause.ADDRESS_AWAY: Treatment(Advice.REPAIR, "Restore the host's IP address", "ip address"),
    Cause.PORT_TAKEN: Treatment(
        Advice.REPAIR,
        "Stop the process that is using its ports",
        "sudo ss -tanp '( sport = :2379 or sport = :2380 or sport = :9978 )'",
    ),
    Cause.LOCKED: Treatment(
        Advice.REPAIR,
        "Stop the other process that has its database open",
        "sudo lslocks -o PID,COMMAND,PATH | grep {disk}",
    ),
    Cause.FILES: Treatment(Advice.REPAIR, "Restore the certificate and key to the manifest's paths"),
    Cause.FORBIDDEN: Treatment(
        Advice.REPAIR, "Check its data directory's owner, mode and mount", "sudo ls -ldZ {disk}"
    ),
    Cause.EXPIRED: Treatment(Advice.REPAIR, "Renew it. Do not replace the member"),
    Cause.NOT_YET_VALID: Treatment(Advice.REPAIR, "Compare the hosts' clocks", "chronyc tracking"),
    Cause.UNTRUSTED: Treatment(Advice.REPAIR, _NEW_ONE),
    Cause.MISNAMED: Treatment(Advice.REPAIR, _NEW_ONE),
    Cause.TLS: Treatment(Advice.REPAIR, "Compare the issuers, dates and names of the certificates below"),
    Cause.EXPIRES: Treatment(Advice.REPAIR, _NEW_ONE, _NEW_SECRET, anywhere=True),
    Cause.CLOCK: Treatment(Advice.REPAIR, "Set its clock", "sudo chronyc makestep"),
    Cause.CLOCK_ALONE: Treatment(
        Advice.REPAIR, "Restart chrony, then check its time servers", "sudo systemctl restart chronyd"
    ),
    Cause.DISK_FULL: Treatment(
        Advice.REPAIR,
        "Free up disk space now. Do not delete etcd's own files",
        "sudo du -xhd2 {disk} | sort -h | tail",
    ),
    Cause.DISK_FILLS: Treatment(
        Advice.REPAIR,
        "Free up disk space. Do not delete etcd's own files",
        "sudo du -xhd2 {disk} | sort -h | tail",
    ),
    Cause.SLOW_DISK: Treatment(Advice.REPAIR, "Check its storage. Do not back up from this member"),
    Cause.SHORT_OF_CPU: Treatment(Advice.REPAIR, "Give its host more CPU. Do not remove the member"),
    Cause.SHORT_OF_MEMORY: Treatment(Advice.REPAIR, "Give its host more memory. Do not remove the member"),
    Cause.SLOW_NETWORK: Treatment(Advice.REPAIR, "Check the network between the hosts"),
    Cause.LARGE_READS: Treatment(Advice.REPAIR, _AUDIT),
    Cause.WRITE_LOAD: Treatment(Advice.REPAIR, _AUDIT),
    Cause.COMPACTING: Treatment(Advice.WAIT, "Wait for it to finish. To see what changes most: {space}"),
    Cause.WAITS: Treatment(Advice.LEAVE, "Diagnose the slow member first"),
    Cause.SLOW: Treatment(Advice.REPAIR, "Check if its machine is paused or migrating. Do not remove it"),
    Cause.BUSY: Treatment(Advice.WAIT, "Wait, then diagnose again{again}. Do not restart etcd"),
    Cause.QUOTA: Treatment(Advice.REPAIR, "Compact, defragment, then disarm the alarm"),
}


def word_step(cause: Cause) -> str:
    """Return the cause's default step, with the keys or commands filled in."""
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
"""The causes for which etcdtui can plan a repair."""

BY_CLIENTS = frozenset({Cause.LARGE_READS, Cause.WRITE_LOAD})

SLOW_CAUSES = frozenset(
    {Cause.SLOW_DISK, Cause.SHORT_OF_CPU, Cause.SHORT_OF_MEMORY, Cause.SLOW_NETWORK, Cause.SLOW}
)
"""Causes with which a member works, but slowly. A slow leader delays every write, so another should lead."""

DIES_OF_DATA = frozenset({Cause.DAMAGED, Cause.WIPED, Cause.DIVERGED})
"""Causes with which a member exits at every start, even if its database is readable."""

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
"""Causes whose repair needs SSH.

A debug pod needs a working kubelet. The other repairs need facts from the host, and planning does not create
a pod.
"""


class CulpritKind(StrEnum):
    """The kind of thing that is to blame for slowness. The values appear in JSON output."""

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
    """The result of a diagnosis rule.

    ``summary`` states the problem in one line, and ``reasons`` are the evidence for it. If set, ``step``,
    ``command`` and ``advice`` override the cause's defaults.

    ``based_on_timeout`` means that the diagnosis relies on missing responses. A busy host looks the same, so
    it is not final until all timeouts have expired.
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
    """Capitalize ``summary`` to start a sentence, unless it starts with "etcd" or the member's name."""
    return what if what.startswith((name, "etcd ")) else f"{what[:1].upper()}{what[1:]}"
