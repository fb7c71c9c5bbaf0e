"""Adapt another machine's decision to this one.

It keeps what was chosen. Whatever names a program, a local file or a store comes from this machine instead.

A restore then fetches its backup from a host, a replacement asks if only the first machine had a fresh one,
and uploads to unknown stores are left out.
"""

from collections.abc import Mapping
from dataclasses import fields, is_dataclass, replace
from typing import Any

from etcdtui.errors import NotAllowed
from etcdtui.etcd.commands import make_member_remove_command
from etcdtui.guidance.refusals import Refusal
from etcdtui.monitoring import Cluster
from etcdtui.openshift.paths import PATH_FIELDS, Layout
from etcdtui.procedures.backup.decision import BackupDecision
from etcdtui.procedures.engine.jobs.unfinished_jobs import UnfinishedJob
from etcdtui.procedures.journal.renaming import HOST_FIELDS
from etcdtui.procedures.replace.decision import PlannedCommand, ReplaceDecision
from etcdtui.procedures.restore.decision import ChosenBackup, RestoreTargets
from etcdtui.remote.background_jobs import Job
from etcdtui.text import sanitize

_FILE_NAME_FIELDS = frozenset({"stamp", "folder", "origin"})
_HOST_PATH_FIELDS = frozenset({"moved_data", "moved_manifests", "disabled", "moved_database", "path"})
_PERSONAL_PATHS = ("backups", "other_backups")  # colleagues may set them differently


def require_plain_file_names(stored: object) -> None:
    """Raise ValueError if a name in this JSON value could lead out of the directory that it is joined to."""
    if isinstance(stored, Mapping):
        for key, value in stored.items():
            is_file_name = key in _FILE_NAME_FIELDS or (key == "name" and "sha256" in stored)
            if is_file_name and isinstance(value, str) and ("/" in value or value in (".", "..")):
                raise ValueError(f"“{value}” is not a file name")
            require_plain_file_names(value)
    elif isinstance(stored, list):
        for value in stored:
            require_plain_file_names(value)


class DecisionAdapter:
    """``host_names`` maps the other machine's names of the hosts to those of this one."""

    def __init__(self, cluster: Cluster, host_names: Mapping[str, str]) -> None:
        self._cluster, self._host_names = cluster, host_names
        self._stores = {store.name for store in cluster.backup_locations.stores}

    def adapt(self, value: Any, field_name: str = "") -> Any:
        """Return a decision, or a part of one, for this machine. Raises EtcdTuiError."""
        if field_name == "stores":
            return tuple(name for name in value if name in self._stores)
        if isinstance(value, tuple):
            return tuple(self.adapt(item, field_name) for item in value)
        if isinstance(value, str) and field_name in HOST_FIELDS:
            return self._host_names.get(value, value)
        if field_name in _HOST_PATH_FIELDS and value and (value[0] != "/" or ".." in value.split("/")):
            raise ValueError(f"“{value}” is not an absolute path")
        if not is_dataclass(value) or isinstance(value, type):
            return value
        parts = {f.name: self.adapt(getattr(value, f.name), f.name) for f in fields(value) if f.init}
        if "layout" in parts:
            parts["layout"] = self._adapt_layout(parts["layout"], parts["host"])
        return self._replace_local_parts(replace(value, **parts))

    def _replace_local_parts(self, value: object) -> object:
        match value:
            case RestoreTargets():
                return replace(value, cluster=self._cluster.view().name)
            case ChosenBackup():
                return self._find_backup(value)
            case BackupDecision():
                return replace(value, thin=False, rules=None, second_pod="")
            case ReplaceDecision():
                return self._rebuild_member_commands(value)
            case UnfinishedJob():  # it is only polled, with the sudo of its command
                layout = self._cluster.get_layout(value.host)
                job = Job(value.job.id, layout.resolve(layout.jobs), (*layout.sudo, "true"))
                return replace(value, job=job)
        return value

    def _adapt_layout(self, recorded: Layout, host: str) -> Layout:
        own = self._cluster.get_layout(host)
        for name in PATH_FIELDS if self._cluster.view().find_host(host) else ():
            if name not in _PERSONAL_PATHS and getattr(own, name) != getattr(recorded, name):
                raise NotAllowed(
                    f"The run has “{sanitize(getattr(recorded, name))}” as the path “{name}” on "
                    f"{sanitize(host)}, but you have “{getattr(own, name)}”.",
                    "If the run's path is right, set it in clusters.toml.",
                    code=Refusal.UNREADABLE_RECORD,
                )
        if not recorded.backups.startswith("/"):
            raise ValueError("its backup directory is not an absolute path")
        return replace(own, backups=recorded.backups)

    def _find_backup(self, backup: ChosenBackup) -> ChosenBackup:
        """Choose a copy that this machine can read. Without one, the backup has no ``directory``."""
        backup = replace(backup, listed_files=())
        if backup.store_copy and backup.store_copy.store in self._stores:
            return replace(backup, store_copy=replace(backup.store_copy, identity=""))
        backup = replace(backup, store_copy=None)
        if backup.host:
            return backup
        for copy in self._cluster.view().backups:
            if copy.resources and copy.snapshot and copy.snapshot.name == backup.snapshot.name:
                return replace(backup, host=copy.host, directory=copy.directory)
        return replace(backup, directory="")

    def _rebuild_member_commands(self, decision: ReplaceDecision) -> ReplaceDecision:
        host, access = self._cluster.find_etcdctl(decision.host)
        target, failed_ids = decision.target, {*decision.ailing, *(m.id for m in decision.together)}
        voters = (m for m in decision.remaining_members if not m.learner and m.id not in failed_ids)
        urls = [member.client_urls[0] for member in voters if member.client_urls]
        remove = PlannedCommand(host, make_member_remove_command(access, target.id, urls))
        return replace(decision, remove=remove)
