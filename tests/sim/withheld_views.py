"""Takes withheld sources out of a view, and with them whatever etcdtui learns only through them.

``earlier`` is a view of an earlier state, from which outdated sources have their last answers.
"""

from dataclasses import replace

from etcdtui.model.cluster.access_method import AccessMethod
from etcdtui.model.cluster.invariants.observations import MemberProgress, NetworkSurvey
from etcdtui.model.cluster.platform_facts import ApiPart
from etcdtui.model.cluster.probes.host_evidence import HostEvidence
from etcdtui.model.cluster.probes.probe import MemberProbeResult
from etcdtui.model.cluster.view import EndpointView
from etcdtui.model.diagnosis.check_names import EVIDENCE_CHECK, MACHINE_CHECK, OWN_HOST_CHECK
from etcdtui.model.membership.members import MemberList
from etcdtui.model.sources.failures import Fault
from etcdtui.model.sources.readings import Reading
from etcdtui.monitoring.member_probe import PROBE_TIMEOUT, complete_probe
from etcdtui.monitoring.problems import make_problem
from etcdtui.openshift import etcd_pod
from etcdtui.openshift.api_parts import combine_parts
from tests.sim import observations
from tests.sim.connections import ApiConnection, SshConnection
from tests.sim.containers import read_containers
from tests.sim.withholding import Source, Way, Withheld, find_withheld, find_withheld_part

POD_COMMAND = (*etcd_pod.build_exec_prefix("etcd"), "true")


def withhold(cluster, view, withheld, earlier):
    """Return the view as a dashboard would have it without these sources. A monitor costs much more."""
    view = _withhold_api(view, withheld, earlier)
    view = _withhold_hosts(cluster, view, withheld, earlier)
    view = withhold_readings(cluster, view, withheld, earlier)
    probes = {
        member_id: withhold_from_probe(cluster, view, member_id, probe, withheld)
        for member_id, probe in view.probes.items()
    }
    return replace(view, probes=probes)


def _make_reading(item, view, last, *, times_out=False):
    """Return the reading of a withheld source. With ``times_out``, a silent one has failed by now."""
    had_answered = item.way is Way.OUTDATED and last is not None and last.problem is None
    reading = last if had_answered else Reading()
    if item.is_silent and not (times_out and item.way is Way.OUTDATED):
        return reading
    return reading.with_problem(make_problem(item.make_error()), reading.read_at or view.started)


# -- The API


def _withhold_api(view, withheld, earlier):
    if item := find_withheld(withheld, Source.API):
        is_error_true = view.api.problem is not None and not item.is_silent
        return view if is_error_true else replace(view, api=_make_reading(item, view, earlier.api))
    items = [item for item in withheld if item.source is Source.PART]
    if not items or view.api.value is None:
        return view
    readings = dict(view.api.value.readings)
    last_readings = earlier.api.value.readings if earlier.api.value else {}
    for item in items:
        readings[ApiPart(item.name)] = _make_reading(item, view, last_readings.get(item.name))
    if readings[ApiPart.ETCD_OPERATOR].read_at is None:
        del readings[ApiPart.REVISION_VOTERS]  # only the operator's status names the revision
    return replace(view, api=replace(view.api, value=combine_parts(readings, view.now)))


# -- SSH, with the API in its place where that works


def _withhold_hosts(cluster, view, withheld, earlier):
    hosts = tuple(_withhold_host(cluster, view, host, withheld, earlier) for host in view.hosts)
    if hosts == view.hosts:
        return view
    usable = [host.name for host in hosts if not _is_lost(host)]
    query_host = view.query_host if view.query_host in usable else next(iter(usable), "")
    members = view.members.value.members
    source_ids = {member.id for member in members if _find_host_name(cluster, member) in usable}
    peer_ports = tuple(check for check in view.network.peer_ports if check.source_id in source_ids)
    view = replace(
        view,
        hosts=hosts,
        locations=_drop_host_locations(view, hosts, earlier),
        endpoints=tuple(replace(endpoint, query_host=query_host) for endpoint in view.endpoints),
        query_host=query_host,
        query_host_count=len(usable),
        checked_from=tuple(name for name in view.checked_from if name in usable),
        network=replace(view.network, peer_ports=peer_ports),
    )
    if usable:
        return view
    way = Way.OUTDATED if any(item.way is Way.OUTDATED for item in withheld) else Way.FAILED
    all_endpoints = [Withheld(Source.ENDPOINT, "", way)]
    view = _withhold_endpoints(cluster, view, all_endpoints, earlier, times_out=True)
    return replace(view, network=NetworkSurvey(), api_caches=None)


def _is_lost(host):
    return host.link.problem is not None or host.link.read_at is None


def _withhold_host(cluster, view, host, withheld, earlier):
    item, api_item = find_withheld(withheld, Source.SSH, host.name), find_withheld(withheld, Source.API)
    if item is None and (api_item is None or host.access_method is AccessMethod.SSH):
        return host
    true_error = SshConnection(cluster, host.name).find_error(())
    if true_error and (item is None or not item.is_silent):
        if api_item is None:
            return host
        link = Reading().with_problem(make_problem(true_error), view.started)
        return replace(host, link=link, facts=Reading(), access_method=AccessMethod.SSH)
    if item is None:
        return host
    last = earlier.find_host(host.name) if item.way is Way.OUTDATED else None
    if (
        api_item is None
        and view.api_configured
        and not ApiConnection(cluster, host.name).find_error(POD_COMMAND)
    ):
        facts = observations.read_host_facts(cluster, cluster.hosts[host.name], has_host_access=False)
        if last and (files := last.facts.value):
            facts = replace(facts, backups=files.backups, backup_directory=files.backup_directory)
        awaits_ssh = item.way is Way.PENDING
        reading = Reading(facts, view.now)
        return replace(host, facts=reading, access_method=AccessMethod.API, awaits_ssh=awaits_ssh)
    return replace(
        host,
        link=_make_reading(item, view, last and last.link, times_out=True),  # a ping takes only a second
        facts=last.facts if last else Reading(),
        access_method=AccessMethod.SSH,
    )


def _drop_host_locations(view, hosts, earlier):
    """The manifests on a host are read for the files that its facts list."""
    changed = {
        new.name: new for old, new in zip(view.hosts, hosts, strict=True) if new.facts is not old.facts
    }
    kept = (item for item in view.locations if not (item.location.is_host and item.location.name in changed))
    listing = {name for name, host in changed.items() if host.facts.value and host.facts.value.backups}
    last = (item for item in earlier.locations if item.location.is_host and item.location.name in listing)
    return (*kept, *last)


def _find_host_name(cluster, member):
    host = observations.find_host(cluster, (member.client_urls or member.peer_urls)[0])
    return host.name if host else ""


# -- Sources on which no transport depends


def withhold_readings(cluster, view, withheld, earlier, *, times_out=False):
    """Withhold the hosts' facts, the endpoints and the backup locations."""
    sources = {item.source for item in withheld}
    if Source.FACTS in sources:
        hosts = tuple(_withhold_facts(view, host, withheld, earlier, times_out) for host in view.hosts)
        view = replace(view, hosts=hosts, locations=_drop_host_locations(view, hosts, earlier))
    if Source.ENDPOINT in sources:
        view = _withhold_endpoints(cluster, view, withheld, earlier, times_out=times_out)
    if Source.LOCATION in sources:
        listings = (_withhold_listing(view, item, withheld, earlier) for item in view.locations)
        view = replace(view, locations=tuple(filter(None, listings)))
    return view


def _withhold_facts(view, host, withheld, earlier, times_out):
    item = find_withheld(withheld, Source.FACTS, host.name)
    if item is None or _is_lost(host):
        return host
    last = earlier.find_host(host.name)
    return replace(host, facts=_make_reading(item, view, last and last.facts, times_out=times_out))


def _withhold_endpoints(cluster, view, withheld, earlier, *, times_out):
    endpoints = tuple(
        _withhold_endpoint(cluster, view, endpoint, withheld, earlier, times_out)
        for endpoint in view.endpoints
    )
    answering = [
        new
        for old, new in zip(view.endpoints, endpoints, strict=True)
        if new is old and not new.status.problem
    ]
    if answering or view.members.read_at is None:
        return replace(view, endpoints=endpoints)
    saved_list = Reading(MemberList(0, view.members.value.members))
    return replace(view, endpoints=endpoints, members=saved_list)


def _withhold_endpoint(cluster, view, endpoint, withheld, earlier, times_out):
    host = observations.find_host(cluster, endpoint.url)
    item = find_withheld(withheld, Source.ENDPOINT, host.name if host else "none")
    if item is None or (item.way is Way.FORBIDDEN and endpoint.status.problem):
        return endpoint
    last = next((other for other in earlier.endpoints if other.url == endpoint.url), None)
    if item.way is not Way.OUTDATED or last is None or last.status.problem:
        last = EndpointView(endpoint.url)
    if item.way is Way.PENDING or (item.way is Way.OUTDATED and not times_out):
        return last
    problem = make_problem(item.make_error())
    if item.way is not Way.FORBIDDEN:  # as when the query host fails
        problem = replace(problem, fault=Fault.NOT_QUERIED)
    status, reads = (reading.with_problem(problem, view.started) for reading in (last.status, last.reads))
    return replace(last, status=status, reads=reads, query_host=view.query_host, progress=MemberProgress())


def _withhold_listing(view, listing, withheld, earlier):
    """Return None for a host whose manifests are awaited, because it is not registered until then."""
    item = find_withheld(withheld, Source.LOCATION, listing.location.name)
    if item is None or (listing.location.is_host and not listing.copies.value):
        return listing
    if listing.location.is_host and item.way is Way.PENDING:
        return None
    last = next((other.copies for other in earlier.locations if other.location == listing.location), None)
    # A listing has no age limit, so only a timeout shows that its location is silent.
    return replace(listing, copies=_make_reading(item, view, last, times_out=True))


# -- Probes


def withhold_from_probe(cluster, view, member_id, probe, withheld):
    """Return what the probe finds without these sources, and with only the view's access to the hosts."""
    member = next((member for member in view.members.value.members if member.id == member_id), None)
    if member is None:
        return probe
    name = probe.own_host.name if probe.own_host else _find_host_name(cluster, member)
    lost = {host.name: host.link.problem for host in view.hosts if _is_lost(host)}
    attempts = tuple(attempt for attempt in probe.attempts if attempt.host not in lost)
    probe = replace(probe, attempts=attempts)
    if find_withheld_part(withheld, ApiPart.MACHINES):
        probe = replace(probe, machine=None)
    item, host = find_withheld(withheld, Source.PROBE, name), view.find_host(name)
    if item and item.way is Way.PENDING:
        checks = (*(host.name for host in view.hosts), OWN_HOST_CHECK, EVIDENCE_CHECK, MACHINE_CHECK)
        return complete_probe(MemberProbeResult(probe.started_at, pending=checks), PROBE_TIMEOUT)
    if name in lost and (probe.own_host or probe.own_host_problem != lost[name]):
        return _drop_own_host(probe, lost[name])
    if probe.own_host is None:
        return probe
    if item:  # an outdated probe is discarded, so its place is taken by one whose host falls silent halfway
        return _drop_own_host(probe, None if item.is_silent else make_problem(item.make_error()))
    if probe.own_host.containers and (item := find_withheld(withheld, Source.LOG, name)):
        containers = read_containers(cluster.hosts[name], probe.started_at, 124 if item.is_silent else 1)
        probe = replace(probe, own_host=replace(probe.own_host, containers=containers))
    if host is None or host.access_method.has_host_access:
        return probe
    if pods := find_withheld_part(withheld, ApiPart.PODS):  # from the pod, the API reports the containers
        return _drop_own_host(probe, make_problem(pods.make_error()))
    return _limit_to_pod(probe)


def _drop_own_host(probe, problem):
    """Without a problem, the host has not answered by the end of the probe."""
    probe = replace(probe, own_host=None, host_evidence=None, api_server=None, own_host_problem=problem)
    if problem is not None:
        return probe
    return complete_probe(replace(probe, pending=(OWN_HOST_CHECK, EVIDENCE_CHECK)), PROBE_TIMEOUT)


def _limit_to_pod(probe):
    containers = tuple(replace(item, process_state="", peer_url="") for item in probe.own_host.containers)
    inspection = replace(
        probe.own_host, containers=containers, kubelet="", time_source=None, has_host_access=False
    )
    evidence = probe.host_evidence and HostEvidence(probe.host_evidence.containers)
    return replace(probe, own_host=inspection, host_evidence=evidence, api_server=None)
