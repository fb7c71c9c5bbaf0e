"""The Kubernetes objects in the manual are valid, and consistent with each other."""

from __future__ import annotations

from typing import Any

import pytest
from kubernetes import client

from etcdtui.config import clusters
from tests.support.manual_objects import load_manual_objects, read_job_config, read_job_pod_spec

VERSIONS = {"v1": "V1", "rbac.authorization.k8s.io/v1": "V1", "batch/v1": "V1"}


def describe_object(manifest: dict[str, Any]) -> str:
    return f"{manifest['kind']} {manifest['metadata'].get('namespace', '')}/{manifest['metadata']['name']}"


@pytest.mark.tier("ci")
@pytest.mark.parametrize("manifest", load_manual_objects(), ids=describe_object)
def test_kubernetes_schema_accepts_every_field_of_the_manuals_objects(manifest):
    model: Any = getattr(client, VERSIONS[manifest["apiVersion"]] + manifest["kind"])
    # The model drops unknown fields, and rejects values of the wrong type.
    assert model.from_dict(manifest).model_dump(by_alias=True, exclude_none=True) == manifest


def test_job_refers_only_to_objects_and_volumes_that_exist(tmp_path):
    known = {(manifest["kind"], manifest["metadata"]["name"]) for manifest in load_manual_objects()}
    pod = read_job_pod_spec()
    assert ("ServiceAccount", pod["serviceAccountName"]) in known
    assert all(("ConfigMap", v["configMap"]["name"]) in known for v in pod["volumes"] if "configMap" in v)
    mounted = {mount["name"] for mount in pod["containers"][0]["volumeMounts"]}
    assert mounted == {volume["name"] for volume in pod["volumes"]}


def test_configuration_of_the_job_can_be_loaded(tmp_path):
    file = tmp_path / "clusters.toml"
    file.write_text(read_job_config())
    (cluster,) = clusters.load_config(file).clusters
    assert (cluster.kubeconfig, cluster.reach, cluster.discover) == ("", "api", True)
