"""The effects and output of the scripts in ``etcdtui/shell/pods``."""

import hashlib

from etcdtui.shell import load_script
from tests.sim.files import MANIFESTS

IMAGE = "registry.example.com/release@sha256:e7cd"
GRACE_SECONDS = {"kube-apiserver": 135}


def _list_containers(shell, pod):
    """Return the ID, name, state and time of creation of each container of a pod."""
    host, containers = shell.host, []
    for name in shell.cluster.list_etcd_containers(host) if pod == "etcd" else (pod,):
        created_at = host.etcd.started_at if name == "etcd" else host.pods[pod].started_at
        state = "RUNNING" if name != "etcd" or host.is_etcd_running else "EXITED"
        if created_at > shell.cluster.now:
            state, created_at = "EXITED", shell.cluster.now
        containers.append(
            (hashlib.sha256(f"{name} {created_at}".encode()).hexdigest(), name, state, created_at)
        )
    return containers


def print_state(shell, *manifests):
    host, now = shell.host, shell.cluster.now
    times = {MANIFESTS[pod]: time for pod, time in host.read_manifest_times().items()}
    shell.print("state", *(f"manifest {times[path] - 0.001} {path}" for path in manifests if path in times))
    since_boot = round(1e6 * (host.kubelet_started_at - host.booted_at))
    shell.print(f"kubelet {host.kubelet}", f"clock {now} {now - host.booted_at} {since_boot}")
    if not host.is_runtime_up:
        return shell.print("no-runtime", "end")
    for pod in host.pods:
        for container_id, name, state, created_at in _list_containers(shell, pod):
            shell.print(
                f"container {container_id} CONTAINER_{state} {round(created_at * 1e9)} openshift-{pod} "
                f"{pod}-{host.name} {name} {GRACE_SECONDS.get(pod, 30)}"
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
    load_script("pods/stop"): stop_containers,
    load_script("pods/registration"): print_registration,
    load_script("pods/images"): print_images,
    load_script("restore/discarded_entries"): print_discarded_entries,
}
