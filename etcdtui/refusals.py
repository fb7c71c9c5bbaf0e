"""Codes of refusals. The values are public: they stand in JSON and in the journal, and never change."""

from __future__ import annotations

from enum import StrEnum


class Refusal(StrEnum):
    """Why etcdtui does not do what was asked."""

    UNSPECIFIED = "unspecified"
    READ_ONLY = "read-only"
    NOTHING_TO_DO = "nothing-to-do"
    NO_QUORUM = "no-quorum"
    QUORUM_AT_RISK = "quorum-at-risk"
    STALE_DATA = "stale-data"
    NO_TIME_SERVER = "no-time-server"
    NEEDS_SSH = "needs-ssh"
    UPDATE_RUNNING = "update-running"
    OTHER_ALARM = "other-alarm"
    MEMBER_LEADS = "member-leads"
    DISK_FULL = "disk-full"
    DATABASE_FULL = "database-full"
    VERSION_DEFECT = "version-defect"
    ROLLOUT_RUNNING = "rollout-running"
    NODE_DELETING = "node-deleting"
    FILE_CHANGED = "file-changed"
    NO_BACKUP = "no-backup"
    BAD_BACKUP = "bad-backup"
    SEVERAL_BACKUPS = "several-backups"
    OVER_LIMIT = "over-limit"
    UNSAFE_ARCHIVE = "unsafe-archive"
    ENCRYPTED = "encrypted"
    OTHER_CLUSTER = "other-cluster"
    OTHER_HOST = "other-host"
    LOCKED = "locked"
    NO_REPAIR = "no-repair"
    MEMBER_UNHEALTHY = "member-unhealthy"
    UNREADABLE_RECORD = "unreadable-record"
