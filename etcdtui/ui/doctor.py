"""The page of ``:doctor``, which shows the results of the doctor's checks as they arrive."""

import shlex
from collections.abc import Callable, Sequence
from typing import ClassVar

from textual.app import ComposeResult
from textual.binding import BindingType

from etcdtui.advice_text import ShellCommand
from etcdtui.procedures.backup.local_backups import ReadProgress
from etcdtui.procedures.doctor.results import (
    STATE_SYMBOLS,
    TOPIC_WIDTH,
    Checkup,
    DoctorResult,
    DoctorState,
    format_totals,
)
from etcdtui.text import sanitize
from etcdtui.ui import keys
from etcdtui.ui.backups.reading_page import BackgroundTask, ReadingPage
from etcdtui.ui.commands import find_command_by_name
from etcdtui.ui.page import TextPage
from etcdtui.ui.read_only import READ_ONLY_NOTICE
from etcdtui.ui.rendering.styled_text import Line, Paragraph, Role, muted_line

CheckRunner = Callable[[Callable[[Checkup], None], Callable[[], bool]], Checkup]
"""Runs the checks. It takes a callback for the results so far, and one that says whether to stop."""

INTRODUCTION = "Could you back up, repair and restore this cluster now? Checking changes nothing."
_INDENT = 2 + TOPIC_WIDTH
_ROLES = {
    DoctorState.OK: Role.GOOD,
    DoctorState.FAILED: Role.BAD,
    DoctorState.WARNING: Role.WARN,
    DoctorState.UNCHECKED: Role.WARN,
    DoctorState.UNCONFIGURED: Role.MUTED,
}
# What to do in the dashboard instead of each etcdtui command, which might address another cluster.
_DASHBOARD_STEPS = {
    "": ("trust", ""),
    "backup": ("backup", ""),
    "backups": ("backups", ""),
    "diagnose": ("diagnose", ""),
    "help": ("help", " {}"),
    "fetch": ("backups", ", then open the backup {} and press b to download it"),
    "rehearse": ("backups", ", then open the newest backup and press h"),
}


class DoctorScreen(ReadingPage, TextPage):
    CSS_PATH = "styles/backup.tcss"
    BINDINGS: ClassVar[list[BindingType]] = [keys.RECHECK, keys.STOP, keys.COPY, *keys.NEXT_STEP_KEYS]

    def __init__(self, run_checks: CheckRunner) -> None:
        super().__init__()
        self._run_checks = run_checks
        self._check_task: BackgroundTask[Checkup] | None = None
        self._updates: list[Checkup] = []  # appended to by the threads; replaced for every run

    def compose_content(self) -> ComposeResult:
        return self.body, self.progress_bar

    def on_mount(self) -> None:
        self.action_reload()

    def check_action(self, action: str, parameters: tuple[object, ...]) -> bool | None:
        return not self.is_reading if action == "reload" else super().check_action(action, parameters)

    def action_reload(self) -> None:
        self._updates = updates = [Checkup.before_start()]

        def run(progress: ReadProgress) -> Checkup:
            progress.update("the setup")
            return self._run_checks(updates.append, progress.is_stopped)

        self._check_task = self.start_task(run, "doctor", "checking")
        self.show_results()

    def show_progress(self) -> None:
        super().show_progress()
        if self.is_reading:
            self.show_results()

    def show_results(self) -> None:
        task, read_only = self._check_task, self.app.cluster.read_only
        if task is None:
            return
        checkup = task.result or self._updates[-1]
        title: Line = (
            ("Doctor", Role.STRONG),
            (f" · {sanitize(self.app.cluster.view().name, 60)}", Role.PLAIN),
        )
        if task.result:
            title = (*title, (" · ", Role.PLAIN), *_render_verdict(checkup.results))
        self.title_bar.set_line((*title, *(READ_ONLY_NOTICE if read_only else ())))
        paragraphs = [*(task.render_failure() or [Paragraph(muted_line(INTRODUCTION))]), Paragraph(())]
        # A finished report starts with its failures, which would otherwise be below the first screen.
        results = list(checkup.results)
        if task.result:
            results.sort(
                key=lambda result: (
                    result.state is not DoctorState.FAILED,
                    result.state is not DoctorState.WARNING,
                )
            )
        for result in results:
            paragraphs += _render_result(result, checkup.hosts, read_only=read_only)
        state = "checking…" if task.running else "not checked"
        paragraphs += [
            Paragraph(muted_line(f"○ {topic.label:<{TOPIC_WIDTH}}{state}")) for topic in checkup.pending
        ]
        self.body.set_paragraphs(paragraphs)


def _render_verdict(results: Sequence[DoctorResult]) -> Line:
    states = {result.state for result in results}
    worst = next(
        (
            state
            for state in (DoctorState.FAILED, DoctorState.WARNING, DoctorState.UNCHECKED)
            if state in states
        ),
        DoctorState.OK,
    )
    return ((f"{STATE_SYMBOLS[worst]} {format_totals(results)}", _ROLES[worst]),)


def _render_result(result: DoctorResult, hosts: frozenset[str], *, read_only: bool) -> list[Paragraph]:
    role = _ROLES[result.state]
    message = (sanitize(result.describe(hosts), 1000), role if role is Role.BAD else Role.PLAIN)
    heading = (
        (f"{STATE_SYMBOLS[result.state]} ", role),
        (f"{result.topic.label:<{TOPIC_WIDTH}}", Role.STRONG),
        message,
    )
    notes: list[Line] = [muted_line(sanitize(detail, 1000)) for detail in result.details]
    if result.remedy:
        notes.append((("→ ", Role.KEY), (sanitize(result.remedy, 1000), Role.PLAIN)))
    notes += [_render_command(command, read_only=read_only) for command in result.commands]
    if result.blocked:
        notes.append(muted_line(result.describe_blocked()))
    margin = (" " * _INDENT, Role.PLAIN)
    return [Paragraph(heading, _INDENT), *(Paragraph((margin, *note), _INDENT + 2) for note in notes)]


def _render_command(command: Sequence[str], *, read_only: bool) -> Line:
    """Render a command for a shell. An etcdtui command becomes its equivalent in the dashboard."""
    program, subcommand, *arguments = (*command, "")
    if program != "etcdtui" or subcommand not in _DASHBOARD_STEPS:
        return ((sanitize(ShellCommand(shlex.join(command))), Role.STRONG),)
    name, continuation = _DASHBOARD_STEPS[subcommand]
    app_command = find_command_by_name(name)
    is_disabled = read_only and app_command is not None and app_command.changes_cluster
    note = " (not available in read-only mode)" if is_disabled else ""
    return (
        (f"  :{name}", Role.KEY),
        (sanitize(continuation.format(*arguments)), Role.PLAIN),
        (note, Role.MUTED),
    )
