"""Decides which samples of a deleted namespace are back, although their bytes differ. No I/O."""

import json
from collections import Counter
from collections.abc import Mapping
from contextlib import suppress

from etcdtui.lab.metadata import Document
from etcdtui.lab.protobuf import decode_object
from etcdtui.lab.sample_keys import NAMESPACE_TO_DELETE
from etcdtui.lab.sample_workloads import get_controller_reference

_TRANSIENT_KINDS = ("Event", "Lease")  # they expire anyway, so a recovery leaves them out


def decode_deletable_samples(values: Mapping[bytes, bytes]) -> dict[bytes, Document]:
    """Return the samples of the namespace that the lab can delete, by key."""
    samples = {}
    for key, value in values.items():
        if NAMESPACE_TO_DELETE.encode() in key.split(b"/"):
            with suppress(ValueError):
                samples[key] = decode_object(value)
    return samples


def find_recovered_keys(before: Mapping[bytes, Document], now: Mapping[bytes, Document]) -> set[bytes]:
    """Return the keys of ``before`` whose objects have an equivalent now.

    Any pod of the same ReplicaSet replaces a pod. Events and leases count once everything else is back.
    """
    available = Counter(_describe_content(body) for body in now.values())
    transient_keys = {key for key, body in before.items() if body["kind"] in _TRANSIENT_KINDS}
    recovered_keys = set()
    for key in sorted(before.keys() - transient_keys, key=lambda key: key not in now):
        content = _describe_content(before[key])
        if available[content]:
            available[content] -= 1
            recovered_keys.add(key)
    is_complete = len(recovered_keys) + len(transient_keys) == len(before)
    return set(before) if recovered_keys and is_complete else recovered_keys


def _describe_content(body: Document) -> str:
    """Return a text that is the same for an object and its replacement."""
    metadata = body["metadata"]
    content = {
        **body,
        "status": None,
        "metadata": {
            "name": metadata.get("generateName") or metadata.get("name"),
            "labels": metadata.get("labels"),
            "annotations": metadata.get("annotations"),
            "controller": get_controller_reference(body).get("name"),
        },
    }
    return json.dumps(content, sort_keys=True)
