"""Rules for causes that will make a healthy member fail within days."""

from __future__ import annotations

from etcdtui.model.cluster.certificate_expiry import expiring
from etcdtui.model.cluster.disk_room import room_of
from etcdtui.model.diagnosis.causes import Cause, Diagnosis, Sure
from etcdtui.model.diagnosis.evidence import Evidence
from etcdtui.text import age, size


def soon(e: Evidence) -> Diagnosis | None:
    """Look for upcoming failures of a healthy member. For an unhealthy one, another cause explains more."""
    if not e.row.well or not e.row.current:
        return None
    return _disk(e) or _certificates(e) or drifting_clock(e)


def _disk(e: Evidence) -> Diagnosis | None:
    if e.row.host is None:
        return None
    room = room_of(e.view, e.row.host, e.probe.own.disk if e.probe.own else None)
    if room is None or not room.short:
        return None
    left = f"{size(room.disk.free)} of {size(room.disk.total)} free on {room.disk.path}"
    if room.full_in is None:
        return Diagnosis(Cause.DISK_FILLS, f"{e.name}'s etcd disk is almost full", (left,), Sure.CERTAIN)
    hourly_growth = size(int(room.growth.rate * 3600))
    seen = f"usage has grown by {hourly_growth} per hour over the last {age(room.growth.seconds)}"
    what = f"{e.name}'s etcd disk will be full in {age(room.full_in)}"
    return Diagnosis(Cause.DISK_FILLS, what, (left, seen), Sure.LIKELY)


def _certificates(e: Evidence) -> Diagnosis | None:
    facts = e.row.host.facts.value if e.row.host else None
    found = expiring(facts, e.row.member.name, e.view.now) if facts else {}
    if not found:
        return None
    told = tuple(f"{secret}: {age(one.not_after - e.view.now)} left" for secret, one in found.items())
    first = next(iter(found.values()))
    time_left = age(first.not_after - e.view.now)
    what = f"a certificate on {e.name} expires in {time_left}"
    return Diagnosis(Cause.EXPIRES, what, told, Sure.CERTAIN)


def drifting_clock(e: Evidence) -> Diagnosis | None:
    source = e.time_source
    if source is None or not source.lost:
        return None
    if source.server:
        heard = f"last measurement from {source.server} {age(source.silent)} ago"
    else:
        heard = "chrony has no time server"
    what = f"the clock on {e.name} is drifting: it has no time server"
    if source.without_chrony:
        because = ("chronyd is disabled, and PTP's phc2sys is not running",)
        return Diagnosis(Cause.CLOCK_ALONE, what, because, Sure.CERTAIN, "Repair PTP, or enable chronyd", "")
    return Diagnosis(Cause.CLOCK_ALONE, what, (heard,), Sure.CERTAIN)
