"""The journal command, which shows what was done, when and by whom."""

from __future__ import annotations

import argparse
from contextlib import suppress

from etcdtui.cli.options import Commands, Shared
from etcdtui.errors import ConfigError
from etcdtui.terminal_output import fitted


def register(commands: Commands, shared: Shared) -> None:
    """Add the ``journal`` command."""
    command = commands.add_parser(
        "journal",
        parents=[shared.where],
        description="List the procedures that were run from this machine, or show one run in full.",
        examples=("etcdtui journal",),
        codes={0: "the journal was shown", 2: "the journal cannot be read"},
    )
    command.add_argument("id", nargs="?", metavar="ID", help="show this run in full")
    command.add_argument("--json", action="store_true", help="print JSON lines")
    command.set_defaults(run=_run)


def _attribute_runs(options: argparse.Namespace) -> None:
    """Assign to the selected cluster the runs under a former name that match its last known members."""
    from etcdtui.cli.cluster import cluster_config, recall_inventory
    from etcdtui.config.user import state_directory
    from etcdtui.procedures.journal.ownership import ClusterJournal

    with suppress(ConfigError):  # the journal also has clusters that can no longer be opened
        config = cluster_config(options)
        members = recall_inventory(config).members
        ClusterJournal(state_directory() / "journal", config, lambda: members).runs()


def _run(options: argparse.Namespace) -> int:
    from etcdtui.config.user import state_directory
    from etcdtui.procedures.journal.writer import Journal
    from etcdtui.procedures.reports.run_text import lines

    journal = Journal(state_directory() / "journal")
    if "cluster" in options:
        _attribute_runs(options)
    column = 0
    for line in lines(journal, options.id, cluster=vars(options).get("cluster"), as_json=options.json):
        if options.json or options.id:
            print(line)
        else:
            column = column or max(0, line.find("WHAT"))
            print(fitted(line, column=column))
    return 0
