"""Builds the plan requests for keys and commands.

The procedures' modules are slow to import, so these functions are called in the planning thread.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from etcdtui.procedures.planning import PlanRequest
    from etcdtui.procedures.replace.guard_debt import GuardReminder
    from etcdtui.procedures.restore.survey import Survey


def backup() -> PlanRequest:
    from etcdtui.procedures.backup.plan import BackupRequest

    return BackupRequest()


def bring(stamp: str, host: str) -> PlanRequest:
    from etcdtui.procedures.backup.download_plan import DownloadRequest

    return DownloadRequest(stamp, host)


def fetch(stamp: str, store: str) -> PlanRequest:
    from etcdtui.procedures.backup.fetch_plan import FetchRequest

    return FetchRequest(stamp, store)


def upload() -> PlanRequest:
    from etcdtui.procedures.backup.upload_plan import UploadRequest

    return UploadRequest()


def prune() -> PlanRequest:
    from etcdtui.procedures.backup.prune_plan import PruneRequest

    return PruneRequest()


def repair(member_id: int) -> PlanRequest:
    from etcdtui.procedures.repair.member_plan import RepairRequest

    return RepairRequest(member_id)


def lead(member_id: int) -> PlanRequest:
    from etcdtui.procedures.member.leadership import LeadershipRequest

    return LeadershipRequest(member_id)


def check_maintenance(member_id: int) -> PlanRequest:
    from etcdtui.procedures.member.maintenance import MaintenanceRequest

    return MaintenanceRequest(member_id)


def replace(member_id: int, marked: tuple[int, ...]) -> PlanRequest:
    from etcdtui.procedures.replace.plan import ReplaceRequest

    return ReplaceRequest(member_id, marked)


def turn_guard_on(debt: GuardReminder) -> PlanRequest:
    from etcdtui.procedures.replace.guard_debt import GuardRequest

    return GuardRequest(debt)


def defragment() -> PlanRequest:
    from etcdtui.procedures.repair.defragment_plan import DefragmentRequest

    return DefragmentRequest()


def move_leftovers() -> PlanRequest:
    from etcdtui.procedures.leftover_data import LeftoversRequest

    return LeftoversRequest()


def approve_csrs() -> PlanRequest:
    from etcdtui.procedures.node_csrs.plan import CsrRequest

    return CsrRequest()


def undo(run_id: str, abandon: bool) -> PlanRequest:
    from etcdtui.procedures.restore.undo_plan import UndoRequest

    return UndoRequest(run_id, abandon)


def restore(looked: Survey, stamp: str, host: str) -> PlanRequest:
    from etcdtui.procedures.restore.plan import RestoreRequest

    return RestoreRequest(looked, stamp, host)


def restore_quorum(looked: Survey) -> PlanRequest:
    from etcdtui.procedures.restore.quorum_plan import QuorumRequest

    return QuorumRequest(looked)


def recover(stamp: str, namespace: str = "", keys: tuple[str, ...] = ()) -> PlanRequest:
    from etcdtui.procedures.recover.plan import RecoverRequest

    return RecoverRequest(stamp, namespace, keys)
