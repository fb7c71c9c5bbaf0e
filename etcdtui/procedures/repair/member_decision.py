"""The parameters of a member's repair, as stored in its record."""

from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import Any

from etcdtui.model.cluster.storage.disk_contents import PathSize
from etcdtui.model.diagnosis.causes import Cause
from etcdtui.model.planning.outage import Outage
from etcdtui.model.planning.risks import AcceptableRisk
from etcdtui.openshift.paths import Layout


@dataclass(frozen=True, slots=True)
class RepairDecision:
    """``what`` is the diagnosis, as a sentence without a full stop. ``argv`` is the repair command."""

    member: int
    name: str
    host: str
    cause: Cause
    what: str
    layout: Layout
    argv: tuple[str, ...] = ()
    container: str = ""  # the container to stop
    source: str = ""  # the manifest to copy back
    listed: bool = False  # a quorum confirmed that the member is in the member list
    chrony: str = ""  # chrony's state, as text for the user
    stopped: bool = False  # chrony is not running
    ours: tuple[PathSize, ...] = ()  # superseded data on a full disk
    largest: tuple[PathSize, ...] = ()  # the other large directories on that disk
    # certificate secrets to renew: name -> UID
    secrets: Mapping[str, str] = field(default_factory=dict)
    latest: int = 0  # the operator's latest revision before the renewal
    guard: bool = False  # the quorum guard has to be turned off
    overrides: Any = None  # the operator's previous ``unsupportedConfigOverrides``
    accept: tuple[AcceptableRisk, ...] = ()
    is_partly_measured: bool = False  # ``largest`` may lack a directory
    outage: Outage | None = None
