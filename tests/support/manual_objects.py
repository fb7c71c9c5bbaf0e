"""Kubernetes objects in the manual."""

from __future__ import annotations

import re
from typing import Any

import yaml

from etcdtui.manual.pages import find_page

PAGE = "schedule"


def load_manual_objects() -> list[dict[str, Any]]:
    blocks = re.findall(r"^```yaml\n(.*?)^```", find_page(PAGE).text, re.DOTALL | re.MULTILINE)
    return [document for block in blocks for document in yaml.safe_load_all(block)]


def read_job_config() -> str:
    """Return the CronJob's clusters.toml."""
    config_maps = [obj for obj in load_manual_objects() if obj["kind"] == "ConfigMap"]
    return str(config_maps[0]["data"]["clusters.toml"])


def read_job_pod_spec() -> dict[str, Any]:
    """Return the CronJob's pod spec."""
    jobs = [obj for obj in load_manual_objects() if obj["kind"] == "CronJob"]
    return dict(jobs[0]["spec"]["jobTemplate"]["spec"]["template"]["spec"])
