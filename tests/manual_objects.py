"""Kubernetes objects in the manual, with the rules of their roles."""

from __future__ import annotations

import re
from typing import Any

import yaml

from etcdtui.manual.pages import find_page

PAGE = "cronjob"


def objects() -> list[dict[str, Any]]:
    blocks = re.findall(r"^```yaml\n(.*?)^```", find_page(PAGE).text, re.DOTALL | re.MULTILINE)
    return [found for block in blocks for found in yaml.safe_load_all(block)]


def rules(account: str, namespace: str) -> list[dict[str, Any]]:
    """Return the rules of all roles bound to a service account, each with its namespace."""
    roles = {(o["kind"], o["metadata"].get("namespace", ""), o["metadata"]["name"]): o for o in objects()}
    found = []
    for one in objects():
        wanted = {"kind": "ServiceAccount", "name": account, "namespace": namespace}
        if one["kind"].endswith("Binding") and wanted in one["subjects"]:
            where = one["metadata"].get("namespace", "")
            role = roles[one["roleRef"]["kind"], where, one["roleRef"]["name"]]
            found += [{**rule, "namespace": where} for rule in role["rules"]]
    return found


def configuration() -> str:
    """Return the CronJob's clusters.toml."""
    maps = [one for one in objects() if one["kind"] == "ConfigMap"]
    return str(maps[0]["data"]["clusters.toml"])


def job() -> dict[str, Any]:
    """Return the CronJob's pod spec."""
    jobs = [one for one in objects() if one["kind"] == "CronJob"]
    return dict(jobs[0]["spec"]["jobTemplate"]["spec"]["template"]["spec"])
