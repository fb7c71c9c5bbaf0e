"""Words advice for the command line: a command where the dashboard names a key.

Findings, refusals and the records of earlier runs are worded once, for the dashboard, and JSON keeps those
words. So this is the last thing that happens to a sentence, and it never gets a command that is run.
"""

from __future__ import annotations

import logging
import re
import shlex
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager
from typing import TextIO

from etcdtui.terminal_output import fitted, say

DASHBOARD = "in the dashboard"  # follows a command that only exists there
_ONLY_THERE = "hashes|undo|putback|guard|debts|csr|requests|leftovers|replace|mark|lead|logs|upload|trust"
_KEYS = {
    "R": "etcdtui restore --dry-run",
    "J": "etcdtui journal",
    "L": ":lead",
    "X": ":replace",
    "b": "etcdtui backup",
    "u": ":upload",
    "F": "etcdtui fix",
    "enter": "etcdtui diagnose",
}
_NODE = r"[\w.:-]*\w"
_FOREIGN = re.compile(r"“[^”]*”|(?:\bits|^ *) log: (?!l on the member).*")  # names, output and log lines
_ON_CLUSTER = re.compile(
    r"(?<![\w/-])etcdtui(?= (?:status|diagnose|doctor|fix|defrag|maintenance|space|backups?|fetch|prune"
    r"|verify|rehearse|extract|recover|restore|resume)\b)"
    r"|(?:(?<=start )|(?<=[Rr]un ))etcdtui(?=,| without)"
)
_where: list[str] = []  # the options that chose the cluster; a run prints from its own thread


def _lead_to_command(found: re.Match[str]) -> str:
    """The goal first, so that the command ends the sentence."""
    unnamed = "NODE" if found["key"] == "F" else ""
    goal, node = found["goal"], {"a member": "NODE", None: unnamed}.get(found["node"], found["node"])
    command = f"{_KEYS[found['key']]} {node}".rstrip()
    return f"{goal[:1].upper()}{goal[1:]}: {command}{'.' if found.end() < len(found.string) else ''}"


_RULES: tuple[tuple[str, str | Callable[[re.Match[str]], str]], ...] = (
    # The command is named beside the key already.
    (r"(?::space|\bF,|\bv in its details,|(?<=: )(?:d, then )?b,) or (?=etcdtui)", ""),
    (r" with F on a member, or:", ":"),
    (r"press r or (?=start)|(?<=again) \(r\)|(?<=first) \(r\)", ""),
    (r"\br: try again now|Refresh \(r\)", "Run the command again"),
    # The command line prints the details with the finding.
    (r"\benter: (?:details|which ones|its message|the reason)\.? ?", ""),
    (r"\benter: diagnose it\.", "See why: etcdtui diagnose"),
    (rf"\benter: diagnose ({_NODE}), then a names", r"etcdtui diagnose \1 --audit names"),
    (rf"\benter: diagnose ({_NODE})(?:\.$)?", r"See why: etcdtui diagnose \1"),
    (r"\benter on each member: diagnose it", "See why: etcdtui diagnose"),
    (r"\benter on (?:its row|each row|a failed member|a member(?!:))", "etcdtui diagnose"),
    (r"\bF on (?:its|each) row", "etcdtui fix NODE"),
    (
        rf"(?:^|(?<=[.→] ))(?P<key>F|enter|b|u)(?: on (?P<node>a member|{_NODE}))?: "
        r"(?P<goal>.+?)\.(?= [A-Z]|$)",
        _lead_to_command,
    ),
    (rf"\b(F|enter) on ({_NODE})", lambda found: f"{_KEYS[found[1]]} {found[2]}"),
    (r"(?:(?<=\()|(?<=: ))F(?=[).]|$)", "etcdtui fix NODE"),
    (r"(?:(?<=\()|(?<=: ))enter(?=[).]|$)", "etcdtui diagnose"),
    (r"(?<=reboot: )m\.", "etcdtui maintenance NODE"),
    (r"(?:(?<=backup: )|(?<=first \())[bu](?=[).]|$)", lambda found: _KEYS[found[0]]),
    (r"(?:(?<=\()|(?<=: )|(?<=, or ))[RJLX](?=[).,]|$| shows)", lambda found: _KEYS[found[0]]),
    (r"\bx on its row(?:, then :replace)?", ":mark and :replace"),
    (r"(?<=log \()l(?=\))|\bl (?:on the member|in its diagnosis)", ":logs"),
    (r"Continue or abandon it \(:resume\)", "Continue it (etcdtui resume), or abandon this run (:resume)"),
    (r"(?::backups, enter,|\bd, then) v\b", "etcdtui verify STAMP"),
    (
        rf"(?<![\w/]):(help|space|defrag(?! {DASHBOARD})|backups(?!, enter| in the)"
        r"|(?<!this run \(:)resume(?! in the))\b",
        r"etcdtui \1",
    ),
    # No command brings a backup from a host, or abandons a run.
    (
        r"(?::backups, enter,|\bd, then) b\b|\b(?:press )?b in its details on the screen",
        f":backups {DASHBOARD}",
    ),
    (rf"(?<![\w/]):(?:{_ONLY_THERE}|resume)\b(?! and :| {DASHBOARD})", rf"\g<0> {DASHBOARD}"),
)


@contextmanager
def aim_advice(where: Sequence[str]) -> Iterator[None]:
    """Meanwhile the commands in advice carry these options, or they would reach the default cluster."""
    _where[:] = where
    try:
        yield
    finally:
        _where.clear()


def name_commands(sentence: str) -> str:
    sentence = sentence.replace("\0", "")
    foreign = iter(_FOREIGN.findall(sentence))
    sentence = _FOREIGN.sub("\0", sentence)
    for pattern, command in _RULES:
        sentence = re.sub(pattern, command, sentence)
    # Before the command's name, since a sentence does not mark where a command ends.
    sentence = _ON_CLUSTER.sub(lambda _: shlex.join(("etcdtui", *_where)), sentence)
    return re.sub("\0", lambda _: next(foreign), sentence).rstrip()


def phrase(line: str, stream: TextIO | None = None) -> str:
    """A line of prose as it is printed to ``stream``, by default to standard output."""
    return fitted(name_commands(line), stream)


def tell(line: str, stream: TextIO | None = None) -> None:
    say(phrase(line, stream), stream)


def offer_log() -> str:
    """For a failed connection; empty while a log is written."""
    logged = logging.getLogger("etcdtui").isEnabledFor(logging.INFO)
    return "" if logged else "To record each attempt to connect, add --log-file PATH."
