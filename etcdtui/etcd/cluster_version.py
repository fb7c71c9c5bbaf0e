"""Read OpenShift's ClusterVersion object from etcd."""

import base64
import json
from collections.abc import Mapping
from typing import Any, Final

from etcdtui.errors import UnexpectedOutput
from etcdtui.etcd import commands, json_fields
from etcdtui.etcd.commands import ClientAccess
from etcdtui.model.membership.cluster_version import ClusterVersion
from etcdtui.text import sanitize

CLUSTER_VERSION_KEY: Final = b"/kubernetes.io/config.openshift.io/clusterversions/version"
_MAX_FIELD_CHARS: Final = 60  # of an ID or a version


def parse_resource(resource: object) -> ClusterVersion:
    """Parse the JSON object. Missing or invalid fields are left empty."""
    fields = _dict_or_empty(resource)
    spec = _dict_or_empty(fields.get("spec"))
    status = _dict_or_empty(fields.get("status"))
    desired = _dict_or_empty(status.get("desired"))
    return ClusterVersion(_text_or_empty(spec.get("clusterID")), _text_or_empty(desired.get("version")))


def parse_value(value: bytes) -> ClusterVersion:
    """Parse the value stored in etcd, which is JSON like that of every custom resource."""
    try:
        return parse_resource(json.loads(value))
    except ValueError, RecursionError:
        return ClusterVersion()


def make_read_command(access: ClientAccess, url: str) -> tuple[str, ...]:
    """Return the command that reads the object from one member's own data, which needs no quorum."""
    args = ("get", "--consistency=s", "--", CLUSTER_VERSION_KEY.decode())
    return commands.make_etcdctl_command(access, *args, endpoints=(url,), json=True, timeout="10s")


def parse_etcdctl_output(output: str) -> ClusterVersion:
    """Parse the output of etcdctl. The result is empty if the key does not exist. Raises UnexpectedOutput."""
    response = json_fields.require_object(
        json_fields.parse_json(output, "etcdctl get"), "The output of etcdctl get"
    )
    # There is at most one row, because a single key was requested.
    for row in json_fields.require_list(response.get("kvs"), "The output of etcdctl get"):
        value = json_fields.require_string(json_fields.require_object(row, "A key").get("value"), "value")
        try:
            return parse_value(base64.b64decode(value))
        except ValueError as exc:
            raise UnexpectedOutput("The value that etcdctl printed is not base64.") from exc
    return ClusterVersion()


def _dict_or_empty(value: object) -> Mapping[str, Any]:
    return value if isinstance(value, dict) else {}


def _text_or_empty(value: object) -> str:
    return sanitize(value, _MAX_FIELD_CHARS) if isinstance(value, str) else ""
