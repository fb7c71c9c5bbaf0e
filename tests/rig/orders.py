"""Keys that a test writes to etcd directly, to see which of them a restore keeps."""

import time
from base64 import b64encode

from tests.rig.driving import is_healthy, read_member_ids, wait_until
from tests.rig.layout import NODES
from tests.rig.openshift import request_json, try_request


def _encode(text):
    return b64encode(text.encode()).decode()


def write_key():
    """Write through the first node. Return the new key, or None if the write was not acknowledged."""
    key = _encode(f"/orders/{time.time_ns()}")
    return key if try_request(f"{NODES[0].client_url}/v3/kv/put", {"key": key}) else None


def read_keys(node):
    query = {"key": _encode("/orders/"), "range_end": _encode("/orders0")}
    return {entry["key"] for entry in request_json(f"{node.client_url}/v3/kv/range", query).get("kvs", ())}


def read_keys_of_three_members():
    wait_until(is_healthy)
    assert read_member_ids().keys() == {node.name for node in NODES}
    first, second, third = map(read_keys, NODES)
    assert first == second == third
    return first
