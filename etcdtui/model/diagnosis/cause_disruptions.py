"""Which causes of a member's failure may be the effect of a run, a rollout or a reboot."""

from __future__ import annotations

from etcdtui.model.cluster.disruption import Disruption
from etcdtui.model.diagnosis.causes import Cause

_CAUSES = {
    Disruption.MEMBER_AWAY: (
        None,
        Cause.UNKNOWN,
        Cause.STILL_PROBING,
        Cause.CANNOT_PROBE,
        Cause.NOT_READ,
        Cause.STARTING,
        Cause.SLOW,
        Cause.CATCHING_UP,
    ),
    Disruption.MEMBER_RESET: (
        Cause.MANIFEST_MISSING,
        Cause.DATA_WIPED,
        Cause.MISCONFIGURED,
        Cause.REMOVED,
        Cause.NOT_LISTED,
        Cause.FORMER_MEMBER,
        Cause.OTHER_CLUSTER,
        Cause.UNSTARTED,
        Cause.NOT_ADDED_YET,
    ),
    Disruption.HOST_AWAY: (Cause.NODE_DOWN, Cause.MACHINE_GONE),
    Disruption.NO_SERVICE: (Cause.NO_QUORUM,),
    Disruption.STOP: (Cause.STOPPING,),
    Disruption.RESTART: (Cause.ROLLOUT, Cause.NODE_UPDATE),
    Disruption.DEFRAGMENTATION: (Cause.DEFRAGMENTING,),
    Disruption.MEMBERSHIP: (Cause.EXCHANGE,),
}


def classify_cause(cause: Cause | None) -> Disruption:
    return next((kind for kind, causes in _CAUSES.items() if cause in causes), Disruption.OTHER)
