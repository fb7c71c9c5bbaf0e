"""The log view inside the dashboard, where the keys of the shown member also work."""

from typing import ClassVar

from textual.binding import Binding, BindingType

from etcdtui.model.cluster.probes.probe import LogSignature
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.logs.entries import LogEntry
from etcdtui.model.logs.request import DEFAULT_SPAN_SECONDS, LogRequest
from etcdtui.model.logs.rows import LogFilter
from etcdtui.model.membership.members import Member
from etcdtui.monitoring.logs.session import CitedLines
from etcdtui.procedures.reports.log_marks import list_procedure_marks
from etcdtui.ui import keys
from etcdtui.ui.base import BaseApp
from etcdtui.ui.logs.screen import LogScreen
from etcdtui.ui.messages import ReplaceRequested

_CITED_MARGIN_SECONDS = 600.0  # of log before the oldest cited line


def find_log_name(view: ClusterView, member: Member) -> str:
    """Return the name under which the member's log is read, or "" if its host is unknown."""
    if view.origin is not None:
        return member.name
    host = view.find_member_host(member)
    return host.name if host else ""


class ClusterLogScreen(LogScreen):
    """Follows the logs of all hosts, and shows that of ``host`` or, if it is empty, all of them."""

    BINDINGS: ClassVar[list[BindingType]] = [*keys.MEMBER_IN_LOGS, *keys.NEXT_STEP_KEYS]

    def __init__(
        self,
        app: BaseApp,
        host: str = "",
        signatures: tuple[LogSignature, ...] = (),
        moment: float | None = None,
    ) -> None:
        def list_marks() -> list[LogEntry]:
            return list_procedure_marks(app.procedures.list_runs())

        now = app.cluster.view().now
        times = (moment, *(signature.at for signature in signatures))
        ages = [now - at + _CITED_MARGIN_SECONDS for at in times if at]
        span_seconds = max((DEFAULT_SPAN_SECONDS, *ages))
        reader = app.cluster.make_log_reader()
        super().__init__(
            reader,
            LogRequest(
                span_seconds=span_seconds if reader.is_live else None,
                follow=reader.is_live,
                shows_older_lines=True,
            ),
            LogFilter(host=host),
            list_marks=list_marks,
            cited_lines=CitedLines(host, signatures) if signatures else None,
            moment=moment,
        )

    @property
    def target(self) -> int | None:
        """The member whose log is shown alone. Commands without a member's name apply to it."""
        view = self.app.cluster.view()
        for member in view.members.value.members if view.members.value else ():
            if self.filter.host and find_log_name(view, member) == self.filter.host:
                return member.id
        return None

    def check_action(self, action: str, parameters: tuple[object, ...]) -> bool | None:
        if action in ("fix", "replace", "details") and not self.filter.host:
            return False
        return super().check_action(action, parameters)

    def list_explained_bindings(self) -> list[Binding]:
        return [*keys.MEMBER_IN_LOGS, *keys.NEXT_STEP_KEYS]

    async def action_fix(self) -> None:
        if self.target is not None:
            await self.app.run_action("fix")

    async def action_details(self) -> None:
        if self.target is not None:
            await self.app.run_action("details")

    def action_replace(self) -> None:
        if (member_id := self.target) is not None:
            self.app.post_message(ReplaceRequested(member_id))
