"""The steps around quorum-restore.sh, which starts etcd with the data of one host, as the only member."""

from __future__ import annotations

import shlex

from etcdtui.errors import EtcdTuiError
from etcdtui.model.cluster.quorum import CheckResult
from etcdtui.model.write_keys import WriteKey
from etcdtui.openshift import releases
from etcdtui.procedures.engine.deferred import precheck
from etcdtui.procedures.engine.procedure import Gate, Goal, HostJob, Step, StepContext
from etcdtui.procedures.restore.decision import QuorumDecision
from etcdtui.procedures.restore.host_state import all_stopped, pod_stopped, right_host, silent, state_of
from etcdtui.procedures.restore.script_output import SCRIPT_STEP
from etcdtui.procedures.restore.script_progress import watch
from etcdtui.procedures.restore.steps.bring_up_api import ETCD_WITHIN
from etcdtui.procedures.restore.steps.check_etcd import access_of, alone
from etcdtui.procedures.restore.steps.failed_script import examine, left, started_already
from etcdtui.procedures.restore.steps.run_script import (
    advise_new_plan,
    ran_through,
    safe_steps,
    safety_copy_matches,
)
from etcdtui.procedures.restore.steps.running_rollout import check_no_installer
from etcdtui.procedures.restore.steps.script_changes import (
    changed_by_script,
    script_changes,
    script_estimate,
    warn_of_stop,
)
from etcdtui.procedures.states import GateKind
from etcdtui.refusals import Refusal
from etcdtui.remote.etcd_data import read_position
from etcdtui.text import grouped


def run_quorum_steps(decided: QuorumDecision) -> tuple[Step, ...]:
    return (*safe_steps(decided), _run(decided), _etcd(decided))


def _run(decided: QuorumDecision) -> Step:
    recovery, host = decided.recovery, decided.recovery.host
    return Step(
        key=SCRIPT_STEP,
        title=f"Restore the quorum on {host}",
        why="OpenShift's own script starts etcd with the data of this host, as its only member.",
        action=HostJob(
            (*recovery.layout.sudo, decided.script),
            directory=recovery.layout.at(recovery.layout.jobs),
            examine=examine(decided, releases.QUORUM_RESTORE),
            watch=watch(decided, script=releases.QUORUM_RESTORE),
            after_cancel=left(decided),
        ),
        host=host,
        gate=Gate(
            GateKind.PHRASE,
            decided.phrase,
            f"Continue {decided.cluster} with only the data on {host}? Lost: {decided.lost.rstrip('.')}.",
            facts=(
                ("Data", f"revision {grouped(decided.revision)}"),
                ("Undo", f"{WriteKey.UNDO_RESTORE}, as long as the copied data is kept"),
            ),
            command=shlex.join((*recovery.layout.sudo, decided.script)),
            action="Restore",
        ),
        prechecks=(
            right_host(recovery),
            check_no_installer(decided),
            all_stopped(decided),
            *(silent(decided, master) for master in decided.off),
            safety_copy_matches(decided),
            pod_stopped(decided, recovery, "etcd"),
            _has_data(decided),
        ),
        verify=Goal(ran_through(decided, releases.QUORUM_RESTORE), 1.0),
        already_done=started_already(decided),
        cancel=warn_of_stop(),
        skippable=False,
        estimate=script_estimate(decided),
        changes=script_changes(decided),
        changed=changed_by_script(decided),
    )


@precheck(Refusal.DATA_MISSING)
def _has_data(world: StepContext, decided: QuorumDecision) -> CheckResult:
    """Check that the data directory exists and is readable.

    Without it, the pod would start an empty cluster.
    """
    recovery = decided.recovery
    if not state_of(decided, recovery, world).data:
        return CheckResult(
            False,
            f"{recovery.host} has no {recovery.data}, so etcd would start empty. {advise_new_plan()}",
            code=Refusal.FILE_CHANGED,
        )
    runner, sudo = world.runner(recovery.host), recovery.layout.sudo
    try:
        found = read_position(runner, sudo, recovery.layout.at(recovery.layout.data)).position
    except EtcdTuiError as exc:
        return CheckResult(
            False,
            f"The data on {recovery.host} cannot be read: {exc.message} {advise_new_plan()}",
            code=Refusal.FILE_CHANGED,
        )
    at = grouped(found.revision)
    if found.revision < decided.revision:
        return CheckResult(
            False,
            f"The data on {recovery.host} is at revision {at}, but was at {grouped(decided.revision)}, "
            f"so it is not the same data. {advise_new_plan()}",
            code=Refusal.FILE_CHANGED,
        )
    return CheckResult(True, f"The data on {recovery.host} is at revision {at}.")


def _etcd(decided: QuorumDecision) -> Step:
    host = decided.recovery.host

    def check(world: StepContext) -> CheckResult:
        status = alone(decided, world, access_of(decided, world))
        if isinstance(status, CheckResult):
            return status
        if status.revision < decided.revision:
            return CheckResult(
                False,
                f"etcd on {host} is at revision {grouped(status.revision)}, but its data was at "
                f"{grouped(decided.revision)}. This is not the same data.",
            )
        lost = f"Lost: {decided.lost.rstrip('.')}." if decided.accept else "No data is lost."
        return CheckResult(
            True,
            f"etcd on {host} is healthy and the only member, at revision {grouped(status.revision)} (before: "
            f"{grouped(decided.revision)}). {lost}",
            {"revision": status.revision},
        )

    return Step(
        key="etcd",
        title=f"Wait for etcd on {host}",
        why="It must be the only member and hold all its data.",
        host=host,
        verify=Goal(check, ETCD_WITHIN),
        skippable=False,
        estimate=60.0,
    )
