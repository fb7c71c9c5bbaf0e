"""Screen of a procedure: plan, questions, progress, end."""

from __future__ import annotations

from dataclasses import replace
from typing import ClassVar

from textual import on
from textual.app import ComposeResult
from textual.binding import ActiveBinding, BindingType
from textual.widgets import Input

from etcdtui.procedures.engine.events import UserAnswer
from etcdtui.procedures.engine.phases import Phase
from etcdtui.procedures.states import Choice, GateKind
from etcdtui.text import clean
from etcdtui.ui import bindings as keys
from etcdtui.ui.dialogs.question import AskScreen, Option
from etcdtui.ui.page import Page
from etcdtui.ui.procedure.banner import banner, kind_of_banner, title
from etcdtui.ui.procedure.details import DetailsScreen, output
from etcdtui.ui.procedure.facts import STILL, copied, facts, shorten
from etcdtui.ui.procedure.run_state import ShownRun
from etcdtui.ui.procedure.steps import rows
from etcdtui.ui.rendering.styled_text import Line, Paragraph, Role
from etcdtui.ui.widgets.bar import Bar
from etcdtui.ui.widgets.clipboard import copy_text
from etcdtui.ui.widgets.item_list import Listing
from etcdtui.ui.widgets.key_debounce import SETTLE
from etcdtui.ui.widgets.text_view import Lines

NEW_PLAN = "This plan has only just appeared. Read it, then press Enter."
NEW_QUESTION = "The checks have just finished. Read the results, then press Enter."
REASONED = (Choice.SKIP, Choice.BREAK)
MAX_BAR_ROWS = 200  # in effect unlimited: the height of the terminal decides
MIN_BANNER_ROWS = 6  # kept for a long message, however long the facts are
FIXED_ROWS = 3  # the footer and two steps of the list
INPUT_ROWS = 2
OUTPUT_ROWS = 3  # its border and two lines


class StepList(Listing):
    """The list of steps. Enter continues the procedure, whichever step is selected."""

    BINDINGS: ClassVar[list[BindingType]] = [keys.GO]

    def __init__(self, screen: ProcedureScreen) -> None:
        super().__init__(id="steps")
        self._procedure_screen = screen

    def check_action(self, action: str, parameters: tuple[object, ...]) -> bool | None:
        return action != "proceed" or self._procedure_screen.check_action(action, parameters)

    def action_go(self) -> None:
        self._procedure_screen.action_go()

    def lines_changed(self) -> None:
        """Limit the list's height to its content."""
        self.styles.max_height = len(self._wrapped)


class ProcedureScreen(Page):
    """Renders a run; answers go to the app's controller. Can be closed and reopened at any time."""

    CSS_PATH = "../styles/procedure.tcss"
    AUTO_FOCUS = "#steps"
    BINDINGS: ClassVar[list[BindingType]] = [*keys.PROCEDURE, keys.HELP_HIDDEN, *keys.ADVISED]

    def __init__(self, run: ShownRun) -> None:
        super().__init__()
        self.run = run
        self.banner = Bar(id="banner", most=MAX_BAR_ROWS)
        self.facts = Bar(id="facts", most=MAX_BAR_ROWS)
        self.typed = Input(id="typed", compact=True)
        self.steps, self.output = StepList(self), Lines(id="output", follow=True)
        self._followed: str | None = None  # the step that the cursor last moved to
        self._reasoning: Choice | None = None  # the choice whose reason is being typed
        self._said = ""
        self._typing: tuple[str, Choice | None] | None = None  # (step, reason) that the input field is for
        self._ahead = False
        self._allowed: object = None  # the state that the footer was built from
        self._shown_at = 0.0  # time at which this plan appeared, by the run's clock

    def parts(self) -> ComposeResult:
        return self.banner, self.facts, self.typed, self.steps, self.output

    def on_mount(self) -> None:
        self.typed.display = False
        self._shown_at = self.run.clock()
        self.show_run()
        self.set_interval(1.0, self.show_run)

    def on_resize(self) -> None:
        """Render again, because the width of the step titles depends on the terminal's."""
        self.call_after_refresh(self.show_run)

    def take(self, run: ShownRun) -> None:
        """Switch to another run."""
        if run is not self.run:
            self.run, self._shown_at = run, run.clock()
            self._followed, self._reasoning, self._said = None, None, ""
            self._typing = ("", None)  # discards text typed for the previous run
        self.show_run()

    def show_run(self) -> None:
        """Render the current state of the run."""
        if not self.is_running:
            return
        run, current = self.run, self.run.current
        if self._said == STILL and run.ahead.kind is GateKind.NONE:
            self._said = ""  # the checks have ended
        self.title_bar.set_builder(lambda width: title(run, width))
        kind = kind_of_banner(run)
        for name in ("waiting", "bad", "done"):
            self.banner.set_class(kind == name, f"-{name}")
        # A scrollbar takes a column of the list, and the margins of the input field take two.
        self.steps.set_items(rows(run, self.app.size.width - 3))
        if current is not None and current.key != self._followed:
            self._followed, self._reasoning, self._said = current.key, None, ""
            self.steps.point_at(run.phase(current).key)
        self._show_output()
        self._show_input()
        self.banner.set_builder(self._render_banner)
        self.facts.set_builder(self._render_facts)
        self._show_keys()

    def _count_free_rows(self) -> int:
        """Return the number of rows that the banner and the facts share."""
        taken = FIXED_ROWS + max(1, len(self.title_bar.lines))
        taken += INPUT_ROWS if self.typed.display else 0
        taken += OUTPUT_ROWS if self.output.display else 0
        return self.app.size.height - taken

    def _render_banner(self, width: int) -> list[Line]:
        """Render the banner, shortened if it would hide the facts, which include the keys and the command."""
        free_rows = self._count_free_rows()
        fact_lines = facts(self.run, width, free_rows, reasoning=self._reasoning, said=self._said)
        return shorten(banner(self.run, width), max(MIN_BANNER_ROWS, free_rows - len(fact_lines)))

    def _render_facts(self, width: int) -> list[Line]:
        height = self._count_free_rows() - len(self._render_banner(width))
        return facts(self.run, width, height, reasoning=self._reasoning, said=self._said)

    def _show_output(self) -> None:
        """Show the current command's output, or the changes that an unfinished run left, below the list."""
        run, current = self.run, self.run.current
        lines = [Paragraph(((clean(line, 1000), Role.PLAIN),), 8) for line in run.changed or ()]
        following = run.finished is not None and run.finished.next_steps
        if not lines and current is not None and not run.choices() and not following:
            lines = output(run, current)
        self.output.follow = run.running
        self.output.display = bool(lines)
        self.output.set_paragraphs(lines)

    def _show_keys(self) -> None:
        """Rebuild the footer only if the keys have changed, because it is slow on a busy machine."""
        run = self.run
        allowed = (run, run.started, run.running, run.cancelling, run.choices(), run.ahead, run.gate)
        if allowed != self._allowed:
            self._allowed = allowed
            self.refresh_bindings()

    def _shown(self) -> Phase:
        key = self.steps.cursor_key
        return next((phase for phase in self.run.phases if phase.key == key), self.run.phases[0])

    def _show_input(self) -> None:
        ahead = self.run.ahead.kind is GateKind.PHRASE
        wants_phrase = (ahead or self._phrase() != "") and self._reasoning is None
        typing = wants_phrase or self._reasoning in self.run.choices()
        step = self.run.current
        what = (step.key, self._reasoning) if step is not None and typing else None
        if what != self._typing:
            # Text typed during the checks is kept when they end.
            self._typing, self._ahead = what, ahead
            self.typed.value = ""
            phrase = clean(self._phrase() or self.run.ahead.phrase)
            self.typed.placeholder = f"type {phrase} here" if wants_phrase else "the reason, in a few words"
            self.typed.display = typing
            self.set_focus(self.typed if typing else self.steps)

    def _phrase(self) -> str:
        """Return the phrase that the user must type now, or an empty string if there is none."""
        gate = self.run.gate
        return gate.phrase if gate.kind is GateKind.PHRASE else ""

    # -- keys

    @property
    def active_bindings(self) -> dict[str, ActiveBinding]:
        """The active bindings, labelled with their current effect, such as Remove instead of Start."""
        found = super().active_bindings
        names = self._names()
        if self.typed.has_focus:
            names["tab"] = "Other keys"
        for key, name in names.items():
            if key in found and name:
                binding = replace(found[key].binding, description=name, show=True)
                found[key] = found[key]._replace(binding=binding)
        return found

    def _names(self) -> dict[str, str]:
        run = self.run
        names = {"c": f"Stop the {run.procedure.noun}…"}
        if not run.started:
            names["enter"] = f"{run.procedure.action}{' anyway…' if run.procedure.warning else ''}"
            if run.resumed:
                names["enter"] = "Resume"
        elif self._reasoning is not None:
            names["enter"] = "Submit reason"
        elif run.gate.kind is not GateKind.NONE:
            names["enter"] = run.gate.action
        elif Choice.GO in run.choices():
            names["enter"] = "Continue"
        return names

    def check_action(self, action: str, parameters: tuple[object, ...]) -> bool | None:
        run = self.run
        if action == "proceed":
            return not run.started or Choice.GO in run.choices() or run.ahead.kind is GateKind.CONFIRM
        if action == "choose":
            choice = Choice(str(parameters[0]))
            return choice in run.choices() or (choice is Choice.NO and run.ahead.optional)
        # Not offered if "Stop here" is, because one key for stopping is enough
        if action == "cancel":
            return run.running and not run.cancelling and Choice.STOP not in run.choices()
        return True

    def on_key(self) -> None:
        """Keep ignoring keys that were meant for the previous screen until the user pauses typing."""
        now = self.run.clock()
        if now - self._shown_at < SETTLE:
            self._shown_at = now

    def action_go(self) -> None:
        if not self.run.started:
            # A key meant for the previous screen must not start a plan or confirm
            # a question that has just appeared.
            if self.run.clock() - self._shown_at >= SETTLE:
                self._said = ""
                self.app.control.start(self.run)
            else:
                self._say(NEW_PLAN)
        elif self.run.ahead.kind is not GateKind.NONE:
            self._say(STILL)
        elif not self._phrase():
            self._answer(Choice.GO)

    def _say(self, words: str) -> None:
        """Explain why a key had no effect. The key is not queued for later."""
        self._said = words
        self.show_run()

    def action_choose(self, choice: str) -> None:
        chosen = Choice(choice)
        if chosen is Choice.NO and self.run.ahead.optional:
            self._say(STILL)
        elif chosen in REASONED and self._reasoning is None:
            self._reasoning = chosen
            self.show_run()
        else:
            self._answer(chosen)

    def action_cancel(self) -> None:
        run, step = self.run, self.run.current

        def answered(choice: str | None) -> None:
            if choice == "cancel":
                self.app.control.cancel(run, step.key if step else "")

        noun = self.run.procedure.noun
        sentence = (step.cancel if step is not None else "") or "The changes made so far are kept."
        self.app.push_screen(
            AskScreen(
                f"Stop the {noun}?",
                (sentence,),
                (
                    Option("on", "k", "Keep running"),
                    Option("cancel", "c", f"Stop the {noun}", dangerous=True),
                ),
                title="Stop",
            ),
            answered,
        )

    def action_copy(self) -> None:
        text = copied(self.run, self._shown().steps)
        if text:
            copy_text(self, text)
        else:
            self.notify("This step runs no command.", timeout=1.5, markup=False)

    def action_details(self) -> None:
        self.app.push_screen(DetailsScreen(self.run, self._shown()))

    def action_leave(self) -> None:
        """Discard a partly typed reason, or else close the screen. The procedure keeps running."""
        if self._reasoning is not None:
            self._reasoning = None
            self.show_run()
        else:
            self.app.pop_screen()

    @on(Listing.Chosen)
    def _chosen(self, event: Listing.Chosen) -> None:
        """Ignore a click on the selected step, so that a click never continues the procedure."""
        event.stop()

    @on(Input.Submitted, "#typed")
    def _typed(self, event: Input.Submitted) -> None:
        """Send the typed phrase or reason. A wrong phrase or an empty reason shows an error instead."""
        event.stop()
        if self.run.ahead.kind is GateKind.PHRASE:
            self._say(STILL)
            return
        if self._reasoning is not None:
            if event.value.strip():
                self._answer(self._reasoning, event.value.strip())
            else:
                self._said = "A reason is required. It is recorded in the journal."
        elif event.value.strip() == self._phrase() != "":
            if self._ahead and self._just_asked():
                self._said = NEW_QUESTION
            else:
                self._answer(Choice.GO, event.value.strip())
        else:
            self._said = f"That does not match. Type “{clean(self._phrase())}”."
            self.typed.action_select_all()  # the next typed text replaces it
        self.show_run()

    def _just_asked(self) -> bool:
        """Return whether the question is so new that a key may have been meant for the previous state."""
        step = self.run.current
        return step is not None and self.run.clock() - self.run.records[step.key].asked < SETTLE

    def _answer(self, choice: Choice, text: str = "") -> None:
        step = self.run.current
        if step is None or choice not in self.run.choices():
            return
        # Typed text is clearly meant for this question, however soon it comes. A single key may not be.
        if not text and self._just_asked():
            self._say(NEW_QUESTION)
            return
        self._reasoning, self._said = None, ""
        self.app.control.answer(UserAnswer(choice, text, step.key))
