"""Decisions of a member's repair plan, as stored in its record."""

from __future__ import annotations

import json
from collections.abc import Mapping
from dataclasses import asdict, dataclass, field
from typing import Any

from etcdtui.model.diagnosis.causes import Cause
from etcdtui.openshift.paths import Layout


@dataclass(frozen=True, slots=True)
class RepairDecision:
    """``what`` is the diagnosis, a sentence without final dot; ``argv`` is the repairing command.
    ``platform`` holds further facts: API objects, clock, disk."""

    member: int
    name: str
    host: str
    cause: Cause
    what: str
    layout: Layout
    argv: tuple[str, ...] = ()
    container: str = ""  # the one to be ended
    source: str = ""  # the manifest to copy back
    platform: Mapping[str, Any] = field(default_factory=dict)

    def parameters(self) -> dict[str, str]:
        return {"decided": json.dumps(asdict(self))}

    @classmethod
    def of(cls, parameters: Mapping[str, str]) -> RepairDecision:
        """Parse the parameters of a record. Raises KeyError and ValueError."""
        told: dict[str, Any] = json.loads(parameters["decided"])
        try:
            layout = Layout(**(told["layout"] | {"sudo": tuple(told["layout"]["sudo"])}))
            told.update(layout=layout, cause=Cause(told["cause"]), argv=tuple(told["argv"]))
            return cls(**told)
        except (TypeError, AttributeError) as exc:
            raise ValueError(f"what was decided cannot be read: {exc}") from exc
