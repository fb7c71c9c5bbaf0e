"""Screen with the output of etcdctl endpoint health, as run by hand."""

from collections.abc import Callable

from etcdtui.text import format_short_duration, sanitize, sanitize_lines
from etcdtui.ui.documents.query_screen import QueryScreen, render_waiting_note
from etcdtui.ui.rendering.document_rows import render_error
from etcdtui.ui.rendering.styled_text import Line, Paragraph, Role, muted_line, plain_line
from etcdtui.ui.widgets.clipboard import copy_text

TOOK_NOTE = "“took” includes connection setup, so it is not etcd's latency."


class HealthScreen(QueryScreen[tuple[str, str, str]]):
    """Shows the output of etcdctl. The query returns the host, the command lines, and their output."""

    def get_blocking_query(self) -> Callable[[], tuple[str, str, str]]:
        return self.app.cluster.run_etcdctl_health

    def action_copy(self) -> None:
        if self.result:
            _, command_lines, output = self.result
            text = f"{command_lines}\n{output}"
        else:
            text = self.body.text
        copy_text(self, text, "The command and its output.")

    def render_title(self) -> Line:
        if self.finished_at is None:
            progress = f"running for {format_short_duration(self.app.clock() - self.started_at)}"
        else:
            progress = f"took {self.finished_at - self.started_at:.1f} s in total"
        host_note = ""
        if self.result:
            host, _, _ = self.result
            host_note = f" on {sanitize(host, 100)}"
        return ("etcdctl endpoint health", Role.STRONG), (f"{host_note} · {progress}", Role.PLAIN)

    def render_paragraphs(self) -> list[Paragraph]:
        paragraphs: list[Paragraph] = []
        if self.result:
            _, command_lines, output = self.result
            *setup_lines, command = sanitize_lines(command_lines)
            paragraphs.append(Paragraph((("$ ", Role.KEY), (command, Role.STRONG)), 2))
            paragraphs += [Paragraph(plain_line(line), 2) for line in sanitize_lines(output)]
            paragraphs += [Paragraph(()), Paragraph(muted_line(TOOK_NOTE))]
            if setup_lines:
                note = "To run it by hand, run this first (press y to copy everything):"
                paragraphs += [Paragraph(()), Paragraph(muted_line(note))]
                paragraphs += [Paragraph(muted_line(f"$ {line}"), 2) for line in setup_lines]
        elif self.is_querying:
            paragraphs.append(render_waiting_note("the host"))
        if self.error:
            paragraphs += [Paragraph(()), *render_error(self.error.message, self.error.hint)]
        return paragraphs
