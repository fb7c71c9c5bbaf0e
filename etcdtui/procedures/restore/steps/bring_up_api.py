"""The steps after the script: wait for etcd as a single member, wait for the API, restart the kubelets."""

from etcdtui.advice_text import Advice, ShellCommand
from etcdtui.errors import AuthFailed, ClusterMismatch, ConfigError, Forbidden, Unreachable
from etcdtui.guidance.check_result import CheckResult
from etcdtui.model.cluster.api_route import ApiRoute
from etcdtui.openshift.api_objects import NODES_PATH
from etcdtui.openshift.host.static_pod_state import API_SERVER
from etcdtui.openshift.node_lists import MIN_NODES_TO_SELECT
from etcdtui.openshift.permissions import make_permission
from etcdtui.procedures.engine.changes import StepChange
from etcdtui.procedures.engine.deferred import deferred
from etcdtui.procedures.engine.procedure import OBSTACLES_FACT, Goal, LocalWork, Reporter, Step, StepContext
from etcdtui.procedures.pod_watch import WatchedPods, watch_pods
from etcdtui.procedures.restore import step_keys
from etcdtui.procedures.restore.decision import ControlPlaneNode, RestoreDecision, RestoreTargets
from etcdtui.procedures.restore.outage import API_SEEN_AT_FACT
from etcdtui.procedures.restore.steps.api_address import describe_address_fault, make_check_address_step
from etcdtui.procedures.restore.steps.checks.check_etcd import REQUEST_TIMEOUT, check_backup_restored
from etcdtui.procedures.restore.steps.checks.check_keys import make_compare_keys_step
from etcdtui.procedures.restore.steps.full_database import make_clear_nospace_step
from etcdtui.procedures.restore.steps.missing_manifests import list_unstarted_pods, make_start_pods_step
from etcdtui.procedures.restore.steps.nodes_ready import make_node_ready_steps
from etcdtui.procedures.restore.steps.pod_start import (
    ESTIMATED_START_SECONDS,
    make_etcd_start_goal,
)
from etcdtui.procedures.restore.surveying.host_state import make_host_identity_check, read_restore_host_state
from etcdtui.procedures.static_pods import KUBELET_RESTART_TIMEOUT
from etcdtui.text import sanitize

API_START_TIMEOUT = 900.0  # seconds

# oc login needs the router and the OAuth pods, which may only work after the remaining steps.
_LOGIN_ADVICE = (
    "Stop here, and resume with a kubeconfig that has a client certificate, such as the installer's."
)
_PERMISSION_ADVICE = (
    "The restored cluster has the permissions of the restored data. Stop here, and resume with the "
    "kubeconfig of an administrator, such as the installer's."
)


def make_bring_up_steps(decision: RestoreDecision) -> tuple[Step, ...]:
    return (
        make_wait_for_etcd_step(decision),
        make_compare_keys_step(decision),
        make_start_pods_step(decision),
        make_clear_nospace_step(decision),
        make_wait_for_api_step(decision, "The API server takes a few minutes to start."),
        make_check_address_step(decision),
        *(_make_kubelet_restart_step(node) for node in (decision.recovery, *decision.reachable_others)),
        *make_node_ready_steps(decision),
    )


def make_wait_for_etcd_step(decision: RestoreDecision) -> Step:
    host = decision.recovery.host
    return Step(
        key=step_keys.ETCD_STARTED,
        title=f"Wait for etcd on {host}",
        explanation=f"It must be the only member and hold the keys of the {decision.source_noun}.",
        host=host,
        goal=make_etcd_start_goal(decision, check_backup_restored(decision)),
        estimate=ESTIMATED_START_SECONDS,
        skippable=False,
    )


def make_wait_for_api_step(decision: RestoreTargets, explanation: str) -> Step:
    host = decision.recovery.host
    return Step(
        key=step_keys.API_STARTED,
        title="Wait for the API",
        explanation=explanation,
        host=host,
        goal=watch_pods(
            Goal(
                _check_api_is_up(decision),
                API_START_TIMEOUT,
                usual_seconds=300.0,
                alternatives=Advice(
                    f"Keep waiting, or read the log of kube-apiserver on {host}:",
                    ShellCommand("sudo crictl logs ID"),
                ),
            ),
            WatchedPods(pod=API_SERVER, hosts=(host,), ends_outage=True),
        ),
        estimate=30.0 if decision.etcd_only else 120.0,
        permissions=(make_permission("list", NODES_PATH),),
    )


# -- the API, nodes


@deferred
def _check_api_is_up(context: StepContext, decision: RestoreTargets) -> CheckResult:
    """Check that the API responds, to the user's login or to a host's own oc."""
    state = read_restore_host_state(decision, decision.recovery, context)
    host = decision.recovery.host
    if "kube-apiserver" in decision.pods_to_stop and "kube-apiserver" not in state.running_containers:
        manifest_missing = "kube-apiserver" in list_unstarted_pods(decision, state)
        detail = (
            f": there is no {decision.recovery.get_manifest_path('kube-apiserver')}"
            if manifest_missing
            else " yet"
        )
        return CheckResult(False, f"kube-apiserver is not running on {host}{detail}.")
    try:
        nodes = context.get_api_client().get_list(NODES_PATH, (("limit", str(MIN_NODES_TO_SELECT)),))
    except Unreachable as error:
        return CheckResult(False, describe_address_fault(decision, context) or error.message)
    except (AuthFailed, ConfigError) as error:
        message = _describe_login_failure(error, context.view().api_route)
        return CheckResult(False, message, {OBSTACLES_FACT: ["login"]})
    except Forbidden as error:
        return CheckResult(False, f"{error.message} {_PERMISSION_ADVICE}", {OBSTACLES_FACT: ["permission"]})
    count = len(nodes) if len(nodes) < MIN_NODES_TO_SELECT else f"at least {len(nodes)}"
    return CheckResult(
        True, f"The API is responding and lists {count} nodes.", {API_SEEN_AT_FACT: context.now()}
    )


def _describe_login_failure(error: AuthFailed | ConfigError, route: ApiRoute) -> str:
    if isinstance(error, ClusterMismatch):
        return f"{error.message} Stop here, and resume with this cluster's kubeconfig or with none."
    sentences = [error.message]
    if isinstance(error, AuthFailed) and route.has_login:
        sentences.append("A token from after the backup no longer exists.")
    if route.restriction:
        sentences.append(f"No host's oc stands in, because {route.restriction}.")
    return " ".join((*sentences, _LOGIN_ADVICE))


def _make_kubelet_restart_step(node: ControlPlaneNode) -> Step:
    unit = "kubelet.service"

    def check_kubelet_active(context: StepContext) -> CheckResult:
        status_argv = (*node.layout.sudo, "systemctl", "is-active", unit)
        result = context.runner(node.host).run(status_argv, timeout=REQUEST_TIMEOUT)
        unit_state = sanitize(result.stdout_text().strip() or result.reason, 80)
        return CheckResult(
            result.ok, f"{unit} on {node.host} is {unit_state or 'not active'}.", {"restarted": result.ok}
        )

    restart_argv = (*node.layout.sudo, "systemctl", "restart", unit)

    def restart_kubelet(context: StepContext, report: Reporter) -> CheckResult:
        result = context.runner(node.host).run(restart_argv, timeout=KUBELET_RESTART_TIMEOUT)
        if not result.ok:
            return CheckResult(False, f"The kubelet on {node.host} failed to restart: {result.reason}.")
        return check_kubelet_active(context)

    # A second restart is harmless, so a resumed run repeats it without asking.
    return Step(
        key=step_keys.name_kubelet_restart(node.host),
        title=f"Restart the kubelet on {node.host}",
        explanation="Its API watches date from before the restore.",
        action=LocalWork(restart_kubelet, argv=restart_argv),
        host=node.host,
        prechecks=(make_host_identity_check(node),),
        goal=Goal(
            check_kubelet_active,
            timeout=60.0,
            usual_seconds=15.0,
            alternatives=Advice(
                f"Skip this, or read its log on {node.host}:", ShellCommand(f"sudo journalctl -u {unit}")
            ),
            needs_pod=False,
        ),
        estimate=15.0,
        changes=(
            StepChange("its kubelet was restarted", host=node.host, planned="the kubelet is running again"),
        ),
    )
