"""The first step of a restore, which checks the hosts and scripts again."""

from __future__ import annotations

from collections.abc import Callable

from etcdtui.errors import EtcdTuiError, NotAllowed
from etcdtui.model.cluster.quorum import CheckResult
from etcdtui.openshift.restore_scripts import HostReport
from etcdtui.procedures.engine.deferred import precheck
from etcdtui.procedures.engine.procedure import Check, Step, StepContext
from etcdtui.procedures.restore import choose, revision_bump
from etcdtui.procedures.restore.decision import RestoreDecision, RestoreTargets
from etcdtui.procedures.restore.steps.stop_hosts import still_lost
from etcdtui.procedures.restore.survey import report
from etcdtui.refusals import Refusal
from etcdtui.text import listed, size


def check_step(decided: RestoreTargets, fit: Check) -> Step:
    hosts = listed([m.host for m in (decided.recovery, *decided.reached)])
    return Step(
        key="check",
        title="Check hosts and scripts",
        why=f"While the API is down, {hosts} must be reachable by SSH.",
        host=decided.recovery.host,
        prechecks=(_reached(decided), still_lost(decided), fit),
        skippable=False,
        estimate=5.0,
    )


@precheck(Refusal.NO_HOST)
def _reached(world: StepContext, decided: RestoreTargets) -> CheckResult:
    for master in (decided.recovery, *decided.reached):
        try:
            world.runner(master.host).run(("true",), timeout=choose.ANSWER)
        except EtcdTuiError as exc:
            return CheckResult(
                False,
                f"{master.host} is unreachable by SSH: {exc.message} Restore access, or plan again.",
                code=Refusal.NEEDS_SSH,
            )
    return CheckResult(True, "SSH works on every host.")


def fit(decided: RestoreDecision) -> Check:
    sizes = (decided.backup.snapshot.size, decided.backup.resources.size)
    has = f"the script, certificates and space for {size(sum(sizes))}"
    return as_planned(decided, sizes, has, lambda told: revision_bump.still_asked(decided, told))


@precheck(Refusal.STATE_CHANGED)
def as_planned(
    world: StepContext,
    decided: RestoreTargets,
    sizes: tuple[int, int],
    has: str,
    also: Callable[[HostReport], bool] = lambda report: True,
) -> CheckResult:
    """Check that the recovery host has space for files of these ``sizes``, and that its scripts are as
    planned.

    ``extra_condition`` must hold too. ``requirements_text`` is used in the success message.
    """
    host = next((h for h in world.view().hosts if h.name == decided.recovery.host), None)
    if host is None:
        return CheckResult(False, f"{decided.recovery.host} is not a known host.")
    told = report(world, host)
    try:
        script = choose.fit(world.view(), host, told, sizes)
    except NotAllowed as exc:
        return CheckResult(False, f"{host.name}: {exc.message}")
    found = (script.does.containers, script.stopped, script.kept)
    planned_settings = (decided.waiting_pods, decided.moved_manifests, decided.moved_data)
    if found != planned_settings or not also(told):
        return CheckResult(False, f"The scripts on {host.name} have changed since planning. Plan again.")
    return CheckResult(True, f"{host.name} has {has}.")
