"""The gather command, which writes one archive for a support case, or the incident report."""

from __future__ import annotations

import argparse
import os
import shlex
import sys
import time
from functools import partial
from typing import TYPE_CHECKING

from etcdtui.cli.cluster import (
    load_cluster_config,
    make_cluster,
    require_usable_kubeconfig,
)
from etcdtui.cli.name_fields import print_cluster_name
from etcdtui.cli.options import EXIT_ERROR, Commands, SharedOptions, parse_local_path
from etcdtui.cli.terminal_output import ColouredText, Tone, print_line, wrap_for_terminal
from etcdtui.text import sanitize

if TYPE_CHECKING:
    from etcdtui.procedures.gather.gather import SavedArchive


def register(commands: Commands, shared: SharedOptions) -> None:
    """Add the ``gather`` command."""
    command = commands.add_parser(
        "gather",
        parents=[shared.cluster],
        description="Save the findings, logs, host evidence and API objects as one archive, "
        "in the layout of a must-gather. Recognized secrets are removed, but review it before sharing. "
        "Over SSH, it also works without quorum.",
        examples=(
            "etcdtui gather",
            "etcdtui gather --ssh core@masternode1 --file case.tar.gz",
            "etcdtui gather --report incident.md",
        ),
        codes={0: "written, even if a source is missing", 2: "not written"},
    )
    command.add_argument(
        "--file",
        metavar="FILE",
        help="a new file, or a directory for it (default: the current directory)",
    )
    command.add_argument(
        "--report",
        metavar="FILE",
        help="write the one-page incident report to a new file, and an archive only with --file",
    )
    command.set_defaults(run=_run_gather_command, error_exit_code=EXIT_ERROR)


def _run_gather_command(options: argparse.Namespace) -> int:
    from etcdtui.config.user import get_state_directory
    from etcdtui.monitoring.first_view import collect_status_view
    from etcdtui.monitoring.logged_delays import has_any_member_logged_delays
    from etcdtui.procedures.gather.archive import require_writable_target, write_private_file
    from etcdtui.procedures.gather.gather import make_archive_name
    from etcdtui.procedures.reports.incident import make_incident
    from etcdtui.procedures.service import Operations

    config = load_cluster_config(options)
    require_usable_kubeconfig(config)
    report_path = None if options.report is None else parse_local_path(options.report)
    archive_path = None
    if options.file is not None or report_path is None:
        location = options.file or "."
        archive_path = parse_local_path(location)
        if os.path.isdir(archive_path) or location.endswith("/"):
            archive_path /= f"{make_archive_name(config.name, time.time())}.tar.gz"
    for path in filter(None, (report_path, archive_path)):
        require_writable_target(path)
    cluster = make_cluster(config)
    cluster.start()
    try:
        operations = Operations(cluster, get_state_directory())
        check_logs = partial(has_any_member_logged_delays, cluster, time.time)
        if report_path:
            print_line(f"Reading the state, logs and runs of {sanitize(config.name)}…", sys.stderr)
            incident = make_incident(collect_status_view(cluster, None, check_logs))
            write_private_file(report_path, operations.format_incident(incident).encode())
            print(f"Report written to {sanitize(str(report_path), 4000)}")
        if archive_path:
            cluster.start_prometheus_polling()
            print_line(
                f"Collecting the logs, host evidence and API objects of {sanitize(config.name)}…", sys.stderr
            )
            _print_archive(operations.save_archive(None, archive_path, check_logs))
    finally:
        cluster.close()
    return 0


def _print_archive(archive: SavedArchive) -> None:
    from etcdtui.cli.session import print_access_faults
    from etcdtui.model.assessment.assessment import assess_cluster
    from etcdtui.procedures.gather.readme import PRIVACY_NOTE

    print_cluster_name(archive.view, as_json=False)
    assessment, path = assess_cluster(archive.view), sanitize(str(archive.path), 4000)
    print(wrap_for_terminal(f"{assessment.headline[0]}: {sanitize(assessment.health.summary, 1000)}"))
    for line in archive.missing:
        print(wrap_for_terminal(ColouredText(("? ", Tone.WARN), f"Not collected: {line}.")))
    print_access_faults(archive.view, assessment.health.summary)
    print(f"Written to {path}")
    print(wrap_for_terminal(PRIVACY_NOTE))
    print(f"To open it, run:\n  etcdtui --from {shlex.quote(path)}")
