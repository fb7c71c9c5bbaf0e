"""The steps after the script: wait for etcd as a single member, wait for the API, restart the kubelets."""

from __future__ import annotations

from etcdtui.model.cluster.quorum import CheckResult
from etcdtui.model.write_keys import WriteKey
from etcdtui.openshift.api_objects import NODES
from etcdtui.openshift.api_ready import parse_ready, ready_script
from etcdtui.openshift.containers import ETCD_POD_FILTER
from etcdtui.procedures.engine.changes import Change
from etcdtui.procedures.engine.deferred import deferred
from etcdtui.procedures.engine.procedure import Goal, LocalWork, Reporter, Step, StepContext
from etcdtui.procedures.restore.decision import Master, RestoreDecision, RestoreTargets
from etcdtui.procedures.restore.host_state import right_host, state_of
from etcdtui.procedures.restore.steps.check_etcd import ASK, restored
from etcdtui.procedures.restore.steps.check_keys import keys_step
from etcdtui.procedures.restore.steps.missing_manifests import started_step, unstarted
from etcdtui.procedures.restore.steps.nodes_ready import node_steps
from etcdtui.text import clean

ETCD_WITHIN = 300.0  # seconds: the restore pod waits 5 s for its file, then restores and starts
API_WITHIN = 900.0
RESTART = 120.0


def back_steps(decided: RestoreDecision) -> tuple[Step, ...]:
    return (
        etcd_step(decided),
        keys_step(decided),
        started_step(decided),
        api_step(decided, "The API server takes a few minutes to start."),
        *(_kubelet(master) for master in (decided.recovery, *decided.reached)),
        *node_steps(decided),
    )


def etcd_step(decided: RestoreDecision) -> Step:
    host = decided.recovery.host
    return Step(
        key="etcd",
        title=f"Wait for etcd on {host}",
        why="It must be the only member and hold the keys of the backup.",
        host=host,
        verify=Goal(
            restored(decided),
            ETCD_WITHIN,
            usual_seconds=60.0,
            alternatives=f"Keep waiting, or read its log on {host} (sudo crictl ps -a {ETCD_POD_FILTER}, "
            "sudo crictl logs ID). "
            f"To undo the restore, stop here, then {WriteKey.UNDO_RESTORE}.",
        ),
        estimate=60.0,
        skippable=False,
    )


def api_step(decided: RestoreTargets, why: str) -> Step:
    host = decided.recovery.host
    return Step(
        key="api",
        title="Wait for the API",
        why=why,
        host=host,
        verify=Goal(
            _api_back(decided),
            API_WITHIN,
            usual_seconds=300.0,
            alternatives=f"Keep waiting, or read the log of kube-apiserver on {host} (sudo crictl logs ID).",
        ),
        estimate=180.0,
    )


# -- the API, nodes


@deferred
def _api_back(world: StepContext, decided: RestoreTargets) -> CheckResult:
    state = state_of(decided, decided.recovery, world)
    host = decided.recovery.host
    if "kube-apiserver" in decided.pods and "kube-apiserver" not in state.running:
        lacks = "kube-apiserver" in unstarted(decided, state)
        why = f": there is no {decided.recovery.manifest('kube-apiserver')}" if lacks else " yet"
        return CheckResult(False, f"kube-apiserver is not running on {host}{why}.")
    if not decided.api:
        return _ready(decided.recovery, world)
    nodes = world.objects().get_list(NODES)
    return CheckResult(True, f"The API is responding and lists {len(nodes)} nodes.")


def _ready(master: Master, world: StepContext) -> CheckResult:
    """Check the API server's readiness, because a running container does not mean that it responds yet."""
    done = world.runner(master.host).run(ready_script(master.layout), timeout=ASK)
    ready, reason = parse_ready(done.status, done.out())
    if ready is None:
        return CheckResult(
            True,
            f"The API server on {master.host} could not be checked, because the host lacks oc or "
            "localhost.kubeconfig. Check it there: curl -k https://localhost:6443/readyz",
        )
    if not ready:
        return CheckResult(
            False, f"The API server on {master.host} is not ready yet: {reason or 'no reason given'}."
        )
    return CheckResult(True, f"The API server on {master.host} is ready.")


def _kubelet(master: Master) -> Step:
    unit = "kubelet.service"

    def active(world: StepContext) -> CheckResult:
        words = (*master.layout.sudo, "systemctl", "is-active", unit)
        done = world.runner(master.host).run(words, timeout=ASK)
        unit_state = clean(done.out().strip() or done.reason, 80)
        return CheckResult(
            done.ok, f"{unit} on {master.host} is {unit_state or 'not active'}.", {"restarted": done.ok}
        )

    argv = (*master.layout.sudo, "systemctl", "restart", unit)

    def restart(world: StepContext, report: Reporter) -> CheckResult:
        done = world.runner(master.host).run(argv, timeout=RESTART)
        if not done.ok:
            return CheckResult(False, f"The kubelet on {master.host} failed to restart: {done.reason}.")
        return active(world)

    # A second restart is harmless, so a resumed run repeats it without asking.
    return Step(
        key=f"kubelet {master.host}",
        title=f"Restart the kubelet on {master.host}",
        why="Its API watches date from before the restore.",
        action=LocalWork(restart, argv=argv),
        host=master.host,
        prechecks=(right_host(master),),
        verify=Goal(
            active,
            60.0,
            usual_seconds=15.0,
            alternatives=f"Read its log on {master.host} (sudo journalctl -u {unit}), or skip this.",
        ),
        estimate=15.0,
        changes=(Change("its kubelet was restarted", host=master.host),),
    )
