"""Entry point of the command line: opens the dashboard, or runs one command without it.

Slow imports are inside the functions that need them.
"""

from __future__ import annotations

import argparse
import io
import logging
import os
import sys
from collections.abc import Callable, Collection, Mapping, Sequence
from contextlib import ExitStack
from importlib import import_module
from itertools import groupby

from etcdtui import __version__
from etcdtui.cli import dashboard
from etcdtui.cli.options import (
    BROKEN,
    COULD_NOT,
    LOG_VARIABLE,
    USAGE,
    Commands,
    Parser,
    add_log_option,
    list_where,
    local_path,
    offer_log,
    shared,
)
from etcdtui.errors import AuthFailed, ConfigError, EtcdTuiError, TlsFailed, Unreachable
from etcdtui.model.hints import word_hints
from etcdtui.terminal_output import say, silence, tell
from etcdtui.text import clean

UNREAD = 141  # the reader closed the pipe, as head does; shells report SIGPIPE with this code
COMMANDS: Mapping[str, tuple[str, str]] = {
    "status": ("status", "verdict, members and findings"),
    "diagnose": ("diagnose", "why a member is down or slow, and the culprit"),
    "doctor": ("doctor", "would it all work at 3 a.m.? Changes nothing"),
    "backup": ("backup.backups", "take and verify a backup, and copy it off the cluster"),
    "backups": ("backup.backups", "the backups in every place"),
    "prune": ("backup.backups", "remove old backups by your rules"),
    "verify": ("backup.verify", "verify the files of a backup byte by byte"),
    "space": ("space", "what fills the database, or a backup"),
    "extract": ("extract", "objects of a backup, as YAML or JSON"),
    "maintenance": ("maintenance", "may this node go down now?"),
    "fetch": ("backup.fetch", "bring a backup back from a store"),
    "rehearse": ("backup.rehearse", "restore a backup into a throw-away etcd, and compare"),
    "defrag": ("procedure", "defragment the members, one after another"),
    "fix": ("procedure", "repair a member in place"),
    "recover": ("recover", "put a deleted namespace or object back from a backup"),
    "restore": ("restore", "is a restore needed, and how: the plan"),
    "resume": ("resume", "continue what was interrupted"),
    "journal": ("journal", "what was done, when, by whom"),
    "demo": ("demo", "real etcd in an imitated cluster, and the dashboard"),
    "lab": ("demo", "the demo's control plane alone"),
    "completion": ("completion", "a script that completes commands in bash or zsh"),
    "help": ("manual", "the manual, page by page"),
}
"""Module and purpose of each command, in the order of the help. A module is only imported for its commands,
which stand together."""

log = logging.getLogger(__name__)
# Without a handler logging would print errors over the screen.
logging.getLogger("etcdtui").addHandler(logging.NullHandler())


def main(argv: Sequence[str] | None = None) -> int:
    """Run the command line; returns the exit code."""
    words = list(sys.argv[1:] if argv is None else argv)
    for name in ("stdout", "stderr"):
        if getattr(sys, name) is None:  # closed before the start
            setattr(sys, name, open(os.devnull, "w", encoding="utf-8"))  # noqa: SIM115
        stream = getattr(sys, name)
        if isinstance(stream, io.TextIOWrapper):
            # a character that the terminal lacks must not prevent the output
            stream.reconfigure(errors="replace")
    if words[:1] == ["lab"]:
        from etcdtui.cli.demo import lab

        # argparse would take the first option of the lab for one of etcdtui
        ours = Parser("etcdtui lab", add_help=False, allow_abbrev=False)
        add_log_option(ours)
        options, rest = argparse.ArgumentParser.parse_known_args(ours, words[1:])  # the rest is unchecked
        vars(options).update(run=lab, could_not=COULD_NOT, words=rest)
    else:
        options = _parser(words).parse_args(words)
    with ExitStack() as until_end:
        until_end.enter_context(word_hints(list_where(options)))
        code = _run(options, words, until_end)
        log.info("ends with exit code %d", code)
    return code


def _run(options: argparse.Namespace, words: Sequence[str], until_end: ExitStack) -> int:
    command: Callable[[argparse.Namespace], int] = options.run
    try:
        if path := vars(options).get("log_file") or os.environ.get(LOG_VARIABLE):
            from etcdtui.cli.log_file import write_log

            until_end.enter_context(write_log(local_path(str(path)), words))
        code = command(options)
        sys.stdout.flush()
        return code
    except EtcdTuiError as error:
        log.info("%s", error.message, exc_info=True)
        more = offer_log() if isinstance(error, Unreachable | AuthFailed | TlsFailed) else ""
        tell(f"etcdtui: {clean(str(error), 4000)} {more}".rstrip(), sys.stderr)
        return USAGE if isinstance(error, ConfigError) else options.could_not
    except KeyboardInterrupt:
        return 130
    except Exception as error:
        if isinstance(error, BrokenPipeError) and _unwritable():
            return UNREAD
        if isinstance(error, OSError) and (gone := _unwritable()):
            # An unwritable result must not look like a verdict.
            say(f"etcdtui: what it prints cannot be written: {gone}.", sys.stderr)
            return BROKEN
        log.exception("etcdtui itself failed")
        if os.environ.get("ETCDTUI_TRACEBACK"):
            raise
        say(
            f"etcdtui itself failed, which is a defect of it: {type(error).__name__}: {clean(str(error))}. "
            "Start it again: what was interrupted can be continued. ETCDTUI_TRACEBACK=1 shows where, "
            "and --log-file PATH records it.",
            sys.stderr,
        )
        return BROKEN


def _unwritable() -> str:
    """Why standard output cannot be written; empty if it can."""
    try:
        print(flush=True)
    except OSError as error:
        silence(sys.stdout)
        return os.strerror(error.errno) if error.errno else str(error)
    return ""


def _parser(words: Collection[str] = COMMANDS) -> Parser:
    """The parser for ``words``: only their commands know their options."""
    given = shared()
    parser = Parser(
        prog="etcdtui",
        description="Look after the etcd cluster of an OpenShift control plane.",
        parents=[given.where],
        epilog="Without a command: the dashboard. Try it without a cluster: etcdtui demo. The manual: "
        "etcdtui help",
    )
    parser.add_argument("--version", action="version", version=f"etcdtui {__version__}")
    parser.add_argument("--no-mouse", action="store_true", help="leave the mouse to the terminal")
    add_log_option(parser)
    parser.set_defaults(run=dashboard.run, could_not=COULD_NOT)
    commands = Commands(parser, {name: purpose for name, (_, purpose) in COMMANDS.items()}, _parser)
    wanted = {COMMANDS[word][0] for word in words if word in COMMANDS}
    for module, names in groupby(COMMANDS, lambda name: COMMANDS[name][0]):
        if module in wanted:
            import_module(f"etcdtui.cli.{module}").register(commands, given)
        else:
            for name in names:
                commands.add_parser(name)
    return parser
