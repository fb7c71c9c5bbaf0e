"""Runs the user's command for one node on this machine, and judges it by the node's boot ID.

The boot ID is written to a file before the command starts. A resumed run therefore starts it again only once
it has ended and the host is seen not to have rebooted. ``ssh … reboot`` often fails although it has worked,
so the exit code only determines how long to wait for that.
"""

from dataclasses import dataclass, replace
from enum import Enum
from pathlib import Path

import msgspec

from etcdtui.advice_text import Advice, encode_as_text
from etcdtui.child_processes.detached import DetachedCommand
from etcdtui.config.user import get_state_directory
from etcdtui.errors import Cancelled, NotAllowed
from etcdtui.guidance.check_result import CheckResult
from etcdtui.guidance.refusals import Refusal
from etcdtui.local_files import translate_os_errors, write_file_atomically
from etcdtui.model.assessment.assessment import assess_cluster
from etcdtui.model.cluster.operators.open_items import is_rollout_due
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.planning.member_return import find_down_member
from etcdtui.model.planning.node_maintenance import check_take_down
from etcdtui.procedures.engine.procedure import Reporter, StepContext, pass_with_warnings
from etcdtui.procedures.engine.session import Stopwatch
from etcdtui.procedures.maintenance.node_turn import NodeTurn, choose_pause
from etcdtui.procedures.take_down import REFRESH_TIMEOUT
from etcdtui.text import format_duration, sanitize

# After a failed command, a host that keeps answering for this long is not shutting down.
SHUTDOWN_START_SECONDS = 60.0
MAX_PAUSE_SECONDS = 5.0
_USUAL_EXIT_CODES = (None, 0, 255)  # ssh exits with 255 when the host closes the connection


class _State(Enum):
    COMMAND = "Waiting for the command for {}."  # a drain or a patch takes as long as it takes
    STILL_UP = "Waiting for {} to go down."
    DOWN = "Waiting for {} to boot."


@dataclass(frozen=True, slots=True)
class _Attempt:
    """A stored format."""

    boot_id: str
    has_failed: bool = False


class UserCommand:
    def __init__(self, turn: NodeTurn, command: str, directory: str, wait_seconds: float) -> None:
        self._turn, self._wait_seconds = turn, wait_seconds
        self._command, self._directory = command, directory
        self._name = turn.decision.name
        self._last_line = ""
        self._is_started = True  # by an earlier attempt, as the last check has found

    def _get_path(self, suffix: str) -> Path:
        return (
            get_state_directory() / "commands" / f"{self._turn.run_id}-{self._turn.decision.member:x}{suffix}"
        )

    def _read_attempt(self) -> _Attempt | None:
        path = self._get_path(".json")
        with translate_os_errors(f"{path} cannot be read"):
            return msgspec.json.decode(path.read_bytes(), type=_Attempt) if path.exists() else None

    def _write_attempt(self, attempt: _Attempt) -> None:
        write_file_atomically(self._get_path(".json"), msgspec.json.encode(attempt, enc_hook=encode_as_text))

    def remove_files(self) -> None:
        self._get_path(".json").unlink(missing_ok=True)
        DetachedCommand(self._get_path(".log")).remove_files()

    def may_have_acted(self, view: ClusterView) -> bool:
        """Return whether the node has rebooted, or may be about to, so that the command must not start."""
        attempt = self._read_attempt()
        return attempt is not None and not (
            attempt.has_failed and self._turn.observe_boot_id(view) == attempt.boot_id
        )

    def check_can_start(self, context: StepContext) -> CheckResult:
        self._is_started = self.may_have_acted(context.view())
        if self._is_started:
            return CheckResult(True, "The command has been started.")
        return self._turn.reserve_and_check(context)

    def run(self, context: StepContext, report: Reporter) -> CheckResult:
        report.check_before_change()
        with translate_os_errors(f"The command for {self._name} cannot be run in {self._directory}"):
            process = DetachedCommand(self._get_path(".log"))
            if not self._is_started:
                self._start(context.view(), process)
            result = self._follow(context, report, process)
        if self._is_started and not self.may_have_acted(context.view()):
            report.note_outage()  # so that everything is checked, and the command is started again
            report.check_before_change()
        self._turn.refusal = None if result.allowed else result.code
        return result

    def _start(self, view: ClusterView, process: DetachedCommand) -> None:
        decision = self._turn.decision
        host, boot_id = view.find_host(decision.host), self._turn.observe_boot_id(view)
        if host is None or not boot_id:
            raise NotAllowed(f"The boot ID of {self._name} is unknown.", code=Refusal.STALE_DATA)
        self._get_path("").parent.mkdir(mode=0o700, parents=True, exist_ok=True)
        self._write_attempt(_Attempt(boot_id))
        variables = {"ETCDTUI_NODE": decision.node or self._name, "ETCDTUI_ADDRESS": host.address}
        process.start(self._command, self._directory, variables)

    def _follow(self, context: StepContext, report: Reporter, process: DetachedCommand) -> CheckResult:
        """Wait until the command has ended and the host has another boot ID."""
        turn, attempt = self._turn, self._read_attempt()
        assert attempt is not None
        state, since = None, Stopwatch(context.runtime)
        while True:
            is_running = process.is_running  # first, so that the view is from after the command's end
            view = context.refresh_view(REFRESH_TIMEOUT)
            self._show_output(report, process)
            boot_id = turn.observe_boot_id(view)
            has_rebooted = boot_id not in ("", attempt.boot_id)
            if has_rebooted and not is_running:
                return self._report_reboot(process, attempt)
            row = assess_cluster(view).health.find_member(turn.decision.member)
            is_up = boot_id == attempt.boot_id and row is not None and row.is_running
            if is_up and (refusal := self._find_danger(context, view, is_running)):
                process.stop()
                return refusal
            turn.note_outage(view)
            new_state = _State.DOWN if not is_up else _State.COMMAND if is_running else _State.STILL_UP
            if new_state is not state:
                state, since = new_state, Stopwatch(context.runtime)
                self._report_state(report, state, process)
            if state is _State.DOWN and since.seconds >= self._wait_seconds:
                return self._report_timeout(has_rebooted)
            # A command that has succeeded may have scheduled the reboot.
            has_succeeded = process.exit_code == 0
            timeout = self._wait_seconds if has_succeeded else SHUTDOWN_START_SECONDS
            if state is _State.STILL_UP and since.seconds >= timeout:
                self._write_attempt(replace(attempt, has_failed=not has_succeeded))
                message = Advice(f"{self._name} has not rebooted.", self._describe_exit(process))
                return CheckResult(False, message, code=Refusal.NOT_REBOOTED)
            # The reboot can come at any moment of the command, so a danger must be seen early.
            if report.cancelled.wait(min(choose_pause(since), MAX_PAUSE_SECONDS)):
                process.stop()
                raise Cancelled("Stopped.")

    def _find_danger(self, context: StepContext, view: ClusterView, is_running: bool) -> CheckResult | None:
        """A drain can take long, and the command does not check again before its reboot."""
        member_id = self._turn.decision.member
        verdict = check_take_down(view, member_id)
        others = (row.member.id for row in assess_cluster(view).health.members if row.member.id != member_id)
        is_needed = verdict.remaining_quorum is not None and not verdict.remaining_quorum.has_majority
        has_lost_spare = is_needed and any(find_down_member(view, other) for other in others)
        if is_running and (has_lost_spare or is_rollout_due(view) is True):
            message = Advice("The command was stopped.", verdict.message)
            return CheckResult(False, message, code=Refusal.QUORUM_AT_RISK)
        kept = self._turn.keep_reservation(context, view)
        return kept if kept.code is Refusal.NODE_RESERVED else None

    def _show_output(self, report: Reporter, process: DetachedCommand) -> None:
        for line in filter(str.strip, process.read_new_output().splitlines()):
            self._last_line = sanitize(line, 300)
            report.log(self._last_line)

    def _report_state(self, report: Reporter, state: _State, process: DetachedCommand) -> None:
        exit_text = self._describe_exit(process) if state is _State.STILL_UP else ""
        report.log(Advice(state.value.format(self._name), exit_text))
        if exit_text and process.exit_code not in _USUAL_EXIT_CODES:
            wait = f"{self._name} gets {SHUTDOWN_START_SECONDS:.0f} s to go down, in case it is rebooting."
            report.warn(Advice(exit_text, wait))

    def _describe_exit(self, process: DetachedCommand) -> str:
        ending = "has ended" if process.exit_code is None else f"exited with code {process.exit_code}"
        return Advice(
            f"The command {ending}.", f"Last output: “{self._last_line}”." if self._last_line else ""
        )

    def _report_reboot(self, process: DetachedCommand, attempt: _Attempt) -> CheckResult:
        is_usual = process.exit_code in _USUAL_EXIT_CODES and not attempt.has_failed
        warning = "" if is_usual else self._describe_exit(process)
        return pass_with_warnings(f"{self._name} has rebooted.", warning)

    def _report_timeout(self, is_hanging: bool) -> CheckResult:
        duration = format_duration(self._wait_seconds)
        if is_hanging:
            message = f"{self._name} has rebooted, but the command is still running after {duration}."
            return CheckResult(False, Advice(message, "End it, or wait for it."), code=Refusal.BUSY)
        message = f"{self._name} has not returned within {duration}."
        return CheckResult(False, message, code=Refusal.MEMBER_UNHEALTHY)
