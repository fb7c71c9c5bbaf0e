"""The demo command, which simulates a control plane on this machine and opens the dashboard for it."""

from __future__ import annotations

import argparse
import os
import shlex
import sys
from collections.abc import Iterator
from contextlib import contextmanager
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING

from etcdtui.advice_text import Advice, ShellCommand
from etcdtui.cli.dashboard import open_dashboard
from etcdtui.cli.options import Commands, SharedOptions, parse_local_path
from etcdtui.errors import ConfigError

if TYPE_CHECKING:
    from etcdtui.config.clusters import ClusterConfig
    from etcdtui.lab.demo import Lab
    from etcdtui.monitoring import Cluster

DEFAULT_NODE_COUNT = 3


def register(commands: Commands, shared: SharedOptions) -> None:
    """Add the ``demo`` command, and the ``lab`` command, which parses its own arguments."""
    demo = commands.add_parser(
        "demo",
        description="Start a simulated OpenShift control plane with real etcd on this machine, and open "
        "the dashboard for it. No cluster is needed.",
        examples=("etcdtui demo", "etcdtui demo --drill quorum-lost"),
        codes={
            0: "the demo finished, or the drill's goal was reached",
            1: "the drill's goal was not reached",
            2: "the demo could not be started",
        },
    )
    demo.add_argument("--drill", metavar="NAME", help="an incident to practise; “list” names them all")
    demo.add_argument(
        "--nodes", type=int, metavar="N", help=f"number of nodes (default: {DEFAULT_NODE_COUNT})"
    )
    demo.add_argument(
        "--etcd-dir", type=parse_local_path, metavar="DIR", help="use the etcd in this directory"
    )
    release_help = "OpenShift release to simulate: 4.5, 4.10, 4.12, 4.16 (default), 4.19 or newest"
    demo.add_argument("--release", default="4.16", metavar="RELEASE", help=release_help)
    demo.add_argument(
        "--ssh-server",
        choices=("auto", "openssh", "builtin"),
        default="auto",
        help="SSH server of the simulated nodes (default: auto)",
    )
    demo.add_argument(
        "--no-ssh",
        dest="ssh_server",
        action="store_const",
        const="none",
        help="make the nodes reachable only through the Kubernetes API",
    )
    demo.add_argument("--no-mouse", action="store_true", help=argparse.SUPPRESS)

    demo.set_defaults(run=_run_demo_command)

    lab_parser = commands.add_parser("lab", add_help=False)
    lab_parser.add_argument("lab_args", nargs=argparse.REMAINDER)
    lab_parser.set_defaults(run=run_lab_command)


def run_lab_command(options: argparse.Namespace) -> int:
    from etcdtui.lab.__main__ import main

    return main(options.lab_args, "etcdtui lab")


def _run_demo_command(options: argparse.Namespace) -> int:
    if options.drill is None:
        return _run_demo(options)
    from etcdtui.cli.drill import run_drill

    return run_drill(options, lambda nodes: start_lab(options, nodes))


def _run_demo(options: argparse.Namespace) -> int:
    """Start a lab, and open the dashboard with the fault menu."""
    if not (sys.stdin.isatty() and sys.stdout.isatty()):
        raise ConfigError(
            "The demo's dashboard needs a terminal.",
            Advice("To start only the cluster, run:", ShellCommand("etcdtui lab up DIR")),
        )
    node_count = DEFAULT_NODE_COUNT if options.nodes is None else options.nodes
    with start_lab(options, node_count) as (lab, cluster):
        from dataclasses import replace

        from etcdtui.config.user import get_state_directory
        from etcdtui.drill.demo import Demo
        from etcdtui.drill.manual_steps import find_lab_work
        from etcdtui.ui.demo import DemoTui

        if vars(options).get("read_only"):
            cluster = replace(cluster, read_only=True)
        usage_notes = format_second_terminal_notes(lab.config)
        print(*usage_notes, sep="\n")
        with Demo(lab, cluster, get_state_directory()) as demo:

            def make_app(monitored_cluster: Cluster) -> DemoTui:
                return DemoTui(
                    monitored_cluster,
                    demo.create_operations(monitored_cluster),
                    demo.collect_findings,
                    demo.list_faults,
                    demo.apply_fault,
                    usage_notes,
                    find_work=partial(find_lab_work, lab),
                    is_backing_up=lambda: demo.is_backing_up,
                )

            return open_dashboard(cluster, make_app, mouse=not options.no_mouse)


def format_second_terminal_notes(config: Path) -> tuple[str, str]:
    """Return the lines that say how to run other commands against the demo's cluster."""
    return (
        "In a second terminal, try status, doctor or diagnose:",
        shlex.join(("etcdtui", "--config", str(config), "status")),
    )


def _import_dashboard() -> None:
    import etcdtui.drill.demo
    import etcdtui.remote.ssh.ssh_runner
    import etcdtui.ui.demo  # noqa: F401


@contextmanager
def start_lab(options: argparse.Namespace, nodes: int) -> Iterator[tuple[Lab, ClusterConfig]]:
    """Start a lab and yield it with its cluster's configuration.

    The state directory is moved into the lab, so that the journal of the demo stays there.
    """
    from etcdtui.config import clusters
    from etcdtui.config.theme_choice import THEME_FILE_VARIABLE, get_theme_path
    from etcdtui.lab.demo import Lab
    from etcdtui.lab.paths import DEMO_STORE_NAME
    from etcdtui.lab.timing import DEMO_PACE
    from etcdtui.ui.rendering.host_roots import hide_host_roots

    etcd_dir, ssh_server = options.etcd_dir, options.ssh_server
    with (
        Lab(
            nodes=nodes,
            etcd_dir=etcd_dir,
            ssh=ssh_server,
            release=options.release,
            store_name=DEMO_STORE_NAME,
            pace=DEMO_PACE,
            on_progress=print,
            while_starting=_import_dashboard,
        ) as lab,
        hide_host_roots(lab.nodes_directory),
    ):
        os.environ[THEME_FILE_VARIABLE] = str(get_theme_path())  # the theme is kept after the demo
        os.environ["XDG_STATE_HOME"] = str(lab.directory / "state")
        yield lab, clusters.load_config(lab.config).get_cluster(None)
