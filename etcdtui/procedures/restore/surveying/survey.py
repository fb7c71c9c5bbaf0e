"""Surveys all hosts and their data in parallel before a restore is planned. Changes nothing."""

from collections.abc import Mapping
from dataclasses import dataclass, field, replace
from functools import partial
from urllib.parse import urlsplit

from etcdtui.errors import NotAllowed
from etcdtui.guidance.refusals import Refusal
from etcdtui.model.cluster.storage.surviving_data import Survivor
from etcdtui.model.cluster.unread_sources import (
    SourceKind,
    UnreadSource,
    list_unprobed_stopped_members,
    list_unread_sources,
    merge_unread_sources,
)
from etcdtui.model.cluster.view import ClusterView, HostView
from etcdtui.model.planning.data_inventory import DataInventory
from etcdtui.model.sources.failures import Fault, SourceFailure
from etcdtui.model.sources.unknown import Unknown
from etcdtui.openshift.host.host_output import make_script_error
from etcdtui.openshift.paths import Layout
from etcdtui.openshift.restore_scripts import (
    HostReport,
    build_report_script,
    has_pacemaker,
    parse_report,
)
from etcdtui.parallel import BackgroundCall, Failure, Finished, Outcome, Timeout
from etcdtui.procedures.engine.procedure import ClusterAccess
from etcdtui.procedures.restore.surveying.backup_contents import start_backup_reading
from etcdtui.procedures.restore.surveying.survey_data import (
    SurveyProgress,
    SurveyProgressCallback,
    describe_read_failure,
    find_member_on_host,
    find_survivors,
    ignore_progress,
    start_moved_data_search,
)
from etcdtui.remote.runner import Runner

SURVEY_TIMEOUT = 30.0  # seconds for all hosts together
HOST_QUERY_TIMEOUT = 20.0  # seconds for one host


@dataclass(frozen=True, slots=True)
class Survey:
    """``reports`` maps each host to its report, or to the reason why there is none."""

    view: ClusterView
    survivors: tuple[Survivor, ...]
    reports: Mapping[str, HostReport | str]
    former_client_urls: Mapping[str, str] = field(default_factory=dict)  # by host
    moved: tuple[Survivor, ...] = ()  # the databases that were moved aside

    @property
    def data(self) -> DataInventory:
        return DataInventory(self.view, (*self.survivors, *self.moved))

    @property
    def highest_revision(self) -> int:
        return self.data.highest_revision

    @property
    def hosts_with_data(self) -> tuple[str, ...]:
        return tuple(entry.host for entry in self.data.members if entry.position)

    @property
    def unread_sources(self) -> tuple[UnreadSource, ...]:
        """What the view lacks, and the hosts that answer but could not be surveyed."""
        unsurveyed = (
            UnreadSource(
                SourceKind.HOST, host, Unknown.from_problem(host, SourceFailure(Fault.SILENT, reason))
            )
            for host, reason in self.reports.items()
            if isinstance(reason, str)
        )
        return merge_unread_sources(
            list_unread_sources(self.view), unsurveyed, list_unprobed_stopped_members(self.view)
        )

    @property
    def has_pacemaker(self) -> bool:
        """Whether Pacemaker is set up on any host."""
        return any(
            isinstance(host_report, HostReport) and has_pacemaker(host_report)
            for host_report in self.reports.values()
        )


def survey_hosts(cluster: ClusterAccess, on_progress: SurveyProgressCallback = ignore_progress) -> Survey:
    """Query every host in parallel.

    Blocks for two rounds of at most half a minute each. ``on_progress`` receives the progress of each host.
    """
    view, survivors = find_survivors(cluster, SURVEY_TIMEOUT, on_progress)
    collect_backup_readings = start_backup_reading(cluster, view)
    collect_moved_data = start_moved_data_search(cluster, view, survivors)

    def query_host(host: HostView) -> HostReport:
        on_progress(SurveyProgress(host.name, "Reading its scripts, certificates and disks."))
        return fetch_host_report(cluster, host)

    def report_outcome(host: HostView, outcome: Finished[HostReport]) -> None:
        if isinstance(outcome, Failure):
            message = describe_read_failure(host, outcome.error)
        else:
            message = "Data, scripts, certificates and disks were read."
        on_progress(SurveyProgress(host.name, message, finished=True, failed=isinstance(outcome, Failure)))

    calls = [
        BackgroundCall(
            f"surveying {host.name}",
            partial(query_host, host),
            SURVEY_TIMEOUT + view.login_allowance,
            partial(report_outcome, host),
            cluster.runtime,
        )
        for host in view.hosts
    ]
    reports = {
        host.name: _get_report_or_reason(host, call.wait())
        for host, call in zip(view.hosts, calls, strict=True)
    }
    moved = collect_moved_data()
    stored_ids = {member_id for entry in survivors if entry.is_usable for member_id in entry.member_ids}
    view = replace(
        view,
        copy_readings=(*view.copy_readings, *collect_backup_readings()),
        stored_member_ids=tuple(sorted(stored_ids)),
    )
    return Survey(view, survivors, reports, moved=moved)


def _get_report_or_reason(host: HostView, outcome: Outcome[HostReport]) -> HostReport | str:
    if isinstance(outcome, Timeout):
        return "it did not respond in time."
    if isinstance(outcome, Failure):
        return describe_read_failure(host, outcome.error)
    return outcome.value


def find_host_view(view: ClusterView, name: str) -> HostView:
    """Return the host with this name. Raises NotAllowed."""
    for host in view.hosts:
        if host.name == name:
            return host
    raise NotAllowed(f"{name} is not a known host.", "Add it to clusters.toml.", code=Refusal.NO_HOST)


def fetch_host_report(cluster: ClusterAccess, host: HostView) -> HostReport:
    """Return the report of one host. Raises the errors of the Runner and of ``parse_report``."""
    return run_report_script(cluster.runner(host.name), cluster.get_layout(host.name), cluster.view(), host)


def run_report_script(runner: Runner, layout: Layout, view: ClusterView, host: HostView) -> HostReport:
    node, address = find_node_name(view, host), find_client_address(view, host)
    result = runner.run(build_report_script(layout, node, address), timeout=HOST_QUERY_TIMEOUT)
    if not result.ok:
        raise make_script_error(host.name, result.status, result.stderr_text())
    return parse_report(result.stdout_text())


def find_node_name(view: ClusterView, host: HostView) -> str:
    """Return the host's node name, or the best available guess."""
    member = find_member_on_host(view, host)
    reported_hostname = host.facts.value.hostname if host.facts.value else ""
    member_name = member.name if member else ""
    return host.node or member_name or reported_hostname or host.name


def find_client_url(view: ClusterView, host: HostView) -> str:
    """Return the client URL of the host's member, or "" if it is unknown."""
    member = find_member_on_host(view, host)
    return member.client_urls[0] if member and member.client_urls else ""


def find_client_address(view: ClusterView, host: HostView) -> str:
    return urlsplit(find_client_url(view, host)).hostname or ""
