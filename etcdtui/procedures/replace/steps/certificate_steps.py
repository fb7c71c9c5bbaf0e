"""Makes the operator issue certificates for a successor that has the old name, but another address.

From 4.17 it issues them during a rollout only for a name that ``etcd-all-certs`` lacks, and a new Node opens
one. The old name stays in that secret if a rollout was open when its Node was deleted, and on 4.17 also
while the quorum guard holds. The new member would get certificates for the old address, and never join.

The entries are removed only once the new Node is Ready. Any earlier, the change would restart the voters.
Source: cluster-etcd-operator, ``hasNodeCertDiff`` in ``etcdcertsignercontroller.go`` (release-4.17).
"""

from collections.abc import Iterator
from dataclasses import replace

from etcdtui.guidance.check_result import CheckResult
from etcdtui.openshift.node_lists import fetch_control_plane_nodes
from etcdtui.openshift.operators import ALL_CERTS_SECRET, build_secret_path, list_node_secret_names
from etcdtui.procedures.engine.changes import StepChange
from etcdtui.procedures.engine.deferred import deferred
from etcdtui.procedures.engine.effects import Effect
from etcdtui.procedures.engine.procedure import Step, StepContext, Write
from etcdtui.procedures.replace.decision import ReplaceDecision
from etcdtui.procedures.replace.steps.operator_steps import NEW_MEMBER_PHASE, fetch_uid, make_single_write
from etcdtui.procedures.replace.steps.rejoin_steps import list_new_members


def make_certificate_steps(decision: ReplaceDecision) -> Iterator[Step]:
    if not (decision.platform.may_keep_certificates and decision.gets_new_node and decision.may_reuse_name):
        return
    write = Write(
        "patch", build_secret_path(ALL_CERTS_SECRET), {"data": dict.fromkeys(_list_entries(decision))}
    )
    yield Step(
        key="old certificates",
        title="Drop the old address's certificates",
        explanation="This is needed only if the new host has the old name and another address.",
        phase=NEW_MEMBER_PHASE,
        # Only the secret's metadata is read, so this cannot be read back. A later step waits for the member.
        action=replace(
            make_single_write(write, _check_none_in_the_way(decision)),
            read_back=lambda context: CheckResult(True, f"{ALL_CERTS_SECRET} has no old certificates now."),
        ),
        effects=Effect.STARTS_ROLLOUT,
        already_done=_check_none_in_the_way(decision),
        changes=(StepChange(f"the old certificates of {decision.name} are removed from {ALL_CERTS_SECRET}"),),
    )


def _list_entries(decision: ReplaceDecision) -> list[str]:
    secrets = list_node_secret_names(decision.target.name)
    return [f"{secret}.{suffix}" for secret in secrets for suffix in ("crt", "key")]


@deferred
def _check_none_in_the_way(context: StepContext, decision: ReplaceDecision) -> CheckResult:
    api, name = context.get_api_client(), decision.target.name
    node = next((node for node in fetch_control_plane_nodes(api.get_list) if node.name == name), None)
    if node is None or not node.ready or node.address == decision.platform.old_address:
        return CheckResult(True, f"No new node has the name {name} and another address.")
    if any(row.member.started for row in list_new_members(decision, context.view())):
        return CheckResult(True, "The new member has joined.")
    if all(fetch_uid(api, build_secret_path(secret)) for secret in list_node_secret_names(name)):
        return CheckResult(True, f"The operator has issued new certificates for {name}.")
    return CheckResult(False, f"{ALL_CERTS_SECRET} may still have the old certificates of {name}.")
