"""The lab's command line: `etcdtui lab`, or `python -m etcdtui.lab` without the rest of the program."""

import argparse
import sys
from collections.abc import Sequence
from pathlib import Path
from typing import NoReturn

from etcdtui.errors import ConfigError, EtcdTuiError, NotAllowed
from etcdtui.lab import control, releases, up
from etcdtui.lab.faults import actions
from etcdtui.lab.faults.nodes import HIGHLY_AVAILABLE, NODE_COUNT_BY_TOPOLOGY
from etcdtui.lab.hosts import sshd
from etcdtui.lab.paths import DEFAULT_STORE_NAME, DEMO_STORE_NAME

_INTRODUCTION = """\
Run a simulated OpenShift control plane with real etcd in a directory, and
inject faults into it.

examples:
  {program} up /tmp/lab
  {program} do /tmp/lab stop masternode3

"""
_EXIT_CODES_HELP = """\
exit codes:
  0   success
  1   failure
  64  bad arguments, or no lab in that directory
"""


def main(args: Sequence[str] | None = None, program_name: str = "python -m etcdtui.lab") -> int:
    """Run the command line and return an exit code, as listed in ``_EXIT_CODES_HELP``."""
    options = build_lab_parser(program_name).parse_args(args)
    if options.verb == "up":
        return up.run_lab(
            options.directory,
            nodes=options.nodes,
            topology=options.topology,
            etcd_dir=options.etcd_dir,
            ssh=options.ssh,
            keys=options.keys,
            pace=options.pace,
            stop_seconds=options.stop_seconds,
            release=options.release,
            timezone=options.timezone,
            store_name=options.store_name,
            report=lambda line: print(line, flush=True),
            until_stdin_closes=options.until_stdin_closes,
        )
    try:
        actions.validate_action(options.action, options.node)
        print(control.send_action(options.directory, options.action, options.node))
    except EtcdTuiError as exc:
        print(exc, file=sys.stderr)
        return up.EXIT_USAGE if isinstance(exc, NotAllowed | ConfigError) else up.EXIT_FAILED
    return 0


class _LabArgumentParser(argparse.ArgumentParser):
    """Exits with 64 on invalid arguments, because argparse's 2 is also a result of ``etcdtui status``."""

    introduction = ""  # what the command does, with examples

    def format_help(self, formatter: argparse.HelpFormatter | None = None) -> str:
        """Return the help, with the introduction above the usage."""
        return self.introduction + super().format_help(formatter)

    def error(self, message: str) -> NoReturn:
        self.print_usage(sys.stderr)
        self.exit(up.EXIT_USAGE, f"{self.prog}: {message}\n")


def build_lab_parser(program_name: str) -> argparse.ArgumentParser:
    """Build the parser for the ``up`` and ``do`` commands."""
    parser = _LabArgumentParser(
        prog=program_name, epilog=_EXIT_CODES_HELP, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    parser.introduction = _INTRODUCTION.format(program=program_name)
    subparsers = parser.add_subparsers(title="commands", dest="verb", metavar="COMMAND", required=True)
    up_parser = subparsers.add_parser("up", help="start a lab and run it until Ctrl-C")
    up_parser.introduction = "Start a lab in a directory, and run it until Ctrl-C.\n\n"
    up_parser.add_argument("directory", type=Path, metavar="DIR", help="directory for the files of the lab")
    up_parser.add_argument(
        "--nodes", type=int, metavar="N", help="number of nodes (default: 3, or what the topology needs)"
    )
    up_parser.add_argument(
        "--topology",
        default=HIGHLY_AVAILABLE,
        choices=list(NODE_COUNT_BY_TOPOLOGY),
        help=f"control plane topology (default: {HIGHLY_AVAILABLE})",
    )
    up_parser.add_argument("--etcd-dir", type=Path, metavar="DIR", help="directory with the etcd binaries")
    up_parser.add_argument(
        "--ssh-server",
        "--ssh",
        dest="ssh",
        default="auto",
        choices=(*sshd.SSH_KINDS, sshd.NO_SSH),
        help="SSH server of the simulated nodes (default: auto)",
    )
    up_parser.add_argument(
        "--no-ssh",
        dest="ssh",
        action="store_const",
        const=sshd.NO_SSH,
        help="offer only the API, without SSH",
    )
    up_parser.add_argument(
        "--keys", type=int, default=up.DEFAULT_KEY_COUNT, metavar="N", help="number of keys to write to etcd"
    )
    up_parser.add_argument(
        "--stop-seconds",
        type=int,
        metavar="SECONDS",
        help="how long etcd's container runs on with its ports closed when it is stopped (real clusters: 30)",
    )
    up_parser.add_argument(
        "--pace",
        type=float,
        default=1.0,
        metavar="X",
        help="factor for how long machines and operators take (default: 1)",
    )
    up_parser.add_argument(
        "--release",
        default=releases.DEFAULT_RELEASE.name,
        choices=list(releases.LAB_RELEASES),
        help="OpenShift release whose scripts, pods and operators to imitate (default: "
        f"{releases.DEFAULT_RELEASE.name})",
    )
    up_parser.add_argument(
        "--timezone",
        default="",
        metavar="ZONE",
        help="time zone of the hosts, such as Asia/Taipei (default: this machine's)",
    )
    up_parser.add_argument(  # for the demo
        "--store-name",
        choices=(DEFAULT_STORE_NAME, DEMO_STORE_NAME),
        default=DEFAULT_STORE_NAME,
        help=argparse.SUPPRESS,
    )
    up_parser.add_argument("--until-stdin-closes", action="store_true", help="also stop when stdin is closed")
    width = max(map(len, actions.ACTIONS)) + 2
    action_list = "\n".join(f"  {action.name:<{width}}{action.help}" for action in actions.ACTIONS.values())
    do_parser = subparsers.add_parser(
        "do",
        help="run an action in a running lab",
        epilog=f"actions:\n{action_list}",
        formatter_class=argparse.RawDescriptionHelpFormatter,
    )
    do_parser.introduction = "Inject or undo a fault in a running lab, or show its state.\n\n"
    do_parser.add_argument("directory", type=Path, metavar="DIR", help="directory of the running lab")
    do_parser.add_argument("action", metavar="ACTION", help="one of the actions below")
    do_parser.add_argument("node", nargs="?", metavar="NODE", help="the node to act on, such as masternode3")
    return parser


if __name__ == "__main__":
    sys.exit(main())
