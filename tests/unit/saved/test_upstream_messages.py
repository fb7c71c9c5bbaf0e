"""Every message of upstream's lists, pasted in the forms that it has in tickets."""

import json
import re
import textwrap

import pytest

from etcdtui.etcd.gateway_api import GatewayError
from etcdtui.etcd.stderr_causes import find_cause
from etcdtui.model.assessment.assessment import assess_cluster
from etcdtui.monitoring.saved.loading import load_saved_cluster
from etcdtui.procedures.backup.script_errors import make_error_explainer
from etcdtui.remote.etcdctl_client import EtcdctlFailed
from etcdtui.remote.runner import CommandResult
from tests.support import upstream_messages as upstream

MESSAGES = {
    "server": {f"Error from server: {text}": words for text, words in upstream.SERVER_ERRORS.items()},
    "snapshot": {f"Error: {text}": words for text, words in upstream.SNAPSHOT_ERRORS.items()},
    "alert": upstream.ALERT_DESCRIPTIONS,
    "platform": upstream.PLATFORM_MESSAGES,
    "condition": upstream.CONDITION_MESSAGES,
}
FORMS = {
    "bare": lambda text: text,
    "after a command": lambda text: f"sh-5.1# etcdctl get a\n{text}\nsh-5.1# ",
    "in prose": lambda text: f"Since Monday we get \u201c{text}\u201d, and nobody knows why.",
    "in a mail": lambda text: textwrap.fill(text, 56, initial_indent="> ", subsequent_indent="> "),
    "in a terminal": lambda text: "\n".join(re.findall(".{1,47}", text)),
    "klog": lambda text: f"E0506 09:00:00.100000       1 status.go:71] request failed: {text}",
    "journal": lambda text: f"May 06 09:00:00 cp-a bash[7]: {text}",
    "JSON": lambda text: json.dumps({"log": f"{text}\n", "stream": "stderr"}),
    "JSON in JSON": lambda text: json.dumps({"message": json.dumps({"err": text})}),
}
CHANGE_PATTERN = re.compile(
    r"(?:^|[.,:] |then |and )(?:replace|restore|remove|delete|defragment|disarm|restart|reboot|move|undo|set"
    r"|force|skip|repair|bring back|correct|rotate|make the)\b|oc (?:delete|patch|adm)",
    re.IGNORECASE,
)
PROHIBITION_PATTERN = re.compile(r"(?:Do not|Never|Delete no|reboot no) [^.:]*")
# A message supports a change only if it states the fault that the change cures.
SUPPORTED_CHANGES = {
    "database space exceeded|no space|defined quota": "delete|defragment|disarm",
    "database size in use": "defragment",
    "signer ca": "rotate",
    "one selected node": "set",
    "disk metrics exceeded": "move",
    "nodes not ready": "bring back",
    "degraded networking": "repair",
    "Unmanaged": "set",
}
OPERATOR_ROW = "$ oc get co etcd\netcd   4.16.9   True   {}   True   41d   {}"
GUARD_REFUSAL = "EtcdEndpointsDegraded: etcd cluster has quorum of 2 which is not fault tolerant"
BACKUP = "[root@cp-a ~]# /usr/local/bin/cluster-backup.sh {}/home/core/backup\n"
REFUSED_BACKUP = BACKUP.format("") + "Could not find the status of the kube-apiserver.\n"
SAVED_BACKUP = BACKUP.format("--force ") + "snapshot db and kube resources are successfully saved to /b\n"


@pytest.fixture
def answer(tmp_path):
    def answer_paste(text):
        """Return the findings without the text that they quote, and their steps."""
        (path := tmp_path / "ticket").write_text(f"{text}\n")
        assessment = assess_cluster(load_saved_cluster([path]).view)
        findings = assessment.findings
        rows = [row.value for f in findings for row in f.evidence if row.label == "Meaning"]
        steps = "\n".join(finding.next_step for finding in findings)
        summaries = [assessment.health.summary, *(finding.summary for finding in findings)]
        return "\n".join((*summaries, *rows, steps)), steps

    return answer_paste


def list_unsupported_changes(message, steps):
    supported = [changes for sign, changes in SUPPORTED_CHANGES.items() if re.search(sign, message)]
    changes = (
        m[0]
        for step in steps.splitlines()
        for m in CHANGE_PATTERN.finditer(PROHIBITION_PATTERN.sub("", step))
    )
    return [change for change in changes if not any(re.search(x, change.lower()) for x in supported)]


@pytest.mark.tier("ci")
@pytest.mark.parametrize("table", MESSAGES)
@pytest.mark.parametrize("form", FORMS)
def test_message_gets_its_own_meaning_without_blame_or_an_unsupported_change(answer, table, form):
    wrong = {}
    for message, words in MESSAGES[table].items():
        text, steps = answer(FORMS[form](message))
        is_blamed = re.search("client's|request to a server|A command failed|does not know", text)
        if is_blamed or not re.search(words, text) or list_unsupported_changes(message, steps):
            wrong[message] = text
    assert not wrong


@pytest.mark.tier("ci")
@pytest.mark.parametrize("message", upstream.SHARED_CONDITION_MESSAGES)
@pytest.mark.parametrize("form", ["{}", OPERATOR_ROW.format(False, "{}")], ids=["quoted", "row"])
def test_message_of_a_condition_decides_whatever_its_name(answer, message, form):
    for name in upstream.CONTROLLER_CONDITIONS:
        text, steps = answer(form.format(f"{name}Degraded: {message}"))
        assert re.search(upstream.SHARED_CONDITION_MESSAGES[message], text), name
        assert not list_unsupported_changes(message, steps), name


@pytest.mark.parametrize("form", ["We see {} since Monday", OPERATOR_ROW.format(False, "{}: ...")])
def test_name_of_a_condition_alone_gives_no_cure(answer, form):
    for name in (*upstream.CONTROLLER_CONDITIONS, *upstream.QUOTING_CONDITIONS):
        text, steps = answer(form.format(f"{name}Degraded"))
        assert re.search(r"(?:is degraded|Degraded): \w", text), name
        assert not list_unsupported_changes("", steps), name


def test_each_condition_in_one_line_is_judged_by_its_own_message(answer):
    conditions = f"ScriptControllerDegraded: missing env var values\n{GUARD_REFUSAL}"
    for text in (json.dumps({"message": conditions}), conditions.replace("\n", " ")):
        explanation, _ = answer(text)
        assert "ScriptControllerDegraded: it cannot update" in explanation
        assert "reports EtcdEndpointsDegraded: the quorum guard" in explanation


@pytest.mark.parametrize(
    "form",
    [
        '{{"level":"warn","ts":"2025-05-06T09:00:00.1Z","logger":"etcd-client","msg":"retrying of unary '
        'invoker failed","error":"rpc error: code = Unavailable desc = {}"}}',
        '2025-05-06T09:00:00.1Z {{"level":"warn","msg":"retrying of unary invoker failed","error":"{}"}}',
        'E0506 09:00:00.1 1 status.go:71] apiserver received an error: rpctypes.EtcdError{{desc:"{}"}}',
    ],
)
def test_error_of_etcd_is_found_in_the_log_of_its_client(answer, form):
    assert "new leader" in answer(form.format("etcdserver: leader changed"))[0]


def test_timeout_of_etcdctl_is_explained_by_the_error_in_its_warning(answer):
    warning = '{"level":"warn","msg":"retrying of unary invoker failed","error":"etcdserver: no leader"}'
    text, _ = answer(f"$ etcdctl get a\n{warning}\nError: context deadline exceeded")
    assert "has no leader" in text and "A command failed" not in text


def test_unknown_error_of_etcd_is_not_explained_as_one_of_the_connection(answer):
    text, _ = answer("Error: etcdserver: some new deadline exceeded")
    assert "does not know" in text and "request to a server" not in text


def test_error_of_etcd_means_the_same_on_a_live_cluster(answer):
    for message in ("etcdserver: leader changed", "etcdserver: no leader", "etcdserver: request timed out"):
        cause = find_cause(f"Error: {message}")
        assert (
            cause.message in answer(message)[0] and GatewayError("a", 503, 14, message).fault is cause.fault
        )


def test_live_failure_has_the_meaning_of_an_error_that_is_no_fault_of_the_connection():
    result = CommandResult(("etcdctl",), 1, b"", b"Error: etcdserver: Peer URLs already exists\n")
    assert "same address" in EtcdctlFailed("cp-a", "add a member", result).hint
    explain = make_error_explainer("cp-a", "/b", "cluster-backup.sh")
    assert "without its checksum" in explain(1, "Error: sha256 checksum not found [bytes: 512]\n")


def test_budget_of_another_pod_is_not_taken_for_the_guards(answer):
    text, _ = answer(
        "evicting pod openshift-etcd/etcd-guard-cp-a\n"
        'error when evicting pod "router-1" (will retry after 5s): Cannot evict pod as it would violate\n'
        "etcdNoLeader"
    )
    assert "drain" not in text


def test_saved_backup_supersedes_only_the_earlier_errors_of_a_backup(answer):
    text, _ = answer(REFUSED_BACKUP + SAVED_BACKUP)
    assert "saved a backup, after" in text and "forced" in text and "wrote nothing" not in text
    assert "wrote nothing" in answer(SAVED_BACKUP + REFUSED_BACKUP)[0]
    failed_restore = "# cluster-restore.sh /b\nBackup integrity verification failed\n"
    assert "has failed" in answer(failed_restore + SAVED_BACKUP)[0]


def test_later_line_withdraws_the_step_of_a_condition(answer):
    failure = 'NodeControllerDegraded: The master nodes not ready: node "cp-b" not ready\n'
    recovery = "NodeControllerDegraded: All master nodes are ready\n"
    assert "Bring back" not in answer(failure + recovery)[1]
    assert "Bring back" in answer(failure + recovery + failure)[1]


NODE_FAILURE = (
    'NodeControllerDegraded: The master nodes not ready: node "cp-b" not ready since 2025-05-06 09:00:00 '
    "+0000 UTC because NodeStatusUnknown (Kubelet stopped posting node status.)"
)
NODE_TABLE = "$ oc get nodes\nNAME   STATUS   ROLES    AGE   VERSION\n{}   {}   master   9d    v1.29.5\n"
POD_TABLE = "$ oc get pods -n openshift-etcd\nNAME   READY   STATUS   RESTARTS   AGE\netcd-cp-b   {}   9d\n"


@pytest.mark.parametrize("form", ["{}", OPERATOR_ROW.format(False, "{}")])
@pytest.mark.parametrize(
    ("node", "state", "is_withdrawn"),
    [("cp-b", "Ready", True), ("cp-b", "NotReady", False), ("cp-a", "Ready", False)],
)
def test_table_withdraws_the_step_only_if_the_named_node_is_ready(answer, form, node, state, is_withdrawn):
    parts = (f"{form.format(NODE_FAILURE)}\n", NODE_TABLE.format(node, state))
    for text in ("".join(parts), "$ \n".join(reversed(parts))):
        _, steps = answer(text)
        assert ("which is current" in steps) == is_withdrawn
        assert not (is_withdrawn and "Bring back" in steps)


def test_ready_node_does_not_withdraw_the_step_for_another_one(answer):
    other = NODE_FAILURE.replace("cp-b", "cp-c")
    for conditions in (f"{other}\n{NODE_FAILURE}", f"{NODE_FAILURE}, {other.split(': ', 2)[2]}"):
        assert "Bring back" in answer(f"{conditions}\n{NODE_TABLE.format('cp-b', 'Ready')}")[1]


@pytest.mark.parametrize(("row", "is_withdrawn"), [("4/4   Running   0", True), ("4/4   Running   9", False)])
def test_table_withdraws_the_step_for_a_pod_that_runs_without_restarts(answer, row, is_withdrawn):
    _, steps = answer(f'StaticPodsDegraded: pods "etcd-cp-b" not found\n{POD_TABLE.format(row)}')
    assert ("--previous" not in steps) == is_withdrawn


@pytest.mark.parametrize(
    ("error", "explanation"),
    [
        ("and then we got etcdserver: corrupt cluster", "CORRUPT alarm"),
        ("the restore says snapshot missing hash but --skip-hash-check=false", "no checksum"),
        ("Unable to connect to the server: x509: certificate has expired or is not yet valid", "certificate"),
    ],
)
def test_error_on_the_line_after_a_condition_is_explained_too(answer, error, explanation):
    text, _ = answer(f"{NODE_FAILURE}\n{error}")
    assert "is not Ready" in text and explanation in text


@pytest.mark.parametrize(
    ("rest", "is_rollout"), [("", False), ("; 0 nodes have achieved new revision 8", True)]
)
def test_nodes_at_one_revision_are_no_rollout(answer, rest, is_rollout):
    text, _ = answer(f"NodeInstallerProgressing: 3 nodes are at revision 7{rest}\netcdNoLeader")
    assert ("rolling out" in text) == is_rollout


def test_condition_names_each_member_that_fails(answer):
    text, _ = answer("DefragControllerDegraded: cluster is unhealthy, cp-a is unhealthy, cp-b is unhealthy")
    assert "cp-a and cp-b fail their health checks" in text


def test_next_line_of_the_installers_log_is_no_part_of_a_condition(answer):
    text, _ = answer(
        'level=error msg="ScriptControllerDegraded: missing env var values"\n'
        'level=info msg="Cluster operator console is waiting: connection refused"'
    )
    assert "it cannot update the backup" in text
