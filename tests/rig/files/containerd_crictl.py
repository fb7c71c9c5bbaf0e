"""Stands in for crictl, which no package has: the lab's output, for the containers of containerd."""

import json
import os
import socket
import struct
import sys
import time

import crictl

LOGS = "/var/log/containers"
SOCKET = "/run/containerd/containerd.sock"
STATES = "/var/lib/containerd/io.containerd.grpc.v1.cri/containers"
GRACE_SECONDS = {"openshift-etcd": 10, "openshift-kube-apiserver": 135}  # as in the manifests
DATA, HEADERS, RESET, SETTINGS = 0, 1, 3, 4  # frame types of HTTP/2
END_STREAM, END_HEADERS = 1, 4
REQUEST_TIMEOUT, ARGUMENTS = crictl.split_request_timeout(sys.argv[1:])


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
            "created": status["CreatedAt"] / 1e9,
            "grace_seconds": GRACE_SECONDS.get(namespace, 30),
            "started_at": format_time(status["StartedAt"]),
            "finished_at": format_time(status["FinishedAt"]),
            "exit_code": status["ExitCode"],
            "message": status["Message"],
            "reason": status["Reason"],
            "pid": status["Pid"],
        }


def split_log_line(line):
    at, _stream, _tag, text = line.split(" ", 3)
    return crictl.parse_time(at), text


def print_log(container, args):
    options, _ = crictl.split_options(args)
    if "--timestamps" in options:
        return crictl.run_logs(container, options, split_log_line)
    with open(container["log"], errors="replace") as file:
        lines = [line.split(" ", 3)[-1] for line in file]
    sys.stdout.writelines(lines[-int(args[1]) :] if args[0] == "--tail" else lines)


def require_runtime():
    """Fail like crictl if containerd does not greet a new connection."""
    try:
        with socket.socket(socket.AF_UNIX) as connection:
            connection.settimeout(REQUEST_TIMEOUT)
            connection.connect(SOCKET)
            connection.recv(1)
    except TimeoutError:
        sys.exit(crictl.report_deadline("validate service connection"))
    except OSError as error:
        sys.exit(crictl.report_fatal(f"validate service connection: dial unix {SOCKET}: {error}"))


def encode_frame(kind, flags, stream, payload=b""):
    return len(payload).to_bytes(3) + struct.pack(">BBI", kind, flags, stream) + payload


def encode_text(text):
    return bytes([len(text)]) + text.encode()


def call_runtime(method, message, grace_seconds=0):
    """Send one of crictl's gRPC requests. Return the start of the reply, or None for an error."""
    headers = {
        ":method": "POST",
        ":scheme": "http",
        ":path": f"/runtime.v1.{method}",
        ":authority": "localhost",
        "content-type": "application/grpc",
    }
    block = b"".join(b"\0" + encode_text(name) + encode_text(value) for name, value in headers.items())
    with socket.socket(socket.AF_UNIX) as connection, connection.makefile("rb") as replies:
        connection.settimeout(grace_seconds + REQUEST_TIMEOUT)
        connection.connect(SOCKET)
        connection.sendall(
            b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"
            + encode_frame(SETTINGS, 0, 0)
            + encode_frame(HEADERS, END_HEADERS, 1, block)
            + encode_frame(DATA, END_STREAM, 1, struct.pack(">BI", 0, len(message)) + message)
        )
        while header := replies.read(9):
            length, kind, flags, _stream = struct.unpack(">3sBBI", header)
            payload = replies.read(int.from_bytes(length))
            if kind in (DATA, RESET) or (kind == HEADERS and flags & END_STREAM):
                return payload[5:] if kind == DATA else None  # an error has only headers
    return None


def stop_container(container, timeout):
    """containerd itself handles a stop beside the kubelet's."""
    seconds = bytes([timeout % 128 + 128, timeout // 128])  # a varint
    message = b"\x0a" + encode_text(container["id"]) + b"\x10" + seconds
    return call_runtime("RuntimeService/StopContainer", message, timeout) is not None


def inspect_image(image):
    spec = b"\x0a" + encode_text(image)
    status = call_runtime("ImageService/ImageStatus", b"\x0a" + bytes([len(spec)]) + spec)
    if status is None:
        return crictl.report_fatal(f'image status for "{image}" request: rpc error: code = Unknown')
    return crictl.run_inspect_image(image, is_present=bool(status))


def main(verb, *args):
    require_runtime()
    if verb == "inspecti":
        return inspect_image(args[-1])
    crictl.get_exit_reason = lambda container: container["reason"]
    containers = sorted(read_containers(), key=lambda container: container["created"], reverse=True)
    if verb == "ps":
        return crictl.run_ps(containers, args)
    if verb == "stop":
        return crictl.run_stop(containers, args, stop_container)
    for container in containers:
        if verb == "exec" and container["id"].startswith(args[0]):
            runc = ["runc", "--root", "/run/containerd/runc/k8s.io"]
            os.execv("/usr/sbin/runc", [*runc, "exec", container["id"], *args[1:]])
        if verb == "logs" and container["id"].startswith(args[-1]):
            return print_log(container, args)
    return crictl.run_container_command("inspect", containers, args, "", "")


try:
    sys.exit(main(*ARGUMENTS))
except TimeoutError:
    sys.exit(crictl.report_deadline(ARGUMENTS[0]))
