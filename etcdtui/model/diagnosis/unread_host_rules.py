"""Rules for a failed member whose host is running but could not be inspected, usually for lack of SSH."""

from __future__ import annotations

from etcdtui.model.diagnosis.causes import START_KUBELET, START_WITHOUT_API, Cause, Diagnosis, Sure
from etcdtui.model.diagnosis.evidence import Evidence
from etcdtui.model.diagnosis.unreachable_rules import seen_by
from etcdtui.model.problems import Fault


def diagnose_unread_host(e: Evidence) -> Diagnosis | None:
    problem = e.probe.own_problem
    if e.own_asked or problem is None or e.answers or not e.unreached:
        return None
    because = (problem.message.rstrip("."), *seen_by(e))
    refused = e.all_are(Fault.REFUSED)
    if refused and e.kubelet_trouble:
        what = f"etcd on {e.name} stopped; its kubelet {e.kubelet_trouble}"
        return Diagnosis(Cause.PROCESS_ENDED, what, because, Sure.LIKELY, START_WITHOUT_API, START_KUBELET)
    if refused and problem.fault is Fault.NO_POD and e.row.pod is None and e.node and e.node.ready:
        what = f"etcd on {e.name} has no pod: its static pod manifest is missing or invalid"
        return Diagnosis(Cause.MANIFEST_AWAY, what, ("its node is Ready", *because))
    if e.by_api or any(tried.connected for tried in e.tries):
        symptom = "running" if refused else "responding"
        what = f"etcd on {e.name} is not {symptom}; its host cannot be read"
        step = "Diagnose again in a minute, or check its container over SSH or the console"
        command = "sudo crictl ps -a --label io.kubernetes.pod.namespace=openshift-etcd"
        return Diagnosis(Cause.UNKNOWN, what, because, Sure.UNSURE, step, command, by_silence=True)
    return None
