"""Reads and writes the sample objects in the lab's etcd, with the transactions that an API server uses."""

import base64
import json
import uuid
from collections.abc import Callable, Sequence
from http import HTTPStatus

from etcdtui.lab.members import GatewayPool, LabMemberMonitor, encode_base64
from etcdtui.lab.metadata import Document, format_now
from etcdtui.lab.object_store import (
    MODIFIED_MESSAGE,
    LabApiError,
    make_already_exists_error,
    make_conflict_error,
    make_not_found_error,
)
from etcdtui.lab.paths import LabNode
from etcdtui.lab.protobuf import decode_object, encode_object
from etcdtui.lab.sample_keys import make_key, make_key_range
from etcdtui.lab.sample_objects import KINDS_BY_NAME, NAMESPACE_KIND, SampleKind


class SampleStore:
    """The sample objects in etcd. All methods raise LabApiError.

    ``post`` sends a request to etcd's JSON gateway, and raises OSError.
    """

    def __init__(self, post: Callable[[str, Document], Document]) -> None:
        self._post = post

    def find(self, kind: SampleKind, namespace: str, name: str) -> Document | None:
        """Return one object, or None if it does not exist."""
        stored = self._send("/v3/kv/range", {"key": _encode_key(kind, namespace, name)}).get("kvs")
        return _decode_entry(kind, stored[0]) if stored else None

    def list_objects(self, kind: SampleKind, namespace: str) -> tuple[list[Document], str]:
        """Return the objects of a kind in a namespace, and etcd's revision."""
        response = self._send("/v3/kv/range", make_key_range(make_key(kind, namespace, "")))
        return [_decode_entry(kind, entry) for entry in response.get("kvs", ())], response["header"][
            "revision"
        ]

    def create(self, body: Document, *, dry_run: bool = False) -> Document:
        """Store an object with a new UID, provided that its namespace exists and its name is free."""
        kind, namespace, name = _identify(body)
        body = _with_metadata(body, uid=str(uuid.uuid4()), creationTimestamp=format_now())
        key = _encode_key(kind, namespace, name)
        conditions = [{"key": key, "target": "MOD", "result": "EQUAL", "mod_revision": "0"}]
        on_failure = []
        if namespace:
            namespace_key = _encode_key(NAMESPACE_KIND, "", namespace)
            conditions.append(
                {"key": namespace_key, "target": "MOD", "result": "GREATER", "mod_revision": "0"}
            )
            on_failure.append({"requestRange": {"key": namespace_key}})
        on_success = [] if dry_run else [_build_put(key, body)]
        response = self._send(
            "/v3/kv/txn", {"compare": conditions, "success": on_success, "failure": on_failure}
        )
        if response.get("succeeded"):
            return body if dry_run else _with_metadata(body, resourceVersion=response["header"]["revision"])
        if namespace and not response["responses"][0]["response_range"].get("kvs"):
            raise make_not_found_error("namespaces", namespace)
        raise make_already_exists_error(kind.resource, name)

    def replace(self, body: Document) -> Document:
        """Overwrite an object, provided that it still has the resourceVersion of ``body``."""
        kind, namespace, name = _identify(body)
        metadata = dict(body["metadata"])
        revision = metadata.pop("resourceVersion")  # etcd keeps it, so the value does not contain it
        key = _encode_key(kind, namespace, name)
        condition = {"key": key, "target": "MOD", "result": "EQUAL", "mod_revision": revision}
        put = _build_put(key, {**body, "metadata": metadata})
        response = self._send("/v3/kv/txn", {"compare": [condition], "success": [put]})
        if not response.get("succeeded"):
            raise make_conflict_error(kind.resource, name, MODIFIED_MESSAGE)
        return _with_metadata(body, resourceVersion=response["header"]["revision"])

    def _send(self, path: str, request: Document) -> Document:
        try:
            return self._post(path, request)
        except OSError as exc:
            raise LabApiError(HTTPStatus.INTERNAL_SERVER_ERROR, "InternalError", str(exc)) from exc


def open_sample_store(monitor: LabMemberMonitor, get_nodes: Callable[[], Sequence[LabNode]]) -> SampleStore:
    return SampleStore(connect_to_members(monitor, get_nodes))


def connect_to_members(
    monitor: LabMemberMonitor, get_nodes: Callable[[], Sequence[LabNode]]
) -> Callable[[str, Document], Document]:
    """Return a function that sends a request to a healthy member, or raises OSError."""
    gateways = GatewayPool()

    def post(path: str, request: Document) -> Document:
        for node in get_nodes():
            if monitor.is_healthy(node.name):
                try:
                    return gateways.post(node, path, request)
                except ConnectionRefusedError:
                    continue  # after any other error, a write may have taken effect
                except TimeoutError:
                    break
        raise OSError("etcdserver: request timed out")

    return post


def _identify(body: Document) -> tuple[SampleKind, str, str]:
    return KINDS_BY_NAME[body["kind"]], body["metadata"].get("namespace", ""), body["metadata"]["name"]


def _with_metadata(body: Document, **fields: str) -> Document:
    return {**body, "metadata": {**body["metadata"], **fields}}


def _encode_key(kind: SampleKind, namespace: str, name: str) -> str:
    return encode_base64(make_key(kind, namespace, name).encode())


def _build_put(key: str, body: Document) -> Document:
    return {"requestPut": {"key": key, "value": encode_base64(encode_object(body))}}


def _decode_entry(kind: SampleKind, entry: Document) -> Document:
    """Decode a key and its value.

    Some faults write arbitrary bytes in place of an object. Such an object has only the name from its key.
    """
    value = base64.b64decode(entry.get("value", ""))
    try:
        # The leases that are renewed are stored as JSON.
        body = json.loads(value) if value.startswith(b'{"') else decode_object(value)
    except ValueError:
        *_, namespace, name = base64.b64decode(entry["key"]).decode("utf-8", "replace").split("/")
        scope = {} if kind is NAMESPACE_KIND else {"namespace": namespace}
        body = {"apiVersion": kind.api_version, "kind": kind.kind, "metadata": {"name": name, **scope}}
    return _with_metadata(body, resourceVersion=entry["mod_revision"])
