"""Rules about a node that is reserved for a reboot, and may go down at any moment."""

from collections.abc import Iterator
from dataclasses import replace

from etcdtui.advice_text import Advice
from etcdtui.guidance.refusals import Refusal
from etcdtui.model.cluster.nodes import join_nodes
from etcdtui.model.cluster.reservation import RESERVATION_SECONDS, Reservation
from etcdtui.model.cluster.view import ClusterView, HostView
from etcdtui.model.obstacles.api_server_rules import is_api_server_ready
from etcdtui.model.obstacles.obstacle import Obstacle
from etcdtui.model.obstacles.situation import Situation
from etcdtui.model.sources.unknown import Unknown
from etcdtui.text import format_duration


def require_no_reservation(situation: Situation) -> Iterator[Obstacle]:
    view = situation.view
    return (report_reservation(view, reservation) for reservation in list_open_reservations(view))


def require_no_other_reservation(situation: Situation) -> Iterator[Obstacle]:
    view = situation.view
    others = (other for other in list_open_reservations(view) if other.node != situation.node.name)
    return (report_reservation(view, other) for other in others)


def report_reservation(view: ClusterView, reservation: Reservation) -> Obstacle:
    remaining = format_duration(RESERVATION_SECONDS - reservation.age)
    if not reservation.node:
        return Obstacle(Refusal.NODE_RESERVED, "a reservation is unreadable", f"It expires in {remaining}.")
    hint = Advice(
        f"Wait until it has rebooted, or {remaining} at most. If it will not go down, release it:",
        view.hints.format_cli_command("maintenance", reservation.node, "--release"),
    )
    reason = f"{reservation.node} is reserved for a reboot by {reservation.owner}"
    return Obstacle(Refusal.NODE_RESERVED, reason, hint)


def list_reservations(view: ClusterView) -> list[Reservation]:
    """List the newest copy of each that has not expired, the newest first."""
    copies = filter(None, (observe_reservation(view, host) for host in view.hosts))
    newest = {(copy.run, copy.node): copy for copy in sorted(copies, key=lambda copy: -copy.age)}
    return sorted((x for x in newest.values() if x.age < RESERVATION_SECONDS), key=lambda x: x.age)


def list_open_reservations(view: ClusterView) -> list[Reservation]:
    """List those whose node is not seen to have returned."""
    return [reservation for reservation in list_reservations(view) if not _has_returned(view, reservation)]


def observe_reservation(view: ClusterView, host: HostView) -> Reservation | None:
    """Return the host's reservation if it answers. Every majority of the hosts has a copy of an open one."""
    facts = view.observe_host_files(host)
    if isinstance(facts, Unknown) or not isinstance(facts.reservation, Reservation):
        return None
    return replace(facts.reservation, age=facts.reservation.age + (host.facts.age(view.now) or 0.0))


def observe_boot_id(view: ClusterView, host: HostView | None) -> str:
    """Return the host's current boot ID, or "" if that is unknown."""
    if host is None or isinstance(facts := view.observe_host(host), Unknown):
        return ""
    return facts.boot_id


def _has_returned(view: ClusterView, reservation: Reservation) -> bool:
    """The other rules wait for its member, but would only warn of its API server."""
    node = next((node for node in join_nodes(view) if node.name == reservation.node), None)
    if node is None or observe_boot_id(view, node.host) in ("", reservation.boot_id):
        return False
    return node.row is None or is_api_server_ready(view, node.row) is not False
