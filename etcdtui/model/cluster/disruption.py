"""The kinds of events that other work can bring about."""

from enum import StrEnum


class Disruption(StrEnum):
    """The values are stored in a view."""

    OTHER = "other"  # never expected, whatever else is going on
    START = "start"
    STOP = "stop"  # orderly, but not known to be part of a restart
    RESTART = "restart"  # known to be orderly
    DEFRAGMENTATION = "defragmentation"
    HANDOVER = "handover"
    ROLLOUT = "rollout"
    BOOT = "boot"
    MEMBER_AWAY = "member-away"  # with no cause known
    MEMBER_RESET = "member-reset"  # its manifest, data or membership was taken away
    HOST_AWAY = "host-away"
    LEADER_CHANGE = "leader-change"  # planned or not
    ELECTION = "election"  # known to be unplanned
    NO_SERVICE = "no-service"  # what the members and the API suffer without quorum
    RESTART_OUTAGE = "restart-outage"  # a brief loss of quorum, as any restart causes with two members
    MEMBERSHIP = "membership"  # the passing states of a change of members
    CRASH = "crash"  # as logged
    KILL = "kill"  # a start after a run that logged no end
    RESTART_LOOP = "restart-loop"
    WAITS = "waits"  # of requests, with no sign that the member itself is slow
    SLOWNESS = "slowness"
    NEW_CLUSTER = "new-cluster"  # for a moment, sources disagree about the cluster's ID
