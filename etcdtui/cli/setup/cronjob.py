"""The Kubernetes objects of a nightly backup that runs in the cluster, with its alert rule."""

from collections.abc import Mapping
from importlib.resources import files
from pathlib import Path
from typing import Any

from etcdtui.advice_text import Advice, ShellCommand
from etcdtui.cli.setup.alert_rules import RUN_TIMEOUT_HOURS, make_cronjob_rules
from etcdtui.cli.setup.yaml_text import format_yaml
from etcdtui.config.clusters import ClusterConfig
from etcdtui.config.entry_text import format_entry
from etcdtui.config.text_files import decode_key_file, read_bytes
from etcdtui.errors import ConfigError
from etcdtui.local_files import translate_os_errors
from etcdtui.text import sanitize

NAMESPACE, JOB = "etcdtui", "backup"  # as in service_account.yaml
_CONFIG_DIRECTORY = "/etc/etcdtui"
_PUBLIC_FILE_KEYS = ("ca", "age_recipients_file")
_PRIVATE_FILE_KEYS = ("age_identity", "netrc", "profile")  # these stay on this machine


def format_cronjob(config: ClusterConfig, entry: Mapping[str, Any], image: str) -> str:
    """``entry`` is the cluster's table in clusters.toml. Raises ConfigError or LocalFileError."""
    # A pod cannot reach this machine's directories.
    stores = [dict(store) for store in entry.get("stores", ()) if store["kind"].lower() != "directory"]
    if not stores:
        raise ConfigError(
            f"{config.name} has no S3 or Nexus store, so a CronJob's backups would be lost with its pod.",
            Advice(
                "Use --timer, or add such a store to its entry. See:", ShellCommand("etcdtui help stores")
            ),
        )
    data: dict[str, str] = {}
    variables: list[str] = []
    for store in stores:
        data |= _move_files_to_pod(store)
        variables += _take_login_from_environment(store)
    job_entry = {"kubeconfig": "", "reach": "api"} | (
        {"layout": entry["layout"]} if "layout" in entry else {}
    )
    if host_rule := entry.get("backups", {}).get("keep_on_hosts"):
        job_entry["backups"] = {"keep_on_hosts": host_rule}
    data["clusters.toml"] = format_entry(config.name, job_entry | {"stores": stores})
    rules = {"groups": [{"name": "etcdtui", "rules": make_cronjob_rules(NAMESPACE, JOB)}]}
    objects = format_yaml(
        _make_object("v1", "ConfigMap", "etcdtui", data=data),
        _make_object("batch/v1", "CronJob", JOB, spec=_make_cronjob_spec(image)),
        _make_object("monitoring.coreos.com/v1", "PrometheusRule", JOB, spec=rules),
    )
    account = files(__package__).joinpath("service_account.yaml").read_text(encoding="utf-8")
    return f"""\
# The nightly etcd backup of {sanitize(config.name)}, to {", ".join(store["name"] for store in stores)}.
# Put NAME=VALUE lines into the file store.env, for:
#   {sanitize(", ".join(dict.fromkeys(variables)), 1000)}
# Then log in to that cluster, and run:
#   oc apply -f THIS_FILE
#   oc create secret generic store -n {NAMESPACE} --from-env-file=store.env
#   oc create job first -n {NAMESPACE} --from=cronjob/{JOB}
#   oc logs -f job/first -n {NAMESPACE}
# The alert needs monitoring for user-defined projects.
---
{account}---
{objects}"""


def _move_files_to_pod(store: dict[str, Any]) -> dict[str, str]:
    """Point the store at the pod's copies of its public files, and return their contents by name."""
    contents: dict[str, str] = {}
    for key in filter(store.get, _PUBLIC_FILE_KEYS):
        path, name = Path(store[key]).expanduser(), f"{store['name']}.{key}"
        with translate_os_errors(f"{path} cannot be read"):
            contents[name] = decode_key_file(read_bytes(path))
        if "PRIVATE KEY" in contents[name] or "AGE-SECRET-KEY" in contents[name]:
            raise ConfigError(
                f"{path} contains a private key, which must not go into a ConfigMap.",
                f"Set {key} to a file that has only the public part.",
            )
        store[key] = f"{_CONFIG_DIRECTORY}/{name}"
    for key in _PRIVATE_FILE_KEYS:
        store.pop(key, None)
    return contents


def _take_login_from_environment(store: dict[str, Any]) -> list[str]:
    """A pod has no keyring and no netrc. Return the variables that it needs instead."""
    if store["kind"].lower() == "s3":
        return ["AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY"]
    prefix = f"NEXUS_{store['name']}".upper().replace("-", "_").replace(".", "_")
    if "user" not in store:
        store.setdefault("user_env", f"{prefix}_USER")
    store.setdefault("password_env", f"{prefix}_PASSWORD")
    return [store[key] for key in ("user_env", "password_env") if key in store]


def _make_object(version: str, kind: str, name: str, **body: object) -> dict[str, Any]:
    return {"apiVersion": version, "kind": kind, "metadata": {"name": name, "namespace": NAMESPACE}, **body}


def _make_cronjob_spec(image: str) -> dict[str, Any]:
    container = {
        "name": JOB,
        "image": image,
        "args": ["backup", "--config", f"{_CONFIG_DIRECTORY}/clusters.toml", "--yes"],
        "env": [{"name": "HOME", "value": "/work"}],
        "envFrom": [{"secretRef": {"name": "store"}}],
        "volumeMounts": [
            {"name": "config", "mountPath": _CONFIG_DIRECTORY},
            {"name": "work", "mountPath": "/work"},
        ],
    }
    pod = {
        "serviceAccountName": JOB,
        "restartPolicy": "Never",
        "containers": [container],
        "volumes": [{"name": "config", "configMap": {"name": "etcdtui"}}, {"name": "work", "emptyDir": {}}],
    }
    job = {"backoffLimit": 1, "activeDeadlineSeconds": RUN_TIMEOUT_HOURS * 3600, "template": {"spec": pod}}
    return {"schedule": "0 2 * * *", "concurrencyPolicy": "Forbid", "jobTemplate": {"spec": job}}
