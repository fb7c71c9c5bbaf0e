"""A small must-gather of a healthy cluster, in the layout that oc writes. Tests change it before saving."""

import io
import json
import tarfile
from datetime import UTC, datetime
from pathlib import Path

import yaml

from tests.support.logs.sample_lines import add_runtime_time, make_line

NOW = 1_700_000_000.0  # 2023-11-14 22:13:20 UTC
NAMES = ("cp-a", "cp-b", "cp-c")
IDS = dict(zip(NAMES, (0xA1, 0xB2, 2**64 - 3), strict=True))
ADDRESSES = {name: f"192.0.2.{number}" for number, name in enumerate(NAMES, 1)}
ROOT = "must-gather.local.1/quay-io-openshift-release-dev-sha256-" + "ab" * 32
DAY = 86400


def format_time(age):
    return datetime.fromtimestamp(NOW - age, UTC).strftime("%Y-%m-%dT%H:%M:%SZ")


def make_condition(kind, status, age=DAY, **fields):
    return {"type": kind, "status": status, "lastTransitionTime": format_time(age), **fields}


def make_object(kind, name, status, namespace="", spec=None, **metadata):
    metadata |= {"name": name, "creationTimestamp": format_time(30 * DAY)}
    metadata |= {"namespace": namespace} if namespace else {}
    return {"apiVersion": "v1", "kind": kind, "metadata": metadata, "spec": spec or {}, "status": status}


def make_list(items, kind="List"):
    return {"apiVersion": "v1", "items": list(items), "kind": kind, "metadata": {}}


def _make_node(name):
    ready = make_condition("Ready", "True", lastHeartbeatTime=format_time(60))
    status = {"addresses": [{"type": "InternalIP", "address": ADDRESSES[name]}], "conditions": [ready]}
    return make_object("Node", name, status, labels={"node-role.kubernetes.io/master": ""})


def _make_pod(name):
    variables = {"ETCD_QUOTA_BACKEND_BYTES": str(8 * 2**30)}
    for member in NAMES:
        prefix = f"NODE_{member.replace('-', '_')}"
        variables |= {f"{prefix}_ETCD_NAME": member, f"{prefix}_ETCD_URL_HOST": ADDRESSES[member]}
    env = [{"name": variable, "value": value} for variable, value in variables.items()]
    running = {"running": {"startedAt": format_time(DAY)}}
    status = {
        "phase": "Running",
        "conditions": [make_condition("Ready", "True")],
        "containerStatuses": [{"name": "etcd", "ready": True, "restartCount": 0, "state": running}],
    }
    spec = {"nodeName": name, "containers": [{"name": "etcd", "env": env}]}
    return make_object("Pod", f"etcd-{name}", status, "openshift-etcd", spec, labels={"app": "etcd"})


class MustGather:
    def __init__(self):
        self.nodes = {name: _make_node(name) for name in NAMES}
        self.pods = {name: _make_pod(name) for name in NAMES}
        available = make_condition("EtcdMembersAvailable", "True", message="3 members are available")
        statuses = [{"nodeName": name, "currentRevision": 7} for name in NAMES]
        status = {"conditions": [available], "latestAvailableRevision": 7, "nodeStatuses": statuses}
        self.etcd = make_object("Etcd", "cluster", status)
        status = {"desired": {"version": "4.18.2"}}
        self.version = make_object("ClusterVersion", "version", status, spec={"clusterID": "one"})
        self.statuses = {name: self._make_status(name) for name in NAMES}
        self.health = {name: {"health": True, "took": "9ms"} for name in NAMES}
        self.logs = {(name, "current"): [] for name in NAMES}
        for name in NAMES:
            self.log(name, 3600, "info", "finished scheduled compaction", current_db_size_bytes=90 * 2**20)
        self.extra_files = {}

    def _make_status(self, name):
        header = {"cluster_id": 77, "member_id": IDS[name], "revision": 500}
        sizes = {"dbSize": 90 * 2**20, "dbSizeInUse": 80 * 2**20}
        raft = {"leader": IDS["cp-a"], "raftIndex": 900, "raftTerm": 4, "raftAppliedIndex": 900}
        return {"header": header, "version": "3.5.21", **sizes, **raft}

    def log(self, name, age, level, message, run="current", **fields):
        line = add_runtime_time(NOW - age, make_line(NOW - age, level, message, **fields))
        self.logs.setdefault((name, run), []).append(line)

    def silence(self, name):
        """Leave out the member as etcdctl does when it does not answer."""
        del self.statuses[name]
        self.health[name] = {"health": False, "took": "5s", "error": "context deadline exceeded"}

    def crash(self, name, message, **fields):
        self.silence(name)
        self.logs[name, "current"] = []
        self.log(name, 30, "fatal", message, **fields)
        last_run = {"exitCode": 1, "startedAt": format_time(31), "finishedAt": format_time(30)}
        self.pods[name]["status"]["conditions"] = [make_condition("Ready", "False", 1800)]
        self.pods[name]["status"]["containerStatuses"][0] |= {
            "ready": False,
            "restartCount": 9,
            "state": {"waiting": {"reason": "CrashLoopBackOff"}},
            "lastState": {"terminated": last_run},
        }

    def lose_node(self, name):
        self.silence(name)
        lost = make_condition("Ready", "Unknown", 3000, reason="NodeStatusUnknown")
        self.nodes[name]["status"]["conditions"] = [lost]

    def render(self):
        """Return the text of each file, by its path below the image's directory."""
        urls = {name: f"https://{address}:2379" for name, address in ADDRESSES.items()}
        members = [
            {"ID": IDS[name], "name": name, "peerURLs": [url.replace("2379", "2380")], "clientURLs": [url]}
            for name, url in urls.items()
        ]
        answers = {
            "member_list": {"header": {"cluster_id": 77, "member_id": IDS["cp-a"]}, "members": members},
            "endpoint_status": [
                {"Endpoint": urls[n], "Status": status} for n, status in self.statuses.items()
            ],
            "endpoint_health": [{"endpoint": urls[name], **health} for name, health in self.health.items()],
            "alarm_list": {},
        }
        cluster = "cluster-scoped-resources"
        objects = {
            **{f"{cluster}/core/nodes/{name}": node for name, node in self.nodes.items()},
            f"{cluster}/operator.openshift.io/etcds/cluster": self.etcd,
            f"{cluster}/config.openshift.io/clusterversions/version": self.version,
            "namespaces/openshift-etcd/core/pods": make_list(self.pods.values(), "PodList"),
        }
        pods = "namespaces/openshift-etcd/pods"
        return {
            "timestamp": "2023-11-14 23:12:00.5 +0100 CET m=+0.3\n2023-11-14 22:13:20.1 +0000 UTC m=+80.4\n",
            **{f"{path}.yaml": yaml.safe_dump(document) for path, document in objects.items()},
            **{
                f"{pods}/etcd-{name}/etcd/etcd/logs/{run}.log": "".join(f"{line}\n" for line in lines)
                for (name, run), lines in self.logs.items()
            },
            **{f"etcd_info/{name}.json": json.dumps(answer) for name, answer in answers.items()},
            **self.extra_files,
        }

    def save(self, directory: Path, without=()) -> Path:
        for name, text in self.render().items():
            if not any(part in name for part in without):
                (directory / ROOT / name).parent.mkdir(parents=True, exist_ok=True)
                (directory / ROOT / name).write_text(text)
        return directory

    def pack(self, path: Path, mode="w:gz", **options) -> Path:
        with tarfile.open(path, mode, **options) as archive:
            for name, text in self.render().items():
                add_to_archive(archive, f"{ROOT}/{name}", text.encode())
        return path


def add_to_archive(archive, name, content):
    entry = tarfile.TarInfo(name)
    entry.size = len(content)
    archive.addfile(entry, io.BytesIO(content))
