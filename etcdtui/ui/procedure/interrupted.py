"""Finds interrupted runs, and offers one after the other: to resume, undo, abandon or take over."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass
from typing import TYPE_CHECKING, Protocol

from etcdtui.errors import EtcdTuiError, NotAllowed
from etcdtui.ui.background import run_in_background
from etcdtui.ui.base import BaseApp
from etcdtui.ui.messages import UndoRequested
from etcdtui.ui.ports import InterruptedRun

if TYPE_CHECKING:
    from etcdtui.procedures.interruptions import UnclearRun
    from etcdtui.ui.procedure.run_state import DisplayedRun

UNCLEAR_RUN_NOTICE_SECONDS = 30.0  # long enough to copy its command


class RunPages(Protocol):
    """The part of the controller that shows runs."""

    @property
    def is_busy(self) -> bool: ...

    def show_plan(self, run: DisplayedRun) -> None: ...
    def close_screen(self) -> None: ...


@dataclass(frozen=True, slots=True)
class _Offer:
    """An interrupted run with the plan that resumes it, or the reason why there is none."""

    run: InterruptedRun
    plan: DisplayedRun | None = None
    refusal: str = ""


class InterruptedRuns:
    """Opens the page of a run that can be resumed, and a dialog for any other."""

    def __init__(self, app: BaseApp, pages: RunPages) -> None:
        self.app, self.procedures, self._pages = app, app.procedures, pages
        self._offers: list[_Offer] = []
        self._is_working = False

    @property
    def is_pending(self) -> bool:
        return self._is_working or bool(self._offers)

    def check(self, *, user_requested: bool) -> None:
        """Look for interrupted runs in the background."""

        def read_runs() -> tuple[list[_Offer], Sequence[UnclearRun]]:
            offers = [self._make_offer(run) for run in self._list_runs(include_foreign=user_requested)]
            return offers, self.procedures.list_unattributed_runs()

        def store_runs(result: tuple[list[_Offer], Sequence[UnclearRun]]) -> None:
            self._offers, unattributed_runs = result
            for run in unattributed_runs:
                self.app.notify(
                    run.message, severity="warning", timeout=UNCLEAR_RUN_NOTICE_SECONDS, markup=False
                )
            if user_requested and not any(result):
                self.app.notify("No interrupted procedure.", timeout=4, markup=False)
            elif user_requested and self._offers and not self.app.is_user_busy:
                self._show_next_offer()  # also in place of another plan or a result
            self._finish_work()

        if not self._is_working:
            self._is_working = True
            run_in_background(self.app, read_runs, store_runs, self._show_error, name="interrupted")

    def _list_runs(self, *, include_foreign: bool) -> Sequence[InterruptedRun]:
        runs = self.procedures.list_interrupted_runs()
        try:
            foreign = self.procedures.find_foreign_run() if include_foreign else None
        except NotAllowed:
            if runs:
                return runs
            raise
        return (foreign, *runs) if foreign else runs

    def _make_offer(self, run: InterruptedRun) -> _Offer:
        """Rebuild the run's plan from the journal. This blocks, and changes nothing."""
        from etcdtui.ui.procedure.run_state import DisplayedRun

        if run.takeover_phrase:
            return _Offer(run)
        if self.app.cluster.read_only:
            return _Offer(run, refusal=run.other_step or "To resume it, start etcdtui without --read-only.")
        try:
            plan = DisplayedRun(self.procedures.resume(run), self.app.clock, interruption=run)
            for event in self.procedures.list_completed_steps(run):
                plan.apply_event(event)
        except EtcdTuiError as error:
            return _Offer(run, refusal=str(error))
        return _Offer(run, plan)

    def _finish_work(self) -> None:
        self._is_working = False
        self.app.update_state()  # opens the next prompt that is due

    def _show_error(self, error: EtcdTuiError) -> None:
        self._is_working = False
        self.app.show_error(error)

    def drop_offers(self) -> None:
        """Stop offering the other runs, because the user has chosen one."""
        self._offers.clear()

    def offer_if_due(self) -> None:
        if self._offers and not (self._is_working or self._pages.is_busy or self.app.is_user_busy):
            self._show_next_offer()

    def _show_next_offer(self) -> None:
        offer = self._offers.pop(0)
        if offer.run.takeover_phrase:
            self._ask_to_take_over(offer.run)
        else:
            self._show_run(offer)

    def _show_run(self, offer: _Offer) -> None:
        if offer.plan is not None:
            self._pages.show_plan(offer.plan)
        else:
            self._explain_refusal(offer)

    def _explain_refusal(self, offer: _Offer) -> None:
        from etcdtui.ui.dialogs.question import AnswerOption, QuestionScreen
        from etcdtui.ui.procedure.banner import describe_interrupted_state

        run, read_only = offer.run, self.app.cluster.read_only
        options = [AnswerOption("leave", "esc", "Decide later")]
        if not (read_only and run.holds_lock):  # releasing its lock would change the hosts
            options.append(AnswerOption("abandon", "a", "Abandon…"))
        if run.can_undo and not read_only:
            options.append(AnswerOption("undo", "B", "Undo…"))

        def handle_choice(choice: str | None) -> None:
            if choice == "abandon":
                self.ask_to_abandon(run)
            elif choice == "undo":
                self.undo(run.id)

        messages = [text for text in (describe_interrupted_state(run), offer.refusal) if text]
        question = QuestionScreen(run.message, messages, options, tuple(run.details), title="Interrupted")
        self.app.push_screen(question, handle_choice)

    def _ask_to_take_over(self, run: InterruptedRun) -> None:
        from etcdtui.ui.dialogs.phrase import PhraseScreen

        def offer_own_run(offer: _Offer) -> None:
            self.app.clear_notifications()
            self.app.cluster.refresh()
            self._offers.insert(0, offer)
            if not self.app.is_user_busy:
                self._show_next_offer()
            self._finish_work()

        def handle_phrase(phrase: str | None) -> None:
            if phrase is not None:
                self._is_working = True
                self.app.notify("Taking the run over…", timeout=10, markup=False)
                run_in_background(
                    self.app,
                    lambda: self._make_offer(self.procedures.take_over(run, phrase)),
                    offer_own_run,
                    self._show_error,
                    name="takeover",
                )

        screen = PhraseScreen("Take this run over?", (run.message, run.current_state), run.takeover_phrase)
        self.app.push_screen(screen, handle_phrase)

    def undo(self, run_id: str) -> None:
        self.drop_offers()
        self._pages.close_screen()
        self.app.post_message(UndoRequested(run_id))

    def ask_to_abandon(self, run: InterruptedRun) -> None:
        """Ask for a reason, and abandon the run."""
        from etcdtui.ui.dialogs.reason import ReasonScreen

        def handle_reason(reason: str | None) -> None:
            if reason:
                notice = "The files that it moved stay where they are. Use :undo to move them back."
                tasks = "Press J for the tasks that remain." if run.abandoned_work.remaining_steps else ""
                self._abandon(run, reason, f"{notice if run.can_undo else ''} {tasks}".strip())

        notes = (run.abandoned_work.hosts_to_keep_off, run.abandoned_work.remaining_steps)
        self.app.push_screen(ReasonScreen("Why abandon it?", run.message, notes), handle_reason)

    def _abandon(self, run: InterruptedRun, reason: str, notice: str) -> None:
        def report_abandoned(_: object) -> None:
            if notice:
                self.app.notify(notice, timeout=12, markup=False)
            self._finish_work()

        self._is_working = True
        self._pages.close_screen()
        run_in_background(
            self.app,
            lambda: self.procedures.abandon(run, reason),
            report_abandoned,
            self._show_error,
            name="abandon",
        )
