"""The options of the maintenance command."""

import argparse
import math

from etcdtui.cli.cluster import load_cluster_config, require_usable_kubeconfig
from etcdtui.cli.options import EXIT_UNKNOWN, Commands, SharedOptions
from etcdtui.errors import ConfigError


def register(commands: Commands, shared: SharedOptions) -> None:
    """Add the ``maintenance`` command."""
    command = commands.add_parser(
        "maintenance",
        parents=[shared.cluster, shared.events],
        description="Check whether a control plane node can safely be taken down now, which changes nothing. "
        "With --prepare, do what is needed for a yes. With --all, back up and reboot each node in turn.",
        examples=(
            "etcdtui maintenance masternode2",
            "etcdtui maintenance masternode2 --prepare --yes",
            "etcdtui maintenance --all --exec ./reboot-node.sh --yes",
        ),
        codes={
            0: "the node can be taken down, or the rest has succeeded",
            1: "it must stay up, --yes was not given, or a store failed in --all",
            2: "--all, --await or --release was refused or did not finish",
            3: "its member is unknown",
        },
    )
    command.add_argument("node", nargs="?", metavar="NODE", help="the node that you want to take down")
    action = command.add_mutually_exclusive_group()
    action.add_argument(
        "--prepare",
        action="store_true",
        help="wait for other nodes, take a backup if needed, move leadership, and reserve the node",
    )
    action.add_argument(
        "--await",
        dest="awaits",
        action="store_true",
        help="wait until the prepared node has rebooted and is back",
    )
    action.add_argument("--release", action="store_true", help="give back the node's reservation")
    action.add_argument("--all", action="store_true", help="reboot all nodes in turn, the leader last")
    command.add_argument(
        "--exec",
        dest="reboot_command",
        metavar="COMMAND",
        help="the shell command that reboots $ETCDTUI_NODE, whose host is $ETCDTUI_ADDRESS; it runs here",
    )
    command.add_argument(
        "--wait",
        type=_parse_seconds,
        metavar="SECONDS",
        help="how long to wait for a yes, and for a node to return (default: 1800)",
    )
    command.add_argument("--yes", action="store_true", help="run the plan, instead of only showing it")
    command.set_defaults(run=_run_maintenance_command, error_exit_code=EXIT_UNKNOWN)


def _parse_seconds(text: str) -> float:
    try:
        if 0 <= (seconds := float(text)) < math.inf:
            return seconds
    except ValueError:
        pass
    raise argparse.ArgumentTypeError("expected a number of seconds, such as 600")


def _check_options(options: argparse.Namespace) -> None:
    if options.all == bool(options.node):
        raise ConfigError("Name either one NODE or --all.", "See: etcdtui maintenance --help")
    if options.all != bool((options.reboot_command or "").strip()):
        hint = "To reboot by hand, press M in the dashboard. For a command, see: etcdtui help maintenance"
        raise ConfigError("--all and --exec COMMAND need each other.", hint)
    if options.wait is not None and not (options.all or options.prepare or options.awaits):
        raise ConfigError("--wait needs --prepare, --await or --all.", "Without them, the command only asks.")
    if options.all and options.wait == 0:
        raise ConfigError("No node can return within --wait 0.", "Leave it out to wait for 30 minutes.")


def _run_maintenance_command(options: argparse.Namespace) -> int:
    from etcdtui.cli.maintenance import question, runs

    _check_options(options)
    config = load_cluster_config(options)
    require_usable_kubeconfig(config)
    if options.all:
        return runs.reboot_all_nodes(config, options)
    if options.prepare:
        return runs.prepare_node(config, options)
    if options.release or options.awaits:
        return runs.end_turn(config, options)
    return question.check_maintenance(config, node=options.node, as_json=options.json)
