"""Where the files from before a restore are now, and whether it is safe to move them back."""

from collections.abc import Mapping
from dataclasses import dataclass, replace
from itertools import combinations

from etcdtui.guidance.check_result import CheckResult
from etcdtui.guidance.current_hints import format_key
from etcdtui.guidance.refusals import Refusal
from etcdtui.guidance.write_keys import WriteKey
from etcdtui.model.cluster.storage.surviving_data import DataPosition, Survivor, is_same_cluster
from etcdtui.procedures.engine.conditions import refuse_as_unknown
from etcdtui.procedures.engine.procedure import ClusterAccess
from etcdtui.procedures.restore import step_keys
from etcdtui.procedures.restore.decision import ControlPlaneNode, RestoreTargets
from etcdtui.procedures.restore.step_order import make_steps_for_decision
from etcdtui.procedures.restore.steps.move_back import find_first_complete_path
from etcdtui.procedures.restore.surveying.databases import (
    get_database_path,
    read_current_database,
    read_database,
)
from etcdtui.procedures.restore.undo.undo_decision import UndoParameters
from etcdtui.procedures.restore.undo.undo_gate import UndoOutlook, describe_move_back
from etcdtui.text import join_with_and


@dataclass(frozen=True, slots=True)
class MovedFiles:
    """The files that ``restore`` moved. ``targets`` names the paths to which the undo moves files itself."""

    restore: RestoreTargets
    undo: UndoParameters
    targets: RestoreTargets
    # Maps a host and an original path to where the file may be now, the most likely location first.
    locations: Mapping[tuple[str, str], tuple[str, ...]]

    @property
    def nodes_with_data(self) -> tuple[ControlPlaneNode, ...]:
        return tuple(node for node in self.restore.stopped_nodes if node.host not in self.undo.bare)

    @property
    def expects_quorum(self) -> bool:
        return self.restore.had_quorum or self.undo.has_quorum

    @property
    def outlook(self) -> UndoOutlook:
        return describe_move_back(self.restore, self.undo.bare, expects_quorum=self.expects_quorum)

    def list_manifest_sources(self, node: ControlPlaneNode, pod: str) -> tuple[str, ...]:
        moved_by_restore = self.locations.get((node.host, node.get_manifest_path(pod)), ())
        return (*moved_by_restore, self.targets.get_moved_manifest_path(node, pod))

    def list_data_sources(self, node: ControlPlaneNode) -> tuple[str, ...]:
        """List from where a host's data is moved back, in the order in which they are tried."""
        if self.undo.failed_before_etcd and node == self.restore.recovery:  # the script left it in place
            renamed = filter(None, [self.restore.unreadable_data])
            return (*renamed, self.targets.get_moved_data_path(node), self.restore.copied_data)
        # Data that the restore never moved, or that is back already, has just been moved away by the undo.
        moved_by_restore = self.locations.get((node.host, node.member_directory), ())
        return (*moved_by_restore, self.targets.get_moved_data_path(node))

    def find_data(self, cluster: ClusterAccess, node: ControlPlaneNode) -> str:
        """Return the directory with the data that the host would start with, or "". Raises Unreachable."""
        paths = (*self.list_data_sources(node), node.member_directory)
        safety_copy_last = sorted(paths, key=lambda path: path == self.restore.copied_data)
        return find_first_complete_path(node, safety_copy_last, cluster)


def locate_moved_files(restore: RestoreTargets, undo: UndoParameters) -> MovedFiles:
    """Return where each file may be now, according to the moves that the restore's steps declare."""
    locations: dict[tuple[str, str], tuple[str, ...]] = {}
    for step in make_steps_for_decision(restore):
        if step.key == step_keys.SCRIPT and not undo.ran:
            continue  # its directories may hold files from an earlier restore
        for change in step.changes or ():
            if change.path:
                host_and_path = (change.host, change.path)
                locations[host_and_path] = (*locations.get(host_and_path, ()), *change.undo_sources)
    targets = replace(restore, stamp=undo.stamp, beside=undo.beside or (), stops_all_pods_first=True)
    return MovedFiles(restore, undo, targets, locations)


def check_old_data_exists(files: MovedFiles, cluster: ClusterAccess) -> CheckResult:
    """Check that every host still has data to return to."""
    for node in files.nodes_with_data:
        if not files.find_data(cluster, node):
            return CheckResult(
                False,
                f"The old data of {node.host} is gone: nothing was found at "
                f"{join_with_and(files.list_data_sources(node))}. {_advise_new_undo()}",
                code=Refusal.DATA_MISSING,
            )
    return CheckResult(True, "Every host still has its old data.")


def check_data_is_of_one_cluster(files: MovedFiles, cluster: ClusterAccess) -> CheckResult:
    """Check that nobody has restored or continued the cluster in another way.

    All data that is moved back or away must be from one cluster, and the newest of it must come back.
    """
    positions: dict[str, DataPosition] = {}
    returning_revision = 0
    for node in files.restore.stopped_nodes:
        returning = files.find_data(cluster, node) if node in files.nodes_with_data else ""
        directories = (returning, node.member_directory, files.targets.get_moved_data_path(node))
        for directory in filter(None, dict.fromkeys(directories)):
            database = _read_database(cluster, node, directory)
            position = database.position
            if database.unreadable and directory != returning:  # it would be given up
                return refuse_as_unknown(f"{database.error} It may be newer. Try again. {_advise_new_undo()}")
            if position is None:
                continue
            positions[f"{directory} on {node.host}"] = position
            if directory == returning:
                returning_revision = max(returning_revision, position.revision)
    problems = [
        f"{name} and {other_name} are from different clusters."
        for (name, position), (other_name, other) in combinations(positions.items(), 2)
        if not is_same_cluster(position.members, other.members)
    ]
    problems += [
        f"{name} is newer than the data that would be moved back."
        for name, position in positions.items()
        if position.revision > returning_revision
    ]
    if problems:
        return CheckResult(False, f"{problems[0]} {_advise_new_undo()}", code=Refusal.STATE_CHANGED)
    return CheckResult(True, "All readable data is from the cluster as it was before the restore.")


def _read_database(cluster: ClusterAccess, node: ControlPlaneNode, directory: str) -> Survivor:
    if directory == node.member_directory:
        return read_current_database(cluster, node)
    return read_database(cluster, node.host, get_database_path(directory))


def _advise_new_undo() -> str:
    return f"Abandon this run, then {format_key(WriteKey.UNDO_RESTORE)} plans the undo for the current state."
