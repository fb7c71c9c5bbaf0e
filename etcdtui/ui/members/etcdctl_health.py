"""Screen with the output of etcdctl endpoint health, as run by hand."""

from __future__ import annotations

from collections.abc import Callable

from etcdtui.text import age, clean, clean_lines
from etcdtui.ui.documents.background_document import AskedScreen, waiting
from etcdtui.ui.rendering.document_rows import failure
from etcdtui.ui.rendering.styled_text import Line, Paragraph, Role, muted, plain
from etcdtui.ui.widgets.clipboard import copy_text

EXPLANATION = "“took” includes connection setup, so it is not etcd's latency."


class HealthScreen(AskedScreen[tuple[str, str, str]]):
    """Shows the output of etcdctl. The query returns the host, the command lines, and their output."""

    def question(self) -> Callable[[], tuple[str, str, str]]:
        return self.app.cluster.canonical_health

    def action_copy(self) -> None:
        text = "\n".join(self.found[1:]) if self.found else self.body.text
        copy_text(self, text, "The command and its output.")

    def title_line(self) -> Line:
        if self.ended is None:
            state = f"running for {age(self.app.clock() - self.began)}"
        else:
            state = f"took {self.ended - self.began:.1f} s in total"
        where = f" on {clean(self.found[0], 100)}" if self.found else ""
        return ("etcdctl endpoint health", Role.STRONG), (f"{where} · {state}", Role.PLAIN)

    def paragraphs(self) -> list[Paragraph]:
        out: list[Paragraph] = []
        if self.found:
            _, typed, printed = self.found
            *before, command = clean_lines(typed)
            out.append(Paragraph((("$ ", Role.KEY), (command, Role.STRONG)), 2))
            out += [Paragraph(plain(line), 2) for line in clean_lines(printed)]
            out += [Paragraph(()), Paragraph(muted(EXPLANATION))]
            if before:
                note = "To run it by hand, run this first (press y to copy everything):"
                out += [Paragraph(()), Paragraph(muted(note))]
                out += [Paragraph(muted(f"$ {line}"), 2) for line in before]
        elif self.running:
            out.append(waiting("the host"))
        if self.error:
            out += [Paragraph(()), *failure(self.error.message, self.error.hint)]
        return out
