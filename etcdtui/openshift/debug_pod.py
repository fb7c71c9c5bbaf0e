"""Debug pod for commands on a node, as created by `oc debug node/NODE`: manifest and names.

It uses the image of the node's etcd pod, which is certainly present there;
only its shell and chroot are needed.
"""

import re
from collections.abc import Mapping
from typing import Any

from etcdtui.errors import UnexpectedOutput
from etcdtui.openshift import etcd_pod
from etcdtui.openshift.permissions import Permission, list_exec_permissions

NAMESPACES = ("default", "openshift-etcd")
"""Namespaces to create it in, apart from the current one. The second belongs
to the operator and is privileged."""

MANAGED_BY_LABEL, MANAGER = "app.kubernetes.io/managed-by", "etcdtui"
OWNER_ANNOTATION = "etcdtui.io/made-by"  # the user, machine and process that created the pod
CONTAINER = "host"
MAX_LIFETIME_SECONDS = 6 * 3600
# seconds without a keep-alive after which the pod exits, unless a job is running on the host
KEEPALIVE_TIMEOUT = 300
KEEPALIVE_FILE = "/tmp/etcdtui-alive"
CHROOT_PREFIX = ("chroot", "/host")  # prefix of commands that run on the host itself

# busy DIRECTORY: whether a job in this directory is running.
_BUSY_FUNCTION = """
busy() {
  for j in "$1"/*/; do
    if [ -f "$j/pid" ] && [ ! -f "$j/rc" ] && read -r p rest <"$j/pid" && [ -d "/proc/$p" ]; then return 0; fi
  done
  return 1
}
"""

# Arguments: SECONDS JOBS. Exits after that many seconds without a keep-alive, unless a job is running: the
# job is a process of the pod and would be killed with it.
_MAIN_SCRIPT = f"""{_BUSY_FUNCTION}
: >{KEEPALIVE_FILE}
trap 'exit 0' TERM INT
while [ $(($(date +%s) - $(stat -c %Y {KEEPALIVE_FILE}))) -lt "$1" ] || busy "$2"; do sleep 5 & wait $!; done
"""


def list_candidate_namespaces(current: str) -> tuple[str, ...]:
    """Return the namespaces to try, in order. The current one may belong to an application, so it is last."""
    if current and current not in NAMESPACES:
        return (*NAMESPACES, current)
    return NAMESPACES


def build_pods_path(namespace: str) -> str:
    """Return the API path of the pods in a namespace."""
    return f"/api/v1/namespaces/{namespace}/pods"


def build_oc_debug_command(node: str) -> tuple[str, ...]:
    """Return the equivalent command that a user would type."""
    return ("oc", "debug", f"node/{node}")


def find_etcd_image(pod: Mapping[str, Any]) -> str:
    """Return the image of the etcdctl container in the etcd pod. Raises UnexpectedOutput."""
    containers = (pod.get("spec") or {}).get("containers") or []
    for container in containers:
        if container.get("name") in (etcd_pod.CONTAINER, "etcd") and container.get("image"):
            return str(container["image"])
    raise UnexpectedOutput("Cannot create a debug pod: the etcd pod specifies no image to use.")


def build_manifest(node: str, image: str, jobs_directory: str, owner: str, suffix: str) -> dict[str, Any]:
    """Return the manifest of a debug pod on ``node``.

    ``jobs_directory`` is etcdtui's job directory on the host, and ``suffix`` makes the name unique.
    """
    name = re.sub(r"[^a-z0-9-]", "-", node.lower())[:40].strip("-")
    return {
        "apiVersion": "v1",
        "kind": "Pod",
        "metadata": {
            "name": f"{name}-debug-{suffix}",
            "labels": {MANAGED_BY_LABEL: MANAGER},
            "annotations": {
                OWNER_ANNOTATION: owner,
                "debug.openshift.io/source-resource": f"/v1, Resource=nodes/{node}",
            },
        },
        "spec": {
            "nodeName": node,
            "hostNetwork": True,
            "hostPID": True,
            "hostIPC": True,
            "restartPolicy": "Never",
            "activeDeadlineSeconds": MAX_LIFETIME_SECONDS,
            "terminationGracePeriodSeconds": 5,
            "automountServiceAccountToken": False,
            "enableServiceLinks": False,
            "tolerations": [{"operator": "Exists"}],
            "containers": [
                {
                    "name": CONTAINER,
                    "image": image,
                    "imagePullPolicy": "IfNotPresent",
                    "command": [
                        "/bin/sh",
                        "-c",
                        _MAIN_SCRIPT,
                        "etcdtui-debug",
                        str(KEEPALIVE_TIMEOUT),
                        f"/host{jobs_directory}",
                    ],
                    "securityContext": {"privileged": True, "runAsUser": 0},
                    "volumeMounts": [{"name": "host", "mountPath": "/host"}],
                }
            ],
            "volumes": [{"name": "host", "hostPath": {"path": "/", "type": "Directory"}}],
        },
    }


def find_unmet_selectors(pod: Mapping[str, Any], node: Mapping[str, Any]) -> list[str]:
    """Return the labels that admission added to the pod's node selector and that the node lacks.

    The node's kubelet rejects a pod with such a selector.
    """
    labels = (node.get("metadata") or {}).get("labels") or {}
    selector = (pod.get("spec") or {}).get("nodeSelector") or {}
    return [f"{key}={value}" for key, value in selector.items() if labels.get(key) != value]


def parse_jobs_directory(pod: Mapping[str, Any]) -> str:
    """Return the job directory on the host, taken from the command of a debug pod."""
    command = pod["spec"]["containers"][0]["command"]
    return str(command[-1]).removeprefix("/host")  # build_manifest() passes it as the last argument


def build_busy_check(jobs_directory: str) -> tuple[str, ...]:
    """Return a command for a debug pod whose exit code tells whether a job is running on the host."""
    return ("sh", "-c", f'{_BUSY_FUNCTION}busy "$1"', "etcdtui-busy", f"/host{jobs_directory}")


def list_permissions(namespace: str) -> tuple[Permission, ...]:
    """Return the permissions that a debug pod in a namespace needs."""
    return (
        Permission("create", "pods", namespace=namespace),
        Permission("delete", "pods", namespace=namespace),
        *list_exec_permissions(namespace),
        Permission(
            "use", "securitycontextconstraints", "security.openshift.io", namespace, name="privileged"
        ),
    )


def build_access_reviews(namespace: str) -> dict[str, dict[str, Any]]:
    """Return an access review for each required permission, keyed by a name like "create pods/exec"."""
    reviews = {}
    for permission in list_permissions(namespace):
        name = f"{permission.verb} {permission.resource}/{permission.subresource or permission.name}"
        reviews[name.rstrip("/")] = permission.access_review
    return reviews


def describe_pod_failure(pod: Mapping[str, Any]) -> str:
    """Return the most specific reason why a pod is not running, or "" if there is no problem."""
    status = pod.get("status") or {}
    if status.get("phase") in ("Failed", "Succeeded"):
        return str(status.get("message") or status.get("reason") or "it has ended")
    for container in status.get("containerStatuses") or []:
        waiting = (container.get("state") or {}).get("waiting") or {}
        if waiting.get("reason") not in (None, "ContainerCreating", "PodInitializing"):
            return f"{waiting['reason']}: {waiting.get('message', '')}".rstrip(": ")
    return ""
