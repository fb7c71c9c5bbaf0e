"""The etcd operator's quorum guard, which blocks rollouts while the cluster tolerates no failure. No I/O.

An override in ``unsupportedConfigOverrides`` of the operator's resource disables it.
"""

from collections.abc import Mapping
from typing import Any

from etcdtui.model.cluster.operators.guard_patch import build_guard_on_patch
from etcdtui.model.cluster.platform import QUORUM_GUARD_OVERRIDE
from etcdtui.openshift.json_values import value_at

OVERRIDE_KEY = QUORUM_GUARD_OVERRIDE


def build_disable_patch() -> dict[str, Any]:
    """Return the merge patch that disables the quorum guard. Other overrides are kept."""
    return {"spec": {"unsupportedConfigOverrides": {OVERRIDE_KEY: True}}}


def build_enable_patch(current_overrides: Any) -> dict[str, Any]:
    """Return the merge patch that enables the quorum guard again. Other overrides are kept."""
    return build_guard_on_patch(keeps_others=has_other_overrides(current_overrides))


def has_other_overrides(overrides: Any) -> bool:
    return isinstance(overrides, dict) and bool(set(overrides) - {OVERRIDE_KEY})


def get_overrides(etcd: Mapping[str, Any]) -> Any:
    """Return all overrides in the operator's resource."""
    return value_at(etcd, "spec", "unsupportedConfigOverrides")


def is_disabled(etcd: Mapping[str, Any]) -> bool:
    """Return whether the quorum guard is disabled in the operator's resource."""
    current_overrides = get_overrides(etcd)
    # The operator accepts the string as well.
    return isinstance(current_overrides, dict) and current_overrides.get(OVERRIDE_KEY) in (True, "true")
