"""The help command, which prints the manual as text for a terminal, a pager or a file."""

import argparse
import os
import re
import shutil
import sys

from etcdtui.cli.options import Commands, SharedOptions
from etcdtui.cli.terminal_output import can_use_colour, is_terminal, silence_stream

MAX_TEXT_WIDTH = 100  # longer lines are hard to read
MAX_OTHER_HITS = 4


def register(commands: Commands, shared: SharedOptions) -> None:
    """Add the ``help`` command."""
    command = commands.add_parser(
        "help",
        description="Show a page of the manual, or the section that best matches some words. "
        "Without a topic, list the pages. "
        "On a terminal, the text opens in $PAGER (default: less).",
        examples=("etcdtui help restore", "etcdtui help NOSPACE"),
        codes={0: "the page was shown", 64: "nothing matches"},
    )
    command.add_argument(
        "topic",
        nargs="*",
        metavar="TOPIC",
        help="a topic from the list of etcdtui help, or words to search for",
    )
    command.set_defaults(run=_run_help_command)


def _run_help_command(options: argparse.Namespace) -> int:
    import pydoc

    query = " ".join(options.topic).strip()
    text = _format_topic(query) if query else _format_table_of_contents()
    os.environ.pop("MANPAGER", None)  # it expects the output of man, and would win over PAGER
    try:
        pydoc.pager(text.rstrip() + "\n")
        sys.stdout.flush()
    except BrokenPipeError:  # closed by head or less
        silence_stream(sys.stdout)
    return 0


def _format_topic(query: str) -> str:
    """Return the page or the section that matches best, and after a search also the next best ones."""
    from etcdtui.manual.pages import is_topic
    from etcdtui.manual.search import find_best_page, search_manual

    page = find_best_page(query)
    text = page.section_text
    if not is_topic(query) and (other_hits := search_manual(query)[1 : MAX_OTHER_HITS + 1]):
        text += "\nOther matches:\n\n"
        text += "".join(f"- `{hit.page.topic}`: {hit.page.label}\n" for hit in other_hits)
    if page.section:
        text += f"\nTo read the whole page, run: etcdtui help {page.topic}"
    return _render_markdown(text) if is_terminal(sys.stdout) else text


def _render_markdown(markdown: str) -> str:
    from etcdtui.manual.pages import LINK_PATTERN
    from etcdtui.ui.documents.page_text import render_for_terminal

    width = min(shutil.get_terminal_size().columns, MAX_TEXT_WIDTH)
    styled = can_use_colour(sys.stdout)
    return render_for_terminal(LINK_PATTERN.sub(_spell_out_link, markdown), width, styled=styled)


def _spell_out_link(link: re.Match[str]) -> str:
    """Name the target of a link, which cannot be followed in a pager."""
    label, target = link[1], link[2]
    if "://" in target:
        return f"{label} ({target})"
    topic = target.partition("#")[0].removesuffix(".md")
    return label if topic in ("", label) else f"{label} (`help {topic}`)"


def _format_table_of_contents() -> str:
    from etcdtui.manual.pages import TOPIC_GROUPS, read_page

    width = max(len(topic) for topics in TOPIC_GROUPS.values() for topic in topics)
    lines = ["The etcdtui manual. To read a page or search, run: etcdtui help WORD"]
    for heading, topics in TOPIC_GROUPS.items():
        lines += ["", heading]
        lines += [f"  {topic:<{width}}  {read_page(topic).title}" for topic in topics]
    lines += ["", "To see the options of a command, run: etcdtui COMMAND --help"]
    return "\n".join(lines)
