"""Everything that decides one run, and its form on the command line."""

from dataclasses import dataclass, fields
from enum import StrEnum

SUBJECT = -1  # in place of a host's number: the recovery host, the new leader, or else the host of the step


class Moment(StrEnum):
    """When an event happens. If the step has no such moment, it happens at the next one."""

    PLANNING = "planning"  # before the plan is made, whatever the step
    BEFORE = "before"
    QUESTION = "question"
    COMMAND = "command"
    WAIT = "wait"
    DECISION = "decision"  # like QUESTION, but its position counts only the steps that may ask
    CHANGE = "change"  # like BEFORE, but its position counts only the steps that change something


class Presence(StrEnum):
    """What etcdtui does while an event happens."""

    RUNNING = "running"
    PAUSED = "paused"  # for minutes, at a question or between two steps
    KILLED = "killed"  # and resumed at once
    AWAY = "away"  # killed, and resumed hours later
    LEFT = "left"  # by the user, who resumes it minutes later
    CANCELLED = "cancelled"  # by the user, who stops a running job, and resumes minutes later if possible


class Trait(StrEnum):
    """A variation of the start, or a habit of the user."""

    LAGGING = "lagging"  # quorum is lost in stages, between which clients write
    LEARNER = "learner"  # a member is a learner when quorum is lost
    GARBLED = "garbled"  # the databases that are ahead of another are overwritten
    ALL_KILLED = "all-killed"  # every member ends at once, before it has applied the last writes
    SLOW_LEARNER = "slow-learner"
    ANY_FAULT = "any-fault"  # the member has another fault than the usual ones of the start
    NO_BACKUP = "no-backup"
    TWO_BACKUPS = "two-backups"
    BACKUP_ON_EACH_HOST = "backup-on-each-host"
    BAD_LAST_BACKUP = "bad-last-backup"  # every copy of the newest one is truncated
    RESTARTING_MEMBER = "restarting-member"  # a member votes, but keeps being restarted
    REBOOTS = "reboots"  # a node, as soon as a backup says that it can go down
    PLAYBOOKS = "playbooks"  # of colleagues, which reboot other nodes with --prepare at the same time
    RESTORED_BEFORE = "restored-before"
    SCRIPT_LEFTOVERS = "script-leftovers"  # each host has unique data where the restore script keeps old data
    RESTORED_BY_HAND = "restored-by-hand"  # just before, on a host whose disk has failed since
    HOSTS_RETURN = "hosts-return"  # before an undo, with the data from before the restore
    BOOTED = "booted"  # all hosts that are on have booted since the API went down
    POWER_CUT = "power-cut"  # quorum is lost because hosts are off
    FROZEN = "frozen"  # quorum is lost because members are frozen
    LEFT_DURING_JOB = "left-during-job"  # the restore that is undone never saw the end of its safety copy
    MANIFEST_MOVED = "manifest-moved"
    FAILED_MACHINE = "failed-machine"  # an abandoned replacement has left one
    NO_MEMBER = "no-member"  # an abandoned replacement has left a running host without member and Machine
    LEADER = "leader"  # is the member that the user chooses
    CHOOSES_HOST = "chooses-host"
    SKIPS = "skips"  # a step that has failed, wherever that is offered
    SLOW_LINK = "slow-link"  # a restore without quorum verifies its data on the host
    IPV6 = "ipv6"
    LONG_NAMES = "long-names"
    MISLEADING_NAMES = "misleading-names"
    GROWN = "grown"  # the control plane was installed with three nodes
    STATIC_ADDRESSES = "static-addresses"  # on vSphere, where somebody must bind each new Machine's claim
    LATE_BMC_ERROR = "late-bmc-error"  # the old server's BMC is dead, and nobody knows yet
    WRONG_INSPECTION = "wrong-inspection"  # it misses the address of the chosen server's node
    OPEN_ROLLOUT = "open-rollout"  # the member fails during a rollout of etcd
    DIED_IN_UPDATE = "died-in-update"  # the host is lost in its reboot, and the others await their update
    STRICT_GUARD = "strict-guard"  # a new Node does not lift the quorum guard
    FAILING_INSTALLER = "failing-installer"  # the first installers of etcd fail on some hosts


class Policy(StrEnum):
    """What the user tries first with a run that has stopped."""

    RESUME = "resume"
    UNDO = "undo"
    ABANDON = "abandon"


class Login(StrEnum):
    """What the user has for the API. A token is an object in etcd."""

    TOKEN = "token"  # older than every backup
    NONE = "none"  # SSH only
    NEW_TOKEN = "new-token"  # the restore of a backup deletes it
    EXPIRED_TOKEN = "expired-token"
    DEAD_BALANCER = "dead-balancer"


class Backups(StrEnum):
    """Where the backups are. Only etcdtui's own have a manifest, and the others are a cron job's."""

    OWN = "own"
    ON_HOST = "on-host"
    LOCAL = "local"
    IN_STORE = "in-store"


class SavedState(StrEnum):
    """What etcdtui remembers of the cluster. Unless that is current, it has no journal either."""

    CURRENT = "current"
    NONE = "none"
    OUTDATED = "outdated"  # every member has got a new ID since


class Faults(StrEnum):
    PASSING = "passing"  # they end when the run has stopped
    LASTING = "lasting"  # those of a host stay until the user takes a step that cures them


@dataclass(frozen=True)
class User:
    """The defaults describe a user who is prepared."""

    login: Login = Login.TOKEN
    backups: Backups = Backups.OWN
    saved: SavedState = SavedState.CURRENT
    faults: Faults = Faults.PASSING

    @property
    def is_prepared(self):
        return self == User()

    def __str__(self):
        return _format_settings(self)


class Departure(StrEnum):
    """How the owner parts from a run."""

    NEVER = "never"
    DECLINES = "declines"  # at a question
    KILLED = "killed"  # with the program
    QUITS = "quits"
    UNATTENDED = "unattended"  # the program goes on until it needs an answer or a host
    FOR_UNDO = "for-undo"  # the program dies at the undo's plan, which has abandoned the restore
    BY_HAND = "by-hand"  # the program dies, and the owner goes on without it


class LaterFault(StrEnum):
    """What happens, while the owner is away, to members that the run is not about."""

    NONE = "none"
    STOPPED_MEMBER = "stopped-member"
    STOPPED_MAJORITY = "stopped-majority"
    FILLING_DISK = "filling-disk"
    NOSPACE = "nospace"


class Person(StrEnum):
    OWNER = "owner"
    COLLEAGUE = "colleague"  # who has the team's backups, but no journal


class Kubeconfig(StrEnum):
    """The other one belongs to a healthy cluster with the same node names."""

    OWN = "own"
    OTHER = "other"
    OTHER_AT_RESUME = "other-at-resume"


@dataclass(frozen=True)
class Conduct:
    """The defaults describe a user who stays with the run, and with its cluster."""

    leaves: Departure = Departure.NEVER
    at: int = 0  # in thousandths of the steps at which that is possible
    hours: int = 1  # until somebody looks again
    later: LaterFault = LaterFault.NONE
    returns: Person = Person.OWNER
    kubeconfig: Kubeconfig = Kubeconfig.OWN

    def __str__(self):
        return _format_settings(self)


class Update(StrEnum):
    """Of OpenShift, after the last backup."""

    NONE = "none"
    PATCH = "patch"
    MINOR = "minor"


@dataclass(frozen=True)
class Past:
    """What the cluster has been through before the start."""

    uptime: int = 60  # seconds, of each run of a member that keeps being restarted
    update: Update = Update.NONE

    def __str__(self):
        return _format_settings(self)


def _format_settings(settings):
    values = ((field, getattr(settings, field.name)) for field in fields(settings))
    return ",".join(f"{field.name}={value}" for field, value in values if value != field.default)


@dataclass(frozen=True)
class Occurrence:
    """One event in a run. A fault without ``seconds`` lasts until the run has stopped."""

    event: str
    host: int = 0  # its number; 0 for all hosts
    position: int | str = (
        0  # of the step, in thousandths of the plan, or how its key starts, with - for spaces
    )
    moment: Moment = Moment.BEFORE
    presence: Presence = Presence.RUNNING
    seconds: int = 0

    def __str__(self):
        return ":".join(map(str, vars(self).values()))


@dataclass(frozen=True)
class Case:
    start: str
    release: str = "4.16"
    size: int = 3
    transport: str = "ssh"
    policy: Policy = Policy.RESUME
    seed: int = 0  # for the details of the start, and the order of threads
    occurrences: tuple[Occurrence, ...] = ()
    traits: tuple[Trait, ...] = ()
    user: User = User()
    conduct: Conduct = Conduct()
    past: Past = Past()

    def __str__(self):
        *settings, occurrences, traits, user, conduct, past = vars(self).values()
        return ",".join(filter(None, map(str, (*settings, user, conduct, past, *traits, *occurrences))))


def parse_case(text):
    """Read what ``str`` makes of a case. Raises ValueError."""
    start, release, size, transport, policy, seed, *rest = text.split(",")
    occurrences = tuple(parse_occurrence(item) for item in rest if ":" in item)
    traits = tuple(Trait(item) for item in rest if ":" not in item and "=" not in item)
    values = dict(item.split("=") for item in rest if "=" in item)
    settings = [_take_settings(settings_type, values) for settings_type in (User, Conduct, Past)]
    if values:
        raise ValueError(f"A case has no {', '.join(sorted(values))}.")
    return Case(
        start, release, int(size), transport, Policy(policy), int(seed), occurrences, traits, *settings
    )


def _take_settings(settings_type, values):
    given = (field for field in fields(settings_type) if field.name in values)
    return settings_type(**{field.name: type(field.default)(values.pop(field.name)) for field in given})


def parse_occurrence(text):
    event, host, position, moment, presence, seconds = text.split(":")
    position = int(position) if position.isdigit() else position
    return Occurrence(event, int(host), position, Moment(moment), Presence(presence), int(seconds))
