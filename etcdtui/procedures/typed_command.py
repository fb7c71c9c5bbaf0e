"""Shows the command of a step as a person would type it. The details and the journal have the exact one.

Give every new script such a form here. The user confirms what is shown, so it must include every effect that
the user could regret.
"""

import shlex
from collections.abc import Callable, Sequence
from functools import cache

from etcdtui.monitoring.read_only_commands import find_etcdctl_subcommand
from etcdtui.procedures.move_aside import MOVE_SCRIPT
from etcdtui.remote.command_wrapping import split_sudo_prefix
from etcdtui.shell import load_script
from etcdtui.text import format_shell_command

ScriptFormatter = Callable[[str, Sequence[str]], str]
"""Returns the essence of a script, given "sudo " or "" and the script's arguments."""


def format_typed_command(argv: Sequence[str]) -> str:
    """Return the command without what only makes it safe to run unattended and to repeat."""
    if arguments := find_etcdctl_subcommand(argv):
        # A single endpoint says which member is affected.
        endpoints = [arg for arg in argv if arg.startswith("--endpoints=") and "," not in arg]
        return shlex.join(("etcdctl", *endpoints, *arguments))
    sudo, command = _split_sudo(argv)
    match command:
        case ["timeout", "-k", _, _, "sh", "-c", script, _, *args] | ["sh", "-c", script, _, *args] if (
            script in _load_formatters()
        ):
            return _load_formatters()[script](sudo, args)
        case ["sh", "-c", line] if not sudo:
            return line
        case ["mv", "-n", "-T", "--", source, target]:
            return _format_moves(sudo, (source, target))
        case _:
            return sudo + format_shell_command(command)


def is_abridged(argv: Sequence[str]) -> bool:
    """Return whether the typed form leaves out more than sudo's option not to ask for a password."""
    sudo, command = _split_sudo(argv)
    return format_typed_command(argv) != sudo + shlex.join(command)


def _split_sudo(argv: Sequence[str]) -> tuple[str, Sequence[str]]:
    prefix, command = split_sudo_prefix(argv)
    return ("sudo ", command) if prefix == ("sudo", "-n") else ("", argv)


def _format_moves(sudo: str, paths: Sequence[str]) -> str:
    """``paths`` are pairs of a source and its target."""
    pairs = zip(paths[::2], paths[1::2], strict=True)
    return "; ".join(sudo + shlex.join(("mv", "-n", *pair)) for pair in pairs)


def _format_move_back(sudo: str, target: str, sources: Sequence[str]) -> str:
    note = "  # or from where it is now" if len(sources) > 1 else ""
    return _format_moves(sudo, (sources[0] if sources else "…", target)) + note


def _format_data_move(sudo: str, args: Sequence[str]) -> str:
    return f"{_format_moves(sudo, args[:2])}  # within a separate mount, to {shlex.quote(args[2])}"


def _format_manifest_copies(sudo: str, args: Sequence[str]) -> str:
    _, target, *names = map(shlex.quote, args)
    return "; ".join(f"{sudo}cp -n LAST_MOVED_MANIFEST {target}/{name}" for name in names)


def _format_raft_index(sudo: str, args: Sequence[str]) -> str:
    path, index = args
    content = shlex.quote(f'{{"maxRaftIndex":{index}}}')
    return f"echo {content} | {sudo}tee {shlex.quote(path)}"


def _format_pod_label(sudo: str, args: Sequence[str]) -> str:
    path, revision = args
    return sudo + shlex.join(("sed", "-i", "-E", rf's/^( +revision:).*/\1 "{revision}"/', path))


def _format_usual_pod(sudo: str, args: Sequence[str]) -> str:
    manifest, resources = map(shlex.quote, args[:2])
    return f"{sudo}cp {resources}/etcd-pod-…/etcd-pod.yaml {manifest}  # then resets its revision label"


@cache
def _load_formatters() -> dict[str, ScriptFormatter]:
    """Return the formatters by the text of their script. Other scripts are shown by name."""
    by_file: dict[str, ScriptFormatter] = {
        "repair/restore_manifest": lambda sudo, args: sudo + shlex.join(("cp", "-n", *args)),
        "replace/move_data": _format_data_move,
        "restore/move": _format_moves,
        "restore/move_back": lambda sudo, args: _format_move_back(sudo, args[0], args[1:]),
        "restore/pack_resources": lambda sudo, args: f"{sudo}tar -czf {shlex.quote(args[0])} …",
        "restore/raise_snapshot": lambda sudo, args: (
            f"{sudo}etcdutl snapshot restore {shlex.quote(args[0])} --bump-revision {args[2]} "
            "--mark-compacted --data-dir …  # makes a copy"
        ),
        "restore/return_file": lambda sudo, args: (
            f"{_format_moves(sudo, args[:2])}; {_format_move_back(sudo, args[0], args[2:])}"
        ),
        "restore/safety_copy": lambda sudo, args: (
            sudo
            + shlex.join(("cp", "-a", f"{args[0]}/member", f"{args[1]}/"))
            + "  # and moves the rest there"
            + "".join(f"; if that fails, renames it to {name}" for name in args[4:])
        ),
        "restore/save_current_state": lambda sudo, args: (
            sudo + shlex.join((args[0], "--force", args[1])) + "  # or etcdctl snapshot save"
        ),
        "restore/set_pod_label": _format_pod_label,
        "restore/set_raft_index": _format_raft_index,
        "restore/start_pods": _format_manifest_copies,
        "restore/usual_pod": _format_usual_pod,
    }
    return {MOVE_SCRIPT: _format_moves} | {load_script(name): entry for name, entry in by_file.items()}
