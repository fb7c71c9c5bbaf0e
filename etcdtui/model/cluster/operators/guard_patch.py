"""The merge patch that turns the quorum guard on, both for advice and for a plan's own write."""

from typing import Any

from etcdtui.model.cluster.platform import QUORUM_GUARD_OVERRIDE


def build_guard_on_patch(*, keeps_others: bool) -> dict[str, Any]:
    """Without other overrides, the whole set is removed, because even an empty one blocks updates."""
    return {"spec": {"unsupportedConfigOverrides": {QUORUM_GUARD_OVERRIDE: None} if keeps_others else None}}
