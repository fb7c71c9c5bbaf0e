"""The journal command, which shows what was done, when and by whom."""

import argparse
import sys
from contextlib import suppress

from etcdtui.cli.options import Commands, SharedOptions
from etcdtui.cli.terminal_output import is_terminal, wrap_for_terminal
from etcdtui.errors import ConfigError


def register(commands: Commands, shared: SharedOptions) -> None:
    """Add the ``journal`` command."""
    command = commands.add_parser(
        "journal",
        parents=[shared.cluster],
        description="List the procedures that were run from this machine, or show the steps of one run.",
        examples=("etcdtui journal",),
        codes={0: "the journal was shown", 2: "the journal cannot be read"},
    )
    command.add_argument("id", nargs="?", metavar="ID", help="show the steps of this run")
    command.add_argument("--raw", action="store_true", help="with an ID, show every check, answer and output")
    command.add_argument("--json", action="store_true", help="print JSON lines")
    command.set_defaults(run=_run_journal_command)


def _claim_runs_under_former_names(options: argparse.Namespace) -> None:
    """Assign to the selected cluster the runs under a former name that match its last known members."""
    from etcdtui.cli.cluster import load_cluster_config, load_saved_inventory
    from etcdtui.config.user import get_state_directory
    from etcdtui.procedures.journal.ownership import ClusterJournal

    with suppress(ConfigError):  # the journal also has clusters that can no longer be opened
        config = load_cluster_config(options)
        members = load_saved_inventory(config).members
        # Listing the runs claims those that match.
        ClusterJournal(get_state_directory() / "journal", config, lambda: members).list_outlines()


def _run_journal_command(options: argparse.Namespace) -> int:
    from etcdtui.config.user import get_state_directory
    from etcdtui.procedures.journal.writer import Journal
    from etcdtui.procedures.reports.run_text import format_journal

    journal = Journal(get_state_directory() / "journal")
    if "cluster" in options:
        _claim_runs_under_former_names(options)
    wrap_column, is_wrapped = 0, is_terminal(sys.stdout) and not (options.json or options.id)
    for line in format_journal(
        journal, options.id, cluster=vars(options).get("cluster"), as_json=options.json, raw=options.raw
    ):
        if not is_wrapped:
            print(line)
        else:
            if not wrap_column and "WHAT" in line:  # the header: long rows wrap under this column
                wrap_column = line.index("WHAT")
            print(wrap_for_terminal(line, column=wrap_column))
    return 0
