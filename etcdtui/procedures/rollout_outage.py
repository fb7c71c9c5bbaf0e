"""Adds to any plan the outage that the operators may cause while it runs, or right after it."""

from dataclasses import replace

from etcdtui.model.cluster.operators.pool_updates import find_unpaused_pool, format_pause_command
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.diagnosis.causes import Trait, has_trait
from etcdtui.model.planning.outage import Outage, estimate_race_outage, estimate_rollout_outage
from etcdtui.model.sources.unknown import is_absent
from etcdtui.procedures.engine.procedure import ManualCommand, Procedure
from etcdtui.procedures.kinds import get_kind
from etcdtui.text import sanitize


def add_rollout_outage(procedure: Procedure, view: ClusterView) -> Procedure:
    kind = get_kind(procedure.kind)
    is_renewal = has_trait(procedure.cured_cause, Trait.CERTIFICATE)
    race = estimate_race_outage(view, opens_rollout=is_renewal) if kind.revives_node else None
    if isinstance(race, Outage):
        procedure = _advise_pause(procedure, view)
    if isinstance(procedure.outage, Outage):
        return procedure
    # Work without the lock, as on backups, starts no member.
    outage = estimate_rollout_outage(view, may_regain_quorum=kind.needs_locks)
    if not isinstance(outage, Outage) and not is_absent(race):
        outage = race
    return procedure if is_absent(outage) else replace(procedure, outage=outage)


def _advise_pause(procedure: Procedure, view: ClusterView) -> Procedure:
    if (pool := find_unpaused_pool(view)) is None:
        return procedure
    advice = f"To avoid the outage, pause the update of the {sanitize(pool.name, 60)} pool, and plan again."
    return replace(
        procedure,
        warning=f"{procedure.warning} {advice}".lstrip(),
        alternative_command=ManualCommand(format_pause_command(pool.name, paused=True)),
    )
