"""The meaning of each Degraded condition of the etcd operator, and what to do about it.

Source: cluster-etcd-operator and its copy of library-go, release-4.5 to 4.22. The conditions of library-go
are also those of the three other operators of static pods.

A controller reports every error under its own name, so the message decides before the name does.

For the same reason, a step that changes something needs a message that supports it.
"""

import re
from collections.abc import Iterable
from dataclasses import dataclass, replace
from functools import lru_cache

from etcdtui.advice_text import Advice, ShellCommand, attach_command, fill_template
from etcdtui.model.cluster.operators.messages import end_sentence, shorten_message
from etcdtui.model.cluster.platform import OperatorCondition
from etcdtui.model.messages.known_error import find_known_error, search_loosely, simplify
from etcdtui.model.messages.server_errors import SERVER_ERRORS
from etcdtui.text import join_with_and, sanitize

RESTART_OPERATOR_COMMAND = "oc delete pod -n openshift-etcd-operator -l app=etcd-operator"
GUARD_MESSAGES = (
    "can't evaluate whether quorum is safe",
    "due to insufficient quorum",
    "CheckSafeToScaleCluster found",
    "which is not fault tolerant",
    "nodes are required, but only",
)
# For ``search_loosely``: messages that say enough without their condition's name, as in the operator's log
NAME_BY_MESSAGE = {
    "|".join(GUARD_MESSAGES): "",
    r"\d of \d members are available, .{1,100}?(?:is unhealthy|has not started)": "",
    "unhealthy members found during reconciling": "",
    r"degraded after \d+ attempts at defragmenting": "DefragControllerDegraded",
    "etcd disk metrics exceeded known thresholds": "FSyncControllerDegraded",
    "nodes not ready: node .{1,100}? not ready": "NodeControllerDegraded",
}
_MAX_SEARCHED_CHARACTERS = 4000
_FAILED_MEMBER_PATTERN = re.compile(r", ([\w.*<>-]{1,253}) (is unhealthy|has not started)")
# For simplified text. A pod that runs says nothing against a condition about its next revision.
_SUBJECT_PATTERN_BY_TYPE = {
    "NodeControllerDegraded": re.compile(r"[:,]node([a-z0-9.-]{1,253}?)notready"),
    "StaticPodsDegraded": re.compile(r"pod[/s]([a-z0-9.-]{1,253}?)(?:container|notfound)"),
}
_UNHEALTHY_MESSAGES = (
    r"\d of \d members are available|cluster is unhealthy|unhealthy members found during"
    "|no healthy etcd members found|member health check failed"
)
_NO_ANSWER_MESSAGES = (
    "deadline exceeded|connection refused|no route to host|i/o timeout|giving up getting a cached client"
)
_ETCD_PODS_COMMAND = ShellCommand("oc get pods -n openshift-etcd -o wide")
_CHECK_MEMBERS = Advice("Do not reboot other nodes. See which member is down, and why:", _ETCD_PODS_COMMAND)
_RECONNECT_TO_MEMBER = Advice(
    "If that member is healthy, check that pods can reach its port 2379, and restart the operator:",
    ShellCommand(RESTART_OPERATOR_COMMAND),
)


@dataclass(frozen=True, slots=True)
class ConditionMeaning:
    """``prefixes`` start the types of the conditions. ``meaning`` is a clause, and the steps are templates.

    A row whose step changes something has a ``required_message``, for ``search_loosely``.
    """

    prefixes: tuple[str, ...]
    meaning: str
    step: str
    follows_member: bool = False  # a failed member or node is enough to cause it
    blocks_rollout: bool = False
    needs_revision: bool = False  # if it lasts, only a new revision starts another installer at once
    required_message: str = ""
    step_if_healthy: str = ""  # replaces the step once no member can be the cause
    quotes_others: bool = False  # The errors in its message are those of a container or a kubelet.

    def format_step(self, operator: str, *, are_members_healthy: bool = False) -> str:
        step = (are_members_healthy and self.step_if_healthy) or self.step
        return fill_template(step, namespace=f"openshift-{operator}", log=format_log_command(operator))


GUARD_REFUSAL = ConditionMeaning(
    (),
    "the quorum guard blocks new revisions",
    Advice(
        "Do not reboot other nodes. If a new member is joining, wait for it. Otherwise, see which member is "
        "down or missing:",
        _ETCD_PODS_COMMAND,
    ),
    follows_member=True,
    blocks_rollout=True,
)
_UNKNOWN = ConditionMeaning((), "", attach_command("Look for the error in the operator's log", "{log}"))
# Causes come before their effects.
MEANINGS = (
    ConditionMeaning(
        ("ManagementState",),
        "its managementState is not supported",
        "Set spec.managementState of the operator's resource back to Managed.",
        required_message="Unmanaged|Removed|Unsupported management state",
    ),
    ConditionMeaning(
        ("NodeController",),
        "a control plane node is not Ready",
        "Bring back the node that it names, starting with its power and its kubelet.",
        follows_member=True,
        required_message="not ready",
        quotes_others=True,
    ),
    ConditionMeaning(
        ("InstallerPodNetworking",),
        "an installer pod gets no network",
        Advice(
            "Repair the network pods on its node:",
            ShellCommand("oc get pods -A -o wide | grep -E 'ovn|sdn|multus'"),
        ),
        required_message="network",
        quotes_others=True,
        blocks_rollout=True,
        needs_revision=True,
    ),
    ConditionMeaning(
        ("InstallerPod",),  # Pending and ContainerWaiting
        "an installer pod does not start",
        Advice(
            "Check the kubelet, CRI-O and the image pull on its node:",
            ShellCommand("oc get events -n {namespace}"),
        ),
        quotes_others=True,
        blocks_rollout=True,
        needs_revision=True,
    ),
    ConditionMeaning(
        ("NodeInstaller",),
        "a new revision has failed on a node",
        Advice(
            "If it was installed but is not ready, check that node. Otherwise, read the installer's log:",
            ShellCommand("oc logs -n {namespace} -l app=installer --prefix --tail=20"),
        ),
        quotes_others=True,
        blocks_rollout=True,
        needs_revision=True,
    ),
    ConditionMeaning(
        ("StaticPodFallback", "StartupMonitor"),
        "a new revision does not start, so the last good one is used",
        Advice(
            "Look for a recent change to its configuration. The reason is in:",
            ShellCommand("oc get events -n {namespace}"),
        ),
        quotes_others=True,
    ),
    ConditionMeaning(
        ("StaticPods",),
        "one of its pods is missing, or has a failing container",
        Advice(
            "If the pod exists, read the last log of that container:",
            ShellCommand("oc logs -n {namespace} POD -c CONTAINER --previous"),
        ),
        quotes_others=True,
        follows_member=True,
    ),
    ConditionMeaning(
        ("MissingStaticPod",),
        "a kubelet has not started the installed pod",
        "Check the kubelet on the node that it names, and the pod's file in /etc/kubernetes/manifests.",
        follows_member=True,
        needs_revision=True,
    ),
    ConditionMeaning(
        ("FSync",),
        "the leader keeps changing, and a disk takes over 3 s to sync",
        "Move etcd to faster disks, or stop the other load on them.",
        required_message="disk metrics exceeded",
    ),
    ConditionMeaning(
        ("EtcdMembersController",),
        "it cannot list the members",
        Advice("Check that the members are running and ready:", _ETCD_PODS_COMMAND),
        step_if_healthy=Advice(
            "If etcd itself is healthy, make the operator reconnect:", ShellCommand(RESTART_OPERATOR_COMMAND)
        ),
        follows_member=True,
    ),
    ConditionMeaning(
        ("EtcdMembers",),
        "a member fails its health check",
        _CHECK_MEMBERS,
        follows_member=True,
    ),
    GUARD_REFUSAL,
    ConditionMeaning(
        ("ClusterMemberRemoval",),
        "it cannot remove a member",
        Advice(
            "Look for a member without a Machine or a Node, and check that the others are healthy:",
            ShellCommand("oc get machines -n openshift-machine-api -o wide"),
        ),
        follows_member=True,
        blocks_rollout=True,
    ),
    ConditionMeaning(
        ("ClusterMember",),
        "it cannot add or promote a member",
        Advice(
            "Check that all members are healthy, and that the new node has an internal IP and a Machine:",
            ShellCommand("oc get nodes,machines -n openshift-machine-api -o wide"),
        ),
        follows_member=True,
        blocks_rollout=True,
    ),
    ConditionMeaning(
        ("MachineDeletionHooks",),
        "it cannot update the hooks that protect members from a Machine's deletion",
        Advice(
            "Delete no control plane Machine, and check the Machine API:",
            ShellCommand("oc get pods -n openshift-machine-api"),
        ),
        follows_member=True,
    ),
    ConditionMeaning(
        ("EtcdMemberIPMigrator",),
        "it cannot change a member's peer URL to its IP address",
        Advice(
            "Check that the member's DNS name resolves to its node's internal IP:",
            ShellCommand("oc get nodes -o wide"),
        ),
    ),
    ConditionMeaning(
        ("BootstrapTeardown",),
        "it cannot remove the installer's bootstrap member",
        "Keep the bootstrap machine running until every control plane node has a healthy member.",
        follows_member=True,
    ),
    ConditionMeaning(
        ("EtcdCertSigner",),
        "it cannot issue certificates",
        Advice(
            "Check that the signers' secrets exist and that no node's IP has changed. Never delete a signer:",
            ShellCommand("oc get secrets -A | grep -E 'etcd-(metric-)?signer'"),
        ),
        blocks_rollout=True,
    ),
    ConditionMeaning(
        ("ConfigObservation",),
        "it cannot use the cluster's configuration",
        Advice(
            "Check the setting that it names, such as the TLS profile:",
            ShellCommand("oc get apiserver cluster -o yaml"),
        ),
        blocks_rollout=True,
    ),
    ConditionMeaning(
        ("EnvVar",),
        "it cannot work out etcd's settings",
        Advice(
            "Check that each node has an internal IP, and that the TLS profile has a cipher that etcd "
            "supports:",
            ShellCommand("oc get nodes -o wide"),
        ),
        blocks_rollout=True,
    ),
    ConditionMeaning(
        ("EtcdEndpoints", "HostEndpoints"),
        "it cannot update the API servers' list of members",
        Advice(
            "Compare that list with the members, which must all be reachable:",
            ShellCommand("oc get configmap etcd-endpoints -n openshift-etcd -o yaml"),
        ),
        follows_member=True,
        blocks_rollout=True,
    ),
    ConditionMeaning(
        ("TargetConfigController",),
        "it cannot write the pod of the next revision",
        attach_command("Look for a setting that it lacks, or a write that is rejected", "{log}"),
        blocks_rollout=True,
    ),
    ConditionMeaning(
        ("ScriptController",),
        "it cannot update the backup and restore scripts",
        attach_command("Look for a setting that it lacks, or a write that is rejected", "{log}"),
    ),
    ConditionMeaning(
        ("RevisionController",),
        "it cannot create a revision",
        Advice(
            "Check that the ConfigMap or Secret that it names exists:",
            ShellCommand("oc get configmaps,secrets -n {namespace}"),
        ),
        follows_member=True,
        blocks_rollout=True,
    ),
    ConditionMeaning(
        ("InstallerController",),
        "it cannot create an installer pod",
        Advice(
            "Check that what it names exists, and that no webhook rejects pods:",
            ShellCommand("oc get events -n {namespace}-operator"),
        ),
        blocks_rollout=True,
    ),
    ConditionMeaning(
        ("ResourceSync", "BackingResource", "EtcdStaticResources", "MonitoringResource"),
        "it cannot write its own objects",
        Advice(
            "Look for a webhook or a quota that rejects the object that it names:",
            ShellCommand(
                "oc get validatingwebhookconfigurations,mutatingwebhookconfigurations,resourcequotas -A"
            ),
        ),
    ),
    ConditionMeaning(
        ("GuardController", "QuorumGuardController"),
        "a node lacks its pod, or the pod that protects it from a drain",
        Advice(
            "Drain no control plane node, and see which pod is missing:",
            ShellCommand("oc get pods -n {namespace} -o wide"),
        ),
        follows_member=True,
    ),
    ConditionMeaning(
        ("DefragController",),
        "its defragmentation keeps failing",
        attach_command("Check that all members are healthy, and look for the reason in its log", "{log}"),
        required_message="attempts at defragmenting|failed defrag on member|error while running defragment",
        step_if_healthy="Check that each member is healthy and has disk space for a second database, then "
        "defragment it.",
        follows_member=True,
    ),
    ConditionMeaning(
        ("UpgradeBackup",),
        "it cannot take the backup that an update waits for",
        Advice(
            "Fix the error in the backup pod's log:", ShellCommand("oc logs -n openshift-etcd cluster-backup")
        ),
    ),
    ConditionMeaning(
        ("PeriodicBackup",),
        "it cannot schedule the automatic backups",
        Advice(
            "Check their schedule, time zone or retention:",
            ShellCommand("oc get backups.config.openshift.io -o yaml"),
        ),
    ),
    ConditionMeaning(
        ("Pacemaker",),
        "pacemaker reports a fault in this two-node cluster",
        Advice(
            "On a node, see which resource or fencing device has failed:",
            ShellCommand("sudo pcs status --full"),
        ),
        follows_member=True,
    ),
    ConditionMeaning(
        ("TNF", "tnf-"),
        "a job that sets up pacemaker has failed",
        Advice("Fix the error in the failed job's log:", ShellCommand("oc get jobs -n openshift-etcd")),
    ),
    _UNKNOWN,
)


def format_log_command(operator: str) -> str:
    deployment = "openshift-kube-scheduler" if operator == "kube-scheduler" else operator
    return f"oc logs -n openshift-{operator}-operator deploy/{deployment}-operator"


def get_meaning(condition: OperatorCondition) -> ConditionMeaning:
    return _interpret_message(_find_row(condition), condition.message[:_MAX_SEARCHED_CHARACTERS])


def _find_row(condition: OperatorCondition) -> ConditionMeaning:
    """Before 4.18, each controller that would cause a revision reports the guard in its own condition."""
    if _is_refusal(condition.message):
        return GUARD_REFUSAL
    return next((row for row in MEANINGS if condition.type.startswith(row.prefixes)), _UNKNOWN)


@lru_cache(maxsize=64)
def _is_refusal(message: str) -> bool:
    return search_loosely("|".join(GUARD_MESSAGES), message)


@lru_cache(maxsize=64)
def _interpret_message(row: ConditionMeaning, message: str) -> ConditionMeaning:
    if row is GUARD_REFUSAL:
        return GUARD_REFUSAL
    if not row.quotes_others and search_loosely(_UNHEALTHY_MESSAGES, message):
        return _interpret_member_count(row, message)
    if row.required_message and search_loosely(row.required_message, message):
        return row
    if not row.quotes_others and (error := find_known_error(SERVER_ERRORS, message)):
        meaning = f"etcd has returned an error ({error.meaning})"
        step = Advice(error.cause, "Check etcd itself first:", _ETCD_PODS_COMMAND)
        return replace(row, meaning=meaning, step=step, step_if_healthy=Advice(error.cause, _UNKNOWN.step))
    is_about_connection = row.quotes_others or (row.step_if_healthy and not row.required_message)
    if row.meaning and not is_about_connection and search_loosely(_NO_ANSWER_MESSAGES, message):
        step = Advice("See in its message which server that was. If it was etcd, check:", _ETCD_PODS_COMMAND)
        return replace(row, meaning="one of its requests got no answer", step=step, step_if_healthy="")
    if row.required_message:
        meaning = f"usually this means that {row.meaning}"
        return replace(row, meaning=meaning, step=_UNKNOWN.step, step_if_healthy="")
    return row


def _interpret_member_count(row: ConditionMeaning, message: str) -> ConditionMeaning:
    states = dict(_FAILED_MEMBER_PATTERN.findall(message))
    meaning, step = "a member fails its health check", _CHECK_MEMBERS
    if names := [sanitize(name, 100) for name, state in states.items() if state == "is unhealthy"]:
        predicate = "fails its health check" if len(names) == 1 else "fail their health checks"
        meaning = f"{join_with_and(names[:5])} {predicate}"
    elif states:
        meaning = "a member was added, but has not started"
        step = Advice("Do not reboot other nodes. If it lasts, see whether its pod runs:", _ETCD_PODS_COMMAND)
    return replace(row, meaning=meaning, step=step, step_if_healthy=_RECONNECT_TO_MEMBER, follows_member=True)


def find_failed_names(condition_type: str, message: str) -> frozenset[str]:
    """Return the nodes or the pods that a condition calls not ready."""
    pattern = _SUBJECT_PATTERN_BY_TYPE.get(condition_type)
    return frozenset(pattern.findall(simplify(message)) if pattern else ())


def list_degraded(conditions: Iterable[OperatorCondition]) -> list[OperatorCondition]:
    """Return the Degraded conditions that are true, with causes before their effects."""
    degraded = (item for item in conditions if item.type.endswith("Degraded") and item.status == "True")
    return sorted(degraded, key=lambda condition: MEANINGS.index(_find_row(condition)))


def quote_condition(condition: OperatorCondition) -> str:
    message = shorten_message(condition.message or condition.reason)
    return end_sentence(": ".join(filter(None, (sanitize(condition.type, 60), message))))
