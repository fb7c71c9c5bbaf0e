"""Tells whether etcdtui runs on a host of the cluster, however that host is reached."""

import socket
from collections.abc import Collection, Iterable
from dataclasses import replace
from functools import lru_cache
from pathlib import Path

from etcdtui.model.backups.locations import BackupCopy, Location, LocationView
from etcdtui.model.cluster.identity_key import IdentityKey
from etcdtui.model.cluster.view import HostView

UPTIME_FILE = Path("/proc/uptime")
BOOT_TIME_TOLERANCE_SECONDS = 120.0  # a host's boot time is late by as much as its answer was


def mark_locations_on_host(
    listings: Collection[LocationView],
    own_locations: Collection[Location],
    hosts: Iterable[HostView],
    now: float,
) -> tuple[LocationView, ...]:
    """If this machine is a host, mark its ``own_locations``, whose copies are then not off the cluster."""
    if not (any(listing.location.on_host for listing in listings) or _is_among_hosts(hosts, now)):
        return tuple(listings)
    return tuple(
        _mark_listing(listing) if listing.location in own_locations else listing for listing in listings
    )


def _mark_listing(listing: LocationView) -> LocationView:
    copies = listing.copies
    if copies.value:
        copies = replace(copies, value=_mark_copies(IdentityKey(copies.value)))
    return replace(listing, location=replace(listing.location, on_host=True), copies=copies)


@lru_cache(maxsize=16)  # the identity of the result is a cache key too
def _mark_copies(copies: IdentityKey[tuple[BackupCopy, ...]]) -> tuple[BackupCopy, ...]:
    return tuple(replace(copy, location=replace(copy.location, on_host=True)) for copy in copies.value)


def _is_among_hosts(hosts: Iterable[HostView], now: float) -> bool:
    """Return whether a host has this machine's name, and is not seen to have booted at another time.

    Neither is enough alone. Clusters reuse names, and hosts that are containers share a kernel.
    """
    own_name = socket.gethostname().partition(".")[0]
    for host in hosts:
        facts = host.facts.value
        name = facts.hostname if facts and facts.hostname else host.node or host.name
        if name.partition(".")[0] == own_name and _may_be_own_boot(facts.booted_at if facts else None, now):
            return True
    return False


def _may_be_own_boot(booted_at: float | None, now: float) -> bool:
    try:
        uptime = float(UPTIME_FILE.read_text(encoding="ascii").split()[0])
    except OSError:
        return False  # every host has that file
    return booted_at is None or abs(now - uptime - booted_at) < BOOT_TIME_TOLERANCE_SECONDS
