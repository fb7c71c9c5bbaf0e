"""The etcd operator's quorum guard: it stops rollouts if the cluster tolerates no failure. Pure.

An override in ``unsupportedConfigOverrides`` of the operator's resource disables it.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from etcdtui.model.cluster.platform import GUARD_OVERRIDE
from etcdtui.openshift.json_values import value_at

GUARD = GUARD_OVERRIDE


def off() -> dict[str, Any]:
    """Merge patch that disables the guard. Other overrides are kept."""
    return {"spec": {"unsupportedConfigOverrides": {GUARD: True}}}


def on(present: Any) -> dict[str, Any]:
    """Merge patch that enables it again, and keeps all others of the ``present`` overrides."""
    others = isinstance(present, dict) and set(present) - {GUARD}
    return {"spec": {"unsupportedConfigOverrides": {GUARD: None} if others else None}}


def overrides(etcd: Mapping[str, Any]) -> Any:
    """All overrides in the operator's resource."""
    return value_at(etcd, "spec", "unsupportedConfigOverrides")


def is_off(etcd: Mapping[str, Any]) -> bool:
    """Whether the guard is disabled in the operator's resource."""
    found = overrides(etcd)
    # The operator accepts the string as well.
    return isinstance(found, dict) and found.get(GUARD) in (True, "true")
