"""The etcd operator's quorum guard, which blocks rollouts while the cluster tolerates no failure. No I/O.

An override in ``unsupportedConfigOverrides`` of the operator's resource disables it.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from etcdtui.model.cluster.platform import GUARD_OVERRIDE
from etcdtui.openshift.json_values import value_at

GUARD = GUARD_OVERRIDE


def off() -> dict[str, Any]:
    """Return the merge patch that disables the quorum guard. Other overrides are kept."""
    return {"spec": {"unsupportedConfigOverrides": {GUARD: True}}}


def on(present: Any) -> dict[str, Any]:
    """Return the merge patch that enables the quorum guard again. Other overrides are kept."""
    others = isinstance(present, dict) and set(present) - {GUARD}
    return {"spec": {"unsupportedConfigOverrides": {GUARD: None} if others else None}}


def overrides(etcd: Mapping[str, Any]) -> Any:
    """Return all overrides in the operator's resource."""
    return value_at(etcd, "spec", "unsupportedConfigOverrides")


def is_off(etcd: Mapping[str, Any]) -> bool:
    """Return whether the quorum guard is disabled in the operator's resource."""
    found = overrides(etcd)
    # The operator accepts the string as well.
    return isinstance(found, dict) and found.get(GUARD) in (True, "true")
