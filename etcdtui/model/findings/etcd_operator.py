"""Rules about faults of the etcd operator that its Degraded condition does not explain."""

import json
import shlex
from collections.abc import Iterator

from etcdtui.guidance.next_step import make_manual_step
from etcdtui.model.cluster.health import ClusterHealth
from etcdtui.model.cluster.operators.messages import shorten_message
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.findings.codes import FindingCode
from etcdtui.model.findings.finding import Finding, Rule, Severity
from etcdtui.model.membership.members import parse_url_host
from etcdtui.model.sources.evidence_rows import make_rows
from etcdtui.model.sources.unknown import get_seen
from etcdtui.text import join_with_and, sanitize

ENDPOINTS_FINDING_KEY = "operator-endpoints"


def check_operator_endpoints(view: ClusterView, health: ClusterHealth) -> Iterator[Finding]:
    """Report an etcd-endpoints without a voter. The operator corrects it only through an address in it."""
    listed = get_seen(view.platform.endpoints, None)
    if not (listed and view.platform.is_operator_disconnected and health.is_confirmed_by_etcd):
        return
    voters = [row.member for row in health.members if not row.member.learner and row.member.client_urls]
    if not voters or any(parse_url_host(url) in listed for voter in voters for url in voter.client_urls):
        return
    addresses = {voter.hex_id: sanitize(parse_url_host(voter.client_urls[0])) for voter in voters}
    patch = shlex.quote(json.dumps([{"op": "replace", "path": "/data", "value": addresses}]))
    command = f"oc patch configmap etcd-endpoints -n openshift-etcd --type=json -p {patch}"
    yield Finding(
        FindingCode.OPERATOR_ENDPOINTS,
        ENDPOINTS_FINDING_KEY,
        Severity.WARNING,
        "The etcd operator looks for etcd at addresses that no voter has.",
        make_rows("etcd-endpoints", join_with_and(listed))
        + make_rows("Voters", join_with_and(sorted(addresses.values())))
        + make_rows("Note", "The API servers use this list too. Changing it starts a rollout."),
        make_manual_step("Correct its list", command),
    )


def check_update_backup(view: ClusterView, health: ClusterHealth) -> Iterator[Finding]:
    """Report a failure of the backup that an update waits for on OpenShift 4.8 to 4.14."""
    operator = view.platform.find_operator("etcd")
    if operator is not None and (failure := get_seen(operator.backup_failure, "")):
        yield Finding(
            FindingCode.UPDATE_BACKUP_FAILED,
            "update-backup",
            Severity.WARNING,
            "The etcd operator's backup has failed. An update cannot start without it.",
            make_rows("RecentBackup", shorten_message(failure))
            + make_rows("Note", "While an update is requested, the operator keeps recreating the pod."),
            make_manual_step(
                "Fix the error in its pod's log", "oc logs -n openshift-etcd cluster-backup --all-containers"
            ),
        )


RULES: tuple[Rule, ...] = (check_operator_endpoints, check_update_backup)
