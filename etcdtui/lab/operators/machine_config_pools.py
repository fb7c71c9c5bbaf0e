"""A simulated machine-config operator, which configures pools and annotates their nodes."""

from __future__ import annotations

import uuid

from etcdtui.lab.metadata import UUID_NAMESPACE
from etcdtui.lab.object_store import POOLS, LabObjectStore

_PREFIX = "machineconfiguration.openshift.io"
CURRENT_CONFIG_ANNOTATION = f"{_PREFIX}/currentConfig"
DESIRED_CONFIG_ANNOTATION = f"{_PREFIX}/desiredConfig"
STATE_ANNOTATION = f"{_PREFIX}/state"
DESIRED_DRAIN_ANNOTATION = f"{_PREFIX}/desiredDrain"
LAST_DRAIN_ANNOTATION = f"{_PREFIX}/lastAppliedDrain"
_ROLE_LABEL_PREFIX = "node-role.kubernetes.io"


def create_pools(store: LabObjectStore, *names: str) -> None:
    """Create pools with their first configuration."""
    for name in names:
        selector = {"matchLabels": {f"{_ROLE_LABEL_PREFIX}/{name}": ""}}
        spec = {
            "configuration": {"name": make_config_name(name, "1")},
            "nodeSelector": selector,
            "paused": False,
        }
        store.create(POOLS, {"metadata": {"name": name}, "spec": spec})


def get_up_to_date_annotations(store: LabObjectStore, pool: str) -> dict[str, str]:
    """Return the annotations of a node that has its pool's current configuration."""
    stored = store.find(POOLS, pool)
    return _build_done_annotations(stored["spec"]["configuration"]["name"]) if stored else {}


def make_config_name(pool: str, seed: str) -> str:
    digest = uuid.uuid5(UUID_NAMESPACE, f"{pool}/{seed}").hex
    return f"rendered-{pool}-{digest}"


def _build_done_annotations(configuration: str) -> dict[str, str]:
    drain = f"uncordon-{configuration}"
    config_annotations = {CURRENT_CONFIG_ANNOTATION: configuration, DESIRED_CONFIG_ANNOTATION: configuration}
    return {
        **config_annotations,
        STATE_ANNOTATION: "Done",
        DESIRED_DRAIN_ANNOTATION: drain,
        LAST_DRAIN_ANNOTATION: drain,
    }
