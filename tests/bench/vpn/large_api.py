"""A real API server beside a lab, with the lab's objects at the sizes that they have in OpenShift 4.18."""

import json
import shlex
import shutil
from collections.abc import Iterator
from contextlib import closing, contextmanager
from pathlib import Path

from etcdtui.lab import paths
from etcdtui.lab.demo import Lab
from etcdtui.openshift import api_objects
from etcdtui.openshift.api_objects import NODES_PATH, PODS_PATH
from etcdtui.openshift.paths import Layout
from etcdtui.remote.kubernetes.api_client import ApiClient
from tests.rig.api_server import start_api_server
from tests.rig.layout import OPENSHIFT
from tests.rig.openshift import GROUPS, define_kind, make_namespace
from tests.support.large_cluster import NODE_BYTES, make_padded_copy

POD_BYTES, OPERATOR_BYTES, ETCD_BYTES = 90_000, 3_000, 16_000  # a pod with its installers
OPERATOR_COUNT = 33


@contextmanager
def serve_lab_objects(lab: Lab, directory: Path) -> Iterator[ApiClient]:
    """Replace the lab's API, for its login and for its hosts, which get a real oc."""
    directory.mkdir()
    with (
        closing(ApiClient(str(lab.directory / "kubeconfig"))) as lab_api,
        start_api_server(directory, *_share_config_maps(lab)) as (kubectl, _),
        closing(ApiClient(str(kubectl.kubeconfig))) as api,
    ):
        lab_api.load()
        api.load()
        kubectl.apply(make_namespace(api_objects.NAMESPACE), *map(define_kind, GROUPS))
        kubectl("wait", "--for=jsonpath={.status.conditions[1].status}=True", "crd", "--all")
        kubectl("create", "serviceaccount", "default", "-n", api_objects.NAMESPACE)
        _copy_objects(lab_api, api)
        shutil.copy(kubectl.kubeconfig, lab.directory / "kubeconfig")
        for root in lab.nodes_directory.iterdir():
            kubeconfigs = Path(Layout(root=str(root)).node_kubeconfigs)
            shutil.copy(kubectl.kubeconfig, kubeconfigs / "localhost-recovery.kubeconfig")
            oc = shlex.quote(str(OPENSHIFT / "bin/oc"))
            (root / paths.BIN_DIR.lstrip("/") / "oc").write_text(f'#!/bin/sh\nexec {oc} "$@"\n')
        yield api


def _share_config_maps(lab: Lab) -> list[str]:
    """etcdtui compares the server's ConfigMaps with those in the lab's etcd."""
    name, host = next(iter(json.loads(lab.run_action("status"))["nodes"].items()))
    node = paths.LabNode(name, lab.nodes_directory / name, host["client_port"], 0, 0, 0)
    certificate, key = node.get_certificate_paths("peer")
    return [
        f"--etcd-servers-overrides=/configmaps#{node.client_url}",
        f"--etcd-cafile={node.ca_file}",
        f"--etcd-certfile={certificate}",
        f"--etcd-keyfile={key}",
    ]


def _copy_objects(lab_api: ApiClient, api: ApiClient) -> None:
    for node in lab_api.get_list(NODES_PATH):
        api.create(NODES_PATH, make_padded_copy(node, NODE_BYTES))
    for pod in lab_api.get_list(PODS_PATH, [("labelSelector", "k8s-app=etcd")]):
        containers = [{"name": item["name"], "image": "etcd"} for item in pod["status"]["containerStatuses"]]
        spec = {"nodeName": pod["spec"]["nodeName"], "containers": containers}
        api.create(PODS_PATH, make_padded_copy(pod, POD_BYTES) | {"spec": spec})
        api.patch(f"{PODS_PATH}/{pod['metadata']['name']}/status", {"status": pod["status"]})
    operators = lab_api.get_list(api_objects.OPERATORS_PATH)
    for number in range(len(operators), OPERATOR_COUNT):
        operators.append(operators[-1] | {"metadata": {"name": f"operator-{number}"}})
    for operator in operators:
        api.create(api_objects.OPERATORS_PATH, make_padded_copy(operator, OPERATOR_BYTES))
    for path, size in (
        (api_objects.ETCD_PATH, ETCD_BYTES),
        (api_objects.CLUSTER_VERSION_PATH, OPERATOR_BYTES),
        (api_objects.INFRASTRUCTURE_PATH, 0),
    ):
        api.create(path.rpartition("/")[0], make_padded_copy(lab_api.get(path), size))
