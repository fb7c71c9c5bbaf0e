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
        description="Show a page of the manual. Without a topic, list the pages. "
        "On a terminal, the text opens in $PAGER (default: less).",
        examples=("etcdtui help restore",),
        codes={0: "the page was shown", 64: "there is no such page"},
    )
    command.add_argument("topic", nargs="?", metavar="TOPIC", help="a topic from the list of etcdtui help")
    command.set_defaults(run=_run_help_command)


def _run_help_command(options: argparse.Namespace) -> int:
    from etcdtui.child_processes.pager import show_in_pager

    text = _format_topic(options.topic) if options.topic else _format_table_of_contents()
    text = text.rstrip() + "\n"
    if show_in_pager(text):
        return 0
    try:
        print(text, end="", flush=True)
    except BrokenPipeError:  # closed by head or less
        silence_stream(sys.stdout)
    return 0


def _format_topic(topic: str) -> str:
    """Return the whole page, or only the section if the topic names a section."""
    from etcdtui.manual.pages import find_page

    page = find_page(topic)
    if not page.section:
        return page.text
    return f"{page.section_text}\nTo read the whole page, run: etcdtui help {page.topic}"


def _format_table_of_contents() -> str:
    from etcdtui.manual.pages import TOPIC_GROUPS, read_page

    width = max(len(topic) for topics in TOPIC_GROUPS.values() for topic in topics)
    lines = ["The etcdtui manual. To read a page, run: etcdtui help TOPIC"]
    for heading, topics in TOPIC_GROUPS.items():
        lines += ["", heading]
        lines += [f"  {topic:<{width}}  {read_page(topic).title}" for topic in topics]
    lines += ["", "To see the options of a command, run: etcdtui COMMAND --help"]
    return "\n".join(lines)
