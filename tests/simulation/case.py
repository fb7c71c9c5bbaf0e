"""Everything that decides one run, and its form on the command line."""

from __future__ import annotations

from dataclasses import dataclass
from enum import StrEnum


class Moment(StrEnum):
    """When an event happens. If the step has no such moment, it happens at the next one."""

    PLANNING = "planning"  # before the plan is made, whatever the step
    BEFORE = "before"
    QUESTION = "question"
    COMMAND = "command"
    WAIT = "wait"


class Presence(StrEnum):
    """What etcdtui does while an event happens."""

    RUNNING = "running"
    PAUSED = "paused"  # for minutes, at a question or between two steps
    KILLED = "killed"  # and resumed at once
    AWAY = "away"  # killed, and resumed hours later
    LEFT = "left"  # by the user, who resumes it minutes later


class Policy(StrEnum):
    """What the user tries first with a run that has stopped."""

    RESUME = "resume"
    UNDO = "undo"
    ABANDON = "abandon"


@dataclass(frozen=True)
class Occurrence:
    """One event in a run. A fault without ``seconds`` lasts until the run has stopped."""

    event: str
    host: int = 0  # its number; 0 for all hosts
    position: int = 0  # of the step, in thousandths of the plan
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

    def __str__(self):
        *settings, occurrences = vars(self).values()
        return ",".join(map(str, (*settings, *occurrences)))


def parse_case(text):
    """Read what ``str`` makes of a case. Raises ValueError."""
    start, release, size, transport, policy, seed, *rest = text.split(",")
    occurrences = tuple(map(_parse_occurrence, rest))
    return Case(start, release, int(size), transport, Policy(policy), int(seed), occurrences)


def _parse_occurrence(text):
    event, host, position, moment, presence, seconds = text.split(":")
    return Occurrence(event, int(host), int(position), Moment(moment), Presence(presence), int(seconds))
