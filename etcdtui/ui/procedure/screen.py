"""Screen of a procedure: plan, questions, progress, end."""

from collections.abc import Callable
from dataclasses import replace
from typing import ClassVar

from textual import on
from textual.app import ComposeResult
from textual.binding import ActiveBinding, BindingType
from textual.widgets import Input

from etcdtui.procedures.engine.events import UserAnswer
from etcdtui.procedures.engine.phases import PlanPhase
from etcdtui.procedures.engine.procedure import Step
from etcdtui.procedures.reports.durations import EarlierDurations, find_earlier_durations
from etcdtui.procedures.states import GateKind, UserChoice
from etcdtui.text import sanitize
from etcdtui.ui import keys
from etcdtui.ui.background import run_in_background
from etcdtui.ui.dialogs.question import AnswerOption, QuestionScreen
from etcdtui.ui.page import BOTTOM_ROWS, BasePage
from etcdtui.ui.procedure.banner import (
    choose_banner_kind,
    is_waiting_for_manual_step,
    render_run_banner,
    render_run_position,
    render_run_title,
)
from etcdtui.ui.procedure.details import StepDetailsScreen
from etcdtui.ui.procedure.facts import (
    CHECKS_RUNNING_MESSAGE,
    get_commands_to_copy,
    render_facts,
    shorten_to_height,
)
from etcdtui.ui.procedure.key_labels import make_key_labels
from etcdtui.ui.procedure.next_plan import find_next_plan, render_next_step
from etcdtui.ui.procedure.panes import RunPanes, count_reserved_rows, count_spare_member_rows
from etcdtui.ui.procedure.run_state import DisplayedRun
from etcdtui.ui.procedure.step_list import StepList
from etcdtui.ui.procedure.stopping import describe_what_stays_down
from etcdtui.ui.rendering.styled_text import Line, Role, wrap_line
from etcdtui.ui.screen_state import ScreenState
from etcdtui.ui.widgets.bar import Bar
from etcdtui.ui.widgets.clipboard import copy_text
from etcdtui.ui.widgets.item_list import ItemList
from etcdtui.ui.widgets.key_debounce import DEBOUNCE_SECONDS
from etcdtui.ui.widgets.member_status import MemberStatusBar
from etcdtui.ui.widgets.size_warning import is_below_minimum_size, update_size_warning

NEW_PLAN_MESSAGE = "This plan has only just appeared. Read it, then press Enter."
NEW_QUESTION_MESSAGE = "The checks have just finished. Read the results, then press Enter."
RESUME_KEY_MESSAGE = "Press r to resume this run, or Esc to decide later."
MOVED_ON_MESSAGE = "The run was not stopped, because it had already moved on."
STOP_HERE_CONSEQUENCE = "The remaining steps do not run. The changes made so far are kept."
CHOICES_WITH_REASON = (UserChoice.SKIP, UserChoice.BREAK_LOCK)
MAX_BAR_ROWS = 200  # in effect unlimited: the height of the terminal decides
MIN_BANNER_ROWS = 6  # kept for a long message, however long the facts are
INPUT_ROWS = 2
KEY_REPEAT_DELAY_SECONDS = 0.8  # a held key starts to repeat within this time


class ProcedureScreen(BasePage):
    """Renders a run; answers go to the app's controller. Can be closed and reopened at any time."""

    CSS_PATH = "../styles/procedure.tcss"
    AUTO_FOCUS = "#steps"
    BINDINGS: ClassVar[list[BindingType]] = [*keys.PROCEDURE, *keys.NEXT_STEP_KEYS]

    def __init__(self, run: DisplayedRun) -> None:
        super().__init__()
        self.run = run
        self.banner = Bar(id="banner", max_lines=MAX_BAR_ROWS)
        self.facts = Bar(id="facts", max_lines=MAX_BAR_ROWS)
        self.next_step = Bar(id="next-step")
        self.answer_input = Input(id="typed", compact=True)
        self.position = Bar(id="position", max_lines=1)
        self.steps = StepList(lambda: bool(self.check_action("proceed", ())), self.action_proceed)
        self.panes = RunPanes(self.steps)
        self.members = MemberStatusBar()
        self._followed_step_key: str | None = None  # the step that the cursor last moved to
        self._reason_for: UserChoice | None = None  # the choice whose reason is being typed
        self._error_message = ""
        # The step key, the phrase, and the choice that needs a reason, that the input field is for
        self._input_target: tuple[str, str, UserChoice | None] | None = None
        self._typed_before_prompt = False
        self._bindings_state: object = None  # the state that the footer was built from
        self._shown_at = 0.0  # time at which this plan appeared, by the run's clock
        self._pause_started_at = float("-inf")  # time of the last key that must not answer a question

    def compose_content(self) -> ComposeResult:
        return (
            self.position,
            self.banner,
            self.next_step,
            self.facts,
            self.answer_input,
            self.panes,
            self.members,
        )

    def on_mount(self) -> None:
        self.answer_input.display = False
        self.app.discard_earlier_input()
        self._shown_at = self.run.clock()
        self._read_earlier_durations()
        self.show_run()
        self.set_interval(1.0, self.show_run)

    def on_screen_resume(self) -> None:
        """Restart the pause, because the plan or the question was covered until now."""
        self.app.discard_earlier_input()
        self._shown_at = self._pause_started_at = self.run.clock()

    def _read_earlier_durations(self) -> None:
        """Read from the journal how long the same steps took before. Without it, no time is expected."""
        run, procedures = self.run, self.app.procedures

        def store_durations(durations: EarlierDurations) -> None:
            run.earlier = durations
            self.show_run()

        if run.earlier is None:
            run_in_background(
                self.app,
                lambda: find_earlier_durations(procedures.list_runs(), run.procedure.kind),
                store_durations,
                lambda _: None,
                name="durations",
            )

    def show_state(self, state: ScreenState) -> None:
        if self.run.finished is not None:
            self.show_run()  # the next step follows the cluster
        elif self.is_running:
            self._show_panes()

    def render_run_status(self, width: int) -> list[Line]:
        return [] if self.run.is_running else super().render_run_status(width)  # the title has it

    def on_resize(self) -> None:
        """Render again, because the width of the step titles depends on the terminal's."""
        self.call_after_refresh(self.show_run)

    def make_room_for_notices(self) -> None:
        self.show_run()

    @property
    def is_question_cut_off(self) -> bool:
        run = self.run
        is_asking = not run.has_started or bool(run.list_choices())
        return is_asking and is_below_minimum_size(self.app.size)

    def switch_to_run(self, run: DisplayedRun) -> None:
        """Switch to another run."""
        if run is not self.run:
            self.run = run
            self.app.discard_earlier_input()
            self._shown_at = run.clock()
            self._followed_step_key = None
            self._reason_for = None
            self._error_message = ""
            self._input_target = ("", "", None)  # discards text typed for the previous run
            self._show_panes()
            self.steps.move_cursor_to(run.phases[0].key)
            self._read_earlier_durations()
        self.show_run()

    def show_run(self) -> None:
        """Render the current state of the run."""
        if not self.is_running:
            return  # the screen has been closed
        run = self.run
        if not run.short_names and self.app.state is not None:
            run.short_names = self.app.state.short_names
        current = run.current_step
        if self._error_message == CHECKS_RUNNING_MESSAGE and run.upcoming_gate.kind is GateKind.NONE:
            self._error_message = ""  # the checks have ended
        self.title_bar.set_builder(lambda width: render_run_title(run, width))
        kind = choose_banner_kind(run)
        for name in ("waiting", "bad", "done"):
            self.banner.set_class(kind == name, f"-{name}")
        if current is not None and current.key != self._followed_step_key:
            self._followed_step_key = current.key
            self._reason_for = None
            self._error_message = ""
            self.panes.follow_step(run, current)
        self._show_input()
        self.next_step.set_builder(lambda width: render_next_step(run, self.app.live_state, width))
        self.position.set_builder(self._render_position)
        self.banner.set_builder(self._render_banner)
        self.facts.set_builder(self._render_facts)
        self._show_panes()
        self._update_footer()
        if update_size_warning(self, is_shown=self.is_question_cut_off):
            self._shown_at = self._pause_started_at = self.run.clock()  # it has not been readable so far

    def _count_shared_rows(self) -> int:
        """Return the number of rows that the banner, the facts, the panes and the members share."""
        used_rows = BOTTOM_ROWS + max(1, len(self.title_bar.lines)) + len(self.position.lines)
        used_rows += INPUT_ROWS if self.answer_input.display else 0
        return self.app.size.height - used_rows - len(self.next_step.lines) - self.notice_rows

    def _count_free_rows(self) -> int:
        """Return the number of rows that the banner and the facts may take."""
        return self._count_shared_rows() - count_reserved_rows(self.run, self.app.size.width)

    def _fit_facts(self, width: int, height: int) -> list[Line]:
        plan = find_next_plan(self.run, self.app.live_state)
        return render_facts(
            self.run,
            width,
            height,
            reason_for=self._reason_for,
            error_message=self._error_message,
            next_kind=plan.kind if plan else None,
            has_lab_action=self._find_lab_action() is not None,
        )

    def _find_lab_action(self) -> Callable[[], None] | None:
        run, step = self.run, self.run.current_step
        if step is None or self._reason_for or not (is_waiting_for_manual_step(run) and run.list_choices()):
            return None
        if run.gate.kind is not GateKind.NONE:  # a new risk has to be accepted first
            return None
        return self.app.find_lab_action(run.procedure, step)

    def _render_position(self, width: int) -> list[Line]:
        """Render the stages and the progress, unless a long question or message needs their row."""
        fact_lines = self._fit_facts(width, MAX_BAR_ROWS)
        needed_rows = len(render_run_banner(self.run, width)) + len(fact_lines)
        has_spare_row = needed_rows < self._count_free_rows() + len(self.position.lines)
        return render_run_position(self.run, width) if has_spare_row else []

    def _render_banner(self, width: int) -> list[Line]:
        """Render the banner, shortened if it would hide the facts, which include the keys and the command."""
        free_rows = self._count_free_rows()
        fact_lines = self._fit_facts(width, free_rows)
        if self.run.finished is not None and not fact_lines[-1]:
            fact_lines.pop()  # the blank line below a result is dropped if the row is needed
        lines = render_run_banner(self.run, width)
        if self.run.finished is not None and (outage := self._describe_what_is_down()):
            lines = [*wrap_line(((outage, Role.BAD),), width), *lines]
        return shorten_to_height(lines, max(MIN_BANNER_ROWS, free_rows - len(fact_lines[1:])))

    def _render_facts(self, width: int) -> list[Line]:
        """Render the facts. The blank line above them is dropped if they or the plan's steps need its row."""
        run, banner_rows = self.run, len(self._render_banner(width))
        height = self._count_free_rows() - banner_rows
        lines = self._fit_facts(width, height + 1)
        if not run.has_started:
            height = min(height, self._count_shared_rows() - banner_rows - len(run.phases))
        return lines[1:] if len(lines) > height else lines

    def _show_panes(self) -> None:
        """Give the rows that the banner and the facts leave to the members, the steps and the output."""
        rows = self._count_shared_rows() - len(self.banner.lines) - len(self.facts.lines)
        size = self.app.size
        member_rows = count_spare_member_rows(self.run, size.width, rows)
        rows -= self.members.show_members(self.app.state, member_rows)
        self.panes.show_run(self.run, size.width, rows)

    def _update_footer(self) -> None:
        """Rebuild the footer only if the keys have changed, because it is slow on a busy machine."""
        run = self.run
        bindings_state = (
            run,
            run.has_started,
            run.is_running,
            run.cancelling,
            run.list_choices(),
            run.upcoming_gate,
            run.optional_step,
            run.gate,
            find_next_plan(run, self.app.live_state),
            self._find_fully_shown_step(),
            self._find_lab_action() is None,
        )
        if bindings_state != self._bindings_state:
            self._bindings_state = bindings_state
            self.refresh_bindings()

    def _get_selected_phase(self) -> PlanPhase:
        key = self.steps.cursor_key
        return next((phase for phase in self.run.phases if phase.key == key), self.run.phases[0])

    def _show_input(self) -> None:
        """Show the input field while a phrase or a reason is needed. Clear it when its purpose changes."""
        phrase_is_upcoming = self.run.upcoming_gate.kind is GateKind.PHRASE
        wants_phrase = (phrase_is_upcoming or self._get_required_phrase() != "") and self._reason_for is None
        needs_input = wants_phrase or self._reason_for in self.run.list_choices()
        step = self.run.current_step
        phrase = sanitize(self._get_required_phrase() or self.run.upcoming_gate.phrase)
        target = (step.key, phrase, self._reason_for) if step is not None and needs_input else None
        if target != self._input_target:
            # Text typed during the checks is kept when they end.
            self._input_target = target
            self._typed_before_prompt = phrase_is_upcoming
            self.answer_input.value = ""
            self.answer_input.placeholder = (
                f"type {phrase} here" if wants_phrase else "the reason, in a few words"
            )
            self.answer_input.display = needs_input
            self.set_focus(self.answer_input if needs_input else self.steps)

    def _get_required_phrase(self) -> str:
        """Return the phrase that the user must type now, or an empty string if there is none."""
        gate = self.run.gate
        return gate.phrase if gate.kind is GateKind.PHRASE else ""

    # -- keys

    @property
    def active_bindings(self) -> dict[str, ActiveBinding]:
        """The active bindings, labelled with their current effect, such as Remove instead of Start."""
        bindings = super().active_bindings
        labels = make_key_labels(
            self.run, self._find_fully_shown_step(), asks_reason=self._reason_for is not None
        )
        if self.answer_input.has_focus:
            labels["tab"] = "Other keys"
        for key, label in labels.items():
            if key in bindings:
                binding = replace(bindings[key].binding, description=label, show=bool(label))
                bindings[key] = bindings[key]._replace(binding=binding)
        return bindings

    def _find_fully_shown_step(self) -> Step | None:
        """Return the step that starting the plan confirms, if all its facts and its command are shown."""
        step = self.run.step_to_confirm_with_plan
        if step is None:
            return None
        lines = self._fit_facts(self.app.size.width - self.facts.gutter.width, MAX_BAR_ROWS)
        return step if all(line in self.facts.lines for line in lines if line) else None

    def check_action(self, action: str, parameters: tuple[object, ...]) -> bool | None:
        run = self.run
        if action == "proceed":
            return (
                not run.has_started
                or find_next_plan(run, self.app.live_state) is not None
                or UserChoice.PROCEED in run.list_choices()
                or run.upcoming_gate.kind is GateKind.CONFIRM
            )
        if action == "choose":
            choice = UserChoice(str(parameters[0]))
            is_optional = run.upcoming_gate.optional or run.optional_step is not None
            return choice in run.list_choices() or (choice is UserChoice.NO and is_optional)
        if action == "undo" and run.finished is not None:
            return run.is_unfinished_restore
        if action in ("resume", "abandon", "undo"):
            interruption = None if run.has_started else run.interruption
            return interruption is not None and (action != "undo" or interruption.can_undo)
        if action == "do_in_lab":
            return self._find_lab_action() is not None
        if action == "verify_fully":
            return not run.has_started and run.plan_full_verification is not None
        if action == "stop_run":
            return UserChoice.STOP in run.list_choices() or (run.is_running and not run.cancelling)
        return True

    def on_key(self) -> None:
        """Keep ignoring keys that were meant for the previous screen until the user pauses typing."""
        if self._is_plan_too_new():
            self._shown_at = self.run.clock()

    def _is_plan_too_new(self) -> bool:
        """The Enter that has opened a plan from a result may still be held down."""
        pause = DEBOUNCE_SECONDS if self.run.previous_result is None else KEY_REPEAT_DELAY_SECONDS
        return self.run.clock() - self._shown_at < pause

    def action_proceed(self) -> None:
        """Start the plan or confirm the current step, unless it is too early or a phrase must be typed."""
        if not self.run.has_started and self.run.interruption is not None:
            self._explain_ignored_key(RESUME_KEY_MESSAGE)  # this page opens by itself, so Enter is not enough
        elif not self.run.has_started:
            # A key meant for the previous screen must not start a plan or confirm
            # a question that has just appeared.
            if not self._is_plan_too_new():
                self._error_message = ""
                self.run.confirmed_with_plan = self._find_fully_shown_step()
                self.app.controller.start(self.run)
            else:
                self._explain_ignored_key(NEW_PLAN_MESSAGE)
        elif plan := find_next_plan(self.run, self.app.live_state):
            if self._is_prompt_too_new():  # the key was meant for the last question
                self._pause_started_at = self.run.clock()
            else:
                self.app.run_command(plan.command, plan.argument)
        elif self.run.upcoming_gate.kind is not GateKind.NONE:
            self._explain_ignored_key(CHECKS_RUNNING_MESSAGE)
        elif not self._get_required_phrase():
            self._send_answer(UserChoice.PROCEED)

    def _explain_ignored_key(self, message: str) -> None:
        """Explain why a key had no effect. The key is not queued for later, and it restarts the pause."""
        self._pause_started_at = self.run.clock()
        self._error_message = message
        self.show_run()

    def action_choose(self, choice_value: str) -> None:
        choice = UserChoice(choice_value)
        if choice is UserChoice.NO and self.run.upcoming_gate.optional:
            self._explain_ignored_key(CHECKS_RUNNING_MESSAGE)
        elif choice is UserChoice.NO and (step := self.run.optional_step):
            self.app.controller.answer(UserAnswer(choice, "", step.key))
        elif choice in CHOICES_WITH_REASON and self._reason_for is None:
            self._reason_for = choice
            self.show_run()
        else:
            self._send_answer(choice)

    def _ask_to_stop_here(self) -> None:
        """Ask before answering with a stop, because the key may be one letter of a phrase typed too early."""
        run, question = self.run, self.run.open_question

        def stop_here() -> None:
            if question is not None and run is self.run and run.open_question == question:
                step_key, _ = question
                self._reason_for, self._error_message = None, ""
                self.app.controller.answer(UserAnswer(UserChoice.STOP, "", step_key))
            elif run.is_running:
                self._explain_ignored_key(MOVED_ON_MESSAGE)

        self._confirm_stop(STOP_HERE_CONSEQUENCE, stop_here)

    def action_stop_run(self) -> None:
        """Ask whether to stop the run, with the consequences for the current step."""
        run = self.run
        if UserChoice.STOP in run.list_choices():
            self._ask_to_stop_here()
            return
        step = run.current_step
        run.withdraw_plan_confirmation()
        consequence = "The changes made so far are kept."
        if step is not None and step.cancel_note:
            consequence = step.cancel_note
        self._confirm_stop(consequence, lambda: self.app.controller.cancel(run, step.key if step else ""))

    def _describe_what_is_down(self) -> str:
        state = self.app.live_state
        return describe_what_stays_down(self.run, state.assessment) if state else ""

    def _confirm_stop(self, consequence: str, stop: Callable[[], None]) -> None:
        def handle_choice(choice: str | None) -> None:
            self._pause_started_at = self.run.clock()  # a question may have appeared behind the dialog
            if choice == "cancel":
                stop()

        noun = self.run.procedure.noun
        self.app.push_screen(
            QuestionScreen(
                f"Stop the {noun}?",
                tuple(filter(None, (self._describe_what_is_down(), consequence))),
                (
                    AnswerOption("on", "esc", "Keep running"),
                    AnswerOption("cancel", "c", f"Stop the {noun}", dangerous=True),
                ),
                title="Stop",
                is_relevant=lambda: self.run.is_running,
            ),
            handle_choice,
        )

    def action_resume(self) -> None:
        if self._is_plan_too_new():
            self._explain_ignored_key(RESUME_KEY_MESSAGE)
        else:
            self._error_message = ""
            self.app.controller.start(self.run)

    def action_abandon(self) -> None:
        if self.run.interruption is not None:
            self.app.controller.abandon(self.run.interruption)

    def action_undo(self) -> None:
        self.app.controller.undo((self.run.interruption or self.run.procedure).id)

    def action_verify_fully(self) -> None:
        if self.run.plan_full_verification is not None:
            self.run.plan_full_verification()

    def action_do_in_lab(self) -> None:
        if start_action := self._find_lab_action():
            start_action()
            self.show_run()

    def action_copy(self) -> None:
        text = get_commands_to_copy(self.run, self._get_selected_phase().steps)
        if text:
            copy_text(self, text)
        else:
            self.notify("This step runs no command.", timeout=1.5, markup=False)

    def action_details(self) -> None:
        self.app.push_screen(StepDetailsScreen(self.run, self._get_selected_phase()))

    def action_leave(self) -> None:
        """Discard a partly typed reason, or else close the screen. The procedure keeps running."""
        if self._reason_for is not None:
            self._reason_for = None
            self.show_run()
        else:
            self.app.controller.close_screen()

    @on(ItemList.Moved)
    def _show_selected_step(self) -> None:
        self._show_panes()

    @on(ItemList.Chosen)
    def _ignore_step_click(self, event: ItemList.Chosen) -> None:
        """Ignore a click on the selected step, so that a click never continues the procedure."""
        event.stop()

    @on(Input.Submitted, "#typed")
    def _submit_input(self, event: Input.Submitted) -> None:
        """Send the typed phrase or reason. A wrong phrase or an empty reason shows an error instead."""
        event.stop()
        if self.run.upcoming_gate.kind is GateKind.PHRASE:
            self._explain_ignored_key(CHECKS_RUNNING_MESSAGE)
            return
        typed_text = event.value.strip()
        required_phrase = self._get_required_phrase()
        if self._reason_for is not None:
            if typed_text:
                self._send_answer(self._reason_for, typed_text)
            else:
                self._error_message = "A reason is required. It is recorded in the journal."
        elif required_phrase and typed_text == required_phrase:
            if self._typed_before_prompt and self._is_prompt_too_new():
                self._explain_ignored_key(NEW_QUESTION_MESSAGE)
            else:
                self._send_answer(UserChoice.PROCEED, typed_text)
        else:
            self._error_message = f"That does not match. Type “{sanitize(required_phrase)}”."
            self.answer_input.action_select_all()  # the next typed text replaces it
        self.show_run()

    def _is_prompt_too_new(self) -> bool:
        """Return whether the user has not paused since the question appeared, as when holding a key down."""
        step = self.run.current_step
        if step is None:
            return False
        pause_started_at = max(self.run.records[step.key].prompted_at, self._pause_started_at)
        return self.run.clock() - pause_started_at < DEBOUNCE_SECONDS

    def _send_answer(self, choice: UserChoice, text: str = "") -> None:
        step = self.run.current_step
        if step is None or choice not in self.run.list_choices():
            return
        # Typed text is clearly meant for this question, however soon it comes. A single key may not be.
        if not text and self._is_prompt_too_new():
            self._explain_ignored_key(NEW_QUESTION_MESSAGE)
            return
        self._reason_for, self._error_message = None, ""
        self.app.controller.answer(UserAnswer(choice, text, step.key))
