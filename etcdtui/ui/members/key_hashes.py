"""Screen with the comparison of all members' key hashes, queried in the background."""

from collections.abc import Callable

from etcdtui.model.cluster.storage.key_hashes import HashComparison, HashResponse, HashVerdict
from etcdtui.text import format_number, format_short_duration, sanitize
from etcdtui.ui.documents.query_screen import QueryScreen, render_waiting_note
from etcdtui.ui.rendering.document_rows import make_heading, render_error
from etcdtui.ui.rendering.styled_text import Line, Paragraph, Role, muted_line

EXPLANATION = (
    "Each member hashes all its keys (HashKV) up to the same revision. Only members compacted at the same "
    "revision can be compared. If the hashes differ, a member is corrupt and clients read different data.",
    "This reads all keys on each member, which takes several seconds on a large database.",
)
SAMENESS_SYMBOLS = {
    HashVerdict.IDENTICAL: ("●", Role.GOOD),
    HashVerdict.DIFFERENT: ("✗", Role.BAD),
    HashVerdict.UNKNOWN: ("○", Role.WARN),
}


class HashesScreen(QueryScreen[HashComparison]):
    """Compares the key hashes of all voting members."""

    def get_blocking_query(self) -> Callable[[], HashComparison]:
        return self.app.procedures.compare_hashes

    def render_title(self) -> Line:
        if self.finished_at is None:
            progress = f"querying all members for {format_short_duration(self.app.clock() - self.started_at)}"
        else:
            seconds_ago = self.app.clock() - self.finished_at
            progress = "live" if seconds_ago < 1 else f"{format_short_duration(seconds_ago)} ago"
        return ("Key hashes", Role.STRONG), (f" · {progress}", Role.PLAIN)

    def render_paragraphs(self) -> list[Paragraph]:
        if self.result is not None:
            paragraphs = render_comparison(self.result)
        elif self.error is not None:
            paragraphs = render_error(self.error.message, self.error.hint)
        else:
            paragraphs = [render_waiting_note("the members")]
        for text in EXPLANATION:
            paragraphs += [Paragraph(()), Paragraph(muted_line(text))]
        return paragraphs


def render_comparison(comparison: HashComparison) -> list[Paragraph]:
    """Render the verdict, then the result of each member."""
    symbol, role = SAMENESS_SYMBOLS[comparison.verdict]
    verdict: Line = (
        (f"{symbol} {comparison.verdict.value}  ", role),
        (sanitize(comparison.message, 4000), Role.PLAIN),
    )
    rows = [_render_member_hash(member_hash) for member_hash in comparison.responses]
    return [Paragraph(verdict, 2), *make_heading(f"At revision {format_number(comparison.revision)}"), *rows]


def _render_member_hash(member_hash: HashResponse) -> Paragraph:
    name: Line = ((sanitize(member_hash.name, 200), Role.STRONG),)
    if member_hash.hash is None:
        reason = f"  query failed: {sanitize(member_hash.error) or 'no response'}"
        return Paragraph((("✗         ", Role.WARN), *name, (reason, Role.WARN)), 10)
    compaction = (
        "never compacted"
        if member_hash.compact_revision < 0
        else f"compacted at {format_number(member_hash.compact_revision)}"
    )
    return Paragraph(((f"{member_hash.hash:08x}  ", Role.KEY), *name, (f"  {compaction}", Role.PLAIN)), 10)
