"""What other parts of OpenShift say about etcd, and the etcd operator's conditions other than Degraded.

On a live cluster, the rules judge the objects behind these messages.
"""

from etcdtui.advice_text import Advice, ShellCommand
from etcdtui.model.messages.known_error import KnownError

_READ_OPERATOR = Advice(
    "Do not force the update. Add the operator's own report:",
    ShellCommand("oc get clusteroperator etcd -o yaml"),
)
_PODS_COMMAND = ShellCommand("oc get pods -n openshift-etcd -o wide")
_PROTECTED_POD = "etcd-(?:quorum-)?guard"
_OTHERS_BEFORE = "(?:[a-z-]{1,50}, ){0,20}"
_OTHERS_AFTER = "(?:, [a-z-]{1,50}){0,20}"

PLATFORM_ERRORS = (
    KnownError(
        f"cluster operators? {_OTHERS_BEFORE}etcd{_OTHERS_AFTER} (?:is|are) (?:degraded|not available)"
        "|cluster operator etcd (?:Degraded is True|Available is False|is reporting a failure)",
        "the etcd operator is degraded or not available, which holds up an update",
        "Only the operator's own message says why. Usually a member or its node is down.",
        _READ_OPERATOR,
    ),
    KnownError(
        f"wait has exceeded \\d+ minutes for these operators: {_OTHERS_BEFORE}etcd"
        f"|(?:complete\\), waiting|waiting up to \\d+ minutes) on {_OTHERS_BEFORE}etcd"
        "|cluster operator etcd (?:is (?:still )?updating|has not yet successfully rolled out)",
        "an update is waiting for the etcd operator",
        "That is normal while it restarts the members one at a time. If it lasts for over half an hour, "
        "the operator's own message usually says why.",
        _READ_OPERATOR,
    ),
    KnownError(
        r"Precondition EtcdRecentBackup failed|RecentBackup: (?:The etcd backup controller|Backup pod phase)",
        "an update is waiting for the etcd operator's backup",
        "That is normal for a few minutes at the start of an update.",
        Advice(
            "Do not force the update. If it lasts, read the backup pod's log:",
            ShellCommand("oc logs -n openshift-etcd cluster-backup"),
        ),
    ),
    KnownError(
        r"\[-\]etcd(?:-readiness)? failed",
        "an API server's check of its connection to etcd has failed",
        "etcd did not answer it in time. It may be slow or without quorum, or that API server cannot reach "
        "it. This is also common for a moment while an API server starts.",
    ),
    KnownError(
        # A drain reports many pods, and the reason must be this one's.
        f"{_PROTECTED_POD}(?:(?!evict).){{0,160}}?(?:: Cannot evict pod|: global timeout reached)"
        f"|disruption budget {_PROTECTED_POD}(?:-pdb)? needs",
        "a drain is held back by the disruption budget that protects etcd's quorum",
        "Another member is unhealthy, missing or still starting, so quorum may need the one on this node. "
        "That is normal for a few minutes in an update.",
        Advice(
            "Do not force the drain, delete that pod or reboot the node. See which member is not ready:",
            _PODS_COMMAND,
        ),
    ),
    KnownError(
        "Drain operation currently blocked by: .{0,200}?EtcdQuorumOperator",
        "the deletion of a Machine is waiting until the etcd operator has removed its member",
        "The operator usually does that only after a new Machine's member has joined. So this is normal "
        "during a replacement, and lasts if there is no new Machine, or its member cannot join.",
        Advice(
            "Do not remove the hook. See whether a new Machine is running:",
            ShellCommand("oc get machines -n openshift-machine-api -o wide"),
        ),
    ),
    KnownError(
        "Detected leader change increase of",
        "the etcd operator has counted several elections within minutes",
        "That is normal while the members are restarted. Otherwise, the usual cause is a slow disk. The "
        "figures in the message are each member's time to flush its disk, in seconds.",
    ),
    KnownError(
        r"EtcdMembersProgressing: \d of \d members are available",
        "a member was added, but has not started",
        "That is normal for a few minutes while a member joins.",
        Advice("Do not reboot other nodes. If it lasts, see whether its pod runs:", _PODS_COMMAND),
    ),
    KnownError(
        "StaticPodsAvailable: 0 nodes are active",
        "an operator has not yet installed its static pod on any node",
        "That is normal early in an installation.",
        Advice("If it lasts, add the operators' reports:", ShellCommand("oc get clusteroperators -o yaml")),
    ),
    KnownError(
        # After a rollout, the message stays, with one revision only.
        r"NodeInstallerProgressing: \d+ nodes? (?:is|are) at revision \d+;",
        "an operator is rolling out a new revision of its static pod",
        "It restarts the pod on one node at a time, which takes a few minutes each.",
        "Wait for it, and do not reboot a control plane node meanwhile.",
        is_harmless=True,
    ),
    KnownError(
        "still waiting for three healthy etcd members",
        "the installation's bootstrap member is still needed",
        "Not every control plane node has a healthy member yet.",
        Advice("Keep the bootstrap machine running, and see which pod is missing:", _PODS_COMMAND),
    ),
    KnownError(
        "UnsupportedConfigOverridesUpgradeable: setting",
        "an operator has unsupportedConfigOverrides, which block an update to the next minor release",
        "For etcd, usually the quorum guard was turned off for a repair, and not on again.",
        Advice(
            "See what is set for etcd:",
            ShellCommand("oc get etcd cluster -o jsonpath='{.spec.unsupportedConfigOverrides}'"),
        ),
    ),
)
