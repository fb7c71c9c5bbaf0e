"""The recent backup that a risky procedure relies on: the check for one, and the condition that it stays."""

from collections.abc import Callable
from dataclasses import replace

from etcdtui.advice_text import Advice
from etcdtui.guidance.check_result import CheckResult
from etcdtui.guidance.current_hints import choose_wording, format_cli_command
from etcdtui.guidance.refusals import Refusal
from etcdtui.model.cluster.storage.backup_inventory import (
    describe_outdating_event,
    find_latest_verified_backup,
)
from etcdtui.model.cluster.storage.unlisted_locations import qualify_missing_backup
from etcdtui.model.cluster.view import ClusterView
from etcdtui.procedures.engine.deferred import deferred
from etcdtui.procedures.engine.procedure import Check, ClusterAccess, Condition, Gate, StepContext
from etcdtui.procedures.states import GateKind
from etcdtui.text import format_duration

LISTING_TIMEOUT = 15.0  # seconds
MAX_BACKUP_AGE_SECONDS = 3600.0  # up to this age, a verified backup off the cluster counts as fresh
# A backup that was only just fresh at the start of a run must last for its remaining steps.
MAX_AGE_DURING_RUN_SECONDS = 2 * MAX_BACKUP_AGE_SECONDS
_NO_BACKUP_ACCEPTED = "no_recent_backup"


def drop_unavailable_locations(view: ClusterView) -> ClusterView:
    """Return the view without the copies off the cluster that are known only from an earlier listing."""
    available = (listing for listing in view.locations if listing.location.is_host or listing.is_listed)
    return replace(view, locations=tuple(available))


def check_fresh_backup(cluster: ClusterAccess, *, allow_forced: bool = False) -> CheckResult:
    """Check that a verified backup is available off the cluster, and is fresh."""
    return _check_available(
        cluster.refresh_backup_listings(LISTING_TIMEOUT), MAX_BACKUP_AGE_SECONDS, allow_forced
    )


def _check_available(view: ClusterView, max_age: float, allow_forced: bool = False) -> CheckResult:
    result = _check_age(drop_unavailable_locations(view), max_age, allow_forced)
    if result.allowed:
        return result
    if not (known_result := _check_age(view, max_age, allow_forced)).allowed:
        return known_result  # it names the locations that were not listed
    return CheckResult(
        False,
        Advice(
            "The location of the last verified backup is unavailable. Try again when it is back, or take "
            "another backup:",
            format_cli_command("backup"),
        ),
        code=Refusal.NO_BACKUP,
    )


def _check_age(view: ClusterView, max_age: float, allow_forced: bool = False) -> CheckResult:
    backup = find_latest_verified_backup(view, off_cluster=True, allow_forced=allow_forced)
    hint = Advice(f"To take one, {choose_wording('press b or ', '')}run", format_cli_command("backup"))
    if backup is None:
        missing = qualify_missing_backup(
            view, "No verified backup was found off the cluster", off_cluster=True
        )
        return CheckResult(False, Advice(missing, hint), code=Refusal.NO_BACKUP)
    if event := describe_outdating_event(view, backup):
        outdated = f"The last verified backup off the cluster is from before {event}."
        return CheckResult(False, Advice(outdated, hint), code=Refusal.NO_BACKUP)
    backup_age = view.now - backup.taken_at if backup.taken_at is not None else None
    if backup_age is None or backup_age > max_age:
        stale = (
            f"The last verified backup off the cluster is {format_duration(backup_age)} old; "
            f"the limit is {format_duration(max_age)}."
        )
        return CheckResult(False, Advice(stale, hint), code=Refusal.NO_BACKUP)
    return CheckResult(True, f"Using the backup {backup.stamp} ({format_duration(backup_age)} old).")


@deferred
def _check_still_recent(context: StepContext, allow_forced: bool) -> CheckResult:
    return _check_age(
        context.refresh_backup_listings(LISTING_TIMEOUT), MAX_AGE_DURING_RUN_SECONDS, allow_forced
    )


@deferred
def _check_still_available(context: StepContext, allow_forced: bool) -> CheckResult:
    """Check the location of the backup that ``_check_still_recent`` has just listed, if it found one."""
    view = context.view()
    if not _check_age(view, MAX_AGE_DURING_RUN_SECONDS, allow_forced).allowed:
        return CheckResult(True, "There is no recent backup to wait for.")
    return _check_available(view, MAX_AGE_DURING_RUN_SECONDS, allow_forced)


def make_backup_conditions(steps: frozenset[str], *, allow_forced: bool = False) -> tuple[Condition, ...]:
    """Return the conditions that there is still a recent backup. Only an outage is worth waiting for."""
    return (
        Condition("recent backup", _check_still_recent(allow_forced), steps),
        Condition("backup is available", _check_still_available(allow_forced), steps, may_recover=True),
    )


def make_optional_backup_conditions(
    steps: frozenset[str], had_backup: Callable[[StepContext], bool], *, allow_forced: bool = False
) -> tuple[Condition, ...]:
    """Return the conditions that a run that started with a recent backup still has one.

    The user may go on without it, because a half-changed cluster often cannot be backed up.
    """

    @deferred
    def check_if_relied_on(context: StepContext, check: Check) -> CheckResult:
        if context.get_accepted(_NO_BACKUP_ACCEPTED) or not had_backup(context):
            return CheckResult(True, "This run does not rely on a backup.")
        return check(context)

    return tuple(
        replace(
            condition, check=check_if_relied_on(condition.check), reconfirm=_make_no_backup_gate(allow_forced)
        )
        for condition in make_backup_conditions(steps, allow_forced=allow_forced)
    )


@deferred
def _make_no_backup_gate(context: StepContext, allow_forced: bool) -> Gate:
    return Gate(
        GateKind.CONFIRM,
        prompt="The backup that this run relied on is unavailable or outdated. Continue without it?",
        facts=(
            ("Backup", _check_available(context.view(), MAX_AGE_DURING_RUN_SECONDS, allow_forced).reason),
        ),
        action="Continue without",
        accepts={_NO_BACKUP_ACCEPTED: True},
    )
