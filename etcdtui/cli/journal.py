"""``etcdtui journal``: what was done, when, by whom."""

from __future__ import annotations

import argparse

from etcdtui.cli.options import Commands, Shared
from etcdtui.terminal_output import fitted


def register(commands: Commands, shared: Shared) -> None:
    """``etcdtui journal``."""
    command = commands.add_parser(
        "journal",
        parents=[shared.where],
        codes="0 shown, 2 it cannot be read",
    )
    command.add_argument("id", nargs="?", metavar="ID", help="one run, in full")
    command.add_argument("--json", action="store_true", help="as JSON lines")
    command.set_defaults(run=_run)


def _run(options: argparse.Namespace) -> int:
    from etcdtui.config.user import state_directory
    from etcdtui.procedures.journal.writer import Journal
    from etcdtui.procedures.reports.run_text import lines

    journal = Journal(state_directory() / "journal")
    column = 0
    for line in lines(journal, options.id, cluster=vars(options).get("cluster"), as_json=options.json):
        if options.json or options.id:
            print(line)
        else:
            column = column or max(0, line.find("WHAT"))
            print(fitted(line, column=column))
    return 0
