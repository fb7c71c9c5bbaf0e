"""Decisions of a member's repair plan, as stored in its record."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import Any

from etcdtui.model.advice.risks import Acceptance
from etcdtui.model.diagnosis.causes import Cause
from etcdtui.openshift.host.disk_usage import Usage
from etcdtui.openshift.paths import Layout


@dataclass(frozen=True, slots=True)
class RepairDecision:
    """``what`` is the diagnosis, a sentence without final dot; ``argv`` is the repairing command."""

    member: int
    name: str
    host: str
    cause: Cause
    what: str
    layout: Layout
    argv: tuple[str, ...] = ()
    container: str = ""  # the one to be ended
    source: str = ""  # the manifest to copy back
    listed: bool = False  # a quorum lists the member whose manifest is copied back
    chrony: str = ""  # its state, in words
    stopped: bool = False  # chrony does not run
    ours: tuple[Usage, ...] = ()  # superseded data on a full disk
    largest: tuple[Usage, ...] = ()  # other folders there
    secrets: Mapping[str, str] = field(default_factory=dict)  # of certificates to renew: name -> UID
    latest: int = 0  # the operator's revision before that
    guard: bool = False  # the quorum guard has to be turned off
    overrides: Any = None  # the operator's previous ``unsupportedConfigOverrides``
    accept: tuple[Acceptance, ...] = ()
