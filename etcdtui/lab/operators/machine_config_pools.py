"""A simulated machine-config operator, which configures pools and annotates their nodes."""

from __future__ import annotations

import uuid

from etcdtui.lab.metadata import NAMESPACE
from etcdtui.lab.object_store import POOLS, Store

_PREFIX = "machineconfiguration.openshift.io"
CURRENT, DESIRED, STATE = f"{_PREFIX}/currentConfig", f"{_PREFIX}/desiredConfig", f"{_PREFIX}/state"
WANTED_DRAIN, LAST_DRAIN = f"{_PREFIX}/desiredDrain", f"{_PREFIX}/lastAppliedDrain"
_ROLE = "node-role.kubernetes.io"


def found(store: Store, *names: str) -> None:
    """Create pools with their first configuration."""
    for name in names:
        selector = {"matchLabels": {f"{_ROLE}/{name}": ""}}
        spec = {
            "configuration": {"name": name_configuration(name, "1")},
            "nodeSelector": selector,
            "paused": False,
        }
        store.create(POOLS, {"metadata": {"name": name}, "spec": spec})


def configured(store: Store, pool: str) -> dict[str, str]:
    """Return the annotations of a node that has its pool's current configuration."""
    kept = store.find(POOLS, pool)
    return _done(kept["spec"]["configuration"]["name"]) if kept else {}


def name_configuration(pool: str, what: str) -> str:
    return f"rendered-{pool}-{uuid.uuid5(NAMESPACE, f'{pool}/{what}').hex}"


def _done(configuration: str) -> dict[str, str]:
    drain = f"uncordon-{configuration}"
    both = {CURRENT: configuration, DESIRED: configuration}
    return {**both, STATE: "Done", WANTED_DRAIN: drain, LAST_DRAIN: drain}
