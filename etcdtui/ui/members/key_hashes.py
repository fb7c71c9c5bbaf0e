"""Screen with the comparison of all members' key hashes, queried in the background."""

from __future__ import annotations

from collections.abc import Callable

from etcdtui.model.cluster.key_hashes import Comparison, HashAnswer, Sameness
from etcdtui.text import age, clean, grouped
from etcdtui.ui.documents.background_document import AskedScreen, waiting
from etcdtui.ui.rendering.document_rows import failure, heading
from etcdtui.ui.rendering.styled_text import Line, Paragraph, Role, muted

EXPLANATION = (
    "Each member hashes all its keys (HashKV) up to the same revision. Only members compacted at the same "
    "revision can be compared. If the hashes differ, a member is corrupt and clients read different data.",
    "This reads all keys on each member, which takes several seconds on a large database.",
)
LOOKS = {
    Sameness.IDENTICAL: ("●", Role.GOOD),
    Sameness.DIFFERENT: ("✗", Role.BAD),
    Sameness.UNKNOWN: ("○", Role.WARN),
}


class HashesScreen(AskedScreen[Comparison]):
    """Compares the key hashes of all voting members."""

    def question(self) -> Callable[[], Comparison]:
        return self.app.procedures.compare_hashes

    def title_line(self) -> Line:
        if self.ended is None:
            state = f"querying all members for {age(self.app.clock() - self.began)}"
        else:
            since = self.app.clock() - self.ended
            state = "live" if since < 1 else f"{age(since)} ago"
        return ("Key hashes", Role.STRONG), (f" · {state}", Role.PLAIN)

    def paragraphs(self) -> list[Paragraph]:
        if self.found is not None:
            out = compared(self.found)
        elif self.error is not None:
            out = failure(self.error.message, self.error.hint)
        else:
            out = [waiting("the members")]
        for sentence in EXPLANATION:
            out += [Paragraph(()), Paragraph(muted(sentence))]
        return out


def compared(found: Comparison) -> list[Paragraph]:
    """Render the verdict, then the result of each member."""
    sign, role = LOOKS[found.sameness]
    verdict: Line = ((f"{sign} {found.sameness.value}  ", role), (clean(found.sentence, 4000), Role.PLAIN))
    rows = [_row(answer) for answer in found.answers]
    return [Paragraph(verdict, 2), *heading(f"At revision {grouped(found.revision)}"), *rows]


def _row(answer: HashAnswer) -> Paragraph:
    name: Line = ((clean(answer.name, 200), Role.STRONG),)
    if answer.hash is None:
        why = f"  query failed: {clean(answer.trouble) or 'no response'}"
        return Paragraph((("✗         ", Role.WARN), *name, (why, Role.WARN)), 10)
    at = "never compacted" if answer.compacted < 0 else f"compacted at {grouped(answer.compacted)}"
    return Paragraph(((f"{answer.hash:08x}  ", Role.KEY), *name, (f"  {at}", Role.PLAIN)), 10)
