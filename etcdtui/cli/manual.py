"""The help command, which prints the manual as text for a terminal, a pager or a file."""

from __future__ import annotations

import argparse
import sys

from etcdtui.cli.options import Commands, Shared
from etcdtui.terminal_output import silence


def register(commands: Commands, shared: Shared) -> None:
    """Add the ``help`` command."""
    command = commands.add_parser(
        "help",
        description="Print a page of the manual. Without a topic, list the pages.",
        examples=("etcdtui help restore",),
        codes={0: "the page was shown", 64: "there is no such page"},
    )
    command.add_argument("topic", nargs="?", metavar="TOPIC", help="a topic from the list of etcdtui help")
    command.set_defaults(run=_run)


def _run(options: argparse.Namespace) -> int:
    from etcdtui.manual.pages import page

    text = page(options.topic).text if options.topic else _contents()
    try:
        print(text.rstrip(), flush=True)
    except BrokenPipeError:  # closed by head or less
        silence(sys.stdout)
    return 0


def _contents() -> str:
    from etcdtui.manual.pages import pages

    known = pages()
    wide = max(len(each.topic) for each in known)
    return "\n".join(
        [
            "The etcdtui manual. To read a page, run: etcdtui help TOPIC",
            "",
            *(f"  {each.topic:<{wide}}  {each.title}" for each in known),
            "",
            "To see the options of a command, run: etcdtui COMMAND --help",
        ]
    )
