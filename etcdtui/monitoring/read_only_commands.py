"""Recognises commands that only read, or only touch etcdtui's own records. The command log shows the others
first.

An unknown command counts as a change, so that no change is ever hidden.
"""

from collections.abc import Sequence
from functools import cache
from itertools import pairwise

from etcdtui.openshift.host.host_scripts import HEALTH_SCRIPT
from etcdtui.remote.command_wrapping import split_sudo_prefix
from etcdtui.shell import load_script

_READ_ONLY_SCRIPTS = (
    "api/read",
    "backup/upload_state",
    "backup/check",
    "backup/list",
    "backup/manifests",
    "backup/send",
    "backup/verify",
    "jobs/check",
    "locks/read",
    "logs/containers",
    "logs/follow",
    "logs/read",
    "probe/access",
    "probe/api_pod",
    "probe/changes",
    "probe/endpoint",
    "probe/failure",
    "probe/peers",
    "probe/quick",
    "probe/host",
    "probe/hostname",
    "probe/member",
    "probe/audit",
    "probe/load",
    "probe/slow_log",
    "records/read",
    "repair/disk_usage",
    "repair/host_state",
    "replace/etcd_state",
    "restore/data",
    "restore/host_state",
    "restore/leftovers",
    "restore/page",
    "restore/report",
    "transfer/probe",
    # These change only etcdtui's own records.
    "jobs/remove",
    "jobs/poll",
    "locks/release",
    "locks/refresh",
    "locks/take",
)
# Scripts that are too short for a file, by their ``$0``. That name changes whenever their effects do.
_READ_ONLY_SCRIPT_NAMES = frozenset({"etcdtui-list", "etcdtui-there", "look-at-file", "sha256"})
_READ_ONLY_PROGRAMS = frozenset({"cat", "true", "test"})
_READ_ONLY_SUBCOMMANDS = frozenset({("systemctl", "is-active")})
# The container in which etcdctl runs has the same name as the program.
_ARGUMENTS_AFTER_CONTAINER_NAME = frozenset({"--", "sh", "env", "etcdctl"})
_READ_ONLY_ETCDCTL_COMMANDS = frozenset(
    {
        ("endpoint", "status"),
        ("endpoint", "health"),
        ("endpoint", "hashkv"),
        ("member", "list"),
        ("alarm", "list"),
        ("get",),
        ("watch",),
    }
)


def is_read_only_command(argv: Sequence[str]) -> bool:
    """Return whether the command changes neither the host nor the cluster."""
    _, command = split_sudo_prefix(argv)
    if not command:
        return False
    program = command[0].rpartition("/")[2]
    if program in _READ_ONLY_PROGRAMS or (program, *command[1:2]) in _READ_ONLY_SUBCOMMANDS:
        return True
    if any(argument in _load_read_only_scripts() for argument in command):  # a script's text is an argument
        return True
    if tuple(command[:2]) == ("sh", "-c") and _READ_ONLY_SCRIPT_NAMES.intersection(command[3:4]):
        return True
    if "s_client" in command:  # the permanent connection to etcd
        return True
    arguments = find_etcdctl_subcommand(command)
    return arguments[:1] in _READ_ONLY_ETCDCTL_COMMANDS or arguments[:2] in _READ_ONLY_ETCDCTL_COMMANDS


def find_etcdctl_subcommand(argv: Sequence[str]) -> tuple[str, ...]:
    """Return etcdctl's arguments from its subcommand on, or nothing if the command does not run etcdctl."""
    for index, (argument, following) in enumerate(pairwise(argv)):
        if argument.rpartition("/")[2] == "etcdctl" and following not in _ARGUMENTS_AFTER_CONTAINER_NAME:
            arguments = tuple(argv[index + 1 :])
            while arguments and arguments[0].startswith("-"):
                arguments = arguments[2:] if arguments[0] == "-w" else arguments[1:]
            return arguments
    return ()


@cache
def _load_read_only_scripts() -> frozenset[str]:
    return frozenset((*map(load_script, _READ_ONLY_SCRIPTS), HEALTH_SCRIPT))
