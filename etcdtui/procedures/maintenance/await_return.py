"""Waits until a node that a script has prepared has rebooted and is back. It changes nothing."""

from etcdtui.advice_text import Advice
from etcdtui.errors import NotAllowed
from etcdtui.guidance.current_hints import format_cli_command
from etcdtui.guidance.refusals import Refusal
from etcdtui.model.cluster.nodes import ClusterNode
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.obstacles.reservation_rules import list_reservations, observe_boot_id
from etcdtui.model.planning.member_return import check_member_recovered, describe_member_problem
from etcdtui.monitoring.diagnoses import diagnose_members
from etcdtui.procedures.engine.procedure import ClusterAccess
from etcdtui.procedures.engine.session import Stopwatch
from etcdtui.procedures.maintenance.node_turn import choose_pause
from etcdtui.procedures.take_down import REFRESH_TIMEOUT
from etcdtui.text import format_duration


def await_return(cluster: ClusterAccess, node: ClusterNode, member_id: int, seconds: float) -> str:
    """Return the result for people. Raises NotAllowed."""
    view = cluster.refresh_view(REFRESH_TIMEOUT)
    reservation = next((x for x in list_reservations(view) if x.node == node.name), None)
    if reservation is None:
        hint = Advice(
            "Before a reboot, run:", format_cli_command("maintenance", node.name, "--prepare", "--yes")
        )
        raise NotAllowed(
            f"{node.name} is not reserved, so its boot ID is unknown.", hint, code=Refusal.BAD_REQUEST
        )

    def read_boot_id(view: ClusterView) -> str:
        return observe_boot_id(view, view.find_host(node.host.name if node.host else node.name))

    waited = Stopwatch(cluster.runtime)
    while True:
        recovered = check_member_recovered(view, member_id)
        if recovered.allowed and read_boot_id(view) not in ("", reservation.boot_id):
            return Advice(f"{node.name} has rebooted.", recovered.reason)
        if waited.seconds >= seconds:
            break
        cluster.runtime.sleep(choose_pause(waited))
        view = cluster.refresh_view(REFRESH_TIMEOUT)
    if read_boot_id(view) == reservation.boot_id:
        hint = Advice("Reboot it, or release it:", format_cli_command("maintenance", node.name, "--release"))
        raise NotAllowed(f"{node.name} has not rebooted.", hint, code=Refusal.NOT_REBOOTED)
    raise NotAllowed(
        f"{node.name} has not returned within {format_duration(seconds)}.",
        describe_member_problem(diagnose_members(cluster), member_id) or recovered.reason,
        code=Refusal.MEMBER_UNHEALTHY,
    )
