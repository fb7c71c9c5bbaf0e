"""Members marked for replacement. A mark changes nothing; its verdict is shown below the member table."""

from __future__ import annotations

from collections.abc import Collection, Sequence

from etcdtui.model.cluster.probe import Probe
from etcdtui.model.cluster.view import ClusterView
from etcdtui.procedures.replace.judgement import Judgement, Standing
from etcdtui.text import clean, listed
from etcdtui.ui.documents.document import Document
from etcdtui.ui.read_only import HOW
from etcdtui.ui.rendering.styled_text import Line, Paragraph, Role, wrap
from etcdtui.ui.screen_state import Mark, ScreenState

SIGN = "x"  # before a marked member's name
NAME = 60
REASON = 1200
EVERY = 20.0  # seconds between probes of a marked member


class Marks:
    """The marked members, in the order of marking."""

    def __init__(self) -> None:
        self._names: dict[int, str] = {}
        self._probes: dict[int, Probe] = {}  # the latest probe of each member
        self._asked: dict[int, float] = {}  # by the monotonic clock
        # Not probed again meanwhile, as a second probe could finish first
        self._under_way: set[int] = set()

    def turn(self, member_id: int, name: str) -> None:
        """Mark or unmark a member."""
        if self._names.pop(member_id, None) is None:
            self._names[member_id] = clean(name, NAME)
        self._probes.pop(member_id, None)
        self._asked.pop(member_id, None)

    def has(self, member_id: int) -> bool:
        return member_id in self._names

    def let_go(self, view: ClusterView) -> Sequence[str]:
        """Unmark the members that have left the member list, and return their names."""
        told = view.members.value
        if told is None:
            return ()
        there = {member.id for member in told.members}
        return [self._names.pop(member_id) for member_id in list(self._names) if member_id not in there]

    def judged(self, view: ClusterView, now: float) -> tuple[Mark, ...]:
        """Return the marks with their verdicts, in the order of removal. ``now`` is in seconds since the
        epoch.
        """
        turns = self._in_turn(view, now)
        goes = bool(turns) and self._may_go(view, turns[0], now)
        # If no member may be removed first, each is judged by itself, so
        # that it is refused for its own reason.
        return tuple(
            Mark(one, self._names[one], self._judge(view, one, turns if goes else (one,), now))
            for one in turns
        )

    def to_examine(self, marks: Sequence[Mark], clock: float) -> Sequence[int]:
        """Return the IDs of the members that are due for a probe, and record those probes as started."""
        due = [
            mark.member_id
            for mark in marks
            if mark.member_id not in self._under_way
            if (mark.judgement.standing is Standing.EXAMINING and mark.member_id not in self._asked)
            or (mark.member_id in self._probes and clock - self._asked.get(mark.member_id, 0.0) >= EVERY)
        ]
        self._asked |= dict.fromkeys(due, clock)
        self._under_way |= set(due)
        return due

    def examined(self, member_id: int, probe: Probe) -> None:
        self._under_way.discard(member_id)
        if member_id in self._names:
            self._probes[member_id] = probe

    def _in_turn(self, view: ClusterView, now: float) -> tuple[int, ...]:
        """Return the marked IDs in marking order, but with the first removable member at the front."""
        first = [one for one in self._names if self._may_go(view, one, now)][:1]
        return (*first, *(one for one in self._names if one not in first))

    def _may_go(self, view: ClusterView, member_id: int, now: float) -> bool:
        judged = self._judge(view, member_id, (member_id,), now)
        return judged.allowed or judged.standing is Standing.EXAMINING

    def _judge(self, view: ClusterView, member_id: int, marked: Collection[int], now: float) -> Judgement:
        from etcdtui.procedures.replace.verdict import judge_removal

        return judge_removal(view, member_id, marked, now=now, probe=self._probes.get(member_id))


def waiting(marks: Sequence[Mark]) -> str:
    """Say which members must wait for the first one. Return an empty string if there are none."""
    if len(marks) < 2:
        return ""
    names = [mark.name for mark in marks[1:]]
    verb = "waits" if len(names) == 1 else "wait"
    done = "removed" if marks[0].judgement.only_removed else "replaced"
    return f"One at a time: {listed(names)} {verb} until {marks[0].name} is {done}."


_LOOKS = {
    Standing.ALLOWED: ("●", Role.GOOD),
    Standing.DISCOURAGED: ("▲", Role.WARN),
    Standing.EXAMINING: ("○", Role.MUTED),
    Standing.WAITS: ("⏸", Role.WARN),
    Standing.NEEDLESS: ("▲", Role.WARN),
    Standing.REFUSED: ("✗", Role.BAD),
}


def foot(marks: Sequence[Mark], width: int, most: int) -> list[Line]:
    """Render the verdicts in at most ``max_lines`` lines.

    All are shown in full if they fit, else only the first, else only summaries. The decision itself is never
    cut off, and a hint says where to find the reasons.
    """
    full = [line for mark in marks for line in _in_full(mark, width)]
    first = [*_in_full(marks[0], width), *_briefly(marks[1:], width)]
    for lines in (full, first, _briefly(marks, width)):
        if len(lines) <= most:
            return lines
    counts = ", ".join(f"{len(alike)} {word}" for word, alike in _by_word(marks).items())
    return wrap(((f"{SIGN} {counts}  :marks", Role.WARN),), width, 2)[:most]


def _in_full(mark: Mark, width: int) -> list[Line]:
    judged = mark.judgement
    sign, role = _LOOKS[judged.standing]
    said = role if judged.standing is Standing.DISCOURAGED else Role.PLAIN
    parts = [(f"  {sign} ", role), (clean(judged.sentence, REASON), said)]
    if judged.allowed:
        what = "removal" if judged.only_removed else "replacement"
        anyway = " anyway" if judged.standing is Standing.DISCOURAGED else ""
        parts += [("  Press ", Role.MUTED), ("X", Role.KEY), (f" to plan its {what}{anyway}.", Role.MUTED)]
    return wrap(tuple(parts), width, 4)


def _briefly(marks: Sequence[Mark], width: int) -> list[Line]:
    """Render the names of the marked members, grouped by verdict."""
    out: list[Line] = []
    for word, alike in _by_word(marks).items():
        sign, role = _LOOKS[Standing(word)]
        names = ", ".join(mark.name for mark in alike)
        more: Line = (("  see :marks", Role.MUTED),)
        out += wrap(((f"  {sign} {word}: ", role), (names, Role.PLAIN), *more), width, 4)
    return out


def _by_word(marks: Sequence[Mark]) -> dict[str, list[Mark]]:
    groups: dict[str, list[Mark]] = {}
    for mark in marks:
        groups.setdefault(mark.word, []).append(mark)
    return groups


def marks_document(state: ScreenState) -> Document:
    """Return a document with all verdicts in full."""
    out: list[Paragraph] = []
    for mark in state.marks:
        judged = mark.judgement
        sign, role = _LOOKS[judged.standing]
        out.append(Paragraph(((f"{sign} {mark.word}  ", role), (mark.name, Role.STRONG))))
        sentences = [words for words in (judged.sentence, judged.arithmetic, judged.hint) if words]
        out += [Paragraph((("  ", Role.PLAIN), (clean(words, 4000), Role.PLAIN)), 2) for words in sentences]
        out.append(Paragraph(()))
    if not out:
        how = HOW if state.read_only else "Press x on a member to mark it."
        out = [Paragraph(((f"No member is marked. {how}", Role.PLAIN),)), Paragraph(())]
    if not state.read_only:
        out.append(Paragraph(((WHAT, Role.MUTED),)))
    return Document((("Marked for removal", Role.STRONG), (f"  {len(state.marks)}", Role.PLAIN)), tuple(out))


WHAT = (
    "A mark changes nothing. Press X to see the plan for the first member that can be replaced. It takes a "
    "backup and asks for the member's name before the removal. The others follow one at a time."
)
