"""The completion command, which prints a shell script that completes commands without starting etcdtui."""

import argparse
import re
from typing import cast

from etcdtui.cli.options import Commands, SharedOptions

_PATH_METAVAR_PATTERN = re.compile("FILE|PATH|DIR|BACKUP")


def register(commands: Commands, shared: SharedOptions) -> None:
    """Add the ``completion`` command."""
    command = commands.add_parser(
        "completion",
        description="Print a completion script for bash or zsh. See etcdtui help commands for where to "
        "install it.",
        examples=("source <(etcdtui completion bash)",),
        codes={0: "the script was printed"},
    )
    command.add_argument("shell", choices=("bash", "zsh"), help="the shell that you use")
    command.set_defaults(run=lambda options: _print_script(commands, options.shell))


def _print_script(commands: Commands, shell: str) -> int:
    import shtab

    from etcdtui.lab.__main__ import build_lab_parser

    parser = commands.build_all()
    lab_parser = build_lab_parser("etcdtui lab")
    lab_parser.description = "run the demo cluster without the dashboard"
    cast(dict[str, object], parser.commands)["lab"] = lab_parser  # it has its own command line
    _add_value_completions(parser, shtab.FILE)
    print(shtab.complete(parser, shell))
    return 0


def _add_value_completions(parser: argparse.ArgumentParser, file_completion: object) -> None:
    """Tell shtab how to complete topics, lab actions and paths, in ``parser`` and all its subcommands."""
    from etcdtui.lab.faults.actions import ACTIONS
    from etcdtui.manual.pages import list_pages

    for action in parser._actions:
        if isinstance(action, argparse._SubParsersAction):
            for command in action.choices.values():
                _add_value_completions(command, file_completion)
        elif action.metavar == "TOPIC":
            action.choices = [page.topic for page in list_pages()]
        elif action.metavar == "ACTION":
            action.choices = list(ACTIONS)
        elif _PATH_METAVAR_PATTERN.search(str(action.metavar)):
            vars(action)["complete"] = file_completion
