"""The effects and output of the scripts in ``etcdtui/shell/pods``."""

import hashlib
from dataclasses import replace

from etcdtui.shell import load_script
from tests.sim.api_pods import LAST_LINES, STORAGE_ERROR
from tests.sim.containers import format_container
from tests.sim.files import MANIFESTS
from tests.sim.hosts import EtcdContainer

IMAGE = "registry.example.com/release@sha256:e7cd"
CRASH_INTERVAL = 40.0  # of an API server that exits as it starts
GRACE_SECONDS = {"kube-apiserver": 135}


def _list_runs(shell, pod):
    """Return the latest runs of a pod's main container."""
    host, now = shell.host, shell.cluster.now
    if pod == "etcd":
        return list(filter(None, (host.etcd, host.previous_etcd)))
    started_at, line = host.pods[pod].started_at, ""
    if started_at > now:  # the kubelet backs off after a server that found no etcd
        started_at, line = host.read_manifest_times().get(pod, 0.0), STORAGE_ERROR
    elif host.api_fault == "crash":  # the controller manager and the scheduler then lose their leases
        started_at, line = now - (now - started_at) % CRASH_INTERVAL, LAST_LINES["crash"]
    run = EtcdContainer(_make_id(pod, started_at), started_at, last_line=line)
    return [replace(run, finished_at=started_at, exit_code=1) if line else run]


def _make_id(name, created_at):
    return hashlib.sha256(f"{name} {created_at:.3f}".encode()).hexdigest()


def _list_containers(shell, pod):
    """Return the ID, name, state and time of creation of each container of a pod."""
    runs, created_at = _list_runs(shell, pod), shell.host.pods[pod].started_at
    names = shell.cluster.list_etcd_containers(shell.host) if pod == "etcd" else ()
    return [
        *((run.id, pod, "RUNNING" if run.is_running else "EXITED", run.started_at) for run in runs),
        *((_make_id(name, created_at), name, "RUNNING", created_at) for name in names if name != pod),
    ]


def print_container(shell, container_id, pod):
    host = shell.host
    runs = _list_runs(shell, pod) if host.is_runtime_up and pod in host.pods else ()
    run = next((run for run in runs if run.id == container_id), None)
    lines = format_container(host, run, 0, shell.cluster.now) if run else [f"container {container_id}"]
    shell.print("state", *lines, "end")


def print_state(shell, *manifests):
    host, now, offset = shell.host, shell.cluster.now, shell.host.clock_offset
    times = {MANIFESTS[pod]: time + offset for pod, time in host.read_manifest_times().items()}
    shell.print("state", *(f"manifest {times[path] - 0.001} {path}" for path in manifests if path in times))
    since_boot = round(1e6 * (host.kubelet_started_at - host.booted_at))
    shell.print(f"kubelet {host.kubelet}", f"clock {now + offset} {now - host.booted_at} {since_boot}")
    if failure := shell.ask_runtime():
        return shell.print(*failure, "end")
    for pod in host.pods:
        for container_id, name, state, created_at in _list_containers(shell, pod):
            shell.print(
                f"container {container_id} CONTAINER_{state} {round((created_at + offset) * 1e9)} "
                f"openshift-{pod} {pod}-{host.name} {name} {GRACE_SECONDS.get(pod, 30)}"
            )
    return shell.print("end")


def stop_containers(shell, *arguments):
    """A pod is gone only if all its containers are stopped."""
    host, ids, stopping = shell.host, set(arguments[1::2]), {}
    if not host.is_runtime_up:
        return shell.fail("connect: connection refused", 0)
    for name, pod in list(host.pods.items()):
        running = {container[0] for container in _list_containers(shell, name) if container[2] == "RUNNING"}
        if name == "kube-apiserver" and shell.files.get(MANIFESTS[name]) == pod.manifest:
            if running & ids:
                assert set(arguments[::2]) == {"0"}, "with a grace period, it would go on listening"
                shell.record("crictl", "kill", name)
                host.kill_api_server()
        elif name == "etcd" and set(arguments[::2]) == {"0"} and running & ids:
            shell.record("crictl", "kill", name)
            host.end_etcd(137)
        elif running <= ids and not (name == "etcd" and host.has_stray_etcd):
            # Only a replaced manifest brings another pod, as in a rollout.
            is_replaced = shell.files.get(MANIFESTS[name]) not in (None, pod.manifest)
            stops_member = name == "etcd" and host.is_etcd_running and not is_replaced
            if pod.stops_at is None:
                shell.record("crictl", "stop", *([] if stops_member else [name]))
            host.stop_pod(name)
            stopping[name] = pod
    deadline = shell.cluster.now + max(map(int, arguments[::2])) + 20
    while shell.cluster.now < deadline and any(host.pods.get(name) is pod for name, pod in stopping.items()):
        shell.sleep(2.0)
    return 0


def print_registration(shell):
    shell.print("state", "registered" if shell.host.has_reached_api else "unregistered", "end")


def print_images(shell, _settings, *manifests):
    shell.print("state", *(f"unknown {path}" for path in manifests if path not in shell.files))
    state = "present" if shell.host.has_images else "missing"
    return shell.print(f"{state if shell.host.is_runtime_up else 'unknown'} {IMAGE}", "end")


def print_discarded_entries(shell):
    shell.print("state", *filter(None, [shell.host.discarded_entry_count]), "end")


SCRIPTS = {
    load_script("pods/state"): print_state,
    load_script("pods/container"): print_container,
    load_script("pods/stop"): stop_containers,
    load_script("pods/registration"): print_registration,
    load_script("pods/images"): print_images,
    load_script("restore/discarded_entries"): print_discarded_entries,
}
