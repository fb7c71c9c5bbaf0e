"""Entry point of the command line: opens the dashboard, or runs one command without it.

Slow imports are inside the functions that need them.
"""

import argparse
import io
import logging
import os
import sys
from collections.abc import Callable, Collection, Mapping, Sequence
from contextlib import ExitStack
from importlib import import_module

from etcdtui import __version__
from etcdtui.advice_text import Advice
from etcdtui.cli import dashboard
from etcdtui.cli.options import (
    EXIT_ERROR,
    EXIT_INTERNAL_ERROR,
    EXIT_USAGE,
    LOG_FILE_VARIABLE,
    Commands,
    Parser,
    add_log_option,
    format_introduction,
    list_cluster_options,
    make_shared_options,
    parse_local_path,
    suggest_log_file,
)
from etcdtui.cli.saved_files import move_saved_paths_last
from etcdtui.cli.terminal_output import ColouredText, Tone, print_error, print_wrapped, silence_stream
from etcdtui.errors import AuthFailed, ConfigError, EtcdTuiError, TlsFailed, Unreachable
from etcdtui.guidance.current_hints import use_hint_style
from etcdtui.text import sanitize

EXIT_INTERRUPTED = 130  # the exit code that shells use for Ctrl-C
EXIT_BROKEN_PIPE = 141  # the reader closed the pipe, as head does; shells report SIGPIPE with this code
COMMANDS_BY_JOB: Mapping[str, Mapping[str, tuple[str, str]]] = {
    "find out what is wrong": {
        "status": ("health.status", "show the cluster's health, members and findings"),
        "diagnose": ("health.diagnose", "find out why a member is down or slow"),
        "logs": ("logs.command", "show the members' logs, or a summary of their warnings"),
        "space": ("space", "show what takes up space in the database or a backup"),
        "gather": ("gather", "save one archive for a support case or a colleague"),
    },
    "repair and maintain": {
        "fix": ("procedure", "repair a member in place"),
        "replace": ("replace", "show the plan to replace a node or its member"),
        "defrag": ("procedure", "defragment the members one at a time"),
        "maintenance": ("maintenance.command", "check or prepare a node for a reboot, or reboot all"),
    },
    "get data back": {
        "recover": ("recover", "recover a deleted namespace or object from a backup"),
        "extract": ("extract", "print objects from a backup as YAML or JSON"),
        "restore": ("restore", "show whether a restore is needed, and its plan"),
    },
    "back up": {
        "backup": ("backup.backups", "take and verify a backup, and copy it off the cluster"),
        "backups": ("backup.backups", "list the backups in every location"),
        "fetch": ("backup.fetch", "download a backup from a store"),
        "verify": ("backup.verify", "verify the files of a backup byte by byte"),
        "rehearse": ("backup.rehearse", "test a backup by restoring it into a temporary etcd"),
        "prune": ("backup.backups", "remove old backups according to your retention rules"),
    },
    "review or continue a procedure": {
        "journal": ("journal", "show what was done, when and by whom"),
        "resume": ("resume", "continue an interrupted procedure"),
    },
    "set up and learn": {
        "init": ("setup.command", "add a cluster to clusters.toml, or print a nightly backup"),
        "doctor": ("doctor", "check that backup, repair and restore would work"),
        "completion": ("completion", "print a completion script for bash or zsh"),
        "demo": ("demo", "try etcdtui on a simulated cluster with real etcd"),
        "lab": ("demo", "run the demo cluster without the dashboard"),
        "help": ("manual", "read the manual"),
    },
}
"""The module and summary of each command. A module is only imported when one of its commands is used."""
COMMANDS = {name: entry for commands in COMMANDS_BY_JOB.values() for name, entry in commands.items()}

log = logging.getLogger(__name__)
# Without a handler logging would print errors over the screen.
logging.getLogger("etcdtui").addHandler(logging.NullHandler())


def main(argv: Sequence[str] | None = None) -> int:
    """Run the command line and return the exit code."""
    args = list(sys.argv[1:] if argv is None else argv)
    _prepare_output_streams()
    if args[:1] == ["lab"]:
        from etcdtui.cli.demo import run_lab_command

        # The main parser would mistake the lab's first option for one of its own.
        log_parser = Parser("etcdtui lab", add_help=False, allow_abbrev=False)
        add_log_option(log_parser)
        # Call argparse's own method, because ours would reject the lab's options as unknown.
        options, lab_args = argparse.ArgumentParser.parse_known_args(log_parser, args[1:])
        vars(options).update(run=run_lab_command, error_exit_code=EXIT_ERROR, lab_args=lab_args)
    else:
        args = move_saved_paths_last(args, COMMANDS)
        options = build_parser(args).parse_args(args)
    with ExitStack() as cleanup:
        cleanup.enter_context(use_hint_style(list_cluster_options(options)))
        exit_code = _run_command(options, args, cleanup)
        log.info("ends with exit code %d", exit_code)
    return exit_code


def _prepare_output_streams() -> None:
    """Make standard output and standard error safe to print to."""
    for name in ("stdout", "stderr"):
        if getattr(sys, name) is None:  # it was closed before etcdtui started
            setattr(sys, name, open(os.devnull, "w", encoding="utf-8"))  # noqa: SIM115
        stream = getattr(sys, name)
        if isinstance(stream, io.TextIOWrapper):
            # A character that the terminal lacks must not prevent the output.
            stream.reconfigure(errors="replace")


def _run_command(options: argparse.Namespace, args: Sequence[str], cleanup: ExitStack) -> int:
    """Run the selected command, and turn any exception into a message and an exit code."""
    command: Callable[[argparse.Namespace], int] = options.run
    try:
        log_path = vars(options).get("log_file") or os.environ.get(LOG_FILE_VARIABLE)
        if log_path:
            from etcdtui.cli.log_file import log_to_file

            cleanup.enter_context(log_to_file(parse_local_path(str(log_path)), args))
        exit_code = command(options)
        sys.stdout.flush()
        return exit_code
    except EtcdTuiError as error:
        log.info("%s", error.message, exc_info=True)
        log_hint = suggest_log_file() if isinstance(error, Unreachable | AuthFailed | TlsFailed) else ""
        print_error(Advice(sanitize(str(error), 4000), log_hint))
        return EXIT_USAGE if isinstance(error, ConfigError) else options.error_exit_code
    except KeyboardInterrupt:
        return EXIT_INTERRUPTED
    except Exception as error:
        if isinstance(error, BrokenPipeError) and _find_stdout_error():
            return EXIT_BROKEN_PIPE
        if isinstance(error, OSError) and (stdout_error := _find_stdout_error()):
            # A failure to write the result must not be mistaken for a verdict.
            print_error(f"cannot write to standard output: {stdout_error}.")
            return EXIT_INTERNAL_ERROR
        log.exception("etcdtui itself failed")
        if os.environ.get("ETCDTUI_TRACEBACK"):
            raise
        message = ColouredText(
            ("etcdtui itself failed", Tone.BAD),
            f" with {type(error).__name__}: {sanitize(str(error))}. This is a bug. "
            "An interrupted procedure can be resumed when you start etcdtui again. Set ETCDTUI_TRACEBACK=1 "
            "to see the traceback, or add --log-file PATH to record it.",
        )
        print_wrapped(message, sys.stderr)
        return EXIT_INTERNAL_ERROR


def _find_stdout_error() -> str:
    """Return why standard output cannot be written, or "" if it can."""
    try:
        print(flush=True)
    except OSError as error:
        silence_stream(sys.stdout)
        return os.strerror(error.errno) if error.errno else str(error)
    return ""


def build_parser(args: Collection[str] = COMMANDS) -> Parser:
    """Build the parser. Only the commands that appear in ``args`` get their options."""
    shared_options = make_shared_options()
    parser = Parser(prog="etcdtui", parents=[shared_options.cluster, shared_options.saved])
    parser.introduction = format_introduction(
        "Monitor, back up, repair and restore the etcd cluster of an OpenShift control plane. Without a "
        "command, open the dashboard.",
        (
            "etcdtui demo                     # try it without a cluster",
            "etcdtui --ssh core@masternode1   # open the dashboard",
            "etcdtui --from must-gather.tgz   # open a must-gather",
            "etcdtui status                   # print the cluster's health",
            "etcdtui help                     # read the manual",
        ),
        _format_command_list(),
    )
    parser.add_argument("--version", action="version", version=f"etcdtui {__version__}")
    parser.add_argument("--no-mouse", action="store_true", help="do not capture the mouse")
    add_log_option(parser)
    parser.set_defaults(run=dashboard.run_dashboard, error_exit_code=EXIT_ERROR)
    commands = Commands(parser, {name: summary for name, (_, summary) in COMMANDS.items()}, build_parser)
    needed_modules = {module for name, (module, _) in COMMANDS.items() if name in args}
    for module in sorted(needed_modules):
        import_module(f"etcdtui.cli.{module}").register(commands, shared_options)
    for name, (module, _) in COMMANDS.items():
        if module not in needed_modules:
            commands.add_name(name)
    return parser


def _format_command_list() -> str:
    return "\n\n".join(
        "\n".join([f"{job}:", *(f"  {name:<13}{summary}" for name, (_, summary) in commands.items())])
        for job, commands in COMMANDS_BY_JOB.items()
    )
