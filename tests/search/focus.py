"""The events and traits that bear on the decisions of each procedure, so that its runs meet them often."""

from dataclasses import dataclass, field

from tests.search.case import Trait


@dataclass(frozen=True)
class Focus:
    events: dict[str, float]  # their weights
    traits: dict[Trait, float] = field(default_factory=dict)  # the share of the runs that have each


_MEMBER_FAILS = {
    "member-crashes": 2,
    "host-off": 1,
    "member-partitioned": 1,
    "member-hangs-but-votes": 0.5,
    "fault-disk-almost-full": 0.5,
    "node-updates": 1,
    "rollout-starts": 1,
    "learner-added": 0.5,
    "voter-removed": 0.5,
    "host-renamed": 0.5,
    "api-refused": 0.5,
    "locks-taken": 0.5,
}
_BACKUPS_VANISH = {"local-backups-deleted": 1, "all-backups-deleted": 1, "backups-damaged": 1}
_HIDDEN_FAULTS = {"other-api-servers-crash": 2}  # only a probe shows it
_TIMERS = {"timer-backs-up": 1, "own-timer-backs-up": 1}
_DATA_CHANGES = {
    "members-return": 4,
    "others-commit": 5,
    "others-commit-and-fail": 3,
    "read-errors": 2,
    "host-off": 1,
    "host-isolated": 1,
    "power-fails": 1.5,
    "ssh-hangs": 1,
    "repaired-by-hand": 2,
    "restored-by-hand": 1,
    "old-data-deleted": 1,
    "fault-wiped": 1,
    "fault-disk-full": 1,
    "host-renamed": 0.5,
    "learner-added": 0.5,
    "rollout-starts": 0.5,
    "script-fails": 1,
    "locks-taken": 0.5,
}
_OUTAGE = {
    Trait.LAGGING: 0.5,
    Trait.LEARNER: 0.15,
    Trait.CHOOSES_HOST: 0.25,
    Trait.RESTORED_BEFORE: 0.2,
    Trait.RESTORED_BY_HAND: 0.1,
    Trait.BOOTED: 0.35,
}
_SKIPS = {Trait.SKIPS: 0.15}
_RESTORE = {**_OUTAGE, Trait.TWO_BACKUPS: 0.3, Trait.SLOW_LEARNER: 0.1, Trait.SCRIPT_LEFTOVERS: 0.1, **_SKIPS}
_PROPOSAL = {
    Trait.POWER_CUT: 0.3,
    Trait.TWO_BACKUPS: 0.3,
    Trait.NO_BACKUP: 0.1,
    Trait.RESTORED_BEFORE: 0.15,
    Trait.SCRIPT_LEFTOVERS: 0.1,
    **_SKIPS,
}
_ANY_PROCEDURE = {**_MEMBER_FAILS, "leader-changes": 1, "alarm-corrupt": 0.5, "second-etcdtui": 0.5}
_BACKUP = {**_BACKUPS_VANISH, "script-fails": 2, "member-crashes": 1, "fault-disk-full": 1}
_REPLACEMENT = {
    **_MEMBER_FAILS,
    "members-return": 6,
    "repaired-by-hand": 2,
    "member-removed": 1,
    "machine-created": 1,
    "machine-set-activated": 0.5,
    "guard-turned-on": 2,
    "guard-turned-off": 1,
    "pool-updates": 1,
    "all-backups-deleted": 0.5,
    **_TIMERS,
    "bmcs-die": 1,
    "worker-waits": 1,
    "host-objects-deleted": 1,
}

# The first whose name starts that of a start applies.
_FOCUSES = {
    "replace-unreachable": Focus({**_REPLACEMENT, "members-return": 20}, _SKIPS),
    "replace": Focus(_REPLACEMENT, {Trait.ANY_FAULT: 0.3, Trait.SLOW_LEARNER: 0.2, **_SKIPS}),
    "exchange": Focus(
        {**_MEMBER_FAILS, "successor-removed": 4, "guard-turned-off": 1, "machine-set-activated": 0.5},
        {Trait.SLOW_LEARNER: 0.3, **_SKIPS},
    ),
    **dict.fromkeys(
        ("restore-quorum", "restore-survivor"),
        Focus(
            {**_DATA_CHANGES, "survivor-applies": 4},
            {**_OUTAGE, Trait.NO_BACKUP: 0.3, Trait.GARBLED: 0.2, Trait.ALL_KILLED: 0.1, **_SKIPS},
        ),
    ),
    # Only a cluster with quorum can be backed up.
    "restore-working": Focus(_DATA_CHANGES | _BACKUPS_VANISH | dict.fromkeys(_TIMERS, 12), _RESTORE),
    "restore": Focus(_DATA_CHANGES | _BACKUPS_VANISH, _RESTORE),
    "enter-outage": Focus(_DATA_CHANGES | _BACKUPS_VANISH, {**_PROPOSAL, **_OUTAGE, Trait.GARBLED: 0.2}),
    "enter-working": Focus(_DATA_CHANGES | _BACKUPS_VANISH | dict.fromkeys(_TIMERS, 12), _PROPOSAL),
    "enter": Focus(_DATA_CHANGES | _BACKUPS_VANISH, _PROPOSAL),
    "undo": Focus(
        _DATA_CHANGES | _TIMERS, {**_OUTAGE, Trait.HOSTS_RETURN: 0.7, Trait.NO_BACKUP: 0.3, **_SKIPS}
    ),
    "repair-host": Focus(_MEMBER_FAILS | dict.fromkeys(_BACKUPS_VANISH, 4), {Trait.BACKUP_ON_EACH_HOST: 0.8}),
    "repair": Focus(
        {**_MEMBER_FAILS, "members-return": 2, "member-removed": 1, "guard-turned-on": 0.5},
        {Trait.ANY_FAULT: 0.35, Trait.BACKUP_ON_EACH_HOST: 0.5, **_SKIPS},
    ),
    "nospace": Focus({**_MEMBER_FAILS, "alarm-corrupt": 4, "all-backups-deleted": 1}, _SKIPS),
    "backup-": Focus(_BACKUP, _SKIPS),
    "backup": Focus(_BACKUP | _HIDDEN_FAULTS, {Trait.REBOOTS: 0.8, Trait.RESTARTING_MEMBER: 0.25, **_SKIPS}),
    "prune": Focus({**_BACKUPS_VANISH, "host-backups-deleted": 1, **_TIMERS}, {Trait.BAD_LAST_BACKUP: 0.3}),
    "maintenance": Focus(_ANY_PROCEDURE | _HIDDEN_FAULTS, {Trait.RESTARTING_MEMBER: 0.15, **_SKIPS}),
    **dict.fromkeys(
        ("rolling", "prepare"),
        Focus(
            {**_ANY_PROCEDURE, **_HIDDEN_FAULTS, "ssh-hangs": 1, "host-reboots": 1, "command-reply-lost": 1},
            {Trait.PLAYBOOKS: 0.7, Trait.RESTARTING_MEMBER: 0.1, Trait.LEADER: 0.3, **_SKIPS},
        ),
    ),
    "": Focus(_ANY_PROCEDURE, _SKIPS),
}


def find_focus(start_name):
    return next(focus for prefix, focus in _FOCUSES.items() if start_name.startswith(prefix))
