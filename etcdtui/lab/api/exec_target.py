"""Finds the container for ``pods/exec`` and ``pods/log``, and checks whether it still runs."""

from __future__ import annotations

import re
from collections.abc import Callable, Mapping, Sequence
from http import HTTPStatus
from pathlib import Path

from etcdtui.lab.api.objects import LabObjects
from etcdtui.lab.hosts import debug_pods
from etcdtui.lab.hosts.containers import Entered, enter
from etcdtui.lab.hosts.fleet import Host, Power
from etcdtui.lab.object_store import ApiRefusal, bad_request, no_such_path, not_found

_PATH = re.compile(r"/api/v1/namespaces/([^/]+)/pods/([^/]+)/(?:exec|log)\Z")
_ETCD = "openshift-etcd"


def find(
    world: LabObjects, path: str, container: str, words: Sequence[str]
) -> tuple[Entered, Callable[[], bool]]:
    """Return the command as it runs in its container, and a function that checks that the container is
    running.

    Raises ApiRefusal.
    """
    match = _PATH.match(path)
    if match is None:
        raise no_such_path()
    if not words:
        raise bad_request("you must specify at least one command for the container")
    namespace, pod = match.groups()
    made = world.pods.find(namespace, pod)
    if made is not None:
        if not made.runs:
            text = f"cannot exec into a container in a completed pod; current phase is {made.phase}"
            raise bad_request(text)
        _reached(made.host)
        return debug_pods.enter(made, words)
    hosts = [host for host in world.cluster_hosts() if pod == f"etcd-{host.node.name}"]
    if namespace != _ETCD or not hosts or "etcd" not in hosts[0].kubelet.pods():
        raise not_found("pods", pod)
    return _static(hosts[0], pod, container, words)


def log(world: LabObjects, path: str, query: Mapping[str, str]) -> str:
    """Return the log of a container in the etcd pod, or of its previous instance. Raises ApiRefusal."""
    match = _PATH.match(path)
    host = next((h for h in world.cluster_hosts() if match and match[2] == f"etcd-{h.node.name}"), None)
    if match is None or host is None or "etcd" not in host.kubelet.pods():
        raise not_found("pods", match[2] if match else path)
    _reached(host)
    name = query.get("container", "")
    state = next((state for state in host.kubelet.containers("etcd") if state.name == name), None)
    if state is not None and query.get("previous") == "true":
        state = host.kubelet.previous(state)
    if state is None:
        raise bad_request(f'previous terminated container "{name}" in pod "{match[2]}" not found')
    try:
        lines = Path(state.log).read_text(encoding="utf-8", errors="replace").splitlines(keepends=True)
    except OSError:
        return ""
    return "".join(lines[-int(query.get("tailLines") or len(lines) or 1) :])


def _static(host: Host, pod: str, container: str, words: Sequence[str]) -> tuple[Entered, Callable[[], bool]]:
    _reached(host)
    states = host.kubelet.containers("etcd")
    # Like the real server, default to the first container.
    found = next((state for state in states if state.name == (container or states[0].name)), None)
    if found is None:
        raise bad_request(f"container {container} is not valid for pod {pod}")
    if found.state != "running":
        text = f'Internal error occurred: unable to upgrade connection: container not found ("{found.name}")'
        raise ApiRefusal(HTTPStatus.INTERNAL_SERVER_ERROR, "InternalError", text)

    def there() -> bool:
        now = host.kubelet.containers("etcd")
        return host.power is Power.ON and any(s.id == found.id and s.state == "running" for s in now)

    return enter(host, found, words), there


def _reached(host: Host) -> None:
    """Raise ApiRefusal if the kubelet does not accept connections. The API reports an internal error."""
    if host.power is not Power.ON or not host.serving:
        text = "error dialing backend: dial tcp 127.0.0.1:10250: connect: connection refused"
        raise ApiRefusal(HTTPStatus.INTERNAL_SERVER_ERROR, "InternalError", text)
