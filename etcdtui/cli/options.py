"""The command line parser, and parent parsers for the options that several commands share."""

from __future__ import annotations

import argparse
import logging
import os
import sys
import textwrap
from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass
from itertools import takewhile
from pathlib import Path
from types import MappingProxyType
from typing import TYPE_CHECKING, Any, NoReturn

from etcdtui.cli.terminal_output import ColouredText, Tone, apply_colours
from etcdtui.text import sanitize

if TYPE_CHECKING:
    from etcdtui.model.backups.retention import RetentionRule

EXIT_ERROR, EXIT_UNKNOWN = 2, 3  # a command failed; a check could not reach a verdict
EXIT_USAGE = 64  # bad arguments or configuration; 0 to 3 are verdicts
EXIT_INTERNAL_ERROR = 70  # etcdtui itself failed, or its output cannot be written
COMMON_EXIT_CODES = {
    EXIT_USAGE: "bad arguments or configuration",
    EXIT_INTERNAL_ERROR: "etcdtui itself failed",
}
LOG_FILE_VARIABLE = "ETCDTUI_LOG_FILE"
HELP_WIDTH = 78  # columns
MIN_SUGGESTION_SIMILARITY = 0.7


class Parser(argparse.ArgumentParser):
    """An argument parser that suggests the closest match for a mistyped command or option.

    argparse exits with 2 for bad arguments. Here 2 is a verdict, so this parser exits with 64.
    It uses private names, because argparse has no public way to list the options for a suggestion.
    """

    commands: Mapping[str, object] = MappingProxyType({})
    introduction = ""  # what the command does, with examples

    def format_help(self, formatter: argparse.HelpFormatter | None = None) -> str:
        """Return the help, with the introduction above the usage."""
        return self.introduction + super().format_help(formatter)

    def error(self, message: str) -> NoReturn:
        self.print_usage(sys.stderr)
        self._exit_with_error(message)

    def _exit_with_error(self, message: str) -> NoReturn:
        line = ColouredText((f"{self.prog}:", Tone.BAD), f" {message}\n")
        self.exit(EXIT_USAGE, apply_colours(line, sys.stderr))

    def parse_known_args(self, args: Any = None, namespace: Any = None) -> tuple[Any, list[str]]:
        """Parse the arguments, and reject unknown options with a suggestion."""
        if self.commands:  # argparse would mistake the value of an unknown option for a command
            arguments = sys.argv[1:] if args is None else args
            self._check_options(takewhile(lambda argument: argument not in self.commands, arguments))
        parsed, unknown = super().parse_known_args(args, namespace)
        self._check_options(unknown)
        # Otherwise argparse would show the usage of etcdtui instead of this command's.
        if unknown and not self.commands:
            self.error(f"unrecognized arguments: {' '.join(unknown)}")
        return parsed, unknown

    def _check_options(self, arguments: Iterable[str]) -> None:
        """Reject the first unknown option. An abbreviation of a known option is accepted."""
        options = self._option_string_actions
        for argument in arguments:
            name, _, _ = argument.partition("=")
            is_option = name.startswith("-") and name != "-"
            if is_option and not any(option.startswith(name) for option in options):
                self._reject_unknown("option", name, options)

    def _check_value(self, action: argparse.Action, value: Any) -> None:
        if action.choices is self.commands and value not in self.commands:
            self._reject_unknown("command", value, self.commands, _point_to_dashboard(value))
        super()._check_value(action, value)

    def _reject_unknown(self, kind: str, name: str, choices: Iterable[str], advice: str = "") -> NoReturn:
        suggestions = " or ".join(find_close_matches(name, list(choices)))
        hint = f" Did you mean: {suggestions}?" if suggestions else ""
        message = f"There is no {kind} {sanitize(name, 60)!r}.{hint}"
        if advice:
            message += f"\n{advice}"
        self._exit_with_error(f"{message}\nTo see all {kind}s, run: {self.prog} --help")


def _point_to_dashboard(name: str) -> str:
    """Return how to run a command that only the dashboard has, or "" if it has none of this name."""
    from etcdtui.ui.commands import COMMANDS

    command_name = name.removeprefix(":")
    if any(command.name == command_name for command in COMMANDS):
        return f"The dashboard has this command. Run etcdtui, and then type :{command_name}"
    return ""


def find_close_matches(word: str, choices: Sequence[str]) -> list[str]:
    """Return the choices that start with ``word``, or else the most similar one, if any is close enough."""
    import difflib

    completions = [name for name in choices if word and name.startswith(word)]
    return completions or difflib.get_close_matches(word, choices, n=1, cutoff=MIN_SUGGESTION_SIMILARITY)


def format_introduction(description: str, examples: Sequence[str], command_list: str = "") -> str:
    """Format the opening of a help text: what the command does, and how to call it."""
    lines = [
        *textwrap.wrap(description, HELP_WIDTH, break_on_hyphens=False),
        "",
        *((command_list, "") if command_list else ()),
        "examples:" if len(examples) > 1 else "example:",
        *(f"  {example}" for example in examples),
    ]
    return "\n".join(lines) + "\n\n"


def _format_exit_codes(codes: Mapping[int, str]) -> str:
    """Format a command's exit codes together with those that all commands share."""
    meanings = {**COMMON_EXIT_CODES, **codes}
    return "\n".join(["exit codes:", *(f"  {code:<3} {meanings[code]}" for code in sorted(meanings))])


class Commands:
    """Adds commands to a parser.

    ``summaries`` describes each command for a shell's completion. ``build_all`` builds a parser in which
    every command has its options.
    """

    def __init__(self, parser: Parser, summaries: Mapping[str, str], build_all: Callable[[], Parser]) -> None:
        self.build_all = build_all
        self._parsers = parser.add_subparsers(title="commands", metavar="COMMAND")
        parser._action_groups.pop()  # argparse cannot group commands, so the introduction lists them
        parser.commands = self._parsers.choices
        self._summaries = summaries

    def add_parser(
        self,
        name: str,
        *,
        description: str = "",
        examples: Sequence[str] = (),
        codes: Mapping[int, str] | None = None,
        **options: Any,
    ) -> Parser:
        """Add a command whose help opens with ``description`` and ``examples`` and ends with its exit codes.

        The exit codes that all commands share are added to ``codes``.
        """
        command = self._parsers.add_parser(
            name,
            help=self._summaries[name],
            epilog=_format_exit_codes(codes) if codes else None,
            formatter_class=argparse.RawDescriptionHelpFormatter,
            **options,
        )
        if description:
            command.introduction = format_introduction(description, examples)
        add_log_option(command)
        return command

    def add_name(self, name: str) -> None:
        """Add a command that is not the one being run, so that it can be suggested for a mistyped one."""
        self._parsers.add_parser(name, add_help=False)


def add_log_option(parser: argparse.ArgumentParser) -> None:
    parser.add_argument(
        "--log-file",
        type=parse_local_path,
        metavar="PATH",
        default=argparse.SUPPRESS,
        help=f"log connections, commands and tracebacks to this file (or set {LOG_FILE_VARIABLE})",
    )


@dataclass(frozen=True, slots=True)
class SharedOptions:
    """A parent parser for each group of shared options."""

    cluster: Parser  # selects the cluster
    json: Parser  # one JSON document at the end
    events: Parser  # one JSON object per line during the run
    metrics: Parser
    keep: Parser
    saved: Parser  # selects saved files instead of a cluster


def parse_local_path(argument: str) -> Path:
    """Parse a local path, expanding ``~`` even where the shell does not, as in ``--config=~/x``."""
    return Path(os.path.expanduser(argument))


def suggest_log_file() -> str:
    """Return the hint to show after a failed connection, or "" if a log is already being written."""
    is_logging = logging.getLogger("etcdtui").isEnabledFor(logging.INFO)
    return "" if is_logging else "To log each connection attempt, add --log-file PATH."


def list_cluster_options(options: argparse.Namespace) -> tuple[str, ...]:
    """Return the options that selected the cluster, so that a suggested command can target the same one."""
    flags = vars(options)
    arguments: list[str] = []
    for name in ("config", "cluster", "ssh", "kubeconfig", "context"):
        if name in flags:
            arguments += [f"--{name}", str(flags[name])]
    return tuple(arguments)


def make_shared_options() -> SharedOptions:
    cluster, json, events, metrics, keep, saved = (Parser(add_help=False) for _ in range(6))
    group = cluster.add_argument_group("cluster selection")
    suppress = argparse.SUPPRESS  # an option that is not given stays out of the parsed namespace
    group.add_argument(
        "--config", type=parse_local_path, metavar="FILE", default=suppress, help="use this clusters.toml"
    )
    group.add_argument(
        "--cluster", metavar="NAME", default=suppress, help="use this cluster from clusters.toml"
    )
    group.add_argument(
        "--ssh",
        metavar="USER@HOST",
        default=suppress,
        help="connect through this control plane node, without a configuration file",
    )
    group.add_argument(
        "--kubeconfig", metavar="FILE", default=suppress, help="find the nodes through the Kubernetes API"
    )
    group.add_argument("--context", metavar="NAME", default=suppress, help="use this kubeconfig context")
    group.add_argument(
        "--read-only", action="store_true", default=suppress, help="refuse all changes to the cluster"
    )
    json.add_argument("--json", action="store_true", help="print the result as JSON")
    events.add_argument("--json", action="store_true", help="print events as JSON, one object per line")
    events.add_argument(
        "-v", "--verbose", action="store_true", help="show each step's result and command output"
    )
    metrics.add_argument(
        "--metrics-file",
        type=parse_local_path,
        metavar="FILE",
        help="write metrics for node_exporter's textfile collector",
    )
    keep.add_argument(
        "--keep",
        type=_parse_retention_rule,
        metavar="RULE",
        help="retention rule, such as last=7,days=30,daily=7,weekly=4,monthly=6. Applies to this machine "
        "and to every location that has a rule; other locations keep everything",
    )
    keep.add_argument("--yes", action="store_true", help="remove old backups without asking")
    saved.add_argument(
        "--from",
        dest="saved_paths",
        type=parse_local_path,
        metavar="PATH",
        nargs="+",
        action="extend",
        default=suppress,
        help="read saved files instead of a cluster: a must-gather, the archive of etcdtui gather, "
        "etcd's log, pasted output of oc, etcdctl or crictl, or a whole ticket; - is standard input",
    )
    return SharedOptions(cluster, json, events, metrics, keep, saved)


def _parse_retention_rule(argument: str) -> RetentionRule:
    from etcdtui.model.backups.retention import parse_retention_rule

    try:
        return parse_retention_rule(argument)
    except ValueError as error:
        raise argparse.ArgumentTypeError(str(error)) from error
