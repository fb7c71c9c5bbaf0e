"""Warnings about unrelated pods that OpenShift's scripts would wait for. No I/O.

They find containers by name alone, and wait indefinitely until none is running.
"""

from __future__ import annotations

from collections.abc import Sequence

from etcdtui.openshift.containers import list_foreign_pods
from etcdtui.openshift.restore_scripts import HostReport
from etcdtui.procedures.restore.decision import RestoreTargets
from etcdtui.procedures.restore.surveying.survey import Survey
from etcdtui.text import join_with_and

MAX_NAMED_PODS = 3


def warn_about_foreign_pods(survey: Survey, decision: RestoreTargets) -> str:
    """Return the warning for a plan, or "" if the recovery host has no such pod."""
    host = decision.recovery.host
    report = survey.reports.get(host)
    containers = report.containers if isinstance(report, HostReport) else ()
    pods = [f"{pod} on {host}" for pod in list_foreign_pods(containers, decision.waiting_pods)]
    if not pods:
        return ""
    return (
        f"OpenShift's scripts will wait indefinitely for {describe_pods(pods)}, whose containers are named "
        "like the control plane's. Move such pods to other nodes first. If the API is down, you will have "
        "to stop those containers yourself while a script waits."
    )


def describe_pods(pods: Sequence[str]) -> str:
    """Return a phrase such as "the pod a" or "the pods a, b, c and 2 more"."""
    names = list(pods[:MAX_NAMED_PODS])
    if len(pods) > MAX_NAMED_PODS:
        names.append(f"{len(pods) - MAX_NAMED_PODS} more")
    noun = "pod" if len(pods) == 1 else "pods"
    return f"the {noun} {join_with_and(names)}"
