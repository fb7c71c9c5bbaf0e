"""Client for a running lab: its API, its hosts, etcdctl."""

import json
import ssl
import subprocess
import urllib.error
import urllib.request
from pathlib import Path
from typing import Any

from etcdtui.openshift import debug_pod
from tests.live.labs import Lab
from tests.support.waiting import WAIT_TIMEOUT, poll_until

NODES = "/api/v1/nodes"
MACHINES = "/apis/machine.openshift.io/v1beta1/namespaces/openshift-machine-api/machines"
JSON, MERGE = "application/json", "application/merge-patch+json"
_ETCDCTL = "sudo crictl exec $(sudo crictl ps -q --state Running --name '^etcd$') etcdctl"


def list_debug_pod_namespaces(lab: Lab) -> list[str]:
    """The namespaces in which etcdtui has debug pods now."""
    client = LabClient(lab)
    pods = [
        item for name in debug_pod.NAMESPACES for item in client.get(debug_pod.build_pods_path(name))["items"]
    ]
    return [
        item["metadata"]["namespace"]
        for item in pods
        if item["metadata"].get("labels", {}).get(debug_pod.MANAGED_BY_LABEL) == debug_pod.MANAGER
    ]


class LabClient:
    """Client for one lab. Without a ``token``, it logs in as the administrator."""

    def __init__(self, lab: Lab, token: str = "") -> None:
        self.lab = lab
        kubeconfig = json.loads((lab.directory / "kubeconfig").read_text())
        self._url = kubeconfig["clusters"][0]["cluster"]["server"]
        self._token = token or kubeconfig["users"][0]["user"]["token"]
        self._context = ssl.create_default_context(cafile=str(lab.directory / "api" / "ca.crt"))

    def request(self, method: str, path: str, body: Any = None, kind: str = JSON) -> tuple[int, Any]:
        """Status and body of an API response; 0 if nothing listens."""
        data = None if body is None else json.dumps(body).encode()
        headers = {"Authorization": f"Bearer {self._token}", "Content-Type": kind}
        request = urllib.request.Request(self._url + path, method=method, data=data, headers=headers)
        try:
            with urllib.request.urlopen(request, timeout=15, context=self._context) as response:
                return response.status, json.loads(response.read())
        except urllib.error.HTTPError as exc:
            with exc:
                return exc.code, json.loads(exc.read())
        except OSError as exc:
            return 0, str(exc)

    def get(self, path: str) -> Any:
        """An existing object, with retries while the quorum is lost."""
        return poll_until(lambda: (response := self.request("GET", path))[0] == 200 and response[1])

    def patch(self, path: str, spec: dict[str, Any]) -> Any:
        """Apply a merge patch to a specification."""
        status, answer = self.request("PATCH", path, {"spec": spec}, MERGE)
        assert status == 200, answer
        return answer

    def list_nodes(self) -> list[str]:
        """Names of all nodes."""
        return sorted(node["metadata"]["name"] for node in self.get(NODES)["items"])

    def read_status(self) -> Any:
        """The lab's own status."""
        return json.loads(self.lab.run_action("status"))

    def member_id(self, name: str) -> str:
        return str(next(m["id"] for m in self.read_status()["members"] if m["name"] == name))

    def root(self, node: str) -> Path:
        return self.lab.directory / "nodes" / node

    def ssh(self, node: str, command: str) -> str:
        """Output of a command on a host, which must succeed."""
        result = self.try_ssh(node, command)
        assert result.returncode == 0, result.stdout + result.stderr
        return result.stdout

    def try_ssh(self, node: str, command: str) -> subprocess.CompletedProcess[str]:
        """Run a command on a host and return its result, even if it fails."""
        port = self.read_status()["nodes"][node]["ssh_port"]
        known_hosts_option = f"UserKnownHostsFile={self.lab.directory}/known_hosts"
        args = ["ssh", "-F", "none", "-i", f"{self.lab.directory}/operator_ed25519", "-p", str(port)]
        args += ["-o", "BatchMode=yes", "-o", known_hosts_option, "127.0.0.1", command]
        return subprocess.run(
            args, capture_output=True, text=True, timeout=WAIT_TIMEOUT, stdin=subprocess.DEVNULL, check=False
        )

    def etcdctl(self, node: str, args: str) -> str:
        """Run etcdctl in a host's container."""
        return self.ssh(node, f"{_ETCDCTL} {args}")

    def try_etcdctl(self, node: str, args: str) -> bool:
        """Run etcdctl in a host's container, and return whether it succeeded."""
        return self.try_ssh(node, f"{_ETCDCTL} {args}").returncode == 0
