"""Makes the restored etcd start above every revision that a client may have seen.

Only then are old watches ended, so that clients list again. OpenShift's scripts add an amount to the revision
of the restored data, which falls short if an earlier restore has raised it since.

The highest revision is looked for in the hosts' databases, the API servers' caches, the backups and the
journal. The margin above it covers the writes of hosts that are off, but not a restore that only they and no
reachable API server have seen.
"""

from collections.abc import Callable
from dataclasses import replace
from functools import partial
from typing import Final

from etcdtui.errors import CommandFailed
from etcdtui.guidance.check_result import CheckResult
from etcdtui.guidance.refusals import Refusal
from etcdtui.model.backups.revision_bump import DEFAULT_REVISION_BUMP
from etcdtui.model.cluster.etcd_versions import parse_version
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.planning.data_inventory import DataInventory, list_hosts
from etcdtui.model.sources.poll_scope import PollScope
from etcdtui.monitoring.api_servers import read_cached_revisions
from etcdtui.procedures.engine.changes import StepChange
from etcdtui.procedures.engine.deferred import deferred_work, precheck
from etcdtui.procedures.engine.procedure import (
    Goal,
    LocalWork,
    Reporter,
    Step,
    StepContext,
    pass_with_warnings,
)
from etcdtui.procedures.restore import revision_bump, step_keys
from etcdtui.procedures.restore.chosen_backup import get_restored_revision
from etcdtui.procedures.restore.decision import RestoreDecision, RestoreTargets
from etcdtui.procedures.restore.script_output import advise_new_plan
from etcdtui.procedures.restore.step_facts import get_safety_copy
from etcdtui.procedures.restore.surveying.databases import read_database, read_stopped_data
from etcdtui.procedures.restore.surveying.survey import fetch_host_report, find_host_view
from etcdtui.remote.host_download import compute_digest_on_host
from etcdtui.shell import load_script
from etcdtui.text import format_number, join_with_and

CACHES_STEP_KEY: Final = "caches"
HIGHEST_FACT: Final = "highest"  # the highest revision that was found
START_FACT: Final = "start"  # the revision at which etcd is set to start
RAISED_DIGEST_FACT: Final = "sha256"  # of the raised snapshot, if there is one
UNREADABLE_HOSTS_FACT: Final = "unreadable_hosts"  # their revision may be higher than the one that was found

COMMAND_TIMEOUT = 60.0  # seconds
RAISE_SNAPSHOT_TIMEOUT = 900.0
NO_BUMP_EXIT_CODE = 3  # of raise_snapshot.sh
OLD_TOOLS_EXIT_CODE = 4  # the same for tools that could not be refreshed
_FIRST_VERSION_WITH_BUMP = (3, 5, 10)


def make_raise_raft_index_step(decision: RestoreTargets) -> Step:
    """Return the step for OpenShift 4.18 and later."""
    work = _raise_revision(decision, partial(_raise_by_raft_index, decision))
    return _make_raise_step(
        decision.recovery.host,
        LocalWork(work, _build_raft_index_command(decision, "NUMBER")),
        "The restore pod derives the amount from maxRaftIndex, which is set accordingly.",
        f"maxRaftIndex is raised in {decision.revision_file}",
    )


def make_raise_revision_step(decision: RestoreDecision) -> Step:
    if decision.etcd_only:
        return make_raise_raft_index_step(decision)
    work = _raise_revision(decision, partial(_raise_by_snapshot, decision))
    return _make_raise_step(
        decision.recovery.host,
        LocalWork(work, _build_raise_snapshot_command(decision, "AMOUNT")),
        "If the script would add too little, the host's etcdutl raises a copy of the snapshot.",
        "a copy of the snapshot with a higher revision may be next to it",
    )


def _make_raise_step(host: str, action: LocalWork, method: str, change: str) -> Step:
    return Step(
        key=step_keys.RAISE_REVISION,
        title="Raise the starting revision",
        explanation=f"A client that has seen a higher revision would keep stale objects. {method}",
        action=action,
        host=host,
        polls=PollScope.MEMBERS,
        estimate=10.0,
        changes=(StepChange(change, host=host),),
    )


def make_read_caches_step(decision: RestoreTargets) -> Step:
    def read_caches(context: StepContext) -> CheckResult:
        # The load balancer of an API that was down before this run would only add its timeout to the outage.
        may_sample = decision.may_have_had_quorum or context.view().api_gap is None
        servers = read_cached_revisions(
            context, list_api_server_hosts(decision, context), may_sample=may_sample
        )
        if revision := max((server.value or 0 for server in servers), default=0):
            message = f"The API servers have seen revision {format_number(revision)}."
            return CheckResult(True, message, {HIGHEST_FACT: revision})
        # This is usual after a loss of quorum, and the margin covers the writes since.
        if revision := max(decision.highest_revision, DataInventory(context.view(), ()).highest_revision):
            message = f"No cache answers, so etcd's last known revision counts: {format_number(revision)}."
            return CheckResult(True, message, {HIGHEST_FACT: revision})
        return pass_with_warnings(
            "",
            "Neither an API server nor a database shows the last revision. "
            "If a client shows stale objects afterwards, restart it.",
        )

    return Step(
        key=CACHES_STEP_KEY,
        title="Check the API servers' revision",
        explanation="The restored etcd must start above it, even if no database has it any more.",
        goal=Goal(read_caches, polls=PollScope.NOTHING, needs_pod=False),
    )


def is_too_old_to_raise(view: ClusterView, exit_code: int | None) -> bool:
    """Return whether to go on with a warning. A failed refresh is worth a retry only for a newer etcd."""
    if exit_code != OLD_TOOLS_EXIT_CODE:
        return exit_code == NO_BUMP_EXIT_CODE
    statuses = filter(None, (endpoint.status.value for endpoint in view.endpoints))
    versions = filter(None, (parse_version(status.version) for status in statuses))
    return all(version < _FIRST_VERSION_WITH_BUMP for version in versions)


def _build_raft_index_command(decision: RestoreTargets, index: str) -> tuple[str, ...]:
    script = ("sh", "-c", load_script("restore/set_raft_index"), "etcdtui-set-raft-index")
    return (*decision.recovery.layout.sudo, *script, decision.revision_file, index)


def _build_raise_snapshot_command(decision: RestoreDecision, amount: str) -> tuple[str, ...]:
    layout = decision.recovery.layout
    script = ("sh", "-c", load_script("restore/raise_snapshot"), "etcdtui-raise-snapshot")
    snapshot = f"{decision.restore_directory}/{decision.backup.snapshot.name}"
    tools = (layout.resolve(layout.client_tools), layout.etcd_env, layout.common_tools)
    return (*layout.sudo, *script, snapshot, decision.raised_snapshot, amount, *tools)


def get_highest_seen_revision(decision: RestoreTargets, context: StepContext) -> int:
    """Return the highest revision that this run knows a client may have seen."""
    recorded = (
        context.get_fact(step_keys.RAISE_REVISION, HIGHEST_FACT),
        get_safety_copy(context).revision,
        context.get_fact(CACHES_STEP_KEY, HIGHEST_FACT),
    )
    return max(
        decision.highest_revision, decision.earlier_revision, *(revision or 0 for revision in recorded)
    )


def list_api_server_hosts(decision: RestoreTargets, context: StepContext) -> list[str]:
    arbiters = {
        host.name for host in context.view().hosts if host.facts.value and host.facts.value.is_arbiter
    }
    return sorted({node.host for node in decision.stopped_nodes} - arbiters)


@deferred_work
def _raise_revision(
    context: StepContext,
    report: Reporter,
    decision: RestoreTargets,
    raise_above: Callable[[StepContext, Reporter, int], CheckResult],
) -> CheckResult:
    data = read_stopped_data(context, decision)
    highest = max(get_highest_seen_revision(decision, context), data.highest_revision_of_any_cluster)
    result = raise_above(context, report, highest)
    hosts = _list_hosts_with_unknown_revision(decision, data)
    if not result.allowed or not hosts:
        return result
    warned = pass_with_warnings(
        result.reason,
        f"A database on {join_with_and(hosts)} could not be read. Its revision may be higher, "
        "so you must restart the API's clients.",
    )
    return replace(warned, facts={**result.facts, **warned.facts, UNREADABLE_HOSTS_FACT: list(hosts)})


def _list_hosts_with_unknown_revision(decision: RestoreTargets, data: DataInventory) -> tuple[str, ...]:
    """List the hosts with a database that cannot be read, or that was deleted before it could be.

    The margin covers a member that is damaged or off. One that cannot be read may have run until now.
    """
    hosts_with_data = list_hosts(database for database in data.databases if not database.is_empty)
    vanished_hosts = set(decision.unread_hosts).difference(hosts_with_data)
    return list_hosts(entry for entry in data.databases if entry.unreadable or entry.host in vanished_hosts)


def _compute_needed_bump(restored: int, highest: int) -> int:
    return max(0, highest - restored) + DEFAULT_REVISION_BUMP


def _raise_by_raft_index(
    decision: RestoreTargets, context: StepContext, report: Reporter, highest: int
) -> CheckResult:
    restored = get_restored_revision(decision, context)
    raft_index = revision_bump.compute_raft_index(decision, _compute_needed_bump(restored, highest))
    _write_raft_index(context, report, decision, raft_index)
    return _report_start(highest, restored + revision_bump.compute_script_bump(decision, raft_index))


def _raise_by_snapshot(
    decision: RestoreDecision, context: StepContext, report: Reporter, highest: int
) -> CheckResult:
    restored = get_restored_revision(decision, context)
    needed_bump = _compute_needed_bump(restored, highest)
    script_bump = revision_bump.compute_script_bump(decision, None)
    if restored + script_bump >= highest + revision_bump.MIN_REVISION_MARGIN:
        return _report_start(highest, restored + script_bump)
    return _raise_snapshot(context, report, decision, highest, needed_bump - script_bump)


def _report_start(highest: int, start: int, raised_digest: str = "") -> CheckResult:
    return CheckResult(
        True,
        f"Clients may have seen revision {format_number(highest)}. "
        f"etcd is set to start at {format_number(start)}.",
        {HIGHEST_FACT: highest, START_FACT: start, RAISED_DIGEST_FACT: raised_digest},
    )


def _write_raft_index(context: StepContext, report: Reporter, decision: RestoreTargets, index: int) -> None:
    node, path = decision.recovery, decision.revision_file
    argv = _build_raft_index_command(decision, str(index))
    report.check_before_change()
    result = context.runner(node.host).run(argv, timeout=COMMAND_TIMEOUT)
    if not result.ok:
        raise CommandFailed(
            f"{path} on {node.host} could not be written: {result.reason}.",
            "Fix that, then try again.",
            status=result.status,
        )
    report.log(f"maxRaftIndex in {path} is {index}")


def _raise_snapshot(
    context: StepContext, report: Reporter, decision: RestoreDecision, highest: int, amount: int
) -> CheckResult:
    node, runner = decision.recovery, context.runner(decision.recovery.host)
    layout, raised_path = node.layout, decision.raised_snapshot
    argv = _build_raise_snapshot_command(decision, str(amount))
    report.log(f"Raising the revision of a copy of the snapshot by {format_number(amount)}")
    report.check_before_change()
    result = runner.run(argv, timeout=RAISE_SNAPSHOT_TIMEOUT)
    if is_too_old_to_raise(context.view(), result.status):
        tool = "etcd" if result.status == NO_BUMP_EXIT_CODE else "etcdctl could not be refreshed, and the one"
        warned = pass_with_warnings(
            f"Clients may have seen revision {format_number(highest)}.",
            f"{tool} on {node.host} is too old to raise the revision, so you must restart the API's clients.",
        )
        return CheckResult(True, warned.reason, {**warned.facts, HIGHEST_FACT: highest})
    raised = read_database(context, node.host, raised_path) if result.ok else None
    start = (
        raised.revision + revision_bump.compute_script_bump(decision, None)
        if raised and raised.position
        else 0
    )
    if start <= highest:
        problem = f"{raised_path} does not have the new revision" if result.ok else result.reason
        return CheckResult(
            False,
            f"The snapshot's revision could not be raised on {node.host}: {problem}. Try again. "
            "If you skip this step, you must restart the API's clients after the restore.",
        )
    return _report_start(highest, start, compute_digest_on_host(runner, layout.sudo, raised_path))


@precheck(Refusal.FILE_CHANGED)
def check_revision_raised(context: StepContext, decision: RestoreTargets) -> CheckResult:
    """Check that the revision is as it was set. etcd's pod rewrites revision.json if it runs for a moment."""
    start = context.get_fact(step_keys.RAISE_REVISION, START_FACT)
    if start is None:
        return CheckResult(True, "The restore does not depend on revision.json.")
    raft_index = fetch_host_report(context, find_host_view(context.view(), decision.recovery.host)).raft_index
    bump = revision_bump.compute_script_bump(decision, raft_index)
    if get_restored_revision(decision, context) + bump >= start:
        return CheckResult(True, f"etcd is still set to start at revision {format_number(start)}.")
    return CheckResult(
        False,
        f"{decision.revision_file} on {decision.recovery.host} has changed, so etcd would start at too low "
        f"a revision. {advise_new_plan()}",
    )
