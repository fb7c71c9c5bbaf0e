"""The Kubernetes objects in the manual are valid, and consistent with each other."""

from __future__ import annotations

from pathlib import Path
from typing import Any

import pytest
from kubernetes import client

from etcdtui.config import clusters
from tests.manual_objects import configuration, job, objects

VERSIONS = {"v1": "V1", "rbac.authorization.k8s.io/v1": "V1", "batch/v1": "V1"}


def names(one: dict[str, Any]) -> str:
    return f"{one['kind']} {one['metadata'].get('namespace', '')}/{one['metadata']['name']}"


@pytest.mark.parametrize("one", objects(), ids=names)
def test_the_schema_knows_every_field(one: dict[str, Any]) -> None:
    model: Any = getattr(client, VERSIONS[one["apiVersion"]] + one["kind"])
    # The model drops unknown fields, and rejects values of the wrong type.
    assert model.from_dict(one).model_dump(by_alias=True, exclude_none=True) == one


def test_the_job_finds_what_it_names(tmp_path: Path) -> None:
    known = {(one["kind"], one["metadata"]["name"]) for one in objects()}
    pod = job()
    assert ("ServiceAccount", pod["serviceAccountName"]) in known
    assert all(("ConfigMap", v["configMap"]["name"]) in known for v in pod["volumes"] if "configMap" in v)
    mounted = {mount["name"] for mount in pod["containers"][0]["volumeMounts"]}
    assert mounted == {volume["name"] for volume in pod["volumes"]}


def test_its_configuration_is_read(tmp_path: Path) -> None:
    file = tmp_path / "clusters.toml"
    file.write_text(configuration())
    (cluster,) = clusters.load_config(file).clusters
    assert (cluster.kubeconfig, cluster.reach, cluster.discover) == ("", "api", True)
