"""Counts revisions, allowing for a restore that bumped the revision without any writes."""

from __future__ import annotations

from typing import Final

from etcdtui.text import grouped

RAISE: Final = 1_000_000_000
"""The amount by which OpenShift's scripts bump the revision by default, as etcd recommends."""


def skipped(count: int) -> bool:
    """Return whether the count includes a restore's bump. Writes never add that many between two readings."""
    return count >= RAISE


def in_revisions(count: int) -> str:
    """Format a count such as "1 revision" or "18,442 revisions"."""
    said = f"{grouped(count)} {'revision' if count == 1 else 'revisions'}"
    return f"{said} (including those that a restore skipped)" if skipped(count) else said
