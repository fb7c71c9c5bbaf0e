"""The Kubernetes objects of init --cronjob are valid, and consistent with each other."""

from typing import Any

import pytest
import yaml
from kubernetes import client

from etcdtui.cli.main import main
from etcdtui.config import clusters
from tests.support.cronjob_objects import load_core_objects, read_job_config, read_job_pod_spec

VERSIONS = {"v1": "V1", "rbac.authorization.k8s.io/v1": "V1", "batch/v1": "V1"}


def describe_object(manifest: dict[str, Any]) -> str:
    return f"{manifest['kind']} {manifest['metadata'].get('namespace', '')}/{manifest['metadata']['name']}"


@pytest.mark.tier("ci")
@pytest.mark.parametrize("manifest", load_core_objects(), ids=describe_object)
def test_kubernetes_schema_accepts_every_field_of_the_objects(manifest):
    model: Any = getattr(client, VERSIONS[manifest["apiVersion"]] + manifest["kind"])
    # The model drops unknown fields, and rejects values of the wrong type.
    assert model.from_dict(manifest).model_dump(by_alias=True, exclude_none=True) == manifest


def test_job_refers_only_to_objects_and_volumes_that_exist(tmp_path):
    known = {(manifest["kind"], manifest["metadata"]["name"]) for manifest in load_core_objects()}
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


NAS = '[[clusters."a: b\\n".stores]]\nkind = "directory"\nname = "nas"\npath = "/mnt"\n'
NEXUS = """
[[clusters."a: b\\n".stores]]
kind = "nexus"
name = "repo"
url = "https://nexus.example.com/repository/etcd"
ca = "{ca}"
netrc = "~/.netrc"
keep = {{daily = 3}}
age_recipients = ["age1abc"]
age_identity = "~/key.txt"
"""


def print_cronjob(tmp_path, entry: str) -> int:
    (tmp_path / "clusters.toml").write_text(entry)
    return main(["init", "--config", str(tmp_path / "clusters.toml"), "--cronjob", "example.com/etcdtui"])


def test_job_gets_the_name_and_remote_stores_of_the_entry_but_no_private_file(tmp_path, capsys):
    (tmp_path / "ca.pem").write_text("a certificate\n")
    assert print_cronjob(tmp_path, NAS + NEXUS.format(ca=tmp_path / "ca.pem")) == 0
    objects = {obj["kind"]: obj for obj in yaml.safe_load_all(capsys.readouterr().out)}
    data = objects["ConfigMap"]["data"]
    (tmp_path / "job.toml").write_text(data["clusters.toml"])
    (store,) = clusters.load_config(tmp_path / "job.toml").get_cluster("a: b\n").stores
    assert data[store.settings.ca.removeprefix("/etc/etcdtui/")] == "a certificate\n"
    assert (store.keep.daily, store.encryption.recipients) == (3, ("age1abc",))
    assert (store.encryption.identity, store.settings.netrc) == (None, None)
    assert store.settings.password_env == "NEXUS_REPO_PASSWORD"
    assert objects["PrometheusRule"]["spec"]["groups"][0]["rules"]


@pytest.mark.parametrize("entry", [NAS, NEXUS], ids=["no remote store", "private key"])
def test_job_that_would_lose_its_backups_or_publish_a_key_is_refused(entry, tmp_path, capsys):
    (tmp_path / "ca.pem").write_text("-----BEGIN PRIVATE KEY-----\n")
    assert print_cronjob(tmp_path, entry.format(ca=tmp_path / "ca.pem")) == 64
    assert capsys.readouterr().out == ""
