"""Details page of steps: reason, host, exact command, effect of a cancellation, output."""

from __future__ import annotations

from typing import ClassVar

from textual.binding import BindingType

from etcdtui.procedures.engine.gate_commands import list_confirmed_steps
from etcdtui.procedures.engine.phases import Phase
from etcdtui.procedures.engine.procedure import HostJob, Step
from etcdtui.procedures.states import GateKind
from etcdtui.text import age, clean
from etcdtui.ui import bindings as keys
from etcdtui.ui.page import TextPage
from etcdtui.ui.procedure.commands import command_of
from etcdtui.ui.procedure.run_state import ShownRun
from etcdtui.ui.rendering.styled_text import Paragraph, Role
from etcdtui.ui.rendering.symbols import STEP, WARNED, sign_of
from etcdtui.ui.widgets.clipboard import copy_text

OUTPUT = 200
LABEL = 9  # cells


def details(run: ShownRun, phase: Phase) -> list[Paragraph]:
    """Render every step of a phase. The first phase also includes the reasons for the plan."""
    out: list[Paragraph] = []
    ended, current = run.finished, run.current
    if ended is not None and current in phase.steps and ended.sentence != run.records[current.key].sentence:
        sign, role = sign_of(ended)
        out += [Paragraph(((f"{sign} ", role), (clean(ended.sentence, 4000), role)), 2), Paragraph(())]
    if ended is not None and current in phase.steps and ended.next_steps:
        out += [*(_labelled("next", clean(words, 1000)) for words in ended.next_steps), Paragraph(())]
    if phase is run.phases[0] and run.procedure.reasons:
        out += [Paragraph(((clean(reason, 1000), Role.PLAIN),), 2) for reason in run.procedure.reasons]
        out.append(Paragraph(()))
    for step in phase.steps:
        out += [*_step(run, step), Paragraph(())]
    return out[:-1]


def _step(run: ShownRun, step: Step) -> list[Paragraph]:
    record = run.records[step.key]
    sign, role = WARNED if record.warning else STEP[record.state]
    out = [Paragraph(((f"{sign} ", role), (clean(step.title, 200), Role.STRONG)), 2)]
    if record.sentence and not record.checked and record.sentence != step.why:
        out.append(_labelled("result", clean(record.sentence, 4000)))
    if record.awaiting and run.running:
        out.append(_labelled("now", clean(record.awaiting, 4000)))
    if record.gate is not None:
        out += [
            _labelled("", clean(f"{label}: {words}", 2000)) for label, words in record.gate.refresh().facts
        ]
    out.append(_labelled("why", clean(step.why, 2000)))
    if step.host or isinstance(step.action, HostJob):
        job = " (continues if the connection drops)" if isinstance(step.action, HostJob) else ""
        out.append(_labelled("host", f"{clean(step.host, 200)}{job}"))
    if step.argv:
        out.append(_labelled("command", clean(command_of(step), 8000), Role.STRONG))
    out += [_labelled("you run", clean(manual.command, 2000), Role.STRONG) for manual in step.by_hand]
    if step.gate.kind is GateKind.CONFIRM:
        out.append(_labelled("confirm", clean(step.gate.prompt) or "press Enter"))
    elif step.gate.kind is GateKind.PHRASE:
        out.append(_labelled("you type", clean(step.gate.phrase)))
    if step.action is None and step.gate.kind is not GateKind.NONE:
        out += [
            _labelled("starts", _describe_action(one)) for one in list_confirmed_steps(run.procedure, step)
        ]
    for change in step.changes or ():
        out.append(_labelled("changes", clean(change.clause, 1000)))
        if change.undo:
            out.append(_labelled("undo", clean(change.undo, 1000), Role.STRONG))
    if step.cancel:
        out.append(_labelled("on stop", clean(step.cancel, 1000)))
    if step.verify and step.verify.usual_seconds:
        out.append(_labelled("takes", f"up to {age(step.verify.usual_seconds)}"))
    if record.output:
        out += [Paragraph(((f"  {'output':<{LABEL}}", Role.MUTED),)), *output(run, step)]
    return out


def _describe_action(step: Step) -> str:
    if not step.argv:
        return clean(step.title, 200)
    return clean(f"{step.host or 'where you run oc'}: {command_of(step)}", 8000)


def output(run: ShownRun, step: Step) -> list[Paragraph]:
    """Render the last lines of output of the step's command."""
    return [
        Paragraph((("│ ", Role.MUTED), (line, Role.WARN if stderr else Role.PLAIN)), 2)
        for line, stderr in run.records[step.key].output[-OUTPUT:]
    ]


def _labelled(label: str, words: str, role: Role = Role.PLAIN) -> Paragraph:
    return Paragraph(((f"  {label:<{LABEL}}", Role.MUTED), (words, role)), LABEL + 2)


class DetailsScreen(TextPage):
    """Shows the details of one phase, and updates them while it runs."""

    BINDINGS: ClassVar[list[BindingType]] = [keys.COPY, keys.BACK, keys.HELP_HIDDEN]

    def __init__(self, run: ShownRun, phase: Phase) -> None:
        super().__init__()
        self._run, self._phase = run, phase

    def on_mount(self) -> None:
        self.show()
        self.set_interval(1.0, self.show)

    def show(self) -> None:
        run, phase = self._run, self._phase
        number = run.phases.index(phase) + 1
        place = f"{clean(phase.title, 200)}  ", Role.STRONG
        self.title_bar.set_line((place, (f"step {number} of {len(run.phases)}", Role.MUTED)))
        self.body.set_paragraphs(details(run, phase))

    def action_copy(self) -> None:
        commands = "\n".join(command_of(step) for step in self._phase.steps if step.argv)
        copy_text(self, commands or self.body.text, "The command." if commands else "The whole text.")
