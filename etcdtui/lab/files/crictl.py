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
    from collections.abc import Callable, Iterable, Sequence
    from typing import Any

    ContainerRecord = dict[str, Any]

EXIT_TIMEOUT = 60.0  # seconds until a killed container is listed as exited
DEFAULT_REQUEST_TIMEOUT = 2.0  # cri-tools 1.29 to 1.36, cmd/crictl/main.go


def report_fatal(text: str) -> int:
    """Print an error as logrus does, whose format depends on whether it writes to a terminal."""
    if sys.stderr.isatty():
        line = f"FATA[0000] {text}"
    else:
        now = time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime())
        line = f'time="{now}" level=fatal msg={json.dumps(text)}'
    print(line, file=sys.stderr)
    return 1


def split_request_timeout(args: list[str]) -> tuple[float, list[str]]:
    """Return the seconds that each request may take, and the arguments after that global option."""
    name, equals_sign, value = args[0].partition("=") if args else ("", "", "")
    if name not in ("-t", "--timeout"):
        return DEFAULT_REQUEST_TIMEOUT, args
    value, *rest = [value, *args[1:]] if equals_sign else [*args[1:]] or [""]
    match = re.fullmatch(r"(\d+(?:\.\d+)?)(ms|s)", value)
    if not match:
        sys.exit(report_fatal(f'invalid value "{value}" for flag -timeout: parse error'))
    return float(match[1]) / (1000 if match[2] == "ms" else 1), rest


def report_deadline(request: str) -> int:
    return report_fatal(f"{request}: rpc error: code = DeadlineExceeded desc = context deadline exceeded")


def read_runtime_delay(root: str) -> float:
    """Return the seconds that the runtime of an overloaded host needs for a request."""
    try:
        with open(f"{root}/run/runtime-delay", encoding="utf-8") as file:
            return float(file.read())
    except OSError:
        return 0.0


def main(root: str, system_path: str, image: str, args: list[str]) -> int:
    """Run a crictl subcommand on the host whose ``/`` is at ``root``, and return its exit code."""
    if os.environ.get("LAB_SUDO") != "yes":
        return report_fatal(
            "validate service connection: validate CRI v1 runtime API for endpoint "
            '"unix:///var/run/crio/crio.sock": connect: permission denied'
        )
    request_timeout, args = split_request_timeout(args)
    if not args:
        return report_fatal("no command given")
    delay = read_runtime_delay(root)
    time.sleep(min(delay, request_timeout))
    if delay > request_timeout:
        return report_deadline("validate service connection")
    containers = read_containers(root)
    subcommand, *rest = args
    if subcommand == "ps":
        return run_ps(containers, rest)
    if subcommand in ("exec", "logs", "inspect"):
        return run_container_command(subcommand, containers, rest, system_path, image)
    if subcommand == "stop":
        return run_stop(containers, rest, lambda container, timeout: stop_container(root, container, timeout))
    if subcommand == "inspecti" and rest:
        return run_inspect_image(rest[-1], is_present=rest[-1].startswith("localhost/"))
    if subcommand == "version":
        print("RuntimeName:  lab\nRuntimeApiVersion:  v1")
        return 0
    return report_fatal(f"this lab's crictl does not support {subcommand!r}")


def read_containers(root: str) -> list[ContainerRecord]:
    try:
        with open(f"{root}/run/kubelet.json", encoding="utf-8") as file:
            return list(json.load(file)["containers"])
    except OSError:
        return []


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
        print(json.dumps({"containers": [build_listed_json(entry) for entry in selected]}, indent=2))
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


def build_listed_json(container: ContainerRecord) -> ContainerRecord:
    """Unlike inspect, ps prints the time in nanoseconds."""
    grace_seconds = container.get("grace_seconds", 30)
    return {
        **build_container_json(container),
        "createdAt": str(int(container.get("created", 0) * 1e9)),
        "annotations": {"io.kubernetes.pod.terminationGracePeriod": f"{grace_seconds:.0f}"},
    }


def get_exit_reason(container: ContainerRecord) -> str:
    if container["state"] == "running":
        return ""
    return "Error" if container["exit_code"] else "Completed"


def run_stop(
    containers: list[ContainerRecord], rest: list[str], stop: Callable[[ContainerRecord, int], bool]
) -> int:
    """Stop containers, one after the other."""
    timeout = 0
    ids: list[str] = []
    args = iter(rest)
    for arg in args:
        name, _, value = arg.partition("=")
        if name in ("-t", "--timeout"):
            timeout = int(value or next(args, "0"))
        else:
            ids.append(arg)
    if not ids:
        return report_fatal("ID cannot be empty")
    for container_id in ids:
        matching = [entry for entry in containers if entry["id"].startswith(container_id)]
        if len(matching) != 1:
            return report_fatal(f'stopping the container "{container_id}": rpc error: code = NotFound')
        if not stop(matching[0], timeout):
            return report_fatal(f'stopping the container "{container_id}": rpc error: code = Unknown')
        print(container_id)
    return 0


def stop_container(root: str, container: ContainerRecord, timeout: int) -> bool:
    """Terminate a container, kill it after the timeout, and return whether it is then listed as exited."""
    if container["state"] != "running":
        return True
    pid = container["pid"]
    if not pid:  # it exists only in the kubelet's state
        open(f"{root}/run/stop-requests/{container['id']}", "wb").close()
    elif try_signal_group(pid, signal.SIGTERM):
        wait_while(lambda: try_signal_group(pid, 0), timeout)  # 0 only tests for existence
        try_signal_group(pid, signal.SIGKILL)
    return wait_while(lambda: container in read_containers(root), EXIT_TIMEOUT)


def wait_while(condition: Callable[[], bool], timeout: float) -> bool:
    """Return whether the condition ended in time."""
    deadline = time.monotonic() + timeout
    while condition():
        if time.monotonic() >= deadline:
            return False
        time.sleep(0.1)
    return True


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
    options, rest = split_options(rest)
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
        if options.keys() <= {"--tail"}:
            # "+1" prints the whole file
            os.execvp("tail", ["tail", "-n", options.get("--tail", "+1"), container["log"]])
        return run_logs(container, options, LogTimes(container["started_at"]).add_time)
    return run_exec(container, args, system_path, image)


def split_options(args: Sequence[str]) -> tuple[dict[str, str], list[str]]:
    """Return the leading options with their values, and the remaining arguments."""
    options, rest = {}, list(args)
    while rest and rest[0].startswith("-"):
        name, equals_sign, value = rest.pop(0).partition("=")
        if not equals_sign and name in ("--tail", "--timeout", "--since") and rest:
            value = rest.pop(0)
        options[{"-f": "--follow", "-t": "--timestamps"}.get(name, name)] = value
    return options, rest


class LogTimes:
    """Supplies the times that a real runtime records, because the lab's logs hold only what etcd printed.

    A line gets its own time if it has one, and otherwise that of the line before it.
    """

    def __init__(self, started_at: str) -> None:
        self._last_time = parse_time(started_at) if started_at else 0.0

    def add_time(self, line: str) -> tuple[float, str]:
        if match := re.match(r'\{"level":"\w+","ts":"([^"]+)"', line):
            self._last_time = max(self._last_time, parse_time(match[1]))
        return self._last_time, line


def parse_time(text: str) -> float:
    from datetime import datetime

    return datetime.fromisoformat(text).timestamp()


def format_log_lines(lines: Iterable[tuple[float, str]], since: float, with_times: bool) -> str:
    """Join the lines from ``since`` on, optionally each with its time as the kubelet writes it."""
    parts = []
    for at, line in lines:
        if at >= since and with_times:
            seconds, microseconds = divmod(round(at * 1e6), 1_000_000)
            parts.append(
                f"{time.strftime('%Y-%m-%dT%H:%M:%S', time.gmtime(seconds))}.{microseconds:06d}000Z "
            )
        if at >= since:
            parts.append(line)
    return "".join(parts)


def run_logs(
    container: ContainerRecord, options: dict[str, str], add_time: Callable[[str], tuple[float, str]]
) -> int:
    """Print a log, and with --follow its new lines until the container exits. --tail precedes --since."""
    since_text = options.get("--since", "")
    if re.fullmatch(r"\d+s", since_text):
        since = time.time() - int(since_text[:-1])
    else:
        since = parse_time(since_text) if since_text else 0.0
    tail = int(options.get("--tail", -1))
    unfinished_line = b""
    with open(container["log"], "rb") as file:
        while True:
            is_followed = "--follow" in options and container["state"] == "running"
            is_followed = is_followed and os.path.exists(f"/proc/{container['pid']}")
            *complete_lines, unfinished_line = (unfinished_line + file.read()).split(b"\n")
            lines = [add_time(line.decode(errors="replace") + "\n") for line in complete_lines]
            if tail >= 0:
                lines, tail = lines[max(0, len(lines) - tail) :], -1
            sys.stdout.buffer.write(format_log_lines(lines, since, "--timestamps" in options).encode())
            sys.stdout.flush()
            if not is_followed:
                return 0
            time.sleep(0.1)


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


def run_inspect_image(image: str, *, is_present: bool) -> int:
    if not is_present:
        return report_fatal(f'no such image "{image}" present')
    print(json.dumps({"status": {"repoTags": [image]}}, indent=2))
    return 0


def run_exec(container: ContainerRecord, args: list[str], system_path: str, image: str) -> int:
    """Run a command in the container's environment.

    If it fails, crictl adds a line of its own and exits with 1 (cri-tools 1.25 to 1.35, cmd/crictl/exec.go).
    """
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
    os.environ["PATH"] = env["PATH"]  # posix_spawnp searches that of this process
    failure = f"execing command in container {container['id']}"
    try:
        pid = os.posix_spawnp(args[0], args, env)
    except OSError:
        return report_fatal(
            f"{failure}: executable file `{args[0]}` not found in $PATH: No such file or directory"
        )
    code = os.waitstatus_to_exitcode(os.waitpid(pid, 0)[1])
    if code == 0:
        return 0
    return report_fatal(f"{failure}: command terminated with exit code {code if code > 0 else 128 - code}")


def translate_mount_paths(text: str, mounts: dict[str, str]) -> str:
    """Return ``text`` with all paths inside the container replaced by local ones."""
    if not mounts:
        return text
    # Try the longest mount points first, and match only whole components at the start of a path.
    mount_points = "|".join(re.escape(path) for path in sorted(mounts, key=len, reverse=True))
    return re.sub(rf"(?<![\w./-])({mount_points})(?![\w.-])", lambda match: mounts[match.group(1)], text)


if __name__ == "__main__":
    sys.exit(main(sys.argv[1], sys.argv[2], sys.argv[3], sys.argv[4:]))
