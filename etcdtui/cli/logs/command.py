"""The logs command, which prints or shows the logs of a cluster, or saved ones."""

from __future__ import annotations

import argparse
import os
import re
import sys
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import replace
from datetime import datetime
from typing import TYPE_CHECKING

from etcdtui.advice_text import Advice, ShellCommand
from etcdtui.cli.name_fields import names_to_json, print_cluster_name
from etcdtui.cli.options import EXIT_INTERNAL_ERROR, Commands, SharedOptions, parse_local_path
from etcdtui.cli.saved_files import has_terminal, lend_standard_input
from etcdtui.errors import ConfigError, EtcdTuiError
from etcdtui.etcd.go_duration import parse_go_duration
from etcdtui.model.logs.entries import LogLevel
from etcdtui.model.logs.request import DEFAULT_SPAN_SECONDS, LogRequest, LogSource, is_same_node
from etcdtui.text import join_with_and, sanitize

if TYPE_CHECKING:
    from etcdtui.model.cluster.view import ClusterView
    from etcdtui.monitoring.logs.collector import LogReader
    from etcdtui.monitoring.logs.session import MarkLister

HOSTS_TIMEOUT = 12.0  # seconds to find out how each host is reached
MAX_SPAN_SECONDS = 10 * 365 * 86400
_LEVELS = {"noise": LogLevel.NOISE, "info": LogLevel.DEBUG, "warn": LogLevel.WARN, "error": LogLevel.ERROR}


def register(commands: Commands, shared: SharedOptions) -> None:
    """Add the ``logs`` command."""
    command = commands.add_parser(
        "logs",
        parents=[shared.cluster, shared.json],
        description="Print the members' logs, merged by time, or a summary of their warnings.",
        examples=(
            "etcdtui logs masternode3 --since 10m --follow",
            "etcdtui logs --summary",
            "etcdtui logs --from must-gather.local.123 --interactive",
        ),
        codes={0: "all logs were read", 1: "some logs could not be read", 2: "no log could be read"},
    )
    command.add_argument("node", metavar="NODE", nargs="?", help="the node whose log to read (default: all)")
    command.add_argument(
        "--since",
        type=_parse_since,
        metavar="WHEN",
        help="a duration such as 10m or 2h, a local time such as 2026-01-31T02:00, or all (default: 1h, "
        "and all for saved logs and the previous container)",
    )
    mode = command.add_mutually_exclusive_group()
    mode.add_argument("-f", "--follow", action="store_true", help="keep printing new lines")
    mode.add_argument("--summary", action="store_true", help="summarize warnings and routine work")
    mode.add_argument(
        "-i", "--interactive", action="store_true", help="open the log view instead of printing"
    )
    command.add_argument(
        "--from",
        dest="paths",
        type=parse_local_path,
        metavar="PATH",
        nargs="+",
        action="extend",
        help="read saved logs: files, directories, archives such as a must-gather, or - for standard input",
    )
    command.add_argument(
        "--source",
        choices=[source.value for source in LogSource],
        default=LogSource.ETCD.value,
        help="etcd's log (default), that of its previous container only, or the kubelet's or CRI-O's journal",
    )
    command.add_argument(
        "--level", choices=list(_LEVELS), default="info", help="the lowest level to print (default: info)"
    )
    command.add_argument("--no-fold", action="store_true", help="print every repetition of a message")
    command.set_defaults(run=_run_logs_command)


def _parse_since(argument: str) -> LogRequest:
    """Return a request with only its range set."""
    text = argument.strip()
    if text == "all":
        return LogRequest()
    # Go's syntax has neither the spaces nor the units of our own tables, as in 1 h 12 m and 5 min.
    seconds = parse_go_duration(re.sub(r"(?<=m)in|(?<=s)ec|(?<!\d) | (?!\d)", "", text)) or 0.0
    if 0 < seconds <= MAX_SPAN_SECONDS:
        return LogRequest(span_seconds=seconds)
    try:
        since = datetime.fromisoformat(text).timestamp()
    except ValueError, OverflowError, OSError:
        since = 0.0
    if since <= 0:
        raise argparse.ArgumentTypeError(
            f"{sanitize(argument, 40)!r} is not a duration such as 10m, 2h or 1d, a time such as "
            "2026-01-31T02:00, or all"
        )
    return LogRequest(since=since)


def _run_logs_command(options: argparse.Namespace) -> int:
    from etcdtui.cli.logs.output import print_logs, print_new_lines, print_summary
    from etcdtui.model.logs.rows import LogFilter

    _check_options(options)
    source = LogSource(options.source)
    has_default_span = not options.paths and source is not LogSource.PREVIOUS
    request = options.since or LogRequest(span_seconds=DEFAULT_SPAN_SECONDS if has_default_span else None)
    log_filter = LogFilter(min_level=_LEVELS[options.level], folds=not (options.no_fold or options.json))
    open_logs = _open_saved_logs if options.paths else _open_cluster_logs
    with open_logs(options) as (reader, node, list_marks, names):
        request = replace(request, source=source, node=node, follow=options.follow)
        if options.interactive:
            from etcdtui.ui.logs.screen import LogScreen
            from etcdtui.ui.logs.viewer_app import LogViewerApp

            follows = reader.is_live and source is not LogSource.PREVIOUS
            request = replace(request, follow=follows, shows_older_lines=True)
            app = LogViewerApp(lambda: LogScreen(reader, request, log_filter, list_marks=list_marks))
            app.run(mouse=not options.no_mouse)
            if app.failure:
                raise app.failure
            return EXIT_INTERNAL_ERROR if app.return_code else 0
        if options.summary:
            return print_summary(reader, request, log_filter.min_level, names, as_json=options.json)
        print_lines = print_new_lines if options.follow else print_logs
        return print_lines(reader, request, log_filter, list_marks, names, as_json=options.json)


def _check_options(options: argparse.Namespace) -> None:
    if options.follow and options.paths:
        raise ConfigError("Saved logs cannot be followed.", "Omit --follow.")
    if options.follow and options.source == LogSource.PREVIOUS:
        raise ConfigError("The log of the previous container has ended.", "Omit --follow.")
    if options.interactive and options.json:
        raise ConfigError("--interactive and --json cannot be used together.")
    if options.interactive and not has_terminal(options.paths or ()):
        raise ConfigError("The log view needs a terminal.", "Omit --interactive to print the logs.")


@contextmanager
def _open_saved_logs(
    options: argparse.Namespace,
) -> Iterator[tuple[LogReader, str, MarkLister, dict[str, str]]]:
    """Yield the reader, the selected node, a function that lists the marks, and the cluster's names.

    Saved logs have neither of the last two.
    """
    from etcdtui.monitoring.saved.loading import load_saved_logs

    last_path = str(options.paths[-1])
    may_be_node = not options.node and len(options.paths) > 1 and last_path != "-" and "/" not in last_path
    if may_be_node and not os.path.exists(last_path):
        raise ConfigError(
            f"There is no file or directory {sanitize(last_path, 1000)}.",
            "Check the path. If you meant a node, put its name before --from.",
        )
    with lend_standard_input(options.paths, needs_keys=options.interactive):
        reader = load_saved_logs(options.paths)
    if options.node:
        reader.check_node(options.node)
    yield reader, options.node or "", tuple, {}


@contextmanager
def _open_cluster_logs(
    options: argparse.Namespace,
) -> Iterator[tuple[LogReader, str, MarkLister, dict[str, str]]]:
    """Like ``_open_saved_logs``. It does not wait for etcd, whose logs matter most when it is down."""
    from etcdtui.cli.cluster import load_cluster_config, make_cluster, require_usable_kubeconfig
    from etcdtui.config.user import get_state_directory
    from etcdtui.procedures.reports.log_marks import list_procedure_marks
    from etcdtui.procedures.service import Operations

    config = load_cluster_config(options)
    require_usable_kubeconfig(config)
    cluster = make_cluster(config)
    operations = Operations(cluster, get_state_directory())
    cluster.start()
    try:
        view = cluster.wait(_are_hosts_known, HOSTS_TIMEOUT)
        if not view.hosts and view.api.problem is not None:
            ssh_hint = Advice("To read the logs over SSH, run:", ShellCommand("etcdtui logs --ssh core@NODE"))
            raise EtcdTuiError(view.api.problem.message, Advice(view.api.problem.hint, ssh_hint))
        node = _find_host_name(view, options.node) if options.node else ""
        print_cluster_name(view, options.json or options.interactive, sys.stderr)
        yield (
            cluster.make_log_reader(),
            node,
            lambda: list_procedure_marks(operations.list_runs()),
            names_to_json(view),
        )
    finally:
        cluster.close()


def _are_hosts_known(view: ClusterView) -> bool:
    """Return whether the hosts were discovered and each was reached or has failed.

    Without the API, the other hosts are discovered from the member list.
    """
    from etcdtui.monitoring.readiness import is_view_complete

    is_discovered = view.members.value is not None and len(view.hosts) >= len(view.members.value.members)
    are_tried = all(host.link.value is not None or host.link.problem for host in view.hosts)
    return (is_discovered and are_tried) or is_view_complete(view)


def _find_host_name(view: ClusterView, node: str) -> str:
    """Return the host with this name or node name, or that of the member with this ID."""
    for host in view.hosts:
        if is_same_node(host.name, node) or host.name == view.resolve_host_name(node):
            return host.name
    for member in view.members.value.members if view.members.value else ():
        if node in (member.hex_id, member.label) and (member_host := view.find_member_host(member)):
            return member_host.name
    names = join_with_and(sorted(host.name for host in view.hosts)) or "none"
    raise ConfigError(f"There is no control plane node called {sanitize(node)}. Known nodes: {names}.")
