"""The result of checking whether an action is allowed."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import Any

from etcdtui.guidance.refusals import Refusal


@dataclass(frozen=True, slots=True)
class CheckResult:
    """Whether an action is allowed, with a reason for the user in either case.

    ``facts`` holds named, JSON-compatible values for code that uses the result later.
    """

    allowed: bool
    reason: str
    facts: Mapping[str, Any] = field(default_factory=dict)
    code: Refusal = Refusal.UNSPECIFIED  # set when the action is refused
