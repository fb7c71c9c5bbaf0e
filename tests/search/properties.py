"""The properties that every run must have."""

from enum import StrEnum


class Property(StrEnum):
    ONE_ORIGIN = "one-origin"  # members with data of different origins never run together
    WATCHED = (
        "watched"  # a host that comes back starts no old member, and an old cluster that ran is reported
    )
    ACCEPTED_COST = "accepted-cost"  # no command costs more quorum, service or data than the user accepted
    STATED_LOSS = "stated-loss"  # a restore gives up no more than its confirmed questions said
    NEWEST_DATA = "newest-data"  # unless the user chose, it takes the newest usable data that it can reach
    PROPOSAL = "proposal"  # Enter never proposes older data while newer usable data is within reach
    KEPT_QUORUM = "kept-quorum"  # a run that meets no new fault never ends without the quorum that it found
    ANNOUNCED_OUTAGE = "announced-outage"  # the plan states every outage that no new fault explains
    ONE_AT_A_TIME = "one-at-a-time"  # after a restore, a rollout alone never has two members down
    WAY_OUT = "way-out"  # nothing is stopped or moved without the promised way forward or back
    KEPT_BACKUPS = "kept-backups"  # pruning keeps the newest readable backup, and what an open run needs
    CURRENT_BACKUP = "current-backup"  # work that needs a backup never relies on one of a former release
    LOCK = "lock"  # a run changes nothing after another one has taken its locks
    ONE_YES = "one-yes"  # no script is told that a node can go down while another may still reboot one
    SIZE = "size"  # voters and Machines never exceed the planned number
    JOURNALED_ONCE = "journaled-once"  # every change is journaled first, and takes effect once
    DONE_IS_TRUE = "done-is-true"
    REVISION = "revision"  # it never goes backwards for a client, and no cache stays stale
    RECOVERY = "recovery"  # once faults stop, the user reaches a healthy cluster if there is usable data
    NO_DEAD_END = "no-dead-end"  # an unprepared user needs help only for what no program can do
    NEXT_STEP = "next-step"  # the step that a refusal names works
    NO_LEFTOVERS = "no-leftovers"  # no lock, debug pod, disabled quorum guard or paused pool stays unreported
    NO_OLD_OBJECTS = (
        "no-old-objects"  # after a replacement, each voter has its linked objects, and no others remain
    )
    OTHER_HOSTS = "other-hosts"  # only the replaced and the chosen host are taken, erased or switched off
    ANNOUNCED_ERASURE = "announced-erasure"  # no disk is erased unless a confirmed question said so
    CREDENTIALS = "credentials"  # those of a BMC reach no file, plan or event
    ADD_FIRST = (
        "add-first"  # while no member is disturbed, an exchange keeps quorum, all voters and the guard
    )
    ADVICE_CURES = "advice-cures"  # beside an open run, following the advice still ends an emergency
    ADVICE_IS_SAFE = "advice-is-safe"  # it revives no unwanted run, and no host that must stay off
    ONE_CLUSTER = "one-cluster"  # nothing is written to another cluster
    NO_CRASH = "no-crash"  # of etcdtui or of the simulation


class Violation(Exception):
    """``summary`` is the same for all runs that fail in the same way, and ``detail`` is about this one."""

    def __init__(self, violated, summary, detail=""):
        super().__init__(f"{violated}: {summary}")
        self.violated, self.detail = violated, detail
