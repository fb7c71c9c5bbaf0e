"""Warnings about other pods that OpenShift's scripts would wait for. Pure.

cluster-restore.sh, quorum-restore.sh and disable-etcd.sh find containers by name alone, and wait without
limit until none runs.
"""

from __future__ import annotations

from collections.abc import Sequence

from etcdtui.openshift.containers import list_foreign_pods
from etcdtui.openshift.restore_scripts import HostReport
from etcdtui.procedures.restore.decision import RestoreTargets
from etcdtui.procedures.restore.survey import Survey
from etcdtui.text import listed

MAX_NAMED_PODS = 3


def warn_about_foreign_pods(survey: Survey, decision: RestoreTargets) -> str:
    """The warning for a plan; empty if no host that runs such a script has such a pod."""
    pods: list[str] = []
    for master in (decision.recovery, *(master for master in decision.reached if master.disabled)):
        report = survey.reports.get(master.host)
        if isinstance(report, HostReport):
            on_host = list_foreign_pods(report.containers, decision.waiting_pods)
            pods += [f"{pod} on {master.host}" for pod in on_host]
    if not pods:
        return ""
    return (
        f"OpenShift's scripts will wait without limit for {name_pods(pods)}, whose containers are named "
        "like the control plane's. Move such pods to other nodes first. If the API is down, you will have "
        "to stop those containers yourself while a script waits."
    )


def name_pods(pods: Sequence[str]) -> str:
    """For example "the pod a", or "the pods a, b, c and 2 more"."""
    names = list(pods[:MAX_NAMED_PODS])
    if len(pods) > MAX_NAMED_PODS:
        names.append(f"{len(pods) - MAX_NAMED_PODS} more")
    noun = "pod" if len(pods) == 1 else "pods"
    return f"the {noun} {listed(names)}"
