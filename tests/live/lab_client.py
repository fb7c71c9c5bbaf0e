"""Client for a running lab: its API, its hosts, etcdctl."""

from __future__ import annotations

import json
import ssl
import subprocess
import urllib.error
import urllib.request
from pathlib import Path
from typing import Any

from etcdtui.openshift import debug_pod
from tests.live.labs import Lab
from tests.waiting import GIVE_UP, until

ETCD = "/apis/operator.openshift.io/v1/etcds/cluster"
NODES = "/api/v1/nodes"
PODS = "/api/v1/namespaces/openshift-etcd/pods"
SECRETS = "/api/v1/namespaces/openshift-etcd/secrets"
MACHINES = "/apis/machine.openshift.io/v1beta1/namespaces/openshift-machine-api/machines"
CSRS = "/apis/certificates.k8s.io/v1/certificatesigningrequests"
JSON, MERGE = "application/json", "application/merge-patch+json"
_ETCDCTL = "sudo crictl exec $(sudo crictl ps -q --state Running --name '^etcd$') etcdctl"
OVERRIDE = "useUnsupportedUnsafeNonHANonProductionUnstableEtcd"


def debug_pods(lab: Lab) -> list[str]:
    """The namespaces in which etcdtui has debug pods now."""
    client = LabClient(lab)
    found = [
        item for name in debug_pod.NAMESPACES for item in client.get(debug_pod.build_pods_path(name))["items"]
    ]
    return [
        item["metadata"]["namespace"]
        for item in found
        if item["metadata"].get("labels", {}).get(debug_pod.MANAGED_BY_LABEL) == debug_pod.MANAGER
    ]


class LabClient:
    """Client for one lab."""

    def __init__(self, lab: Lab) -> None:
        self.lab = lab
        known = json.loads((lab.directory / "kubeconfig").read_text())
        self._url = known["clusters"][0]["cluster"]["server"]
        self._token = known["users"][0]["user"]["token"]
        self._context = ssl.create_default_context(cafile=str(lab.directory / "api" / "ca.crt"))

    def ask(self, method: str, path: str, body: Any = None, kind: str = JSON) -> tuple[int, Any]:
        """Status and body of an API response; 0 if nothing listens."""
        data = None if body is None else json.dumps(body).encode()
        headers = {"Authorization": f"Bearer {self._token}", "Content-Type": kind}
        request = urllib.request.Request(self._url + path, method=method, data=data, headers=headers)
        try:
            with urllib.request.urlopen(request, timeout=15, context=self._context) as answer:
                return answer.status, json.loads(answer.read())
        except urllib.error.HTTPError as exc:
            with exc:
                return exc.code, json.loads(exc.read())
        except OSError as exc:
            return 0, str(exc)

    def get(self, path: str) -> Any:
        """An existing object, with retries while the quorum is lost."""
        return until(lambda: (got := self.ask("GET", path))[0] == 200 and got[1])

    def patch(self, path: str, spec: dict[str, Any]) -> Any:
        """Apply a merge patch to a specification."""
        status, answer = self.ask("PATCH", path, {"spec": spec}, MERGE)
        assert status == 200, answer
        return answer

    def guard(self, on: bool) -> None:
        """Enable or disable the operator's quorum guard."""
        self.patch(ETCD, {"unsupportedConfigOverrides": None if on else {OVERRIDE: True}})

    def condition(self, kind: str, path: str = ETCD) -> dict[str, str]:
        """One condition of an operator's resource."""
        found = [c for c in self.get(path)["status"]["conditions"] if c["type"] == kind]
        return dict(found[0]) if found else {"status": "", "reason": "", "message": ""}

    def available(self) -> str:
        """The operator's message about the members."""
        return self.condition("EtcdMembersAvailable")["message"]

    def settled(self, revision: int) -> bool:
        """Whether three nodes run this revision or a later one, which was made for their three members."""
        latest = self.revision()
        voters = self.get(f"/api/v1/namespaces/openshift-etcd/configmaps/etcd-endpoints-{latest}")["data"]
        if latest < revision or set(voters) != {member["id"] for member in self.state()["members"]}:
            return False
        installer = self.condition("NodeInstallerProgressing")
        done = (installer["reason"], installer["message"])
        wanted = ("AllNodesAtLatestRevision", f"3 nodes are at revision {latest}")
        return done == wanted and self.available() == "3 members are available"

    def nodes(self) -> list[str]:
        """Names of all nodes."""
        return sorted(node["metadata"]["name"] for node in self.get(NODES)["items"])

    def revision(self) -> int:
        """Latest revision of the etcd pods."""
        return int(self.get(ETCD)["status"]["latestAvailableRevision"])

    def etcd(self, node: str) -> dict[str, Any]:
        """Status of a node's etcd container in its pod."""
        statuses = self.get(f"{PODS}/etcd-{node}")["status"]["containerStatuses"]
        return next(status for status in statuses if status["name"] == "etcd")

    def ready(self, node: str) -> str:
        """Ready condition of a node."""
        return str(self.get(f"{NODES}/{node}")["status"]["conditions"][0]["status"])

    def approve(self, signer: str, node: str) -> None:
        """Wait for a node's CSR and approve it."""

        def pending() -> Any:
            for csr in self.get(CSRS)["items"]:
                if csr["spec"]["signerName"].endswith(signer) and not csr["status"].get("conditions"):
                    return csr
            return None

        csr = until(pending)
        csr["status"]["conditions"] = [{"type": "Approved", "status": "True", "reason": "test"}]
        status, told = self.ask("PUT", f"{CSRS}/{csr['metadata']['name']}/approval", csr)
        assert status == 200, told

    def state(self) -> Any:
        """The lab's own status."""
        return json.loads(self.lab.run_action("status"))

    def member_id(self, name: str) -> str:
        return str(next(m["id"] for m in self.state()["members"] if m["name"] == name))

    def root(self, node: str) -> Path:
        return self.lab.directory / "nodes" / node

    def ssh(self, node: str, command: str) -> str:
        """Output of a command on a host, which must succeed."""
        done = self.tried(node, command)
        assert done.returncode == 0, done.stdout + done.stderr
        return done.stdout

    def tried(self, node: str, command: str) -> subprocess.CompletedProcess[str]:
        """Run a command on a host and return its result, even if it fails."""
        port = self.state()["nodes"][node]["ssh_port"]
        known = f"UserKnownHostsFile={self.lab.directory}/known_hosts"
        words = ["ssh", "-F", "none", "-i", f"{self.lab.directory}/operator_ed25519", "-p", str(port)]
        words += ["-o", "BatchMode=yes", "-o", known, "127.0.0.1", command]
        return subprocess.run(
            words, capture_output=True, text=True, timeout=GIVE_UP, stdin=subprocess.DEVNULL, check=False
        )

    def etcdctl(self, node: str, words: str) -> str:
        """Run etcdctl in a host's container."""
        return self.ssh(node, f"{_ETCDCTL} {words}")

    def remove_member(self, node: str, name: str) -> None:
        """Remove a member through a host. Retried, because etcd refuses it during an election."""
        words = f"{_ETCDCTL} member remove {self.member_id(name)}"
        until(lambda: self.tried(node, words).returncode == 0)
