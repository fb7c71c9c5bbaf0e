"""First page of a restore: checks all hosts, then advises whether a restore is needed, with alternatives."""

from __future__ import annotations

from functools import partial
from typing import ClassVar

from textual.app import ComposeResult
from textual.binding import BindingType

from etcdtui.errors import EtcdTuiError
from etcdtui.model.advice.restore import Alternative, AlternativeKind
from etcdtui.procedures.restore.options import Offer
from etcdtui.procedures.restore.survey_data import SurveyProgress
from etcdtui.procedures.restore.text import advice_lines
from etcdtui.ui import bindings as keys
from etcdtui.ui import requests
from etcdtui.ui.background import in_background
from etcdtui.ui.backups.reading_page import EVERY
from etcdtui.ui.messages import MemberChosen
from etcdtui.ui.restore.base_page import Found, RestorePage
from etcdtui.ui.restore.text import advice, copied, looking
from etcdtui.ui.widgets.clipboard import copy_text
from etcdtui.ui.widgets.text_view import Lines


class RestoreScreen(RestorePage):
    """Starts the survey when opened, and again on r. Results that arrive after it was closed are dropped."""

    NUMBER, QUESTION = 1, "Do you need it?"
    AUTO_FOCUS = "#text"
    BINDINGS: ClassVar[list[BindingType]] = [*keys.RESTORE, *keys.PAGE]

    def __init__(self) -> None:
        super().__init__()
        self._seen: dict[str, SurveyProgress] = {}  # filled by survey threads; replaced for every survey
        self._began = 0.0
        self._keys_wait: bool | None = None  # whether the footer was built during a survey
        self._error: EtcdTuiError | None = None
        self._details = False
        self.body = Lines(id="text", classes="text")

    def parts(self) -> ComposeResult:
        return self.body, self.said

    def on_mount(self) -> None:
        self.said.set_line(())
        self.set_interval(EVERY, self._tick)
        self._begin()

    @property
    def looking(self) -> bool:
        return self.found is None and self._error is None

    def check_action(self, action: str, parameters: tuple[object, ...]) -> bool | None:
        match action:
            case "choose_backup" | "copy" | "details":
                return self.found is not None
            case "reload":
                return not self.looking
            case "replace":
                return self._way(AlternativeKind.REPLACE) is not None
            case "start":
                return self._way(AlternativeKind.START) is not None
            case "deleted":
                return self._way(AlternativeKind.RECOVER) is not None
            case "quorum":
                return self._way(AlternativeKind.QUORUM) is not None
        return True

    def action_again(self) -> None:
        if not self.looking:
            self._begin()

    def action_details(self) -> None:
        """Toggle between details and the short advice."""
        self._details = not self._details
        self._show()
        self.body.scroll_home(animate=False)

    def action_go_on(self) -> None:
        from etcdtui.ui.restore.backup_page import RestoreBackupScreen

        if self.found is not None:
            self.app.push_screen(RestoreBackupScreen(self.found))

    async def action_deleted(self) -> None:
        await self.app.run_action("app.recover")

    def action_replace(self) -> None:
        way = self._way(AlternativeKind.REPLACE)
        if way is not None and way.member_id is not None:
            self.app.control.plan(partial(requests.replace, way.member_id, (way.member_id,)))

    def action_start(self) -> None:
        """Open the member's diagnosis, which says why it is stopped, and what to do."""
        way = self._way(AlternativeKind.START)
        if way is not None and way.member_id is not None:
            self.app.post_message(MemberChosen(way.member_id))

    def action_quorum(self) -> None:
        """Plan a restore from one member's data, without a backup."""
        if self._way(AlternativeKind.QUORUM) is not None:
            self.plan(requests.restore_quorum)

    def action_copy(self) -> None:
        if self.found is not None:
            copy_text(self, copied(advice_lines(self.found.offer.advice, details=True)), "The whole advice.")

    def _way(self, kind: AlternativeKind) -> Alternative | None:
        ways = self.found.offer.advice.ways if self.found is not None else ()
        return next((way for way in ways if way.kind is kind), None)

    def _begin(self) -> None:
        self._began, self.found, self._error = self.app.clock(), None, None
        seen: dict[str, SurveyProgress] = {}
        self._seen, procedures = seen, self.app.procedures

        def look() -> Offer:
            return procedures.offer_restore(lambda one: seen.update({one.host: one}))

        def came(offer: Offer) -> None:
            if self._seen is seen:
                self.found = Found(offer, self.app.clock())
                self._show()

        def failed(error: EtcdTuiError) -> None:
            if self._seen is seen:
                self._error = error
                self._show()

        in_background(self.app, look, came, failed, name="restore-survey")
        self._show()

    def _tick(self) -> None:
        if self.looking:
            self._show()

    def _show(self) -> None:
        if not self.is_running:
            return
        self.tell_age()
        found, error = self.found, self._error
        if found is not None:
            self.body.set_paragraphs(advice(found.offer, details=self._details))
            self.said.set_line(())
        elif error is not None:
            self.body.set_paragraphs(())
            self.refuse(error)
        else:
            hosts = [host.name for host in self.app.cluster.view().hosts]
            self.body.set_paragraphs(looking(hosts, self._seen, self.app.clock() - self._began))
            self.said.set_line(())
        if self.looking != self._keys_wait:
            self._keys_wait = self.looking
            self.refresh_bindings()  # rebuilding the footer is expensive
            self.body.scroll_home(animate=False)
