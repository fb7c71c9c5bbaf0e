"""Finds the unrelated pods that OpenShift's scripts would wait for. No I/O.

They find containers by name alone, and wait indefinitely until none is running.
"""

from collections.abc import Collection, Sequence

from etcdtui.model.planning.risks import AcceptableRisk
from etcdtui.openshift.containers import list_foreign_pods
from etcdtui.openshift.restore_scripts import HostReport
from etcdtui.text import join_with_and

MAX_NAMED_PODS = 3


def list_foreign_pod_risks(
    host: str, report: HostReport, awaited: Collection[str]
) -> tuple[AcceptableRisk, ...]:
    """``awaited`` are the names of the containers that the host's script waits for."""
    pods = list_foreign_pods(report.containers, awaited)
    if not pods:
        return ()
    sentence = (
        f"OpenShift's script will wait indefinitely for {describe_pods(pods)} on {host}, whose containers "
        "are named like the control plane's. Move such pods to other nodes first. Otherwise, the outage "
        "lasts until you stop those containers yourself."
    )
    return (AcceptableRisk("foreign pods", "Accept a longer outage", sentence, "stop them myself"),)


def describe_pods(pods: Sequence[str]) -> str:
    """Return a phrase such as "the pod a" or "the pods a, b, c and 2 more"."""
    names = list(pods[:MAX_NAMED_PODS])
    if len(pods) > MAX_NAMED_PODS:
        names.append(f"{len(pods) - MAX_NAMED_PODS} more")
    noun = "pod" if len(pods) == 1 else "pods"
    return f"the {noun} {join_with_and(names)}"
