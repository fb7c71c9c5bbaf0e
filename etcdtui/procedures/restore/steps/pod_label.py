"""Gives the restore pod a revision label that the etcd operator never installs.

After an installer has run, the operator takes any ready pod with the target's label for the new one, and goes
on to the next node. The restore pod has the label of the host's last installation, and a restored operator
uses those numbers again. If they meet, it restarts a second member while the first is still stopping.

Until the pod is replaced, the operator may report it as a missing static pod. The API servers' operators also
reuse their numbers, so from OpenShift 4.18 their first rollouts can overlap and briefly interrupt the API.
"""

from typing import Final

from etcdtui.guidance.check_result import CheckResult
from etcdtui.guidance.refusals import Refusal
from etcdtui.model.sources.poll_scope import PollScope
from etcdtui.procedures.engine.changes import StepChange
from etcdtui.procedures.engine.conditions import refuse_as_unknown
from etcdtui.procedures.engine.deferred import precheck
from etcdtui.procedures.engine.procedure import Goal, HostCommand, Step, StepContext
from etcdtui.procedures.host_query import describe_unreadable_host, query_host_state
from etcdtui.procedures.restore.decision import RestoreTargets
from etcdtui.procedures.restore.source import RestoreSource
from etcdtui.procedures.restore.surveying.host_state import HOST_QUERY_TIMEOUT, make_host_identity_check
from etcdtui.shell import load_script

LABEL_STEP_KEY: Final = "label"
UNUSED_REVISION: Final = "0"  # the operator's first revision is 1


def make_pod_label_steps(decision: RestoreTargets) -> tuple[Step, ...]:
    """Return the step that resets the label. A single node has no second member to restart."""
    if decision.cluster_size == 1:
        return ()
    node, path = decision.recovery, get_restore_pod_path(decision)
    script = ("sh", "-c", load_script("restore/set_pod_label"), "etcdtui-set-pod-label")
    step = Step(
        key=LABEL_STEP_KEY,
        title="Write the restore pod's label",
        explanation="With its old revision label, the operator could restart two members at once.",
        action=HostCommand((*node.layout.sudo, *script, path, UNUSED_REVISION), repeatable=True),
        host=node.host,
        prechecks=(make_host_identity_check(node),),
        already_done=check_pod_label(decision),
        goal=Goal(check_pod_label(decision), timeout=10.0, polls=PollScope.NOTHING, needs_pod=False),
        polls=PollScope.MEMBERS,
        estimate=5.0,
        skippable=False,
        # Only the script reads that file, and the next installer writes it again.
        changes=(StepChange(f"the revision label in {path} is {UNUSED_REVISION}", host=node.host),),
    )
    return (step,)


def get_restore_pod_path(decision: RestoreTargets) -> str:
    """Return the path of the manifest that the script copies."""
    layout = decision.recovery.layout
    name = "quorum-restore-pod.yaml" if decision.source is RestoreSource.MEMBER_IN_PLACE else "pod.yaml"
    return f"{layout.restore_pods}/{name}"


@precheck(Refusal.FILE_CHANGED)
def check_pod_label(context: StepContext, decision: RestoreTargets) -> CheckResult:
    """Check that the label is reset. An installer that has run since has written its own revision."""
    if decision.cluster_size == 1 or context.get_fact(LABEL_STEP_KEY, "skipped"):
        return CheckResult(True, "The restore pod keeps its label.")
    node, path = decision.recovery, get_restore_pod_path(decision)
    argv = (*node.layout.sudo, "sh", "-c", load_script("restore/pod_label"), "etcdtui-pod-label", path)
    lines = query_host_state(context, node.host, argv, timeout=HOST_QUERY_TIMEOUT)
    if lines is None:
        return refuse_as_unknown(describe_unreadable_host(node.host))
    if lines == ("missing",):
        # OpenShift 4.5 takes the pod from the backup, so its revision is one that the operator knows.
        return CheckResult(True, f"{node.host} has no restore pod of its own.")
    # A pod without the label matches no revision either.
    if [line.split() for line in lines] in ([["label", UNUSED_REVISION]], [["label"]]):
        return CheckResult(True, f"The restore pod on {node.host} has a label that no rollout uses.")
    return CheckResult(
        False,
        f"With the label in {path} on {node.host}, the operator could restart two members at once. "
        f'Set the label there to revision: "{UNUSED_REVISION}" and try again, '
        "or abandon this run and plan again.",
    )
