"""Records which parts of the API a check reads, so that a wait polls only those.

Nothing is declared, because checks read most parts through the assessment, whose rules change.

The checks before a change never get such a partial poll.
"""

from dataclasses import dataclass, field, fields, replace
from typing import Any

from etcdtui.model.cluster.platform_facts import ApiPart, PlatformFacts
from etcdtui.model.cluster.view import ClusterView
from etcdtui.procedures.engine.procedure import StepContext

# The list of hosts, the invariants and what else must be read are derived from these, outside any check.
BASIC_PARTS = frozenset(
    {ApiPart.NODES, ApiPart.MACHINES, ApiPart.ETCD_OPERATOR, ApiPart.PODS, ApiPart.CSR_NODES}
)
_PART_BY_FIELD = {part.name.lower(): part for part in ApiPart}
_METHODS_WITH_OWN_VIEW = frozenset({"wait", "probe_member", "refresh_view", "refresh_backup_listings"})


@dataclass(frozen=True, slots=True)
class _RecordingFacts(PlatformFacts):
    used_parts: set[ApiPart] = field(default_factory=set, compare=False)

    def __getattribute__(self, name: str) -> Any:
        if name in _PART_BY_FIELD:
            self.used_parts.add(_PART_BY_FIELD[name])
        return object.__getattribute__(self, name)


class RecordingContext:
    """The context for one run of a check. Whatever it cannot follow counts as a use of every part."""

    def __init__(self, context: StepContext) -> None:
        self._context = context
        self.used_parts = set(BASIC_PARTS)

    def __getattr__(self, name: str) -> Any:
        if name in _METHODS_WITH_OWN_VIEW:
            self.used_parts.update(ApiPart)
        return getattr(self._context, name)

    def view(self) -> ClusterView:
        view = self._context.view()
        if view.api.value is None:
            self.used_parts.update(ApiPart)
            return view
        values = {item.name: getattr(view.api.value, item.name) for item in fields(PlatformFacts)}
        facts = _RecordingFacts(**values, used_parts=self.used_parts)
        return replace(view, api=replace(view.api, value=facts))
