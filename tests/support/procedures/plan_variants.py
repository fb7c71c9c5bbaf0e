"""A plan of every variant of every procedure."""

from etcdtui.procedures.backup import prune_plan, upload_plan
from etcdtui.procedures.backup.downloads import fetch_plan
from etcdtui.procedures.replace import guard_reminder
from tests.support.prechecks import bare_metal, replacement
from tests.support.prechecks.tables import Scenario
from tests.support.procedures.precheck_scenarios import ALL_SCENARIOS
from tests.support.procedures.replacements import lose_two_of_five

# The scenarios of the prechecks already detect every fault of their checks.
FURTHER_REPLACEMENTS = (
    Scenario(replacement.replace_lost_machine, {}, {"machines": "set"}),
    Scenario(replacement.replace_lost_machine, {}, {"machines": "none"}),
    Scenario(replacement.exchange_member, {}, {"machines": "none"}),
    Scenario(lose_two_of_five, {}, {"size": 5}),
)
REPLACEMENTS = (*replacement.SCENARIOS, *bare_metal.SCENARIOS, *FURTHER_REPLACEMENTS)
VARIANTS = (*ALL_SCENARIOS, *FURTHER_REPLACEMENTS)

# These only work on local files and stores, or have no conditions. Their faults are in the unit tests.
UNSIMULATED_PLANS = {
    plan.kind: plan
    for plan in (
        fetch_plan.build("id", "prod", fetch_plan.FetchDecision("stamp", "nas", "a", "b", "c", False, "")),
        upload_plan.build("id", "prod", upload_plan.UploadDecision("a", "stamp", ("nas",))),
        prune_plan.build("id", "prod", prune_plan.PruneDecision(None)),
        guard_reminder.build("id", "prod", guard_reminder.GuardDecision(None)),
    )
}
