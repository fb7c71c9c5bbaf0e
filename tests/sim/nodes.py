"""How kubelets join the cluster and report their Nodes and pods, and what happens when they fall silent."""

import base64
import functools
import ipaddress
import warnings

from cryptography import x509
from cryptography.hazmat.primitives import serialization
from cryptography.hazmat.primitives.asymmetric import ed25519
from cryptography.x509.oid import NameOID

from etcdtui.lab.metadata import format_timestamp
from etcdtui.lab.object_store import CSRS, NODES, PODS
from etcdtui.lab.operators.provisioning import csrs
from etcdtui.lab.operators.provisioning.node_joining import build_node_object
from etcdtui.openshift import ovn
from etcdtui.openshift.api_objects import CHASSIS_ANNOTATION
from etcdtui.openshift.csrs import BOOTSTRAPPER
from tests.sim.api import OVN_PODS
from tests.sim.containers import format_log

NOT_READY_SECONDS = 40.0  # of silence, until a Node is no longer Ready
BOOT_SECONDS = 60.0  # until the kubelet of a new host requests its first certificate
SIGNERS = (csrs.CLIENT_SIGNER, csrs.SERVING_SIGNER)


def find_not_ready_time(node):
    """Return since when the Node is not Ready, or ""."""
    ready = node["status"]["conditions"][0]
    return "" if ready["status"] == "True" else ready["lastTransitionTime"]


class Nodes:
    """Every method needs the API, and raises EtcdError while etcd refuses writes."""

    def __init__(self, cluster):
        self._cluster, self._store = cluster, cluster.store
        self._heard_at = {}  # by node name
        self._requests = {}  # by host: the name of its pending certificate request
        self._owners = {}  # by the UID of a Node: the host that registered it
        self._ovn_versions = None
        self._previous_names = ()  # of the Nodes in the last round

    @property
    def control_plane(self):
        """The Nodes by name, without workers. A worker is only an object, and has no host."""
        return {
            name: node for name, node in self._store.get_all(NODES).items() if name in self._cluster.hosts
        }

    def is_registered(self, host):
        node = self._store.find(NODES, host.name)
        return node is not None and self._owners[node["metadata"]["uid"]] is host

    def note_outage(self):
        """Nodes get their whole grace period again after the API returns."""
        self._heard_at.clear()

    def add_request(self, name, node):
        """Request a first certificate, like a kubelet that claims to be ``node``."""
        self._store.create(CSRS, _build_request(name, csrs.CLIENT_SIGNER, node))

    def step(self):
        now = self._cluster.now
        for host in self._cluster.hosts.values():
            if host.can_start_pods and not host.is_partitioned:
                self._run_kubelet(host)
        for name, node in self._store.get_all(NODES).items():
            if now - self._heard_at.setdefault(name, now) > NOT_READY_SECONDS and not find_not_ready_time(
                node
            ):
                self._set_ready(name, "Unknown")
        self._run_ovn_pods()
        self._previous_names = self._store.list_names(NODES)

    def _run_kubelet(self, host):
        if len(host.kubelet_certificates) < len(SIGNERS):
            self._request_certificate(host)
        if not host.kubelet_certificates:
            return
        node = self._store.find(NODES, host.name)
        if node is None and host.name in self._previous_names:
            return  # real operators see every deletion, and these look only once in a round
        if node is None and host.must_register:
            status = {"addresses": [{"type": "InternalIP", "address": host.address}]}
            new_node = build_node_object(host.name, {CHASSIS_ANNOTATION: host.chassis_id})
            document = self._store.create(NODES, {**new_node, "status": status})
            self._owners[document["metadata"]["uid"]] = host
            node = self._set_ready(host.name, "False")
        host.must_register = False
        # OVN-Kubernetes refuses a new host that finds the Node of a former one.
        if node is None or self._owners[node["metadata"]["uid"]] is not host:
            return
        self._heard_at[host.name] = self._cluster.now
        if len(host.kubelet_certificates) == len(SIGNERS) and find_not_ready_time(node):
            self._set_ready(host.name, "True")
        self._report_etcd_pod(host)

    def _set_ready(self, name, status):
        reason = {"True": "KubeletReady", "False": "KubeletNotReady", "Unknown": "NodeStatusUnknown"}[status]
        since = format_timestamp(self._cluster.now)
        ready = {"type": "Ready", "status": status, "reason": reason, "lastTransitionTime": since}
        return self._store.patch(NODES, name, {"status": {"conditions": [ready]}})

    def _request_certificate(self, host):
        if self._cluster.now - host.booted_at < BOOT_SECONDS:
            return
        signer = SIGNERS[len(host.kubelet_certificates)]
        name = self._requests.get(host, "")
        state = csrs.get_csr_state(self._store, name)
        if state == "Approved":
            csrs.attach_certificate(self._store, name, b"certificate")
            host.kubelet_certificates.add(signer)
            del self._requests[host]
        elif state != "Pending":
            name = self._requests[host] = f"csr-{host.process.make_token(3)}"
            self._store.create(CSRS, _build_request(name, signer, host.name, host.address))

    def _report_etcd_pod(self, host):
        name, pod = f"etcd-{host.name}", host.pods.get("etcd")
        if pod is None:
            self._store.delete(PODS, name)
            return
        quorum, etcd = self._cluster.etcd.find_quorum(host), host.etcd
        # The probe is a read without consensus, which a learner serves once it has caught up
        # (cluster-etcd-operator, readyz.go, release-4.11 to 4.14, 4.16, 4.19, 4.22 and 5.0).
        is_ready = quorum is not None and not etcd.is_catching_up
        waiting = "" if etcd.is_running else "CrashLoopBackOff"
        report = (
            pod.manifest.label,
            is_ready,
            etcd.is_running and etcd.awaits_member,
            waiting,
        )
        stored = self._store.find(PODS, name)
        attempt = etcd.attempt + host.has_stray_etcd
        if stored is None or (stored["report"], stored["attempt"]) != (report, attempt):
            document = self._describe_etcd_pod(host, is_ready, waiting) | {
                "report": report,
                "attempt": attempt,
            }
            ready = {
                "type": "Ready",
                "status": str(is_ready),
                "lastTransitionTime": format_timestamp(self._cluster.now),
            }
            is_unchanged = (
                stored is not None and stored["status"]["conditions"][0]["status"] == ready["status"]
            )
            document["status"]["conditions"] = stored["status"]["conditions"] if is_unchanged else [ready]
            self._store.delete(PODS, name)
            self._store.create(PODS, document)

    def _describe_etcd_pod(self, host, is_ready, waiting):
        restore = host.pods["etcd"].manifest.restore
        names = self._cluster.list_etcd_containers(host)
        statuses = [{"name": name, "ready": True} for name in names if name != "etcd"]
        state = {"waiting": {"reason": waiting}} if waiting else {}
        state = state or ({"running": {}} if is_ready else {})
        if host.has_stray_etcd:  # the pod stays Ready, because its probes reach that process
            state = {"running": {"startedAt": format_timestamp(host.etcd.successor.started_at)}}
        statuses.append(
            {"name": "etcd", "ready": is_ready, "state": state, "restartCount": host.etcd.attempt}
        )
        if waiting:
            last_run = {
                "exitCode": host.etcd.exit_code,
                "reason": "Error" if host.etcd.exit_code else "Completed",
                "message": "\n".join(format_log(host, host.etcd, self._cluster.now)),
                "finishedAt": format_timestamp(host.etcd.finished_at + host.clock_offset),
            }
            statuses[-1]["lastState"] = {"terminated": last_run}
        elif host.restart_exit_code is not None and host.previous_etcd:
            statuses[-1]["lastState"] = {"terminated": {"exitCode": host.previous_etcd.exit_code}}
        containers = [{"name": name, "command": [restore.value if restore else name]} for name in names]
        return {
            "metadata": {"name": f"etcd-{host.name}"},
            "spec": {"nodeName": host.name, "containers": containers},
            "status": {"phase": "Running", "containerStatuses": statuses},
        }

    def _run_ovn_pods(self):
        nodes, pods = self._store.get_all(NODES), self._store.get_all(OVN_PODS)
        versions = [item["metadata"]["resourceVersion"] for item in (*nodes.values(), *pods.values())]
        if self._ovn_versions == versions:
            return
        self._ovn_versions = versions
        ready_names = [name for name, node in nodes.items() if not find_not_ready_time(node)]
        existing = {(pod["metadata"]["labels"]["app"], pod["spec"]["nodeName"]) for pod in pods.values()}
        for app, names in ((ovn.NODE_APP, ready_names), (ovn.CONTROL_PLANE_APP, ready_names[:2])):
            for name in (name for name in names if (app, name) not in existing):
                metadata = {"name": f"{app}-{self._cluster.process.make_token(3)}", "labels": {"app": app}}
                status = {"conditions": [{"type": "Ready", "status": "True"}]}
                self._store.create(
                    OVN_PODS, {"metadata": metadata, "spec": {"nodeName": name}, "status": status}
                )


def _build_request(name, signer, node, address=""):
    is_serving = signer == csrs.SERVING_SIGNER
    spec = {
        "request": _encode_request(node, address if is_serving else ""),
        "signerName": signer,
        "usages": ["digital signature", "server auth" if is_serving else "client auth"],
        "username": f"system:node:{node}" if is_serving else BOOTSTRAPPER,
        "groups": ["system:nodes" if is_serving else "system:serviceaccounts", "system:authenticated"],
    }
    return {"metadata": {"name": name}, "spec": spec, "status": {}}


@functools.cache
def _encode_request(node, address):
    warnings.filterwarnings("ignore", "Attribute's length must be")  # a kubelet ignores X.509's limit
    subject = [
        x509.NameAttribute(NameOID.ORGANIZATION_NAME, "system:nodes"),
        x509.NameAttribute(NameOID.COMMON_NAME, f"system:node:{node}", _validate=False),
    ]
    request = x509.CertificateSigningRequestBuilder().subject_name(x509.Name(subject))
    if address:
        names = [x509.DNSName(node), x509.IPAddress(ipaddress.ip_address(address))]
        request = request.add_extension(x509.SubjectAlternativeName(names), critical=False)
    signed = request.sign(ed25519.Ed25519PrivateKey.from_private_bytes(bytes(32)), None)
    return base64.b64encode(signed.public_bytes(serialization.Encoding.PEM)).decode()
