"""Simulates crictl: reads the kubelet's state, and runs commands as in a container."""

from __future__ import annotations

import json
import os
import re
import signal
import sys
import time

# This script starts for every query, and importing the types would double its run time.
TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Callable
    from typing import Any

    ContainerRecord = dict[str, Any]


def report_fatal(text: str) -> int:
    print(f"FATA[0000] {text}", file=sys.stderr)
    return 1


def main(root: str, system_path: str, image: str, args: list[str]) -> int:
    """Run a crictl subcommand on the host whose ``/`` is at ``root``, and return its exit code."""
    if os.environ.get("LAB_SUDO") != "yes":
        return report_fatal(
            "validate service connection: validate CRI v1 runtime API for endpoint "
            '"unix:///var/run/crio/crio.sock": connect: permission denied'
        )
    try:
        with open(f"{root}/run/kubelet.json", encoding="utf-8") as file:
            containers = json.load(file)["containers"]
    except OSError:
        containers = []
    if not args:
        return report_fatal("no command given")
    subcommand, *rest = args
    if subcommand == "ps":
        return run_ps(containers, rest)
    if subcommand in ("exec", "logs", "inspect"):
        return run_container_command(subcommand, containers, rest, system_path, image)
    if subcommand == "stop":
        return run_stop(containers, rest)
    if subcommand == "version":
        print("RuntimeName:  lab\nRuntimeApiVersion:  v1")
        return 0
    return report_fatal(f"this lab's crictl does not support {subcommand!r}")


def run_ps(containers: list[ContainerRecord], rest: list[str]) -> int:
    """Print the containers that match the options, as IDs, as JSON or as a table."""
    show_all = quiet = False
    output_format = "table"
    state = ""
    filters: list[Callable[[ContainerRecord], bool]] = []
    args = iter(rest)
    for arg in args:
        equals_sign = value = ""
        if arg.startswith("--"):
            arg, equals_sign, value = arg.partition("=")
        if arg in ("-a", "--all"):
            show_all = True
        elif arg in ("-q", "--quiet"):
            quiet = True
        elif arg in ("-qa", "-aq"):
            show_all = quiet = True
        elif arg in ("-o", "--output", "--name", "--label", "--state", "-s"):
            if not equals_sign:
                value = next(args, "")
            if arg in ("-o", "--output"):
                output_format = value
            elif arg in ("--state", "-s"):
                state = value.lower()
            elif arg == "--name":
                filters.append(make_name_filter(value))
            else:
                filters.append(make_label_filter(value))
        else:
            return report_fatal(f"this lab's crictl ps does not support {arg!r}")
    if state:
        selected = [entry for entry in containers if entry["state"] == state]
    else:
        selected = [entry for entry in containers if show_all or entry["state"] == "running"]
    selected = [entry for entry in selected if all(matches(entry) for matches in filters)]
    if quiet:
        for container in selected:
            print(container["id"])
    elif output_format == "json":
        print(json.dumps({"containers": [build_container_json(entry) for entry in selected]}, indent=2))
    else:
        print(f"{'CONTAINER':<20}{'IMAGE':<40}{'CREATED':<24}{'STATE':<12}{'NAME':<36}{'ATTEMPT':<10}POD")
        for entry in selected:
            print(
                f"{entry['id'][:13]:<20}{entry['image']:<40}{entry['started_at']:<24}{entry['state'].title():<12}"
                f"{entry['name']:<36}{entry['restarts']:<10}{entry['pod']}"
            )
    return 0


def make_name_filter(pattern: str) -> Callable[[ContainerRecord], bool]:
    return lambda container: re.search(pattern, container["name"]) is not None


def make_label_filter(label: str) -> Callable[[ContainerRecord], bool]:
    key, _, value = label.partition("=")
    return lambda container: get_labels(container).get(key) == value


def get_labels(container: ContainerRecord) -> dict[str, str]:
    return {
        "io.kubernetes.container.name": container["name"],
        "io.kubernetes.pod.name": container["pod"],
        "io.kubernetes.pod.namespace": container["namespace"],
    }


def build_container_json(container: ContainerRecord) -> ContainerRecord:
    return {
        "id": container["id"],
        "metadata": {"name": container["name"], "attempt": container["restarts"]},
        "image": {"image": container["image"]},
        "state": f"CONTAINER_{container['state'].upper()}",
        "createdAt": container["started_at"],
        "labels": get_labels(container),
    }


def get_exit_reason(container: ContainerRecord) -> str:
    if container["state"] == "running":
        return ""
    return "Error" if container["exit_code"] else "Completed"


def run_stop(containers: list[ContainerRecord], rest: list[str]) -> int:
    """Terminate containers, and kill them after the timeout."""
    timeout = 0.0
    ids: list[str] = []
    args = iter(rest)
    for arg in args:
        name, _, value = arg.partition("=")
        if name in ("-t", "--timeout"):
            timeout = float(value or next(args, "0"))
        else:
            ids.append(arg)
    if not ids:
        return report_fatal("ID cannot be empty")
    for container_id in ids:
        matching = [entry for entry in containers if entry["id"].startswith(container_id)]
        if len(matching) != 1:
            return report_fatal(f'stopping the container "{container_id}": rpc error: code = NotFound')
        container = matching[0]
        pid = container["pid"] if container["state"] == "running" else None
        if pid and try_signal_group(pid, signal.SIGTERM):
            deadline = time.monotonic() + timeout
            while time.monotonic() < deadline and try_signal_group(pid, 0):  # 0 only tests for existence
                time.sleep(0.05)
            try_signal_group(pid, signal.SIGKILL)
        print(container_id)
    return 0


def try_signal_group(pid: int, signum: int) -> bool:
    """Send a signal to a process group, and return whether the group existed."""
    try:
        os.killpg(pid, signum)
    except OSError:
        return False
    return True


def run_container_command(
    subcommand: str, containers: list[ContainerRecord], rest: list[str], system_path: str, image: str
) -> int:
    """Run exec, logs or inspect on one container."""
    rest = list(rest)
    tail = None
    while rest and rest[0].startswith("-"):
        option = rest.pop(0)
        if option in ("--tail", "--timeout") and rest:
            tail = rest.pop(0)
        elif option.startswith("--tail="):
            tail = option.removeprefix("--tail=")
    if not rest:
        return report_fatal("ID cannot be empty")
    container_id, *args = rest
    matching = [entry for entry in containers if container_id and entry["id"].startswith(container_id)]
    if len(matching) != 1:
        return report_fatal(
            f'could not find container "{container_id}": rpc error: code = NotFound desc = could not find '
            f'container "{container_id}": container with ID starting with {container_id} not found'
        )
    container = matching[0]
    if subcommand == "inspect":
        return run_inspect(container)
    if subcommand == "logs":
        if not os.path.exists(container["log"]):
            return 0
        os.execvp("tail", ["tail", "-n", tail or "+1", container["log"]])  # "+1" prints the whole file
    return run_exec(container, args, system_path, image)


def run_inspect(container: ContainerRecord) -> int:
    status = {
        **build_container_json(container),
        "startedAt": container["started_at"],
        "finishedAt": container["finished_at"] or "0001-01-01T00:00:00Z",
        "exitCode": container["exit_code"] or 0,
        "reason": get_exit_reason(container),
        "message": container["message"] if container["exit_code"] else "",
        "logPath": container["log"],
    }
    print(json.dumps({"status": status, "info": {"pid": container["pid"] or 0}}, indent=2))
    return 0


def run_exec(container: ContainerRecord, args: list[str], system_path: str, image: str) -> int:
    """Replace this process with a command in the container's environment. Return only on failure."""
    if container["state"] != "running":
        return report_fatal(
            f"execing command in container: rpc error: code = Unknown desc = container {container['id']} "
            "is not created or running"
        )
    while args and args[0] in ("-i", "-t", "-it", "-s", "--sync", "--"):
        args.pop(0)
    if not args:
        return report_fatal("no command given to exec")
    mounts = container["mounts"]
    env = {**os.environ, **container["env"], "PATH": f"{image}:{system_path}"}
    args = [translate_mount_paths(arg, mounts) for arg in args]
    try:
        os.execvpe(args[0], args, env)
    except OSError:
        return report_fatal(
            f"execing command in container: executable file `{args[0]}` not found in $PATH: "
            "No such file or directory"
        )


def translate_mount_paths(text: str, mounts: dict[str, str]) -> str:
    """Return ``text`` with all paths inside the container replaced by local ones."""
    if not mounts:
        return text
    # Try the longest mount points first, and match only whole components at the start of a path.
    mount_points = "|".join(re.escape(path) for path in sorted(mounts, key=len, reverse=True))
    return re.sub(rf"(?<![\w./-])({mount_points})(?![\w.-])", lambda match: mounts[match.group(1)], text)


if __name__ == "__main__":
    sys.exit(main(sys.argv[1], sys.argv[2], sys.argv[3], sys.argv[4:]))
