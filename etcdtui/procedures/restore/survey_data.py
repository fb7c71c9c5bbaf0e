"""Finds the surviving etcd data on all control plane hosts, from running members and from disks.

Nothing is stopped or copied. A host that does not respond in time is listed as unknown.
"""

from __future__ import annotations

import threading
import time
from collections.abc import Callable
from dataclasses import dataclass, replace
from urllib.parse import urlsplit

from etcdtui.errors import EtcdTuiError, NotFound
from etcdtui.etcd.snapshot.bbolt import Damaged
from etcdtui.model.advice.surviving_data import Position, Survivor
from etcdtui.model.cluster.view import ClusterView, HostView
from etcdtui.model.diagnosis.causes import DIES_OF_DATA
from etcdtui.model.diagnosis.report import get_diagnosis
from etcdtui.model.members import EndpointStatus, Member, MemberList
from etcdtui.monitoring.diagnoses import diagnose_members
from etcdtui.procedures.engine.procedure import ClusterAccess
from etcdtui.remote.etcd_data import OnDisk, read_position
from etcdtui.text import grouped

PATIENCE = 30.0  # seconds for all hosts together


@dataclass(frozen=True, slots=True)
class SurveyProgress:
    """The progress of the survey of one host or, if ``host`` is empty, of the backup locations."""

    host: str
    sentence: str
    over: bool = False
    trouble: bool = False


Hear = Callable[[SurveyProgress], None]
"""May be called from any thread, even after the survey has finished."""


def unheard(_: SurveyProgress) -> None:
    """Ignore all progress."""


@dataclass(slots=True)
class _Asked:
    host: HostView
    found: OnDisk | None = None
    trouble: str = "It did not respond in time."
    absent: bool = False
    unread: bool = True  # if its data could not be read


def gather(
    world: ClusterAccess, patience: float = PATIENCE, hear: Hear = unheard
) -> tuple[ClusterView, tuple[Survivor, ...]]:
    """Return a survivor for every host and every member, including unknown ones.

    The view that they were determined from is returned too, so that the loss is computed from the same data.
    """
    asked = [_Asked(host) for host in world.view().hosts]
    threads = [
        threading.Thread(target=_ask, args=(world, one, hear), name="survivor", daemon=True) for one in asked
    ]
    for thread in threads:
        thread.start()
    end = time.monotonic() + patience
    # Probe the members too, because a readable database does not mean that etcd can start.
    probes = diagnose_members(world, patience).probes
    for thread in threads:
        thread.join(max(0.0, end - time.monotonic()))
    view = replace(world.view(), probes=probes)
    now = {host.name: host for host in view.hosts}
    for one in asked:
        one.host = now.get(one.host.name, one.host)
    listing = view.members.value
    return view, (*(_survivor(view, listing, one) for one in asked), *_unhosted(view, listing))


def _ask(world: ClusterAccess, one: _Asked, hear: Hear) -> None:
    layout, name = world.layout_of(one.host.name), one.host.name
    hear(SurveyProgress(name, "Reading its data in place."))
    try:
        one.found = read_position(world.runner(one.host.name), layout.sudo, layout.at(layout.data))
    except NotFound as exc:
        one.trouble = exc.message
        one.absent = True
        one.unread = False
    except Damaged as exc:
        one.trouble = exc.message
        one.unread = False
    except EtcdTuiError as exc:
        one.trouble = why_unread(one.host, exc)
    found = one.found
    said = f"Its data is at revision {grouped(found.position.revision)}." if found else one.trouble
    hear(SurveyProgress(name, said, trouble=found is None and not one.absent))


def why_unread(host: HostView, error: EtcdTuiError) -> str:
    """Explain why a host could not be read.

    If neither SSH nor the API reaches it, say so, because the last of the two errors alone would mislead.
    """
    gone = host.link.problem is not None and not host.reach.whole
    return f"{host.name} is unreachable." if gone else error.message


def _survivor(view: ClusterView, listing: MemberList | None, asked: _Asked) -> Survivor:
    host, disk = asked.host, asked.found
    member = member_of(view, host)
    endpoint = view.endpoint_of(member) if member else None
    status = endpoint.status.current(view.now, endpoint.fresh) if endpoint else None
    offset = host.facts.value.clock_offset if host.facts.value else None
    position = _together(status, disk.position if disk else None)
    known = {m.id for m in listing.members if m.listed} if listing else set()
    told = set(position.members) if position else set()
    foreign = bool(known and told and not known & told)
    if status is not None and listing is not None and listing.cluster_id and status.cluster_id:
        foreign = foreign or status.cluster_id != listing.cluster_id
    seen = get_diagnosis(view, member.id) if member and status is None else None
    written_at: float | None
    if disk:
        written_at = disk.written - (offset or 0.0)
        size_bytes = disk.size
    else:
        written_at = endpoint.status.at if status and endpoint else None
        size_bytes = status.db_size if status else 0
    return Survivor(
        name=member.label if member else host.node or host.name,
        host=host.name,
        running=status is not None,
        position=position,
        written=written_at,
        size=size_bytes,
        counting=status.raft_term if status else None,
        foreign=foreign,
        trouble="" if position else asked.trouble,
        absent=position is None and asked.absent,
        unread=position is None and asked.unread,
        cannot_start=seen is not None and seen.cause in DIES_OF_DATA,
    )


def _together(status: EndpointStatus | None, disk: Position | None) -> Position | None:
    """Combine a running member's status with its data on disk.

    The status takes precedence, but only the data on disk has the term.
    """
    if status is None:
        return disk
    if disk is None:
        return Position(status.raft_applied, status.revision)
    return Position(
        max(status.raft_applied, disk.index or 0),
        max(status.revision, disk.revision),
        disk.term,
        disk.members,
        disk.version,
    )


def member_of(view: ClusterView, host: HostView) -> Member | None:
    """Return the member on a host, found by name, or else by an address that is unique among hosts and
    members.
    """
    listing = view.members.value
    members = listing.members if listing else ()
    holders = (m for m in members if view.holds_name(m))
    named = next((m for m in holders if m.name and m.name in (host.node, host.name)), None)
    if named is not None or any(h is not host and h.address == host.address for h in view.hosts):
        return named
    there = [m for m in members if any(urlsplit(u).hostname == host.address for u in m.peer_urls)]
    return there[0] if len(there) == 1 else None


def _unhosted(view: ClusterView, listing: MemberList | None) -> tuple[Survivor, ...]:
    """Return a survivor for each member whose host is unknown."""
    hosted = {member.id for host in view.hosts if (member := member_of(view, host))}
    return tuple(
        Survivor(member.label, "", trouble="Its SSH host is unknown. Add it to clusters.toml.")
        for member in (listing.members if listing else ())
        if member.id not in hosted
    )
