"""Gathers the evidence for whether a node may go down, for a backup and for every check of maintenance.

etcdtui says that a node may go down only after this module has probed the members and their API servers,
because a member that is between two crashes looks healthy in an ordinary view. An ordinary view is enough to
take that permission back when it shows a new fault, but never enough to give it.
"""

from collections.abc import Mapping
from dataclasses import replace
from functools import partial

from etcdtui.guidance.refusals import Refusal
from etcdtui.model.assessment.assessment import assess_cluster
from etcdtui.model.cluster.probes.api_server import ApiServerInspection
from etcdtui.model.cluster.probes.probe import MemberProbeResult
from etcdtui.model.cluster.view import ClusterView, HostView
from etcdtui.model.planning.node_maintenance import check_take_down_any
from etcdtui.model.sources.wait_limits import STORES_GRACE_SECONDS
from etcdtui.monitoring.api_server_inspection import inspect_api_server
from etcdtui.monitoring.diagnoses import PROBE_WAIT_TIMEOUT, diagnose_members, list_members_to_diagnose
from etcdtui.parallel import BackgroundCall, Failure, Value
from etcdtui.procedures.engine.procedure import ClusterAccess

REFRESH_TIMEOUT = 10.0  # seconds to wait for all sources to be polled again
LISTING_TIMEOUT = 60.0  # seconds for all backup locations to be listed
MAX_PROBE_AGE_SECONDS = 10.0  # for probes that were started ahead of the question
PROBE_RENEWAL_SECONDS = 6.0  # older ones might expire before the question

_Probes = Mapping[int, MemberProbeResult]


class EarlyProbes:
    """Probes that run beside other work, so that the answer which follows it need not wait for them."""

    def __init__(self) -> None:
        self._call: BackgroundCall[_Probes] | None = None
        self._started_at = 0.0

    def start(self, cluster: ClusterAccess) -> None:
        """Return at once. Probes that are running, or will stay current for a while, are not repeated."""
        if not (self._call and self._call.is_running) and not self._is_younger(
            cluster, PROBE_RENEWAL_SECONDS
        ):
            self._started_at = cluster.now()
            probe = partial(_probe_control_plane, cluster)
            self._call = BackgroundCall("probing the members", probe, runtime=cluster.runtime)

    def collect(self, cluster: ClusterAccess) -> _Probes | None:
        """Wait for the probes. Return None if they have failed or are too old."""
        if self._call is None or not self._is_younger(cluster, MAX_PROBE_AGE_SECONDS):
            return None
        outcome = self._call.wait()
        return outcome.value if isinstance(outcome, Value) else None

    def _is_younger(self, cluster: ClusterAccess, seconds: float) -> bool:
        return self._call is not None and 0 <= cluster.now() - self._started_at <= seconds


def observe_for_take_down(cluster: ClusterAccess, early_probes: EarlyProbes | None = None) -> ClusterView:
    """Return a fresh view with probes of the members and their API servers, and with the backups.

    Only a probe shows a member that is between two crashes. A slow store is waited for only if its listing
    could change an answer.
    """
    started_at = cluster.now()
    probes = early_probes.collect(cluster) if early_probes else None
    # Early probes may be from before a fault that the members show by now.
    if probes is None or list_members_to_diagnose(view := _refresh_everything(cluster)):
        probes = _probe_control_plane(cluster)
        view = _refresh_everything(cluster)
    if _depends_on_late_listing(replace(view, probes=probes), started_at):
        view = cluster.refresh_backup_listings(LISTING_TIMEOUT)
    return replace(view, probes=probes)


def _refresh_everything(cluster: ClusterAccess) -> ClusterView:
    """Poll the sources and list the backups at the same time."""
    list_backups = partial(cluster.refresh_backup_listings, STORES_GRACE_SECONDS)
    listing = BackgroundCall("listing the backups", list_backups, runtime=cluster.runtime)
    cluster.refresh_view(REFRESH_TIMEOUT)
    if isinstance(outcome := listing.wait(), Failure):
        raise outcome.error
    return cluster.view()


def _depends_on_late_listing(view: ClusterView, since: float) -> bool:
    listed = tuple(location for location in view.locations if (location.copies.read_at or 0.0) >= since)
    if len(listed) == len(view.locations):
        return False
    verdicts = check_take_down_any(replace(view, locations=listed)).member_verdicts
    return any([blocker.code for blocker in verdict.blockers] == [Refusal.NO_BACKUP] for verdict in verdicts)


def _probe_control_plane(cluster: ClusterAccess) -> _Probes:
    voters = [row for row in assess_cluster(cluster.view()).health.members if row.is_voting]
    server_calls: dict[int, BackgroundCall[ApiServerInspection]] = {
        row.member.id: BackgroundCall(
            "inspecting an API server",
            partial(_inspect_api_server, cluster, host),
            PROBE_WAIT_TIMEOUT,
            runtime=cluster.runtime,
        )
        for row in voters
        if (host := row.host) and host.link.problem is None and host.access_method.has_host_access
    }
    probes = dict(diagnose_members(cluster, extra_ids=[row.member.id for row in voters]).probes)
    for member_id, call in server_calls.items():
        if member_id in probes and isinstance(outcome := call.wait(), Value):
            probes[member_id] = replace(probes[member_id], api_server=outcome.value)
    return probes


def _inspect_api_server(cluster: ClusterAccess, host: HostView) -> ApiServerInspection:
    return inspect_api_server(cluster.runner(host.name), cluster.get_layout(host.name), host.name, host.node)
