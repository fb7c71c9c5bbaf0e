"""Counts revisions, allowing for a restore that bumped the revision without any writes."""

from typing import Final

from etcdtui.text import format_number

DEFAULT_REVISION_BUMP: Final = 1_000_000_000
"""The amount by which OpenShift's scripts bump the revision by default, as etcd recommends."""


def includes_revision_bump(count: int) -> bool:
    """Return whether the count includes a restore's bump. Writes never add that many between two readings."""
    return count >= DEFAULT_REVISION_BUMP


def format_revision_count(count: int) -> str:
    """Format a count such as "1 revision" or "18,442 revisions"."""
    text = f"{format_number(count)} {'revision' if count == 1 else 'revisions'}"
    return f"{text} (including those that a restore skipped)" if includes_revision_bump(count) else text
