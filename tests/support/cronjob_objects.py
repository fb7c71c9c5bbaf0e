"""The Kubernetes objects that ``etcdtui init --cronjob`` prints."""

from typing import Any

import yaml

from etcdtui.cli.setup.cronjob import format_cronjob
from etcdtui.config.clusters import ClusterConfig


def load_core_objects() -> list[dict[str, Any]]:
    """Leave out the PrometheusRule, which only OpenShift knows."""
    entry = {"stores": [{"kind": "s3", "name": "minio", "bucket": "etcd"}]}
    text = format_cronjob(ClusterConfig("prod"), entry, "registry.example.com/etcdtui")
    return [obj for obj in yaml.safe_load_all(text) if obj["kind"] != "PrometheusRule"]


def read_job_config() -> str:
    """Return the CronJob's clusters.toml."""
    config_maps = [obj for obj in load_core_objects() if obj["kind"] == "ConfigMap"]
    return str(config_maps[0]["data"]["clusters.toml"])


def read_job_pod_spec() -> dict[str, Any]:
    """Return the CronJob's pod spec."""
    jobs = [obj for obj in load_core_objects() if obj["kind"] == "CronJob"]
    return dict(jobs[0]["spec"]["jobTemplate"]["spec"]["template"]["spec"])
