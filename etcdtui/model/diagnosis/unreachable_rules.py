"""Rules that locate the failure of a member that does not respond.

etcdctl always reports "context deadline exceeded". These rules distinguish between a missing machine, a
missing, crashing or frozen process, and a broken network path.
"""

from __future__ import annotations

from etcdtui.model.cluster.health import Level, in_words
from etcdtui.model.cluster.probe import ContainerSeen, MachineSeen, Startup, Try
from etcdtui.model.diagnosis.causes import START_KUBELET, Advice, Cause, Diagnosis, Sure
from etcdtui.model.diagnosis.evidence import NO_WAY, Evidence, hosts_of
from etcdtui.model.problems import Fault
from etcdtui.model.write_keys import WriteKey
from etcdtui.text import age, counted, listed, size

# How long the kubelet lets etcd's container start up (startupProbe) before restarting it.
STARTUP = 190.0
_LISTENS = 30.0  # By this time etcd has opened its ports, unless it is waiting for something.
# From this many runnable processes per CPU on, a missing response says nothing about etcd.
BUSY = 3.0
# After this long without a write, a defragmentation has failed or is hanging.
_REWRITES = 300.0
PATIENCE = 300.0  # For this long, an unreachable machine may just be rebooting.
_NEW_DATABASE = 2**20  # In an empty directory, etcd creates a database far smaller than this.

_BY_SIGNATURE = {
    "removed": Cause.REMOVED,
    "wiped": Cause.WIPED,
    "bootstrapped": Cause.WIPED,
    "unequal": Cause.MISCONFIGURED,
    "full": Cause.DISK_FULL,
    "diverged": Cause.DIVERGED,
    "damaged": Cause.DAMAGED,
    "wal": Cause.DAMAGED,
    "filesystem": Cause.FILESYSTEM,
    "memory": Cause.MEMORY,
    "address": Cause.ADDRESS_AWAY,
    "port": Cause.PORT_TAKEN,
    "files": Cause.FILES,
    "forbidden": Cause.FORBIDDEN,
}


def machine(e: Evidence) -> Diagnosis | None:
    """Detect a host that is unreachable, as confirmed by its node or by the other hosts."""
    if e.answers or e.own_asked:
        return None
    node = e.node
    if not e.host_fails:
        if not e.node_gone or (e.tries and not e.unreached):
            return None
        return Diagnosis(
            Cause.MACHINE_GONE,
            f"{e.name}'s node has been deleted",
            ("the API has no such node", *seen_by(e)),
            Sure.CERTAIN if e.unreached else Sure.LIKELY,
        )
    if e.tries and not e.unreached:
        return None
    if e.by_api:
        because = [f"{e.host_name} is not reachable through the API", *seen_by(e)]
    else:
        because = [f"SSH to {e.host_name} fails", *seen_by(e)]
    told = e.probe.machine
    if any(t.connected for t in e.tries) and not e.node_gone:
        # The kernel accepts connections, so the machine is running, but no process responds.
        return Diagnosis(
            Cause.BUSY,
            f"{e.name}'s host is up, but not responding: overloaded, or a hung disk",
            tuple(because),
            step="Check load, disk and memory from its console. Do not replace it",
            command="",
            by_silence=True,
        )
    if e.node_gone:
        because.append("the API has no such node")
        what = f"{e.name}'s machine is gone and its node was deleted"
        return Diagnosis(Cause.MACHINE_GONE, what, tuple(because), Sure.CERTAIN)
    if told is not None:
        # A missing Machine explains the lack of details, but is no evidence of the cause.
        because.insert(0 if told.name else len(because), _machine_words(told))
    if told is not None and told.away and not told.bare_metal:
        what = f"{e.name}'s machine is gone"
        return Diagnosis(Cause.MACHINE_GONE, what, tuple(because), Sure.CERTAIN)
    if node is not None and node.ready:
        because.append(
            "the API still reports the node as Ready, which it does for 40 s after the last heartbeat"
        )
    elif node is not None:
        node_reason = f" ({node.reason})" if node.reason else ""
        because.append(f"the node is not Ready{node_reason}")
    off = told is not None and told.stopped
    agree = off or (node is not None and not node.ready)
    if agree and e.tries:
        sure = Sure.CERTAIN
    elif agree or e.tries:
        sure = Sure.LIKELY
    else:
        sure = Sure.UNSURE
    what = f"{e.name}'s machine is stopped" if off else f"{e.name}'s host is down or cut off"
    if e.all_are(Fault.REFUSED) and not agree:
        what = f"{e.name}'s host refuses both SSH and etcd connections"
        sure = Sure.UNSURE
    alone = sure is not Sure.CERTAIN  # a busy host would look the same
    if e.down_for < PATIENCE or sure is Sure.UNSURE:
        first = "Start its machine" if off else "Check its console: it may be rebooting"
        restore = WriteKey.RESTORE.shown(e.view.read_only)
        then = "Replace it if it is not back in 5 minutes"
        if e.health.level is Level.NO_QUORUM:
            then = f"Restore if no member can be recovered: {restore}"
        step = f"{first}. {then}"
        return Diagnosis(
            Cause.NODE_DOWN, what, tuple(because), sure, step, advice=Advice.WAIT, by_silence=alone
        )
    return Diagnosis(Cause.NODE_DOWN, what, tuple(because), sure, by_silence=alone)


def other_machine(e: Evidence) -> Diagnosis | None:
    """Detect a different host that responds over SSH at the member's address."""
    if e.answers or not e.other_host or not e.unreached:
        return None
    away = e.node_gone or (e.node is not None and not e.node.ready)
    node = "the API has no such node" if e.node_gone else "its node is not Ready"
    return Diagnosis(
        Cause.IMPOSTOR,
        f"another machine without etcd has {e.name}'s address",
        ("its SSH host key differs from the known one", *((node,) if away else ()), *seen_by(e)),
        Sure.CERTAIN if away else Sure.LIKELY,
        "Find out whose machine it is. If it is the new host, replace the member",
    )


def _machine_words(told: MachineSeen) -> str:
    if not told.name:
        return "the Machine API has no machine for it"
    said = ", ".join(word for word in (told.phase, told.state, told.message) if word)
    return f"its Machine {told.name}: {said or 'no status'}"


def fatal_words(e: Evidence) -> Diagnosis | None:
    """Detect an etcd that has exited or is crash-looping, and whose log gives the reason."""
    container, words = e.container, e.fatal
    if container is None or words is None or e.row.current:
        return None
    cause, why = _BY_SIGNATURE[words.name], words.sentence
    data = e.probe.own.data if e.probe.own else None
    # Without a write-ahead log, etcd acts as a new member and may start a new log.
    if cause is Cause.WIPED and data and (data.database or 0) > _NEW_DATABASE and data.wal_files in (0, 1):
        cause, why = Cause.DAMAGED, "its write-ahead log is missing"
    code = f"exit code {container.exit_code}, " if container.exit_code is not None else ""
    ended = f"{code}{counted(container.attempt, 'restart')}"
    because = (f"its log: {words.line}", ended, *seen_by(e))
    verb = "keeps crashing" if container.attempt else "cannot start"
    return Diagnosis(cause, f"etcd on {e.name} {verb}: {why}", because, Sure.CERTAIN)


def joining(e: Evidence) -> Diagnosis | None:
    """Detect a container that is waiting to start etcd because the member is not listed yet, or is listed as
    new.
    """
    said = e.said("unlisted", "archived")
    if said is None or e.container is None or e.row.current or e.container.startup is not Startup.MEMBERS:
        return None
    cause = Cause.UNLISTED if said.name == "unlisted" else Cause.STARTING
    what = f"etcd on {e.name} is waiting to join: {said.sentence}"
    return Diagnosis(cause, what, (f"its log: {said.line}",), Sure.CERTAIN)


def manifest(e: Evidence) -> Diagnosis | None:
    own = e.probe.own
    if own is None or own.manifest is not False or (e.running and e.answers):
        return None
    away = f"{own.manifest_path} is missing"
    if e.running:
        # etcd closes its ports first, and may take 30 seconds to exit.
        return Diagnosis(
            Cause.MANIFEST_AWAY,
            f"etcd on {e.name} is stopping: its static pod manifest is missing",
            (away, "its container is still running", *seen_by(e)),
        )
    return Diagnosis(
        Cause.MANIFEST_AWAY,
        f"etcd on {e.name} is stopped: its static pod manifest is missing",
        (away, "no etcd container is running", *seen_by(e)),
        Sure.CERTAIN,
    )


def full_disk(e: Evidence) -> Diagnosis | None:
    own = e.probe.own
    facts = e.row.host.facts.value if e.row.host else None
    disk = (own.disk if own else None) or (facts.data_disk if facts else None)
    if disk is None or not disk.full:
        return None
    left = f"{size(disk.free)} of {size(disk.total)} free on {disk.path}"
    if disk.inodes_free == 0:
        left += ", no inodes left"
    then = "etcd is still up" if e.answers else "etcd is down"
    what = f"{e.name}'s etcd disk is full; {then}"
    return Diagnosis(Cause.DISK_FULL, what, (left,), Sure.CERTAIN)


def ended(e: Evidence) -> Diagnosis | None:
    """Detect an etcd that is not running and left no known message in its log."""
    own, container, pod = e.probe.own, e.container, e.row.pod
    if own is None or not own.runtime or e.running or e.row.current:
        return None
    if e.kubelet_trouble:
        return Diagnosis(
            Cause.PROCESS_ENDED,
            f"etcd on {e.name} stopped{_code(container)}; its kubelet {e.kubelet_trouble}",
            ("no etcd container is running", *seen_by(e)),
            Sure.CERTAIN,
            "Start the kubelet, which starts etcd",
            START_KUBELET,
        )
    if container is None:
        because = ("its static pod manifest exists, but there is no etcd container", *seen_by(e))
        return Diagnosis(Cause.PROCESS_ENDED, f"etcd on {e.name} is not running", because, Sure.CERTAIN)
    code = container.exit_code
    # The API's data may predate a repair, in which case it lacks the latest restart.
    waiting = pod is not None and pod.waiting == "CrashLoopBackOff" and pod.restarts >= container.attempt
    looping = waiting or not container.killed
    restarts = counted(container.attempt, "restart")
    because = (f"exit code {code}, {restarts}", *seen_by(e))
    if looping and code is not None:
        what = f"etcd on {e.name} keeps crashing{_code(container)}"
        return Diagnosis(Cause.CRASH_LOOP, what, (*because, f"its log: {container.last_words}"), Sure.LIKELY)
    if code == 137:
        because = ("killed manually, or because memory ran out", *because)
    what = f"etcd on {e.name} stopped{_code(container)}"
    return Diagnosis(Cause.PROCESS_ENDED, what, because, Sure.CERTAIN)


def _code(container: ContainerSeen | None) -> str:
    return f" (exit code {container.exit_code})" if container and container.exit_code is not None else ""


def diagnose_defragmentation(e: Evidence) -> Diagnosis | None:
    """Detect a running defragmentation from recent writes to the new database file.

    The current process must have written the file, because a crash also leaves one behind.
    """
    data = e.probe.own.data if e.probe.own else None
    container = e.container
    if data is None or data.rewritten is None or container is None or container.started is None:
        return None
    if (
        e.row.votes
        or not container.running
        or container.process == "T"
        or data.rewritten <= container.started
    ):
        return None
    quiet = max(0.0, e.probe.began + (e.clock_offset or 0.0) - data.rewritten)
    if quiet > _REWRITES:
        return None
    since = data.rewritten_since
    now = e.view.now + (e.clock_offset or 0.0)
    lasted = age(max(0.0, now - since)) if since else e.row.lasted(e.view.now)
    duration_note = f" ({lasted} so far)" if lasted else ""
    what = f"etcd on {e.name} is being defragmented{duration_note}"
    because = (f"it wrote to member/snap/db.tmp {age(quiet)} ago",)
    return Diagnosis(Cause.DEFRAGMENTING, what, because, Sure.CERTAIN)


def frozen(e: Evidence) -> Diagnosis | None:
    container = e.container
    if (
        container is None
        or not container.running
        or e.row.current
        or container.process not in ("T", "t", "D")
    ):
        return None
    if any(t.health is not None for t in e.tries):
        return None
    if container.process == "D":
        because = ("its process is waiting for the disk (state D)", *seen_by(e))
        what = f"etcd on {e.name} is hung: its disk is not responding"
        return Diagnosis(Cause.SLOW_DISK, what, because, Sure.CERTAIN, by_silence=True)
    what = f"etcd on {e.name} is suspended"
    because = ("its process is stopped (state T)", *seen_by(e))
    return Diagnosis(Cause.FROZEN, what, because, Sure.CERTAIN)


def starting(e: Evidence) -> Diagnosis | None:
    """Detect a container that is still starting. It must not be stopped, as it would have to start waiting
    again.
    """
    container = e.container
    if container is None or not container.running or e.row.current or container.started is None:
        return None
    if any(t.health for t in e.tries):
        return None
    runs = e.probe.began + (e.clock_offset or 0.0) - container.started
    because: tuple[str, ...] = (
        f"its container was started {age(runs)} ago",
        f"restarts: {container.attempt}",
    )
    if container.startup is Startup.OVER:
        # Without quorum, a started etcd waits for its peers.
        waits = e.health.level is Level.NO_QUORUM and not e.all_are(Fault.REFUSED)
        if runs > STARTUP or (runs > _LISTENS and waits):
            return None
        return Diagnosis(Cause.STARTING, f"etcd on {e.name} is starting", because)
    again = _waited_in_vain(e)
    if runs > STARTUP or again:
        because = (f"{container.startup}, for more than {age(STARTUP)}", *because)
        return _stuck_start(e, container.startup, because, again)
    what = f"etcd on {e.name} is starting: {container.startup}"
    return Diagnosis(Cause.STARTING, what, because, Sure.CERTAIN)


def _stuck_start(e: Evidence, startup: Startup, because: tuple[str, ...], again: bool) -> Diagnosis:
    """Diagnose a container that has been starting for longer than the kubelet allows.

    ``stuck_before`` means that the previous container got stuck in the same phase.
    """
    if startup is Startup.PORTS:
        what = f"etcd on {e.name} cannot start: another process is using its ports"
        return Diagnosis(Cause.PORT_TAKEN, what, because, Sure.CERTAIN)
    if again:
        what = f"etcd on {e.name} cannot open its database: locked, or the disk is slow"
        return Diagnosis(Cause.LOCKED, what, because, Sure.CERTAIN)
    return Diagnosis(Cause.HUNG, f"etcd on {e.name} is stuck starting up", because, Sure.CERTAIN)


def _waited_in_vain(e: Evidence) -> bool:
    """Return whether the previous container waited in the same phase until the kubelet stopped it."""
    newest, *former = e.probe.own.containers if e.probe.own else ()
    before: ContainerSeen | None = next(iter(former), None)
    if before is None or before.startup is not newest.startup or not newest.started or not before.started:
        return False
    # The request for the member list times out by itself.
    return newest.startup is not Startup.MEMBERS and newest.started - before.started >= STARTUP


def network(e: Evidence) -> Diagnosis | None:
    """Detect a member that only some hosts can reach."""
    good = [t for t in e.tries if t.problem is None]
    bad = [t for t in e.tries if t.problem is not None and t.problem.fault in NO_WAY]
    if not good or not bad:
        return None
    because = (f"reachable from {hosts_of(good)}", f"from {hosts_of(bad)}: {bad[0].problem}")
    what = f"{e.name} is not reachable from {hosts_of(bad)}"
    slow = any(t.problem is not None and t.problem.fault is Fault.SILENT for t in bad)
    return Diagnosis(Cause.NETWORK, what, because, Sure.CERTAIN, by_silence=slow)


def silent(e: Evidence) -> Diagnosis | None:
    if e.answers or not e.tries:
        return None
    # The container state on its host would be better evidence than a refused connection.
    unseen = e.probe.own is None or not e.probe.own.runtime
    if e.unreached and e.all_are(Fault.REFUSED):
        because = ("its port refuses connections", *seen_by(e))
        if e.running:
            what = f"etcd on {e.name} is hung: running, but its port is closed"
            return Diagnosis(Cause.HUNG, what, because)
        what = f"etcd on {e.name} is not running"
        step = "Check the kubelet and the container on its host"
        command = (
            "systemctl status kubelet; sudo crictl ps -a --label io.kubernetes.pod.namespace=openshift-etcd"
        )
        return Diagnosis(Cause.PROCESS_ENDED, what, because, Sure.LIKELY, step, command, by_silence=unseen)
    if e.running and e.unreached:
        return _unanswered(e, ("its container is running", *seen_by(e)))
    if e.unreached:
        what = f"{e.name} is unreachable"
        return Diagnosis(Cause.NETWORK, what, seen_by(e), Sure.UNSURE, by_silence=True)
    return None


def _unanswered(e: Evidence, because: tuple[str, ...]) -> Diagnosis:
    """Diagnose an etcd that is running but did not respond in time."""
    no_quorum = e.health.level is Level.NO_QUORUM
    if no_quorum and (waits := _waiting(e, because)):
        return waits  # that explains the silence, however busy the host is
    own = e.probe.own
    if own is not None and not own.whole and not no_quorum:
        what = f"etcd on {e.name} is not responding: suspended, hung or short of CPU"
        unseen = "the API does not show its process"
        step = "Check its process, and restart it only if it is stuck"
        return Diagnosis(Cause.HUNG, what, (unseen, *because), Sure.UNSURE, step, "", by_silence=True)
    load = own.load if own else None
    if load is not None and load >= BUSY:
        what = f"{e.name}'s host is overloaded and etcd is not responding"
        told = f"{load:.0f} processes are waiting for each of its CPUs"
        return Diagnosis(Cause.BUSY, what, (told, *because), by_silence=True)
    if no_quorum:
        what = f"etcd on {e.name} is up but not responding: hung, or waiting for the others"
        step = "Start the other members first"
        return Diagnosis(Cause.HUNG, what, because, Sure.UNSURE, step, "", by_silence=True)
    what = f"etcd on {e.name} is hung: running, but not responding"
    sure = Sure.CERTAIN if len(e.tries) > 1 else Sure.LIKELY
    return Diagnosis(Cause.HUNG, what, because, sure, by_silence=True)


def _waiting(e: Evidence, because: tuple[str, ...]) -> Diagnosis | None:
    """Detect an etcd that started without quorum, and will not respond until it has one.

    Return None if enough other members are running.
    """
    others = [r for r in e.health.members if r is not e.row and not r.member.learner]
    if 1 + sum(r.current for r in others) >= e.health.quorum.needed:
        return None
    told = listed([f"{r.member.label} {in_words(r.state)}" for r in others if not r.current])
    what = f"etcd on {e.name} is up and waiting for the other members"
    return Diagnosis(Cause.NO_QUORUM, what, (told, *because))


def unasked(e: Evidence) -> Diagnosis | None:
    if e.tries or e.row.current:
        return None
    because = tuple(f"{host}: {problem.message}" for host, problem in e.probe.unasked[:3])
    return Diagnosis(
        Cause.UNASKED, f"{e.name} could not be checked from any host", because, Sure.UNSURE, by_silence=True
    )


def seen_by(e: Evidence) -> tuple[str, ...]:
    """Return the errors of all hosts that tried to connect, combining hosts with the same error."""
    said: dict[str, list[Try]] = {}
    for tried in e.tries:
        if tried.problem is not None:
            said.setdefault(tried.problem.message, []).append(tried)
    return tuple(f"from {hosts_of(tries)}: {message}" for message, tries in said.items())
