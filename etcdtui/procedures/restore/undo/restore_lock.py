"""Until it is confirmed, an undo relies on the lock of the unfinished restore."""

from collections.abc import Collection

from etcdtui.guidance.check_result import CheckResult
from etcdtui.guidance.refusals import Refusal
from etcdtui.model.cluster.unread_sources import list_known_locks, list_late_locks
from etcdtui.model.cluster.view import ClusterView
from etcdtui.procedures.engine.conditions import refuse_as_unknown
from etcdtui.procedures.engine.deferred import precheck
from etcdtui.procedures.engine.procedure import StepContext


def is_locked_by(view: ClusterView, *run_ids: str) -> bool:
    return any(lock.main.run in run_ids for lock in list_known_locks(view))


@precheck(Refusal.STATE_CHANGED)
def check_restore_lock_kept(
    context: StepContext, restore_id: str, undo_id: str, later_keys: Collection[str]
) -> CheckResult:
    """A colleague who takes the restore over leaves no mark for this run, which has no lock yet."""
    view = context.view()
    has_own_lock = any(context.get_step_history(key).has_started for key in later_keys)
    if has_own_lock or is_locked_by(view, restore_id, undo_id):
        return CheckResult(True, "Nobody has taken the restore over.")
    if list_late_locks(view):
        return refuse_as_unknown("The restore's lock could not be read.")
    return CheckResult(
        False,
        "The restore's lock is no longer seen on the hosts, so somebody may have finished or undone it. "
        "Stop this run, and plan again.",
    )
