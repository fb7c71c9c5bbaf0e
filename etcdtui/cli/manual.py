"""The help command, which prints the manual as text for a terminal, a pager or a file."""

from __future__ import annotations

import argparse
import sys

from etcdtui.cli.options import Commands, SharedOptions
from etcdtui.terminal_output import silence_stream


def register(commands: Commands, shared: SharedOptions) -> None:
    """Add the ``help`` command."""
    command = commands.add_parser(
        "help",
        description="Print a page of the manual. Without a topic, list the pages.",
        examples=("etcdtui help restore",),
        codes={0: "the page was shown", 64: "there is no such page"},
    )
    command.add_argument("topic", nargs="?", metavar="TOPIC", help="a topic from the list of etcdtui help")
    command.set_defaults(run=_run_help_command)


def _run_help_command(options: argparse.Namespace) -> int:
    from etcdtui.manual.pages import find_page

    text = find_page(options.topic).text if options.topic else _format_table_of_contents()
    try:
        print(text.rstrip(), flush=True)
    except BrokenPipeError:  # closed by head or less
        silence_stream(sys.stdout)
    return 0


def _format_table_of_contents() -> str:
    from etcdtui.manual.pages import list_pages

    all_pages = list_pages()
    width = max(len(manual_page.topic) for manual_page in all_pages)
    return "\n".join(
        [
            "The etcdtui manual. To read a page, run: etcdtui help TOPIC",
            "",
            *(f"  {manual_page.topic:<{width}}  {manual_page.title}" for manual_page in all_pages),
            "",
            "To see the options of a command, run: etcdtui COMMAND --help",
        ]
    )
