"""Saves the new host's Secrets in the cluster, where they survive the old host and a crash of etcdtui."""

from collections.abc import Mapping
from dataclasses import replace

from etcdtui.errors import NotAllowed
from etcdtui.guidance.check_result import CheckResult
from etcdtui.guidance.refusals import Refusal
from etcdtui.openshift.bare_metal import manifests
from etcdtui.openshift.bare_metal.hosts import HOST_SECRETS_PATH, HOSTS_PATH
from etcdtui.openshift.bare_metal.manifest_file import SecretData
from etcdtui.openshift.json_values import dict_at
from etcdtui.openshift.machine_api import NAMESPACE
from etcdtui.openshift.permissions import list_write_permissions
from etcdtui.procedures.engine.changes import StepChange
from etcdtui.procedures.engine.deferred import precheck
from etcdtui.procedures.engine.effects import Effect
from etcdtui.procedures.engine.procedure import (
    ClusterAccess,
    KubernetesApi,
    Procedure,
    Step,
    StepContext,
    Write,
)
from etcdtui.procedures.replace.bare_metal.checks import advise_planning_again
from etcdtui.procedures.replace.bare_metal.decision import NewHost
from etcdtui.procedures.replace.bare_metal.new_server import list_supplied_secrets
from etcdtui.procedures.replace.bare_metal.reading import fetch_object
from etcdtui.procedures.replace.bare_metal.server import ServerChoice
from etcdtui.procedures.replace.bare_metal.writes import make_write_step, plan_deletion
from etcdtui.procedures.replace.decision import ReplaceDecision
from etcdtui.text import join_with_and

SAVE_KEY = "save secrets"


def make_save_step(
    new: NewHost, supplied: Mapping[str, SecretData], copies: Mapping[str, SecretData]
) -> Step:
    """``copies`` stand in for Secrets that have been deleted since they were read."""

    def find_write(api: KubernetesApi) -> Write | None:
        for purpose, name in manifests.list_secret_names(new.manifest["spec"]).items():
            if fetch_object(api, HOST_SECRETS_PATH, name):
                continue
            source = new.secrets[name]
            data = supplied.get(purpose) or dict_at(fetch_object(api, HOST_SECRETS_PATH, source), "data")
            if data := data or copies.get(purpose, {}):
                return Write("create", HOST_SECRETS_PATH, manifests.build_secret(name, data, new.manifest))
            reason = f"The secret {source} is gone." if source else "Credentials are not kept in the journal."
            raise NotAllowed(
                f"{reason} This run has deleted nothing.", advise_planning_again(), code=Refusal.DATA_MISSING
            )
        return None

    return make_write_step(
        SAVE_KEY,
        "Save the new host's secrets",
        "The BMC credentials and network data get new names, because a host's secrets are deleted with it.",
        find_write,
        Write("create", HOST_SECRETS_PATH, {"metadata": {"name": next(iter(new.secrets))}}),
        StepChange(
            f"the secrets are saved as {join_with_and(list(new.secrets))}",
            f"oc delete secret -n {NAMESPACE} {' '.join(new.secrets)}",
        ),
        Effect.CHANGES_HOST_SECRETS,
    )


def supply_secrets(
    procedure: Procedure, decision: ReplaceDecision, choice: ServerChoice | None, cluster: ClusterAccess
) -> Procedure:
    """Hand the Secrets to the step that saves them, bypassing the decision.

    The old host's are read now, because they may be deleted with it before the user has confirmed.
    """
    hosts = decision.platform.bare_metal
    if not (choice and hosts and (new := hosts.new_host) and new.secrets):
        return procedure
    api = cluster.get_api_client()
    copies = {
        purpose: dict_at(fetch_object(api, HOST_SECRETS_PATH, new.secrets.get(name, "")), "data")
        for purpose, name in manifests.list_secret_names(new.manifest["spec"]).items()
    }
    saving = make_save_step(new, list_supplied_secrets(choice), copies)
    steps = (
        replace(step, action=saving.action, already_done=saving.already_done)
        if step.key == decision.format_step_key(SAVE_KEY)
        else step
        for step in procedure.steps
    )
    return replace(procedure, steps=tuple(steps))


@precheck(Refusal.DATA_MISSING)
def check_saved(context: StepContext, new: NewHost) -> CheckResult:
    for name in new.secrets:
        if not fetch_object(context.get_api_client(), HOST_SECRETS_PATH, name):
            return CheckResult(False, f"The new host's secret {name} was deleted. {advise_planning_again()}")
    return CheckResult(True, "The new host's secrets are saved.")


def make_cleanup_step(uids: Mapping[str, str]) -> Step:
    def find_write(api: KubernetesApi) -> Write | None:
        specs = (dict_at(host, "spec") for host in api.get_list(HOSTS_PATH))
        used = {name for spec in specs for name in manifests.list_secret_names(spec).values()}
        secrets = (
            fetch_object(api, HOST_SECRETS_PATH, name, uids[name]) for name in uids if name not in used
        )
        return next(filter(None, (plan_deletion(HOST_SECRETS_PATH, secret) for secret in secrets)), None)

    return make_write_step(
        "unused secrets",
        "Delete the secrets of an abandoned run",
        f"No host uses {join_with_and(list(uids))}.",
        find_write,
        Write("delete", f"{HOST_SECRETS_PATH}/{next(iter(uids))}"),
        StepChange("the unused copies of secrets are deleted"),
        Effect.CHANGES_HOST_SECRETS,
        other_permissions=list_write_permissions("delete", *(f"{HOST_SECRETS_PATH}/{name}" for name in uids)),
    )
