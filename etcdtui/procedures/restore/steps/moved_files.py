"""The declared changes of steps that move files on a host.

The undo of a restore follows these declarations: it moves back whatever a step declares here.
"""

import shlex
from collections.abc import Iterable, Iterator
from dataclasses import replace

from etcdtui.procedures.engine.changes import ChangesFromHistory, StepChange
from etcdtui.procedures.engine.history import StepHistory
from etcdtui.procedures.engine.procedure import Step
from etcdtui.procedures.restore import step_keys
from etcdtui.procedures.restore.decision import ControlPlaneNode, RestoreTargets
from etcdtui.procedures.states import StepState

UNDO_ORDER_FILES, UNDO_ORDER_DATA, UNDO_ORDER_PODS, UNDO_ORDER_ETCD = range(4)
"""The order of the undo on a host. etcd's manifest comes last, because it starts etcd."""


def make_move_change(
    node: ControlPlaneNode, path: str, *locations: str, description: str, undo_order: int = UNDO_ORDER_FILES
) -> StepChange:
    """Declare that a step moves a file or directory to the last of ``locations``.

    An earlier attempt may have moved it to one of the others. If a file is there, the step's check returns
    its location as the fact ``{"paths": [location]}``, so that the run's report can name it.
    """
    destination = locations[-1]
    is_directory = undo_order == UNDO_ORDER_DATA
    # With -T, mv does not move the directory into one that already exists.
    flags = ("-n", "-T") if is_directory else ("-n",)
    undo = shlex.join((*node.layout.sudo, "mv", *flags, "--", destination, path))
    return StepChange(
        description,
        undo=undo,
        host=node.host,
        moved_to=destination,
        undo_order=undo_order,
        path=path,
        undo_sources=locations,
    )


def make_manifest_move_change(
    node: ControlPlaneNode,
    pod: str,
    destination: str,
    description: str = "",
    *,
    earlier_destination: str = "",
) -> StepChange:
    """Declare that a pod's manifest is moved to ``destination``.

    ``earlier_destination`` is where an earlier attempt may have put it.
    """
    locations = (earlier_destination, destination) if earlier_destination else (destination,)
    undo_order = UNDO_ORDER_ETCD if pod == "etcd" else UNDO_ORDER_PODS
    return make_move_change(
        node,
        node.get_manifest_path(pod),
        *locations,
        description=description or f"the manifest of {pod}",
        undo_order=undo_order,
    )


def make_data_move_change(
    node: ControlPlaneNode, destination: str, description: str = "etcd's data", *, later_destination: str = ""
) -> StepChange:
    """Declare that etcd's data is moved to ``destination``.

    ``later_destination`` is where it may have been moved since.
    """
    change = make_move_change(
        node, node.member_directory, destination, description=description, undo_order=UNDO_ORDER_DATA
    )
    return replace(change, undo_sources=(destination, later_destination)) if later_destination else change


def declare_disable_script_moves(decision: RestoreTargets, stop_steps: Iterable[Step]) -> Iterator[Step]:
    """Tell the report and the undo where etcd's manifest is on a host that disable-etcd.sh has stopped."""
    nodes = {step_keys.name_pod_stop(node.host): node for node in decision.stopped_nodes if node.disabled}
    for step in stop_steps:
        if node := nodes.get(step.key):
            moved = decision.get_moved_manifest_path(node, "etcd")
            change = make_manifest_move_change(
                node, "etcd", node.disabled_manifest, earlier_destination=moved
            )
            yield replace(step, changes=(change,), derive_changes=_make_disable_etcd_reporter(node, moved))
        else:
            yield step


def _make_disable_etcd_reporter(node: ControlPlaneNode, earlier_destination: str) -> ChangesFromHistory:
    """Return a function that reports where disable-etcd.sh, or an earlier attempt, moved etcd's manifest.

    The script may fail while it waits, after it has already moved the manifest.
    """

    def list_changes(history: StepHistory) -> Iterable[StepChange]:
        locations = [node.disabled_manifest, earlier_destination]
        if history.state is StepState.DONE:
            locations = [location for location in locations if location in history.moved_paths]
        if not locations:
            return []
        likeliest_location = locations[0]
        change = make_manifest_move_change(node, "etcd", likeliest_location)
        return [replace(change, is_certain=history.succeeded)]

    return list_changes
