"""What the dashboard proposes on the first page of a restore."""

from etcdtui.procedures.restore.plan import RestoreRequest
from etcdtui.procedures.restore.quorum_plan import QuorumRequest


def press_enter(world, options=None):
    """Return the request that Enter leads to. The referee judges its plan. Raises EtcdTuiError."""
    options = options or world.etcdtui.operations.load_restore_options(None)
    world.log(f"Enter: {options.advice.answer}")
    request = (QuorumRequest if options.advice.prefers_survivor else RestoreRequest)(options.survey)
    world.proposed_request = request
    return request
