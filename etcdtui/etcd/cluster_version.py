"""Read OpenShift's ClusterVersion object from etcd."""

from __future__ import annotations

import base64
import json
from collections.abc import Mapping
from typing import Any, Final

from etcdtui.errors import UnexpectedOutput
from etcdtui.etcd import commands
from etcdtui.etcd import json_shapes as shapes
from etcdtui.etcd.commands import ClientAccess
from etcdtui.model.cluster_version import ClusterVersion
from etcdtui.text import clean

KEY: Final = b"/kubernetes.io/config.openshift.io/clusterversions/version"
_LONGEST: Final = 60  # of an ID or a version


def parse(resource: object) -> ClusterVersion:
    """Parse the JSON object. Missing or invalid fields are left empty."""
    spec, status = (_table(_table(resource).get(part)) for part in ("spec", "status"))
    return ClusterVersion(_text(spec.get("clusterID")), _text(_table(status.get("desired")).get("version")))


def parse_value(value: bytes) -> ClusterVersion:
    """Parse the value stored in etcd, which is JSON like that of every custom resource."""
    try:
        return parse(json.loads(value))
    except (ValueError, RecursionError):
        return ClusterVersion()


def argv(access: ClientAccess, url: str) -> tuple[str, ...]:
    """Return the command that reads the object from one member's own data, which needs no quorum."""
    words = ("get", "--consistency=s", "--", KEY.decode())
    return commands.etcdctl(access, *words, endpoints=(url,), json=True, timeout="10s")


def parse_printed(output: str) -> ClusterVersion:
    """Parse the output of etcdctl. The result is empty if the key does not exist. Raises UnexpectedOutput."""
    answer = shapes.table(shapes.load(output, "etcdctl get"), "The output of etcdctl get")
    for row in shapes.rows(answer.get("kvs"), "The output of etcdctl get"):
        value = shapes.word(shapes.table(row, "A key").get("value"), "value")
        try:
            return parse_value(base64.b64decode(value))
        except ValueError as exc:
            raise UnexpectedOutput("The value that etcdctl printed is not base64.") from exc
    return ClusterVersion()


def _table(value: object) -> Mapping[str, Any]:
    return value if isinstance(value, dict) else {}


def _text(value: object) -> str:
    return clean(value, _LONGEST) if isinstance(value, str) else ""
