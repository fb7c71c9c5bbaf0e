"""Detects clients that overload etcd with reads or writes, and names the resource and the account."""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping
from dataclasses import replace

from etcdtui.model.cluster.measurements.profile import Audit, MemberProfile, Profile, Resource
from etcdtui.model.cluster.measurements.slowness import LARGE_WRITES, LOOP, reads_much
from etcdtui.model.cluster.member_state import MemberHealth
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.diagnosis.causes import Cause, Culprit, CulpritKind, Diagnosis, Sure
from etcdtui.text import age, counted, grouped, size

FLOOD = 100.0  # of one kind in one namespace
FRESH_AUDIT = 600.0
_PLATFORM = re.compile(r"system:(?!serviceaccount:)|system:serviceaccount:(openshift|kube)-")
_WRITES = ("create", "update", "patch", "apply", "delete")


def blame_clients(
    view: ClusterView, profile: Profile, rows: Mapping[int, MemberHealth]
) -> Iterator[tuple[int, Diagnosis]]:
    """Yield (member ID, diagnosis) for the members that clients overload.

    Heavy reads are reported for every member that serves them, and heavy writes for the member that receives
    the most.
    """
    audit = view.audit if view.audit is not None and view.now - view.audit.at <= FRESH_AUDIT else None
    known = [one for one in profile.members if one.member_id in rows]
    writer = max(known, key=lambda one: one.metrics.traffic.received if one.metrics else 0.0, default=None)
    writes = _blame_writes(writer, profile, audit) if writer else None
    for seen in known:
        write_load = writes if seen is writer else None
        name = rows[seen.member_id].member.label
        found = _blame_reads(seen, name, profile, audit, write_load) or write_load
        if found:
            yield seen.member_id, found


def _blame_reads(
    seen: MemberProfile, name: str, profile: Profile, audit: Audit | None, writes: Diagnosis | None
) -> Diagnosis | None:
    if seen.metrics is None or not reads_much(seen.metrics):
        return None
    # Every API server watches every write, and receives the previous value too.
    written = sum(one.metrics.traffic.received for one in profile.members if one.metrics)
    if seen.metrics.traffic.sent < 2 * len(profile.members) * written:
        return None
    rate = f"{size(seen.metrics.traffic.sent)}/s"
    also_writes = (f"also: {writes.what}",) if writes else ()
    because = (f"it sends {rate} to its clients", *also_writes)
    top = next((one for one in seen.ranges if one.size >= 1 << 20), None)
    if top is None:
        found = Diagnosis(Cause.LARGE_READS, f"clients are reading {rate} from {name}", because)
        return _name_account(found, audit, ("list",), None)
    logged = (
        f"its log: {counted(top.count, 'slow read')} of {top.resource}, up to {grouped(top.objects)} objects"
    )
    # An API server lists everything once when it starts, so a single large read means little.
    again, sure = ("keeps listing", Sure.CERTAIN) if top.count >= 3 else ("is listing", Sure.UNSURE)
    what = f"a client {again} {top.resource} on {name}, {size(top.size)} at a time"
    found = Diagnosis(Cause.LARGE_READS, what, (because[0], logged, *because[1:]), sure)
    return _name_account(found, audit, ("list",), top.resource)


def _blame_writes(seen: MemberProfile, profile: Profile, audit: Audit | None) -> Diagnosis | None:
    sample = profile.writes
    if sample is None or seen.metrics is None or sample.count < LOOP:
        return None
    # writes per second that each sampled write stands for
    each = seen.metrics.traffic.writes / sample.count
    writes, rate = sample.resource_writes * each, sample.resource_bytes * each
    loops = sample.key_writes >= LOOP and sample.key_writes * each >= LOOP / 2 and writes >= LOOP
    floods = writes >= FLOOD and sample.resource.kind != "leases"  # each node renews its own
    if not (loops or floods or rate >= LARGE_WRITES):
        return None
    what = f"a client writes {sample.resource} {writes:.0f} times a second, {size(rate)}/s"
    because: tuple[str, ...] = (f"{sample.resource_writes} of {sample.count} consecutive writes",)
    if loops:
        because += (f"{sample.key} is rewritten {sample.key_writes * each:.0f} times a second",)
    found = Diagnosis(Cause.WRITE_LOAD, what, because, Sure.CERTAIN if loops else Sure.LIKELY)
    return _name_account(found, audit, _WRITES, sample.resource)


def _name_account(
    found: Diagnosis, audit: Audit | None, verbs: tuple[str, ...], resource: Resource | None
) -> Diagnosis:
    """Add the responsible account from the audit logs to the diagnosis.

    An account is named only if its requests took at least half of the time spent on all matching requests.
    """
    if resource is not None:
        found = replace(found, culprits=(Culprit(CulpritKind.RESOURCE, str(resource)),))
    if audit is None:
        return found
    like = [
        one for one in audit.requests if one.verb in verbs and (not resource or resource.covers(one.resource))
    ]
    if not like or like[0].count < 3 or like[0].seconds < sum(one.seconds for one in like) / 2:
        if audit.unread and not like:
            why = audit.unread[0].rstrip(".")
        else:
            why = "no account stands out in the audit logs"
        step = "Find the client: it may be using etcd directly, or OpenShift's own API server"
        return replace(found, because=(*found.because, why), step=step)
    top = like[0]
    step = f"Scale down or repair the client that runs as {top.account}"
    if _PLATFORM.match(top.account):
        step = f"Find out what keeps {top.account} busy. Do not stop it"
    seen = f"audit logs: {top.verb} {top.resource}, {grouped(top.count)} times in {age(audit.span)}"
    return replace(
        found,
        because=(seen, *found.because),
        step=step,
        culprits=(*found.culprits, Culprit(CulpritKind.ACCOUNT, top.account)),
    )
