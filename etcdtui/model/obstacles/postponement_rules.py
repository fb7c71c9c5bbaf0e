"""Rules that put off work which can wait, while a member is missing or another run is open.

The same work cannot wait once it is about to be needed: near the quota, or days before a certificate expires.

Work that can wait is refused here, so it never borrows the lock of an open run.
"""

from collections.abc import Iterator

from etcdtui.advice_text import Advice
from etcdtui.guidance.refusals import Refusal
from etcdtui.model.cluster.control_plane_size import list_vacant_nodes
from etcdtui.model.cluster.measurements.quota import QUOTA_WARNING_FRACTION
from etcdtui.model.cluster.view import HostView
from etcdtui.model.obstacles.obstacle import Obstacle
from etcdtui.model.obstacles.shared_run import find_shared_run
from etcdtui.model.obstacles.situation import Situation
from etcdtui.text import join_with_and, sanitize

URGENT_RENEWAL_SECONDS = 7 * 86400.0
POSTPONEMENT_CODES = (Refusal.MEMBER_MISSING, Refusal.UNFINISHED_RUN)


def require_no_missing_member(situation: Situation) -> Iterator[Obstacle]:
    if vacant := [sanitize(node.name, 100) for node in list_vacant_nodes(situation.view)]:
        place = f" on {join_with_and(vacant)}" if all(vacant) else ""
        yield Obstacle(Refusal.MEMBER_MISSING, f"a member is missing{place}", _advise_next_step(situation))


def postpone_defragmentation(situation: Situation) -> Iterator[Obstacle]:
    rows = (row for row in situation.voters if row.is_current)
    is_urgent = any(
        row.status and row.quota and row.status.db_size > QUOTA_WARNING_FRACTION * row.quota for row in rows
    )
    if not is_urgent:
        yield from _postpone(situation)


def postpone_renewal(situation: Situation) -> Iterator[Obstacle]:
    if not is_renewal_urgent(situation.node.host, situation.now):
        yield from _postpone(situation)


def is_renewal_urgent(host: HostView | None, now: float) -> bool:
    """etcd works without its certificate for metrics, so that one is never urgent."""
    facts = host.facts.value if host else None
    return any(
        certificate.signer_secret == "etcd-signer" and certificate.not_after - now < URGENT_RENEWAL_SECONDS
        for certificate in (facts.certificates if facts else ())
    )


def _postpone(situation: Situation) -> Iterator[Obstacle]:
    yield from require_no_missing_member(situation)
    if run := find_shared_run(situation.view):
        reason = f"a {run.lock.noun} is still open"
        yield Obstacle(Refusal.UNFINISHED_RUN, reason, _advise_next_step(situation))


def _advise_next_step(situation: Situation) -> str:
    command = situation.view.hints.format_cli_command("status")
    return Advice("Deal with that first. For the next step, run:", command)
