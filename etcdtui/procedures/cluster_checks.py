"""Checks of the members that several procedures share. They tell missing data from a failure."""

from collections.abc import Mapping

from etcdtui.advice_text import Advice
from etcdtui.guidance.check_result import CheckResult
from etcdtui.guidance.current_hints import format_diagnosis_hint, format_key
from etcdtui.guidance.hints import cite_hint
from etcdtui.guidance.refusals import Refusal
from etcdtui.guidance.write_keys import WriteKey
from etcdtui.model.assessment.assessment import assess_cluster
from etcdtui.model.cluster.access_advice import advise_on_connection
from etcdtui.model.cluster.health import HealthLevel
from etcdtui.model.cluster.view import ETCDCTL_MAX_AGE_SECONDS, ClusterView
from etcdtui.model.sources.unknown import Unknown, advise_on_refused_access, describe_unknown
from etcdtui.procedures.engine.conditions import refuse_as_unknown
from etcdtui.procedures.engine.deferred import precheck
from etcdtui.procedures.engine.procedure import StepContext
from etcdtui.text import join_with_and


def advise_new_plan() -> str:
    return f"Plan again. If this run is unfinished, abandon it first ({format_key(WriteKey.ABANDON)})."


def describe_api_wait(*parts: Unknown) -> str:
    """A refused request is waited for too, because an API server that is starting refuses valid logins."""
    return Advice(f"Waiting for the API to show {describe_unknown(parts)}.", advise_on_refused_access(parts))


def refuse_unconfirmed_member_list(view: ClusterView) -> CheckResult:
    """Return the refusal for a member list that no quorum has confirmed just now."""
    if assess_cluster(view).health.level is HealthLevel.NO_QUORUM:
        return refuse_as_unknown(
            Advice(
                "The member list cannot be confirmed, because the cluster has no quorum.",
                cite_hint("Diagnose a failed member", format_diagnosis_hint("its row"), ", then try again."),
            ),
            Refusal.NO_QUORUM,
        )
    return refuse_as_unknown(Advice("The member list cannot be confirmed now.", advise_on_connection(view)))


@precheck(Refusal.STATE_CHANGED)
def check_members_listed(context: StepContext, names_by_id: Mapping[int, str]) -> CheckResult:
    """Check that these members still exist, so that none was replaced and the cluster was not rebuilt."""
    view = context.view()
    member_list = view.members.get_if_fresh(view.now, ETCDCTL_MAX_AGE_SECONDS)
    if member_list is None:
        return refuse_unconfirmed_member_list(view)
    listed_ids = {member.id for member in member_list.members}
    missing = [f"{name} ({id_:x})" for id_, name in names_by_id.items() if id_ not in listed_ids]
    if missing:
        return CheckResult(
            False, f"The member list no longer has {join_with_and(missing)}. {advise_new_plan()}"
        )
    return CheckResult(True, "The planned members are in the member list.")
