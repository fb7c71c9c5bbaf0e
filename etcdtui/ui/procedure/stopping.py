"""Says what stays down if a run stops before its end."""

from etcdtui.model.assessment.assessment import Assessment
from etcdtui.model.cluster.health import HealthLevel
from etcdtui.procedures.states import Ending
from etcdtui.text import join_with_and, sanitize
from etcdtui.ui.procedure.run_state import DisplayedRun


def describe_what_stays_down(run: DisplayedRun, assessment: Assessment) -> str:
    """Return "" if everything is seen to work, or if the run has not touched the cluster or is done."""
    is_done = run.finished is not None and run.finished.ending is Ending.DONE
    if is_done or not (run.procedure.needs_locks and run.has_changed_cluster):
        return ""
    if assessment.health.level is HealthLevel.NO_QUORUM:
        return "etcd and the API stay down."
    if assessment.health.level is HealthLevel.UNKNOWN:
        return "etcd is not seen to work, so it and the API may stay down."
    nodes = [node for node in assessment.nodes if node.name and not (node.row and node.row.is_voting)]
    down = [node.name for node in nodes if node.row is None or node.row.is_detached]
    sentences = [f"etcd stays down on {sanitize(join_with_and(down))}."] if down else []
    if unconfirmed := [node.name for node in nodes if node.name not in down]:
        sentences.append(f"No vote is seen from {sanitize(join_with_and(unconfirmed))}.")
    if assessment.view.platform.seen_etcd_operator.quorum_guard_off:
        sentences.append("The quorum guard stays off.")
    return " ".join(sentences)
