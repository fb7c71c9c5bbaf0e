"""Command line parser, and options shared by several commands as parent parsers."""

from __future__ import annotations

import argparse
import logging
import os
import sys
from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass
from itertools import takewhile
from pathlib import Path
from types import MappingProxyType
from typing import TYPE_CHECKING, Any, NoReturn

from etcdtui.text import clean

if TYPE_CHECKING:
    from etcdtui.model.backups.retention import Rule

COULD_NOT, UNKNOWN = 2, 3  # other failures, and unknown results of commands that check something
USAGE = 64  # bad arguments or configuration; 0 to 3 are verdicts
BROKEN = 70  # etcdtui itself failed, or its output cannot be written
COMMON_CODES = f"{USAGE} bad arguments or configuration, {BROKEN} etcdtui itself failed"
LOG_VARIABLE = "ETCDTUI_LOG_FILE"
NEAR = 0.7  # similarity from which another word is suggested


class Parser(argparse.ArgumentParser):
    """Answers a mistyped command or option with the closest one. argparse exits with 2 for bad arguments,
    which is a verdict here."""

    commands: Mapping[str, object] = MappingProxyType({})

    def error(self, message: str) -> NoReturn:
        self.print_usage(sys.stderr)
        self.exit(USAGE, f"{self.prog}: {message}\n")

    def parse_known_args(self, args: Any = None, namespace: Any = None) -> tuple[Any, list[str]]:
        if self.commands:  # argparse would take the value of an unknown option for a command
            words = sys.argv[1:] if args is None else args
            self._check_options(takewhile(lambda word: word not in self.commands, words))
        found, unknown = super().parse_known_args(args, namespace)
        self._check_options(unknown)
        # Before Python 3.12.7 argparse drops an optional word that follows an option.
        for action in self._get_positional_actions():
            if unknown and action.nargs == "?" and getattr(found, action.dest) == action.default:
                setattr(found, action.dest, unknown.pop(0))
        if unknown and not self.commands:  # else argparse shows the usage of etcdtui instead of this command
            self.error(f"unrecognized arguments: {' '.join(unknown)}")
        return found, unknown

    def _check_options(self, words: Iterable[str]) -> None:
        """Refuse the first unknown option; one that is cut short is known."""
        options = self._option_string_actions
        for word in words:
            name = word.partition("=")[0]
            if (
                len(name) > 1
                and name.startswith("-")
                and not any(known.startswith(name) for known in options)
            ):
                self._refuse("option", name, options)

    def _check_value(self, action: argparse.Action, value: Any) -> None:
        if action.choices is self.commands and value not in self.commands:
            self._refuse("command", value, self.commands)
        super()._check_value(action, value)

    def _refuse(self, kind: str, word: str, known: Iterable[str]) -> NoReturn:
        near = " or ".join(closest(word, list(known)))
        hint = f" Did you mean: {near}?" if near else ""
        said = f"{self.prog}: There is no {kind} {clean(word, 60)!r}.{hint}"
        self.exit(USAGE, f"{said}\nAll {kind}s: {self.prog} --help\n")


def closest(word: str, known: Sequence[str]) -> list[str]:
    """The known words that begin with this one, else the one most like it, if any is near."""
    import difflib

    begun = [name for name in known if word and name.startswith(word)]
    return begun or difflib.get_close_matches(word, known, n=1, cutoff=NEAR)


class Commands:
    """The commands of a parser. ``purposes`` has the line of each in the list of ``etcdtui --help``.
    ``build_all`` makes a parser in which every command knows its options."""

    def __init__(self, parser: Parser, purposes: Mapping[str, str], build_all: Callable[[], Parser]) -> None:
        self.build_all = build_all
        self._parsers = parser.add_subparsers(title="commands", metavar="COMMAND")
        parser.commands = self._parsers.choices
        self._purposes = purposes

    def add_parser(self, name: str, *, description: str = "", codes: str = "", **options: Any) -> Parser:
        """``codes``: the exit codes of this command, besides those that every command has."""
        if codes:
            description = f"{description} Exit codes: {codes}, {COMMON_CODES}.".strip()
        command = self._parsers.add_parser(
            name, help=self._purposes[name], description=description or None, **options
        )
        add_log_option(command)
        return command


def add_log_option(parser: argparse.ArgumentParser) -> None:
    parser.add_argument(
        "--log-file",
        type=local_path,
        metavar="PATH",
        default=argparse.SUPPRESS,
        help=f"append connections, commands and tracebacks to it; or set {LOG_VARIABLE}",
    )


@dataclass(frozen=True, slots=True)
class Shared:
    """One parser for each group of options."""

    where: Parser  # which cluster
    json: Parser  # one JSON document at the end
    events: Parser  # one JSON object a line during the run
    metrics: Parser
    keep: Parser


def local_path(word: str) -> Path:
    """A local path. Expands ``~`` even if the shell does not, as in ``--config=~/x``."""
    return Path(os.path.expanduser(word))


def offer_log() -> str:
    """For a failed connection; empty while a log is written."""
    logged = logging.getLogger("etcdtui").isEnabledFor(logging.INFO)
    return "" if logged else "To record each attempt to connect, add --log-file PATH."


def list_where(options: argparse.Namespace) -> tuple[str, ...]:
    """The options that chose the cluster, for a command that is to reach the same one."""
    given = vars(options)
    names = (name for name in ("config", "cluster", "ssh", "kubeconfig", "context") if name in given)
    return tuple(word for name in names for word in (f"--{name}", str(given[name])))


def shared() -> Shared:
    where, json, events, metrics, keep = (Parser(add_help=False) for _ in range(5))
    group = where.add_argument_group("which cluster")
    suppress = argparse.SUPPRESS
    group.add_argument(
        "--config", type=local_path, metavar="FILE", default=suppress, help="another clusters.toml"
    )
    group.add_argument("--cluster", metavar="NAME", default=suppress, help="a cluster of clusters.toml")
    group.add_argument(
        "--ssh", metavar="USER@HOST", default=suppress, help="one control plane node, no configuration"
    )
    group.add_argument("--kubeconfig", metavar="FILE", default=suppress, help="find the hosts by the API")
    group.add_argument("--context", metavar="NAME", default=suppress, help="of the kubeconfig")
    group.add_argument(
        "--read-only", action="store_true", default=suppress, help="only look; nothing can be changed"
    )
    json.add_argument("--json", action="store_true", help="as JSON")
    events.add_argument("--json", action="store_true", help="JSON, one object a line while it runs")
    events.add_argument(
        "-v", "--verbose", action="store_true", help="what each step found, and what its command printed"
    )
    metrics.add_argument(
        "--metrics-file", type=local_path, metavar="FILE", help="for node_exporter's textfile collector"
    )
    keep.add_argument(
        "--keep",
        type=_keep,
        metavar="RULE",
        help="for this machine, and for each place instead of its own rule: last=7,days=30,daily=7,weekly=4,"
        "monthly=6; places without a rule keep everything",
    )
    keep.add_argument("--yes", action="store_true", help="remove old backups by your rules without asking")
    return Shared(where, json, events, metrics, keep)


def _keep(word: str) -> Rule:
    from etcdtui.model.backups.retention import rule_of_words

    try:
        return rule_of_words(word)
    except ValueError as error:
        raise argparse.ArgumentTypeError(str(error)) from error
