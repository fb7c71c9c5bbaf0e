"""The lab's command line: `etcdtui lab`, or `python -m etcdtui.lab` without the rest of the program."""

from __future__ import annotations

import argparse
import sys
from collections.abc import Sequence
from pathlib import Path
from typing import NoReturn

from etcdtui.errors import ConfigError, EtcdTuiError, NotAllowed
from etcdtui.lab import control, up
from etcdtui.lab import releases as eras
from etcdtui.lab.faults import actions
from etcdtui.lab.faults.nodes import HIGHLY_AVAILABLE, NODES_OF
from etcdtui.lab.hosts import sshd

_CODES = "Exit codes: 0 success, 1 failure, 64 invalid arguments or no lab in that directory."


def main(words: Sequence[str] | None = None, called: str = "python -m etcdtui.lab") -> int:
    """Run the command line and return an exit code, as listed in ``_EXIT_CODES_HELP``."""
    options = _parser(called).parse_args(words)
    if options.verb == "up":
        return up.run(
            options.directory,
            nodes=options.nodes,
            topology=options.topology,
            etcd_dir=options.etcd_dir,
            ssh=options.ssh,
            keys=options.keys,
            pace=options.pace,
            era=options.era,
            timezone=options.timezone,
            say=lambda line: print(line, flush=True),
            until_stdin_closes=options.until_stdin_closes,
        )
    try:
        actions.check(options.action, options.node)
        print(control.send(options.directory, options.action, options.node))
    except EtcdTuiError as exc:
        print(exc, file=sys.stderr)
        return up.USAGE if isinstance(exc, NotAllowed | ConfigError) else up.FAILED
    return 0


class _Parser(argparse.ArgumentParser):
    """Exits with 64 on invalid arguments, because argparse's 2 is also a result of ``etcdtui status``."""

    def error(self, message: str) -> NoReturn:
        self.print_usage(sys.stderr)
        self.exit(up.USAGE, f"{self.prog}: {message}\n")


def _parser(called: str) -> argparse.ArgumentParser:
    parser = _Parser(prog=called, description=f"Run a simulated control plane in a directory. {_CODES}")
    verbs = parser.add_subparsers(dest="verb", metavar="COMMAND", required=True)
    start = verbs.add_parser("up", help="start a lab and run it until Ctrl-C")
    start.add_argument("directory", type=Path, metavar="DIR")
    start.add_argument(
        "--nodes", type=int, metavar="N", help="number of nodes (default: 3, or what the topology needs)"
    )
    start.add_argument(
        "--topology",
        default=HIGHLY_AVAILABLE,
        choices=list(NODES_OF),
        help=f"control plane topology (default: {HIGHLY_AVAILABLE})",
    )
    start.add_argument("--etcd-dir", type=Path, metavar="DIR", help="directory with the etcd binaries")
    start.add_argument("--ssh-server", "--ssh", dest="ssh", default="auto", choices=(*sshd.KINDS, sshd.NONE))
    start.add_argument(
        "--no-ssh", dest="ssh", action="store_const", const=sshd.NONE, help="offer only the API, without SSH"
    )
    start.add_argument(
        "--keys", type=int, default=up.KEYS, metavar="N", help="number of keys to write to etcd"
    )
    start.add_argument(
        "--pace",
        type=float,
        default=1.0,
        metavar="X",
        help="factor for how long machines and operators take (default: 1)",
    )
    start.add_argument(
        "--release",
        dest="era",
        default=eras.DEFAULT.name,
        choices=list(eras.ERAS),
        help=f"OpenShift release whose scripts, pods and operators to imitate (default: {eras.DEFAULT.name})",
    )
    start.add_argument("--era", choices=list(eras.ERAS), default=argparse.SUPPRESS, help=argparse.SUPPRESS)
    start.add_argument(
        "--timezone",
        default="",
        metavar="ZONE",
        help="time zone of the hosts, such as Asia/Taipei (default: this machine's)",
    )
    start.add_argument("--until-stdin-closes", action="store_true", help="also stop when stdin is closed")
    width = max(map(len, actions.ACTIONS)) + 2
    listing = "\n".join(f"  {a.name:<{width}}{a.help}" for a in actions.ACTIONS.values())
    do = verbs.add_parser(
        "do",
        help="run an action in a running lab",
        epilog=f"actions:\n{listing}",
        formatter_class=argparse.RawDescriptionHelpFormatter,
    )
    do.add_argument("directory", type=Path, metavar="DIR")
    do.add_argument("action", metavar="ACTION")
    do.add_argument("node", nargs="?", metavar="NODE")
    return parser


if __name__ == "__main__":
    sys.exit(main())
