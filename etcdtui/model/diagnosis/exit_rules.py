"""Rules for an etcd that has exited or keeps exiting. If nothing shows why, they say so."""

from dataclasses import dataclass, replace

from etcdtui.advice_text import Advice
from etcdtui.guidance.hints import ReadKey, cite_hint
from etcdtui.model.cluster.probes.probe import (
    ContainerInfo,
    CrashBeforeBoot,
    CrashPhase,
    CrashSite,
    LogSignature,
    StartupPhase,
)
from etcdtui.model.cluster.probes.restart_loop import (
    CLEAN_EXIT_CODES,
    MAX_LOOP_RUN_SECONDS,
    MIN_LOOP_RESTARTS,
)
from etcdtui.model.diagnosis.causes import (
    START_KUBELET_COMMAND,
    Cause,
    Confidence,
    Diagnosis,
    RecommendedAction,
)
from etcdtui.model.diagnosis.evidence import Evidence
from etcdtui.model.diagnosis.host_conditions import describe_disk_contents
from etcdtui.model.diagnosis.moved_data import MAX_NEW_DATABASE_BYTES, account_for_moved_data
from etcdtui.model.diagnosis.reversible_causes import CheckOutcome, check_configuration, check_mount
from etcdtui.model.diagnosis.unreachable_rules import describe_connection_errors
from etcdtui.model.sources.evidence_rows import EvidenceRow, EvidenceRows, make_rows
from etcdtui.model.sources.unknown import Unknown
from etcdtui.text import format_count, format_duration, format_short_duration, join_with_and

_MAX_BACKOFF_SECONDS = 330.0  # The kubelet waits up to 5 minutes before a restart.
_MIN_PROBE_KILLS = 2
_MIN_PROBE_RECOVERY_SECONDS = 300.0  # A failing probe takes minutes to stop etcd.
_SHORT_RUN_SECONDS = 120.0  # A run that ends sooner may have failed to start, after a wait for its peers.
_MIN_SERVING_SECONDS = 5.0  # A run that ends sooner failed to start.
_MIN_WORKING_SECONDS = 30.0
_MIN_PROBATION_SECONDS = 900.0
_MAX_BOOT_SECONDS = 600.0  # until etcd runs
_SAME_INCIDENT_SECONDS = 3600.0  # between crashes of two members
_COMPARE_MANIFEST_STEP = "Compare etcd-pod.yaml with its revision, and undo the change"
_READ_ETCD_JOURNAL_COMMAND = "sudo journalctl -u kubelet --since -30min | grep openshift-etcd/etcd-"

CAUSE_BY_SIGNATURE = {
    "removed": Cause.REMOVED,
    "wiped": Cause.DATA_WIPED,
    "bootstrapped": Cause.DATA_WIPED,
    "unequal": Cause.MISCONFIGURED,
    "flags": Cause.MISCONFIGURED,
    "full": Cause.DISK_FULL,
    "diverged": Cause.DIVERGED,
    "damaged": Cause.DATA_DAMAGED,
    "wal": Cause.DATA_DAMAGED,
    "filesystem": Cause.FILESYSTEM_ERROR,
    "memory": Cause.OUT_OF_MEMORY,
    "limit": Cause.RESOURCE_LIMIT,
    "address": Cause.ADDRESS_MISSING,
    "port": Cause.PORT_TAKEN,
    "files": Cause.CERTIFICATE_FILES,
    "forbidden": Cause.WRITE_DENIED,
    "version": Cause.MISCONFIGURED,
    "locked": Cause.DATABASE_LOCKED,
    "no-locks": Cause.FILESYSTEM_ERROR,
    "file-refused": Cause.FILESYSTEM_ERROR,
}
STEP_BY_SIGNATURE = {
    "flags": "Correct the setting that its log names in etcd-pod.yaml",
    "version": "Keep the member. Run its previous etcd version, and fix what its log names",
    "no-locks": "Keep the member. Put its data on a file system that supports locks",
    "file-refused": "Keep the member. Check the mount of its data, and the error that its log names",
}


@dataclass(frozen=True, slots=True)
class _Restart:
    """A running container and the one before it. Durations are in seconds."""

    container: ContainerInfo
    previous: ContainerInfo
    ended_at: float  # by the host's clock
    previous_run: float
    uptime: float
    is_routine: bool  # a reboot, a wait to join, or a failed start of a member that works now
    seems_cured: bool  # this start has got past the fault that ended the previous run

    @property
    def was_asked_to_stop(self) -> bool:
        return self.previous.exit_code in CLEAN_EXIT_CODES


def diagnose_fatal_log_message(evidence: Evidence) -> Diagnosis | None:
    """Detect an etcd that has exited or is crash-looping, and whose log gives the reason."""
    container, log_entry = evidence.container, evidence.fatal_signature
    if container is None or log_entry is None or evidence.row.is_current:
        return None
    if container.reason == "OOMKilled":
        return None  # it did not exit because of that message
    # A container that is still starting has not run etcd on the data yet.
    is_latest_run = log_entry in container.signatures or container.startup is not StartupPhase.FINISHED
    verb = "keeps crashing" if container.attempt else "cannot start"
    subject = f"etcd on {evidence.name} {verb}"
    cause = CAUSE_BY_SIGNATURE[log_entry.name]
    diagnosis = Diagnosis(
        cause,
        f"{subject}: {log_entry.description}",
        (
            EvidenceRow("Log", log_entry.line),
            *_describe_exit(container),
            *describe_connection_errors(evidence),
        ),
        Confidence.CERTAIN if log_entry.ended_run and is_latest_run else Confidence.LIKELY,
        STEP_BY_SIGNATURE.get(log_entry.name, ""),
        log_entries=(log_entry,),
        # etcd also reports an intact but outdated log, such as one below a mount point, as out of range.
        shows_corruption=cause is Cause.DATA_DAMAGED and "tocommit" not in log_entry.line,
    )
    if evidence.kubelet_problem:
        outdated = EvidenceRow(
            "Kubelet", f"it {evidence.kubelet_problem}, so etcd has not been started since"
        )
        diagnosis = replace(diagnosis, reasons=(*diagnosis.reasons, outdated), confidence=Confidence.LIKELY)
    if cause is Cause.DISK_FULL:
        contents = describe_disk_contents(evidence.probe.own_host)
        return replace(diagnosis, reasons=(*contents, *diagnosis.reasons))
    if cause is Cause.DATA_WIPED:
        return _compare_with_data_directory(evidence, diagnosis, subject, log_entry.line)
    return diagnosis


def _compare_with_data_directory(
    evidence: Evidence, diagnosis: Diagnosis, subject: str, line: str
) -> Diagnosis:
    """Correct a diagnosis of deleted data if the host still has that data, or part of it."""
    data = evidence.probe.own_host.data if evidence.probe.own_host else None
    if moved := account_for_moved_data(evidence, diagnosis):
        return moved
    if check_mount(evidence).outcome is not CheckOutcome.RULED_OUT:
        diagnosis = replace(diagnosis, summary=f"{subject}: it cannot find its data")
    if data is None or not evidence.has_data:
        return diagnosis
    # The container does not see what the host has if it found no directory, or never wrote to this one.
    exited = evidence.last_exited_container
    is_untouched = (
        exited is not None
        and exited.started is not None
        and exited.startup is StartupPhase.FINISHED
        and data.database_written_at is not None
        and data.database_written_at < exited.started - 1  # the file's time is rounded down
    )
    if data.wal_files and (is_untouched or "dataDir has been destroyed" in line):
        return Diagnosis(
            Cause.MISCONFIGURED,
            f"{subject}: it does not see its data",
            (EvidenceRow("Data", f"{data.path} holds a database and a write-ahead log"), *diagnosis.reasons),
            step="Check the data directory in etcd-pod.yaml. Do not replace the member",
            log_entries=diagnosis.log_entries,
        )
    # A large database with at most one WAL file was not wiped: it has lost only its write-ahead log. etcd
    # then acts as a new member and may start a new log.
    if (data.database_size or 0) > MAX_NEW_DATABASE_BYTES and data.wal_files in (0, 1):
        return replace(
            diagnosis, cause=Cause.DATA_DAMAGED, summary=f"{subject}: its write-ahead log is missing"
        )
    return diagnosis


def diagnose_exited_process(evidence: Evidence) -> Diagnosis | None:
    """Detect an etcd that is not running and left no known message in its log."""
    own_host, container, pod = evidence.probe.own_host, evidence.container, evidence.row.pod
    if (
        own_host is None
        or not own_host.runtime_responded
        or evidence.is_container_running
        or evidence.row.is_current
    ):
        return None
    connection_errors = describe_connection_errors(evidence)
    stopped = f"etcd on {evidence.name} stopped{_format_exit_code(container)}"
    if evidence.kubelet_problem:
        return Diagnosis(
            Cause.PROCESS_EXITED,
            f"{stopped}; its kubelet {evidence.kubelet_problem}",
            (EvidenceRow("Container", "none is running"), *connection_errors),
            Confidence.CERTAIN,
            "Start the kubelet, which starts etcd",
            START_KUBELET_COMMAND,
        )
    if container is None:
        reasons = (
            EvidenceRow("Container", "none, although its static pod manifest exists"),
            *connection_errors,
        )
        return _diagnose_unexplained_stop(evidence, f"etcd on {evidence.name} is not running", reasons)
    exit_reasons = (*_describe_exit(container), *connection_errors)
    # The API's data may predate a repair, in which case it lacks the latest restart.
    in_backoff = pod is not None and pod.waiting == "CrashLoopBackOff" and pod.restarts >= container.attempt
    if container.probe_kills >= _MIN_PROBE_KILLS:
        return _diagnose_forced_restarts(evidence, container, ())
    may_be_in_backoff = in_backoff or isinstance(evidence.view.platform.pods, Unknown)
    if may_be_in_backoff and _is_between_forced_restarts(evidence, container):
        changed = _diagnose_changed_manifest(evidence, stopped, exit_reasons)
        return changed or _diagnose_forced_restarts(evidence, container, ())
    if container.was_killed and (signal := container.find_signature("ended")):
        symptom = f"etcd on {evidence.name} was stopped by a signal"
        return _diagnose_unexplained_stop(evidence, symptom, (EvidenceRow("Log", signal.line), *exit_reasons))
    if container.exit_code is not None and (in_backoff or not container.was_killed):
        return _diagnose_crash_loop(evidence, container)
    return _diagnose_unexplained_stop(evidence, stopped, exit_reasons)


def diagnose_repeated_exits(evidence: Evidence) -> Diagnosis | None:
    """Detect a fast crash loop at a moment when etcd happens to be running."""
    if (restart := _find_last_restart(evidence)) is None:
        return None
    container, previous = restart.container, restart.previous
    if (
        not restart.was_asked_to_stop
        and container.startup is StartupPhase.FETCHING_MEMBERS
        and _has_lost_data(evidence)
    ):
        return _diagnose_crash_loop(evidence, previous)  # this start will fail too
    if (
        container.attempt < MIN_LOOP_RESTARTS
        or container.process_state in ("T", "t", "D")
        or restart.is_routine
        or previous.is_cause_resolved
        or (evidence.row.is_current and evidence.fatal_signature)  # it recovered after the probe
        or not _is_loop_ongoing(evidence, previous, restart.previous_run, restart.uptime)
    ):
        return None
    return _diagnose_loop(evidence, restart)


def diagnose_slow_loop(evidence: Evidence) -> Diagnosis | None:
    """Detect a voter that ends again and again after minutes of work.

    The warning lasts for minutes too, so this rule follows those for the faults that have a repair.
    """
    restart = _find_last_restart(evidence)
    if restart is None or not evidence.row.is_voting or restart.is_routine or restart.seems_cured:
        return None
    if restart.previous.probe_kills >= _MIN_PROBE_KILLS:
        return None  # the rule for fast loops has judged it
    run = restart.previous_run
    margin = _SHORT_RUN_SECONDS if restart.was_asked_to_stop else run
    if (
        restart.container.attempt < MIN_LOOP_RESTARTS
        or not _SHORT_RUN_SECONDS < run <= MAX_LOOP_RUN_SECONDS
        or restart.uptime > min(run + margin, MAX_LOOP_RUN_SECONDS)
        or _has_booted_since(evidence, restart.ended_at - 2 * run)  # the count includes reboots
    ):
        return None
    return _diagnose_loop(evidence, restart)


def diagnose_earlier_loop(evidence: Evidence) -> Diagnosis | None:
    """Detect a voter that has not yet shown that a reboot or a rollout has ended its loop."""
    run, uptime = _get_earlier_loop_run(evidence), evidence.container_uptime
    if not run or uptime is None or not evidence.row.is_voting or not evidence.is_container_running:
        return None
    restart = _find_last_restart(evidence)
    if restart and not restart.is_routine and restart.container.attempt >= MIN_LOOP_RESTARTS:
        return None  # the other rules have the evidence again
    remaining = min(2 * run, MAX_LOOP_RUN_SECONDS) - uptime
    if remaining <= 0:
        return None
    return Diagnosis(
        Cause.CRASH_LOOP,
        f"etcd on {evidence.name} kept ending before its pod was restarted, and may do so again",
        (
            EvidenceRow(
                "Runs", f"{format_short_duration(run)} before, and {format_short_duration(uptime)} so far"
            ),
        ),
        step=f"Wait up to {format_duration(remaining)} to see whether it stays up",
        command="",
        advice=RecommendedAction.WAIT,
    )


def measure_loop_run(evidence: Evidence) -> float:
    """Return how long a run of the member's loop lasts, or 0 if it has none or has outlived it."""
    restart = _find_last_restart(evidence)
    if restart and (diagnose_repeated_exits(evidence) or diagnose_slow_loop(evidence)):
        return restart.previous_run
    has_uptime = evidence.is_container_running and evidence.container_uptime is not None
    is_undecided = not has_uptime or diagnose_earlier_loop(evidence)
    return _get_earlier_loop_run(evidence) if is_undecided else 0.0


def measure_probation(evidence: Evidence) -> float:
    """Return how long etcd must stay up after a crash that may recur, or 0 if it has, or has not crashed."""
    probation = max(
        _measure_probation_after_restart(evidence),
        _measure_probation_after_boot(evidence),
        evidence.probe.earlier_probation,
    )
    uptime = evidence.container_uptime if evidence.is_container_running else None
    return 0.0 if uptime is not None and uptime >= probation else probation


def _measure_probation_after_restart(evidence: Evidence) -> float:
    restart = _find_last_restart(evidence)
    if restart is None or not restart.container.attempt:
        return 0.0
    restarts, run = restart.container.attempt, restart.previous_run
    # After a short run, a successful start suggests that the cause is gone, but does not prove it.
    may_recur = restarts >= MIN_LOOP_RESTARTS and run >= _MIN_WORKING_SECONDS
    if restart.is_routine or (restart.seems_cured and not may_recur):
        return 0.0
    if restart.was_asked_to_stop and not restart.previous.failed_probe:
        return 0.0
    is_repeated = restarts >= MIN_LOOP_RESTARTS and not _has_booted_since(
        evidence, restart.ended_at - 2 * run
    )
    return _choose_probation(run if is_repeated else 0.0)


def _measure_probation_after_boot(evidence: Evidence) -> float:
    host = evidence.probe.own_host
    if host is None or host.uptime is None or (crash := host.crash_before_boot) is None:
        return 0.0
    probation = _choose_probation(crash.run if _is_repeated(crash) else 0.0)
    is_over = crash.next_run >= probation or host.uptime > probation + _MAX_BOOT_SECONDS
    return 0.0 if is_over else probation


def _choose_probation(crash_interval: float) -> float:
    """``crash_interval`` is 0 unless the crash is one of several."""
    return min(max(_MIN_PROBATION_SECONDS, 2 * crash_interval), MAX_LOOP_RUN_SECONDS)


def _is_repeated(crash: CrashBeforeBoot) -> bool:
    """The count of restarts includes reboots."""
    return crash.restarts >= MIN_LOOP_RESTARTS and crash.host_uptime >= 2 * crash.run


def _get_earlier_loop_run(evidence: Evidence) -> float:
    """Return the length of a run in a loop that the host's log files or an earlier probe show, or 0."""
    crash = evidence.probe.own_host.crash_before_boot if evidence.probe.own_host else None
    if crash is None or not _is_repeated(crash) or not _measure_probation_after_boot(evidence):
        return evidence.probe.earlier_loop_run
    is_loop = crash.next_run / 2 < crash.run <= MAX_LOOP_RUN_SECONDS
    return crash.run if is_loop else evidence.probe.earlier_loop_run


def _find_last_restart(evidence: Evidence) -> _Restart | None:
    container, previous = evidence.container, evidence.last_exited_container
    uptime = evidence.container_uptime
    if container is None or previous is None or uptime is None or not container.is_running:
        return None
    if previous.started is None or previous.finished is None or previous.exit_code is None:
        return None
    previous_run = previous.finished - previous.started
    # A successful start shows nothing about a fault that takes time to end etcd, such as a lack of memory.
    may_recur = previous.exit_code not in CLEAN_EXIT_CODES and previous_run > _SHORT_RUN_SECONDS
    seems_cured = previous.is_cause_resolved and not may_recur
    is_routine = (
        previous.startup is not StartupPhase.FINISHED
        or (previous.has_never_served and evidence.row.is_current)
        or _has_booted_since(evidence, previous.finished)
    )
    return _Restart(container, previous, previous.finished, previous_run, uptime, is_routine, seems_cured)


def _diagnose_loop(evidence: Evidence, restart: _Restart) -> Diagnosis | None:
    previous, previous_run, uptime = restart.previous, restart.previous_run, restart.uptime
    runs = EvidenceRow(
        "Last run", f"{format_short_duration(previous_run)}, restarted {format_short_duration(uptime)} ago"
    )
    if restart.was_asked_to_stop or previous.failed_probe:
        # If it does not vote now, the other rules say why, and that may be why it is restarted.
        is_starting_again = previous.probe_kills >= _MIN_PROBE_KILLS and not evidence.is_responding
        if evidence.row.is_voting or is_starting_again:
            diagnosis = _diagnose_forced_restarts(evidence, previous, (runs,))
            if uptime > previous_run and not previous.failed_probe:
                step = "It has run longer this time. Wait up to 2 minutes to see whether it stays up"
                return replace(diagnosis, advice=RecommendedAction.WAIT, step=step, command="")
            return diagnosis
        if restart.was_asked_to_stop:
            return None
    diagnosis = _diagnose_crash_loop(evidence, previous)
    may_replace = diagnosis.may_need_replacement and not evidence.is_responding
    return replace(diagnosis, reasons=(runs, *diagnosis.reasons), may_need_replacement=may_replace)


def _is_between_forced_restarts(evidence: Evidence, exited: ContainerInfo) -> bool:
    """Return whether etcd was asked to stop a moment ago, after another short run."""
    if exited.exit_code not in CLEAN_EXIT_CODES or exited.started is None or exited.finished is None:
        return False
    host_now = evidence.probe.started_at + (evidence.clock_offset or 0.0)
    return (
        exited.attempt >= MIN_LOOP_RESTARTS
        and exited.startup is StartupPhase.FINISHED
        and exited.finished - exited.started <= MAX_LOOP_RUN_SECONDS
        and host_now - exited.finished <= _MAX_BACKOFF_SECONDS
        and not exited.is_cause_resolved
        and not _has_booted_since(evidence, exited.finished)
    )


def _is_loop_ongoing(evidence: Evidence, previous: ContainerInfo, previous_run: float, uptime: float) -> bool:
    """Return whether the previous run was short, and the current one has not clearly outlived it."""
    if previous.probe_kills >= _MIN_PROBE_KILLS:
        recovery_seconds = max(2 * previous_run, _MIN_PROBE_RECOVERY_SECONDS)
        return max(previous_run, uptime) <= MAX_LOOP_RUN_SECONDS and uptime <= recovery_seconds
    if evidence.is_responding and previous_run < _MIN_SERVING_SECONDS:
        return False
    return previous_run <= _SHORT_RUN_SECONDS and uptime <= 2 * max(previous_run, _MIN_SERVING_SECONDS)


def _has_booted_since(evidence: Evidence, host_time: float) -> bool:
    uptime = evidence.probe.own_host.uptime if evidence.probe.own_host else None
    host_now = evidence.probe.started_at + (evidence.clock_offset or 0.0)
    return uptime is not None and uptime < host_now - host_time


def _diagnose_forced_restarts(evidence: Evidence, exited: ContainerInfo, runs: EvidenceRows) -> Diagnosis:
    """Diagnose an etcd that is stopped from outside again and again. That says nothing against its data."""
    restarts = format_count((evidence.container or exited).attempt, "restart")
    symptom = f"etcd on {evidence.name} keeps being restarted ({restarts})"
    reasons = (*runs, EvidenceRow("Container", f"exit code {exited.exit_code}"))
    if not exited.failed_probe:
        return Diagnosis(
            Cause.CRASH_LOOP,
            f"{symptom}: cause unknown",
            (*reasons, EvidenceRow("Stopped by", "a signal, and no failed probe was seen")),
            Confidence.UNSURE,
            "Keep the member. Look in the kubelet's journal for what stops it",
            _READ_ETCD_JOURNAL_COMMAND,
        )
    kills = format_count(exited.probe_kills, "time")
    return Diagnosis(
        Cause.CRASH_LOOP,
        f"{symptom}: its {exited.failed_probe} probe fails",
        (EvidenceRow("Kubelet", f"it stopped etcd {kills} after a failed probe"), *reasons),
        Confidence.CERTAIN if exited.probe_kills >= _MIN_PROBE_KILLS else Confidence.LIKELY,
        "Keep the member. Check its disk and CPU, and read why the probe fails",
        _READ_ETCD_JOURNAL_COMMAND,
    )


def _diagnose_crash_loop(evidence: Evidence, exited: ContainerInfo) -> Diagnosis:
    symptom = f"etcd on {evidence.name} keeps crashing{_format_exit_code(exited)}"
    reasons = (
        EvidenceRow("Log", exited.exit_message),
        *_describe_exit(exited),
        *describe_connection_errors(evidence),
    )
    if changed := _diagnose_changed_manifest(evidence, symptom, reasons):
        return changed
    subject = f"etcd on {evidence.name}"
    if _has_lost_data(evidence):  # its log says so only if the other members have quorum
        subject += " cannot start"
        wiped = Diagnosis(Cause.DATA_WIPED, f"{subject}: its data directory is empty", reasons)
        return _compare_with_data_directory(evidence, wiped, subject, exited.exit_message)
    if (crash := exited.crash) and crash.site:
        return _diagnose_crash(evidence, exited, crash, crash.site, reasons)
    return _make_unexplained_crash(f"{symptom}: cause unknown", reasons)


def _make_unexplained_crash(summary: str, reasons: EvidenceRows) -> Diagnosis:
    return Diagnosis(Cause.CRASH_LOOP, summary, reasons, Confidence.UNSURE, may_need_replacement=True)


def _diagnose_crash(
    evidence: Evidence, exited: ContainerInfo, crash: LogSignature, site: CrashSite, reasons: EvidenceRows
) -> Diagnosis:
    """Diagnose a crash by where and when it happened, whether it recurs, and whether others have it too."""
    recurrence = _describe_recurrence(evidence, exited, site)
    others = _list_members_with_same_crash(evidence, exited, site)
    context = (
        *make_rows("Died in", site.place),
        *make_rows("Recurrence", recurrence),
        *make_rows("Same crash on", join_with_and(others)),
    )
    reasons = (reasons[0], *context, *reasons[1:])
    verb = "keeps crashing" if recurrence else "crashed"
    symptom = f"etcd on {evidence.name} {verb} {site.phase}".rstrip()
    # A race can spoil a page in memory, but only the file can spoil it for the next process too.
    if crash.name == "bad-page" and recurrence:
        summary = f"{symptom}: database corrupt"
        return Diagnosis(Cause.DATA_DAMAGED, summary, reasons, log_entries=(crash,), shows_corruption=True)
    if crash.name == "outside":
        summary, step = f"{symptom}: {crash.description}", "Keep the member. Fix the error that its log names"
        return Diagnosis(Cause.CRASH_LOOP, summary, reasons, step=step, log_entries=(crash,))
    if crash.name != "bug":
        is_in_database = crash.name in ("bad-page", "database-panic")
        explanation = crash.description if is_in_database else "cause unknown"
        diagnosis = _make_unexplained_crash(f"{symptom}{_format_exit_code(exited)}: {explanation}", reasons)
        if others and site.phase is not CrashPhase.OPENING:
            step = "Keep all members. Look for what their hosts, storage or clients have in common"
            return replace(diagnosis, step=step, may_need_replacement=False)
        if is_in_database:
            verify = evidence.view.hints.format_cli_command("verify ./db")
            step = Advice("Keep the member for now. Copy its member/snap/db, and check the copy with", verify)
            return replace(diagnosis, step=step)
        return diagnosis
    logs = evidence.view.hints.format_key(ReadKey.LOGS)
    step = Advice(
        "Keep all members: a new one has the same bug.",
        cite_hint("Report the stack in its log", logs, ", and update etcd"),
    )
    return Diagnosis(
        Cause.ETCD_BUG,
        f"{symptom}: {crash.description}",
        reasons,
        Confidence.CERTAIN if others else Confidence.LIKELY,
        step if others else "",
        log_entries=(crash,),
        may_need_replacement=bool(recurrence) and not others and _do_peers_run_same_version(evidence),
    )


def _do_peers_run_same_version(evidence: Evidence) -> bool:
    """Return whether all other voters work, and no version is known to differ."""
    voters = [row for row in evidence.health.members if not row.member.learner]
    peers = [row for row in voters if row.member.id != evidence.row.member.id]
    statuses = (row.endpoint.status.value for row in (evidence.row, *peers) if row.endpoint)
    versions = {status.version for status in statuses if status}
    return bool(peers) and all(row.is_voting for row in peers) and len(versions) == 1


def _has_died_at(container: ContainerInfo, site: CrashSite) -> bool:
    return bool(site.place) and container.crash is not None and container.crash.site == site


def _describe_recurrence(evidence: Evidence, exited: ContainerInfo, site: CrashSite) -> str:
    """Return the evidence that the crash recurs, or "" if there is none."""
    runs = evidence.probe.own_host.containers if evidence.probe.own_host else ()
    if earlier := [run for run in runs if run is not exited and run.state == "exited"]:
        return "the run before died at the same place" if _has_died_at(earlier[0], site) else ""
    # The kubelet often keeps only the last run that has exited.
    if exited.attempt < MIN_LOOP_RESTARTS or exited.started is None or exited.finished is None:
        return ""
    seconds = exited.finished - exited.started
    return f"it died {format_duration(seconds)} after a restart" if seconds <= _SHORT_RUN_SECONDS else ""


def _list_members_with_same_crash(evidence: Evidence, exited: ContainerInfo, site: CrashSite) -> list[str]:
    names = []
    for row in evidence.health.members:
        probe = evidence.view.probes.get(row.member.id)
        if row.member.id == evidence.row.member.id or probe is None or exited.finished is None:
            continue
        if (other := Evidence(evidence.view, evidence.health, row, probe).last_exited_container) is None:
            continue
        is_recent = abs((other.finished or 0.0) - exited.finished) <= _SAME_INCIDENT_SECONDS
        is_other_host = row.member.name != evidence.row.member.name
        if is_recent and is_other_host and _has_died_at(other, site):
            names.append(row.member.label)
    return names


def _has_lost_data(evidence: Evidence) -> bool:
    return evidence.has_data is False and evidence.row.member.started and not evidence.is_responding


def _diagnose_unexplained_stop(evidence: Evidence, symptom: str, reasons: EvidenceRows) -> Diagnosis:
    """Diagnose an etcd that is not running, although its kubelet is not known to be stopped."""
    if changed := _diagnose_changed_manifest(evidence, symptom, reasons):
        return changed
    own_host = evidence.probe.own_host
    if own_host is not None and own_host.has_host_access and not own_host.kubelet:
        # The kubelet's state is unknown, so starting it may help.
        return Diagnosis(Cause.PROCESS_EXITED, symptom, reasons)
    kubelet_state = own_host.kubelet if own_host is not None and own_host.kubelet else "active"
    return Diagnosis(
        Cause.UNKNOWN,
        f"{symptom}: cause unknown",
        (*reasons, EvidenceRow("Kubelet", f"{kubelet_state}, and should start etcd by itself")),
        Confidence.UNSURE,
        "If etcd does not come back, read the kubelet's log",
        "sudo journalctl -u kubelet -n 100",
    )


def _diagnose_changed_manifest(evidence: Evidence, symptom: str, reasons: EvidenceRows) -> Diagnosis | None:
    """Diagnose a failing pod that is not the one that the operator installed."""
    if evidence.restore_pod:
        hints = evidence.view.hints
        return Diagnosis(
            Cause.MISCONFIGURED,
            f"{symptom}; its host runs the restore pod",
            (
                *reasons,
                EvidenceRow(
                    "Manifest",
                    "etcd-pod.yaml is that of a restore, which may have emptied the data directory",
                ),
            ),
            step=Advice(
                "Do not put the regular pod back.",
                cite_hint("Read its log", hints.format_key(ReadKey.LOGS)),
                "See",
                hints.format_help_command("restore"),
            ),
        )
    finding = check_configuration(evidence).finding
    if not finding:
        return None
    summary = f"{symptom}; its manifest was edited"
    return Diagnosis(
        Cause.MISCONFIGURED,
        summary,
        (EvidenceRow("Manifest", finding), *reasons),
        step=_COMPARE_MANIFEST_STEP,
    )


def _describe_exit(container: ContainerInfo) -> EvidenceRows:
    restarts = format_count(container.attempt, "restart")
    if container.exit_code is None:
        return make_rows("Container", f"{container.state or 'in an unknown state'}, {restarts}")
    exit_reason = EvidenceRow("Container", f"exit code {container.exit_code}, {restarts}")
    if container.exit_code == 137:
        return (
            exit_reason,
            EvidenceRow("SIGKILL", "from another process, after a failed probe, or for lack of memory"),
        )
    return (exit_reason,)


def _format_exit_code(container: ContainerInfo | None) -> str:
    return f" (exit code {container.exit_code})" if container and container.exit_code is not None else ""
