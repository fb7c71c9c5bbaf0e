"""Builds the plan requests for keys and commands.

The procedures' modules are slow to import, so these functions are called in the planning thread.
"""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from etcdtui.model.backups.locations import BackupCopy
    from etcdtui.procedures.planning import PlanRequest
    from etcdtui.procedures.replace.guard_reminder import GuardReminder
    from etcdtui.procedures.replace.replace_plan import ReplaceRequest
    from etcdtui.procedures.restore.surveying.survey import Survey
    from etcdtui.ui.members.node_ref import NodeRef


def make_backup_request() -> PlanRequest:
    from etcdtui.procedures.backup.backup_plan import BackupRequest

    return BackupRequest(force=None)


def make_download_request(stamp: str, host: str) -> PlanRequest:
    from etcdtui.procedures.backup.downloads.download_plan import DownloadRequest

    return DownloadRequest(stamp, host)


def make_fetch_request(
    stamp: str, store: str | None = None, packed_copy: BackupCopy | None = None
) -> PlanRequest:
    from etcdtui.procedures.backup.downloads.fetch_plan import FetchRequest

    return FetchRequest(stamp, store, packed_copy=packed_copy)


def make_upload_request() -> PlanRequest:
    from etcdtui.procedures.backup.upload_plan import UploadRequest

    return UploadRequest()


def make_prune_request() -> PlanRequest:
    from etcdtui.procedures.backup.prune_plan import PruneRequest

    return PruneRequest()


def make_repair_request(member_id: int) -> PlanRequest:
    from etcdtui.procedures.repair.member_plan import RepairRequest

    return RepairRequest(member_id)


def make_leadership_request(member_id: int) -> PlanRequest:
    from etcdtui.procedures.member.leadership import LeadershipRequest

    return LeadershipRequest(member_id)


def make_maintenance_request(member_id: int) -> PlanRequest:
    from etcdtui.procedures.maintenance.one_node import MaintenanceRequest

    return MaintenanceRequest(member_id)


def make_rolling_request() -> PlanRequest:
    from etcdtui.procedures.maintenance.rolling import RollingRequest

    return RollingRequest()


def make_replace_request(
    target: NodeRef, marked: tuple[int, ...] = (), *, exchange: bool = False, retire: bool = False
) -> ReplaceRequest:
    from etcdtui.procedures.replace.replace_plan import ReplaceRequest

    if isinstance(target, str):
        return ReplaceRequest(node=target, exchange=exchange, retire=retire)
    return ReplaceRequest(target, marked, exchange=exchange, retire=retire)


def make_quorum_guard_request(reminder: GuardReminder) -> PlanRequest:
    from etcdtui.procedures.replace.guard_reminder import GuardRequest

    return GuardRequest(reminder)


def make_defragment_request() -> PlanRequest:
    from etcdtui.procedures.repair.defragment_plan import DefragmentRequest

    return DefragmentRequest()


def make_leftovers_request() -> PlanRequest:
    from etcdtui.procedures.leftover_data import LeftoversRequest

    return LeftoversRequest()


def make_csr_request() -> PlanRequest:
    from etcdtui.procedures.node_csrs.csr_plan import CsrRequest

    return CsrRequest()


def make_undo_request(run_id: str, abandon: bool) -> PlanRequest:
    from etcdtui.procedures.restore.undo.undo_plan import UndoRequest

    return UndoRequest(run_id, abandon)


def make_restore_request(survey: Survey, stamp: str, host: str) -> PlanRequest:
    from etcdtui.procedures.restore.plan import RestoreRequest

    return RestoreRequest(survey, stamp, host)


def make_quorum_restore_request(survey: Survey, host: str | None = None) -> PlanRequest:
    from etcdtui.procedures.restore.quorum_plan import QuorumRequest

    return QuorumRequest(survey, host)


def add_full_verification(request: PlanRequest) -> PlanRequest:
    from etcdtui.procedures.restore.plan import RestoreRequest
    from etcdtui.procedures.restore.quorum_plan import QuorumRequest
    from etcdtui.procedures.restore.undo.undo_plan import UndoRequest

    assert isinstance(request, RestoreRequest | QuorumRequest | UndoRequest)
    return replace(request, verifies_fully=True)


def make_recover_request(
    stamp: str, namespace: str = "", keys: tuple[str, ...] = (), *, allow_new_volumes: bool = False
) -> PlanRequest:
    from etcdtui.procedures.recover.plan import RecoverRequest

    return RecoverRequest(stamp, namespace, keys, allow_new_volumes=allow_new_volumes)


def parse_recover_request(arguments: str) -> PlanRequest:
    """Parse ``NAMESPACE [BACKUP] [--allow-new-volumes]``. Raises NotAllowed."""
    from etcdtui.errors import NotAllowed
    from etcdtui.guidance.refusals import Refusal
    from etcdtui.procedures.recover.text import ALLOW_NEW_VOLUMES_FLAG

    words = arguments.split()
    names = [word for word in words if word != ALLOW_NEW_VOLUMES_FLAG]
    if not 1 <= len(names) <= 2 or any(name.startswith("-") for name in names):
        raise NotAllowed(
            "These are not the arguments of :recover.",
            f"Type :recover NAMESPACE [BACKUP] [{ALLOW_NEW_VOLUMES_FLAG}]",
            code=Refusal.BAD_REQUEST,
        )
    namespace, stamp = (*names, "")[:2]
    return make_recover_request(stamp, namespace, allow_new_volumes=ALLOW_NEW_VOLUMES_FLAG in words)
