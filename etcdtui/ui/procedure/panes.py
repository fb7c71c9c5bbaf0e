"""The two panes of a procedure: its steps, and beside or below them the output or the selected step."""

from textual import events
from textual.containers import Container

from etcdtui.procedures.engine.procedure import Step
from etcdtui.procedures.states import Ending, GateKind
from etcdtui.text import sanitize
from etcdtui.ui.procedure.activity import render_activity
from etcdtui.ui.procedure.details import render_phase_preview, render_plan_preview
from etcdtui.ui.procedure.run_state import DisplayedRun
from etcdtui.ui.procedure.step_list import StepList
from etcdtui.ui.procedure.steps import MAX_ROW_WIDTH, make_step_entries, measure_step_rows
from etcdtui.ui.rendering.styled_text import Paragraph, plain_line
from etcdtui.ui.widgets.text_view import TextView

MIN_BESIDE_WIDTH = 110  # cells; on a narrower screen the panes are stacked
STEPS_WIDTH_SHARE = 0.53
MIN_OUTPUT_WIDTH = 50  # cells, beside the steps
BORDER_SIZE = 2  # cells or rows, for both sides
OUTPUT_GUTTER_WIDTH = 5  # cells: border, padding and scrollbar
MIN_STEP_ROWS = 2
MIN_OUTPUT_ROWS = 3  # its border and two lines
PREFERRED_OUTPUT_ROWS = 10  # when stacked, only rows beyond these go to the table of members or to the list
OUTPUT_TITLE = "Output"


def count_reserved_rows(run: DisplayedRun, width: int) -> int:
    """Return the rows that the panes keep, however long the question or the message above them is."""
    if _is_done(run):
        return 0  # the result matters more than steps that are all finished
    return _count_minimum_rows(run, width)


def _is_done(run: DisplayedRun) -> bool:
    return run.finished is not None and run.finished.ending is Ending.DONE


def _count_minimum_rows(run: DisplayedRun, width: int) -> int:
    if width >= MIN_BESIDE_WIDTH:
        return MIN_STEP_ROWS + BORDER_SIZE
    return MIN_STEP_ROWS + (MIN_OUTPUT_ROWS if _needs_output(run) else 0)


def count_spare_member_rows(run: DisplayedRun, width: int, rows: int) -> int:
    """Return how many of ``rows`` the table of members may take."""
    if width >= MIN_BESIDE_WIDTH:
        return rows - max(len(run.phases) + BORDER_SIZE, PREFERRED_OUTPUT_ROWS)
    return rows - len(run.phases) - PREFERRED_OUTPUT_ROWS


def _choose_steps_width(run: DisplayedRun, width: int) -> int:
    """Return the width of the list beside the output: its share, or more if its titles need it."""
    share = min(int(width * STEPS_WIDTH_SHARE), MAX_ROW_WIDTH + BORDER_SIZE)
    needed_width = measure_step_rows(run) + BORDER_SIZE + 1  # and a scrollbar
    return max(share, min(needed_width, width - MIN_OUTPUT_WIDTH))


def _needs_output(run: DisplayedRun) -> bool:
    return bool(run.remaining_changes) or (run.is_running and not run.list_choices())


class OutputView(TextView):
    """Text whose end can be kept in view, even while the pane shrinks, until the user scrolls up."""

    is_pinned_to_end = False

    def watch_scroll_y(self, old_value: float, new_value: float) -> None:
        super().watch_scroll_y(old_value, new_value)
        if new_value >= self.max_scroll_y:
            self.is_pinned_to_end = self.follow
        elif new_value < old_value:
            self.is_pinned_to_end = False

    def handle_line_count_change(self) -> None:
        self.call_after_refresh(self._keep_end_in_view)

    def on_resize(self, event: events.Resize) -> None:
        self.call_after_refresh(self._keep_end_in_view)

    def show_from_start(self, *, follow: bool) -> None:
        """Show a new text from its first line or, with ``follow``, at its end."""
        self.follow = follow
        self.scroll_home(animate=False, immediate=True)
        self.is_pinned_to_end = follow
        self.call_after_refresh(self._keep_end_in_view)

    def _keep_end_in_view(self) -> None:
        if self.is_pinned_to_end:
            self.scroll_end(animate=False, immediate=True)


class RunPanes(Container):
    """Lays out the list of steps and the text pane, and chooses what the text pane shows."""

    def __init__(self, steps: StepList) -> None:
        self.steps = steps
        self.output = OutputView(id="output")
        super().__init__(steps, self.output, id="panes")
        self._followed_key: str | None = None  # the phase that the cursor was last moved to
        self._output_title = ""

    def follow_step(self, run: DisplayedRun, step: Step) -> None:
        """Select the phase of the step that the run has reached."""
        self._followed_key = run.find_phase(step).key
        self.steps.move_cursor_to(self._followed_key)

    def show_run(self, run: DisplayedRun, width: int, rows: int) -> None:
        """Show the run in this many cells and rows."""
        is_beside = width >= MIN_BESIDE_WIDTH
        self.set_class(is_beside, "-beside")
        # They are collapsed instead of hidden, so that the list keeps the focus.
        is_collapsed = _is_done(run) and rows < _count_minimum_rows(run, width)
        self.set_class(is_collapsed, "-collapsed")
        self.styles.margin = (max(0, rows) if is_collapsed else 0, 0, 0, 0)  # keeps the status line in place
        phase_count = len(run.phases)
        if is_beside:
            steps_width = _choose_steps_width(run, width)
            row_width = steps_width - BORDER_SIZE
            spare_rows = rows - BORDER_SIZE - phase_count
        else:
            steps_width = row_width = width
            spare_rows = (rows - phase_count - PREFERRED_OUTPUT_ROWS) // 2
        # One column is kept free for a scrollbar.
        entries = make_step_entries(
            run, row_width - 1, spare_rows=spare_rows, selected_key=self.steps.cursor_key
        )
        step_rows = rows
        if not is_beside:
            listed_rows = sum(len(entry.paragraphs) for entry in entries)
            step_rows = min(listed_rows, rows - (MIN_OUTPUT_ROWS if _needs_output(run) else 0))
        self.steps.styles.width = steps_width
        self.steps.styles.height = max(MIN_STEP_ROWS, step_rows)
        self.steps.set_items(entries)
        self.output.display = is_beside or rows - step_rows >= MIN_OUTPUT_ROWS
        if is_beside:
            self._show_output(run, width - steps_width, rows)
        else:
            self._show_output(run, width, rows - step_rows)

    def _show_output(self, run: DisplayedRun, width: int, rows: int) -> None:
        title, paragraphs = self._choose_output(run, width - OUTPUT_GUTTER_WIDTH, rows - BORDER_SIZE)
        self.output.set_paragraphs(paragraphs)
        if title != self._output_title:
            self._output_title = self.output.border_title = title
            self.output.show_from_start(follow=title == OUTPUT_TITLE)

    def _choose_output(self, run: DisplayedRun, width: int, rows: int) -> tuple[str, list[Paragraph]]:
        """Return the title and text: the output, or the step that is selected or is asking."""
        is_following = run.has_started and self.steps.cursor_key == self._followed_key
        if is_following and run.remaining_changes:
            return "Changes", [
                Paragraph(plain_line(sanitize(line, 1000)), 8) for line in run.remaining_changes
            ]
        if is_following and run.gate.kind is GateKind.NONE:
            return OUTPUT_TITLE, render_activity(run)
        index = max(0, self.steps.cursor)
        if not run.has_started:
            return f"Step {index + 1}", render_plan_preview(run, index, max(1, width), rows)
        return f"Step {index + 1}", render_phase_preview(run, run.phases[index])
