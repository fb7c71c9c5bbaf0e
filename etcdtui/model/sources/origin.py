"""Where a view comes from if it is not of a live cluster."""

from dataclasses import dataclass
from enum import StrEnum

from etcdtui.model.sources.pasted_output import PastedOutput
from etcdtui.model.sources.quoted_message import QuotedMessage


class OriginKind(StrEnum):
    """The values appear in JSON output."""

    MUST_GATHER = "must-gather"
    FILES = "files"  # objects or logs without etcd's own answers
    GATHER = "gather"  # etcdtui's own archive, which holds everything that the live view had


@dataclass(frozen=True, slots=True)
class Origin:
    """The saved files behind a view, whose ``now`` is the time of their collection.

    ``problems`` has a sentence for each part of them that could not be read.
    """

    kind: OriginKind
    is_time_estimated: bool = False  # no time was recorded, so it is the newest one in the files
    problems: tuple[str, ...] = ()
    paths: tuple[str, ...] = ()  # as the user gave them
    alarms: tuple[str, ...] = ()  # saved apart from the members' status, which may be missing
    left_out: tuple[str, ...] = ()  # a sentence for each part that is of another moment or kind
    is_file_time: bool = False  # the files state no time at all, so it is when they were written or copied
    pasted: PastedOutput | None = None
    quotes: tuple[QuotedMessage, ...] = ()
    is_excerpt: bool = False  # It has only pasted output, text or loose logs, and no object or whole answer.

    @property
    def has_hosts(self) -> bool:
        """Whether the hosts were read, and the members were measured."""
        return self.kind is OriginKind.GATHER

    @property
    def label(self) -> str:
        """A noun phrase such as "this must-gather"."""
        return _LABELS[self.kind]


_LABELS = {
    OriginKind.MUST_GATHER: "this must-gather",
    OriginKind.FILES: "these files",
    OriginKind.GATHER: "this archive",
}
