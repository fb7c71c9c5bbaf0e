"""Stands in for crictl, which no package has: the lab's output, for the containers of containerd."""

import json
import os
import sys
import time

import crictl

LOGS = "/var/log/containers"
STATES = "/var/lib/containerd/io.containerd.grpc.v1.cri/containers"


def format_time(nanoseconds):
    return time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime(nanoseconds / 1e9)) if nanoseconds else ""


def read_containers():
    for link in os.listdir(LOGS):
        pod, namespace, rest = link.removesuffix(".log").split("_")
        name, _, identity = rest.rpartition("-")
        try:
            log = os.readlink(f"{LOGS}/{link}")
            with open(f"{STATES}/{identity}/status") as file:
                status = json.load(file)
        except FileNotFoundError:  # removed meanwhile
            continue
        yield {
            **{"id": identity, "name": name, "pod": pod, "namespace": namespace, "image": "etcd", "log": log},
            "restarts": int(os.path.basename(log).removesuffix(".log")),
            "state": "exited" if status["FinishedAt"] else "running",
            "created": status["CreatedAt"],
            "started_at": format_time(status["StartedAt"]),
            "finished_at": format_time(status["FinishedAt"]),
            "exit_code": status["ExitCode"],
            "message": status["Message"],
            "pid": status["Pid"],
        }


def print_log(container, words):
    with open(container["log"], errors="replace") as file:
        lines = [line.split(" ", 3)[-1] for line in file]
    sys.stdout.writelines(lines[-int(words[1]) :] if words[0] == "--tail" else lines)


def main(verb, *words):
    containers = sorted(read_containers(), key=lambda container: container["created"], reverse=True)
    if verb == "ps":
        return crictl.run_ps(containers, words)
    if verb == "stop":
        return crictl.run_stop(containers, words)
    for container in containers:
        if verb == "exec" and container["id"].startswith(words[0]):
            runc = ["runc", "--root", "/run/containerd/runc/k8s.io"]
            os.execv("/usr/sbin/runc", [*runc, "exec", container["id"], *words[1:]])
        if verb == "logs" and container["id"].startswith(words[-1]):
            return print_log(container, words)
    return crictl.run_container_command("inspect", containers, words, "", "")


sys.exit(main(*sys.argv[1:]))
