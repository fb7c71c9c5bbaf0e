"""The kinds of events that the history merges or marks."""

from enum import StrEnum


class Disruption(StrEnum):
    """The values are stored in a view."""

    OTHER = "other"
    START = "start"
    RESTART = "restart"  # known to be orderly
    DEFRAGMENTATION = "defragmentation"
    HANDOVER = "handover"
    ROLLOUT = "rollout"
    BOOT = "boot"
    LEADER_CHANGE = "leader-change"  # planned or not
    SLOWNESS = "slowness"
