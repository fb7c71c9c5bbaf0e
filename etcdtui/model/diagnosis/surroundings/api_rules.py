"""Finds out why the API is down while etcd has quorum, from what the hosts show about their API servers."""

import shlex
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, replace

from etcdtui.model.cluster.probes.api_outage import is_api_down_beside_etcd
from etcdtui.model.cluster.probes.api_server import ETCD_HEALTH_PATH, ApiServerInspection, Readiness
from etcdtui.model.cluster.probes.host_evidence import PodContainer
from etcdtui.model.cluster.probes.probe import MemberProbeResult
from etcdtui.model.cluster.unread_sources import find_running_lock
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.diagnosis.causes import Cause, Diagnosis
from etcdtui.model.diagnosis.host_evidence_text import describe_container
from etcdtui.model.sources.evidence_rows import EvidenceRow, make_rows
from etcdtui.model.sources.failures import Fault
from etcdtui.text import format_duration, format_short_duration, join_with_and

API_DOWN_PAGE = "api-down"
_MAX_LOOP_SECONDS = 600.0  # for a short run and the kubelet's back-off
_NOT_YET_VALID, _EXPIRED = 9, 10  # openssl's error codes
_UNKNOWN_SIGNER_CODES = (2, 7, 18, 19, 20, 21)
_MAX_SHOWN_CHECKS = 3
# OpenShift's script and documentation use /home/core and /tmp. On RHCOS, /root is a link.
_FIND_MANIFEST_COMMAND = (
    "sudo find /etc/kubernetes/ /home/core/ /root/ /tmp/ -name 'kube-apiserver-pod*.yaml' "
    "-not -path '*/static-pod-resources/*'"
)


@dataclass(frozen=True, slots=True)
class ApiOutage:
    """``hosts`` have the diagnosed fault. Its evidence is from the first of them."""

    diagnosis: Diagnosis
    hosts: tuple[str, ...] = ()


def diagnose_api_outage(view: ClusterView) -> ApiOutage | None:
    """Return the cause, or None if no host was asked. A running procedure may stop the API on purpose."""
    if not is_api_down_beside_etcd(view) or find_running_lock(view) is not None:
        return None
    probes = [probe for probe in view.probes.values() if probe.api_server is not None]
    servers = sorted(
        (
            probe.api_server
            for probe in probes
            if probe.api_server and not _is_arbiter(view, probe.api_server)
        ),
        key=lambda server: server.host,
    )
    if not servers:
        return None
    outage = _choose_outage(view, servers)
    reasons = [*outage.diagnosis.reasons]
    if outage.hosts:
        reasons += make_rows("Log", *_quote_rejections(probes))
    read_names = {probe.api_server.host for probe in probes if probe.api_server}
    if unread := [host.name for host in view.hosts if host.name not in read_names]:
        reasons.append(EvidenceRow("Not inspected", f"the API server on {join_with_and(unread)}"))
    return replace(outage, diagnosis=replace(outage.diagnosis, reasons=tuple(reasons)))


def _is_arbiter(view: ClusterView, server: ApiServerInspection) -> bool:
    """Unlike a host whose API server was moved away, an arbiter never had that server's certificates."""
    is_blank = server.has_manifest is False and not server.serving_certificates and not server.containers
    host = view.find_host(server.host)
    facts = host.facts.value if host else None
    return is_blank and facts is not None and facts.manifests == ("etcd-pod.yaml",)


def _choose_outage(view: ClusterView, servers: Sequence[ApiServerInspection]) -> ApiOutage:
    """One ready server is enough for the API, unless the load balancer also uses some that have lost etcd."""
    ready = [server for server in servers if server.local_readiness and server.local_readiness.is_ready]
    fault = view.api_problem.fault if view.api_problem else None
    rules = _SERVER_RULES
    if ready and fault is Fault.TLS:
        rules = (_diagnose_serving_certificate,)
    elif ready and (fault is Fault.REFUSED or _diagnose_route(ready).cause is Cause.API_LOAD_BALANCER):
        rules = ()  # the request has reached no server
    elif ready:
        servers = list(filter(_hides_lost_etcd, servers))
    for rule in rules:
        found = {server.host: diagnosis for server in servers if (diagnosis := rule(server))}
        if found:
            return _name_hosts(view, found)
    if ready:
        return ApiOutage(_diagnose_route(ready))
    reasons = tuple(
        EvidenceRow("API server", f"on {server.host}, {_describe_server(server)}") for server in servers
    )
    return ApiOutage(Diagnosis(Cause.UNKNOWN, "", reasons))


def _hides_lost_etcd(server: ApiServerInspection) -> bool:
    return server.local_readiness is not None and server.local_readiness.hides_lost_etcd


def _name_hosts(view: ClusterView, found: Mapping[str, Diagnosis]) -> ApiOutage:
    """A rule speaks for one server, so the summary says on which hosts it holds."""
    first = next(iter(found.values()))
    hosts = tuple(host for host, diagnosis in found.items() if diagnosis.summary == first.summary)
    place = "each host" if len(hosts) == len(view.hosts) > 1 else join_with_and(hosts)
    return ApiOutage(replace(first, summary=f"the API is down: on {place}, {first.summary}"), hosts)


def _quote_rejections(probes: Sequence[MemberProbeResult]) -> list[str]:
    """etcd does not log which client it rejects, so this only supports what the API servers' hosts show."""
    return [
        f"etcd on {probe.own_host.name} logs that {signature.description}"
        for probe in probes
        if probe.own_host is not None
        for signature in probe.own_host.signatures
        if signature.name in ("client-expired", "untrusted")
    ][:1]


def _diagnose_route(ready: Sequence[ApiServerInspection]) -> Diagnosis:
    readiness = f"the API server is ready on {join_with_and([server.host for server in ready])}"
    servers = EvidenceRow("API server", f"ready on {join_with_and([server.host for server in ready])}")
    results = {server.host: server.balanced_readiness for server in ready if server.balanced_readiness}
    if reaching := [host for host, result in results.items() if result.is_ready]:
        reasons = (servers, EvidenceRow("Its address", f"works from {join_with_and(reaching)}"))
        return Diagnosis(Cause.API_UNREACHABLE, "the API is up, but this machine cannot use it", reasons)
    summary = f"{readiness}, but its address does not lead there"
    if not results:
        step = "Check this machine's route to the API, then the load balancer and DNS"
        return Diagnosis(Cause.API_UNREACHABLE, summary, (servers,), step=step)
    host, result = next(iter(results.items()))
    reasons = (EvidenceRow("Its address", f"fails from {host} too: {result.message}"), servers)
    return Diagnosis(Cause.API_LOAD_BALANCER, summary, reasons)


def _diagnose_client_certificate(server: ApiServerInspection) -> Diagnosis | None:
    check = server.client_certificate
    if check is None or check.error_code not in (_NOT_YET_VALID, _EXPIRED, *_UNKNOWN_SIGNER_CODES):
        return None
    summary = "etcd rejects its expired client certificate"
    step = f"Issue a new client certificate as {check.path}"
    if check.error_code in _UNKNOWN_SIGNER_CODES:
        summary = "etcd does not trust its client certificate"
        detail = f"is not signed by a CA in {check.ca_path}"
    elif check.error_code == _NOT_YET_VALID:
        summary = "its client certificate for etcd is not valid yet"
        detail = "is not valid yet"
        step = "Correct the clock, by which the client certificate is not valid yet"
    elif check.is_signer_at_fault:
        detail = "was signed by a CA that has expired"
        step = "Check the clock, by which the signer of the client certificate has expired"
    else:
        detail = _describe_expiry(server, check.not_after)
    return Diagnosis(
        Cause.API_ETCD_TLS, summary, make_rows("Certificate", f"{check.path} {detail}"), step=step
    )


def _diagnose_ca_bundle(server: ApiServerInspection) -> Diagnosis | None:
    """Detect an API server that lacks etcd's signer, as after a rotation that it has missed."""
    check, client = server.etcd_certificate, server.client_certificate
    if check is None or client is None or check.error_code not in _UNKNOWN_SIGNER_CODES:
        return None
    return Diagnosis(
        Cause.API_ETCD_TLS,
        "the server does not trust etcd's certificate",
        make_rows("Certificate", f"{check.path} is not signed by a CA in {check.ca_path}"),
        step="Add etcd's CA bundle to the API server's, then stop the kube-apiserver container",
        command=f"sudo cat {shlex.quote(client.ca_path)} | sudo tee -a {shlex.quote(check.ca_path)}",
    )


def _diagnose_serving_certificate(server: ApiServerInspection) -> Diagnosis | None:
    expired = [item for item in server.serving_certificates if item.not_after < server.host_time]
    if not expired:
        return None
    # Only a running server renews them, and an expired certificate does not keep it from running.
    if not server.containers or server.containers[0].state != "running" or _find_crash(server):
        return None
    reasons = tuple(
        EvidenceRow("Certificate", f"{item.path} {_describe_expiry(server, item.not_after)}")
        for item in expired[:2]
    )
    summary = "its serving certificate has expired"
    is_users = all("/user-serving-cert" in item.path for item in expired)
    step = "Use the host's own kubeconfig to replace your serving certificate" if is_users else ""
    return Diagnosis(Cause.API_CERTIFICATE_EXPIRED, summary, reasons, step=step)


def _describe_expiry(server: ApiServerInspection, not_after: float | None) -> str:
    return (
        "has expired" if not_after is None else f"expired {format_duration(server.host_time - not_after)} ago"
    )


def _diagnose_start(server: ApiServerInspection) -> Diagnosis | None:
    newest = _find_newest_container(server)
    if newest is None or newest.created is None or not server.has_manifest or _find_crash(server):
        return None
    age = server.host_time - newest.created
    is_on_its_way = newest.state == "running" or (newest.is_init and not newest.has_failed)
    if not is_on_its_way or _hides_lost_etcd(server) or age >= Cause.API_STARTING.info.wait_seconds:
        return None
    reason = EvidenceRow("Container", f"{newest.name} was started {format_short_duration(age)} ago")
    return Diagnosis(Cause.API_STARTING, "the server is starting", (reason,))


def _find_newest_container(server: ApiServerInspection) -> PodContainer | None:
    containers = filter(None, (*(server.containers or ())[:1], server.setup_container))
    return max(containers, key=lambda container: container.created or 0.0, default=None)


def _find_crash(server: ApiServerInspection) -> PodContainer | None:
    """Return the failed run of a server that keeps failing, also if its next run has just begun."""
    newest = _find_newest_container(server)
    if newest is None or not server.has_manifest:
        return None
    if newest.has_failed:
        return newest
    previous = next(iter((server.containers or ())[1:]), None)
    if newest.is_init or not newest.restarts or previous is None or not previous.has_failed:
        return None
    # After a reboot, the previous run began much earlier.
    is_loop = server.host_time - (previous.created or 0.0) < _MAX_LOOP_SECONDS
    return previous if is_loop else None


def _diagnose_crash(server: ApiServerInspection) -> Diagnosis | None:
    crashed = _find_crash(server)
    if crashed is None:
        return None
    reasons = make_rows("Container", describe_container(crashed))
    if crashed.reason == "OOMKilled":
        summary = "the server runs out of memory"
        step, command = "Free up memory, or add some", "ps -eo rss,comm --sort=-rss | head"
        return Diagnosis(Cause.API_CRASHING, summary, reasons, step=step, command=command)
    summary = f"its container {crashed.name} keeps failing (exit code {crashed.exit_code})"
    return Diagnosis(Cause.API_CRASHING, summary, reasons, command=_format_log_command(crashed.name))


def _format_log_command(container: str) -> str:
    label = "io.kubernetes.pod.namespace=openshift-kube-apiserver"
    return f"sudo crictl logs --tail 50 $(sudo crictl ps -alq --name '^{container}$' --label {label})"


def _diagnose_missing_manifest(server: ApiServerInspection) -> Diagnosis | None:
    if server.has_manifest is not False:
        return None
    summary = "its static pod manifest is missing"
    reasons = make_rows("Manifest", "the kubelet has no kube-apiserver-pod.yaml")
    step = f"{Cause.API_STOPPED.step}. To find it, run"
    return Diagnosis(Cause.API_STOPPED, summary, reasons, step=step, command=_FIND_MANIFEST_COMMAND)


def _diagnose_slow_setup(server: ApiServerInspection) -> Diagnosis | None:
    """The kubelet has done its part if the pod's first container still runs."""
    newest = _find_newest_container(server)
    if newest is None or not newest.is_init or newest.state != "running":
        return None
    return Diagnosis(
        Cause.API_NOT_READY,
        f"its container {newest.name} does not finish",
        make_rows("Container", describe_container(newest)),
        step="Read what that container is waiting for",
        command=_format_log_command(newest.name),
    )


def _diagnose_stopped_server(server: ApiServerInspection) -> Diagnosis | None:
    if server.containers is None or (server.containers and server.containers[0].state in ("running", "")):
        return None
    return Diagnosis(
        Cause.API_STOPPED,
        "the kubelet does not start the server",
        make_rows("API server", _describe_server(server)),
        step="Check that the kubelet is running, and read why it does not start the pod",
        command="sudo journalctl -u kubelet --since -15min | grep kube-apiserver",
    )


def _diagnose_unready_server(server: ApiServerInspection) -> Diagnosis | None:
    is_running = server.containers and server.containers[0].state == "running"
    if server.local_readiness is None or not (is_running or server.local_readiness.has_lost_etcd):
        return None
    summary = "the server runs, but is not ready"
    step = ""
    if server.local_readiness.has_lost_etcd:
        summary = "the server cannot use etcd, which has quorum"
        step = "Check that port 2379 of the members can be reached, and read the API server's log"
    command = _format_log_command("kube-apiserver")
    return Diagnosis(
        Cause.API_NOT_READY,
        summary,
        make_rows("API server", _describe_server(server)),
        step=step,
        command=command,
    )


def _describe_server(server: ApiServerInspection) -> str:
    if server.containers is None:
        container = "the containers could not be listed"
    elif newest := _find_newest_container(server):
        container = describe_container(newest)
    else:
        container = "there is no kube-apiserver container"
    return f"{container}; {_describe_readiness(server.local_readiness)}"


def _describe_readiness(readiness: Readiness | None) -> str:
    if readiness is None:
        return "/readyz could not be checked"
    if readiness.hides_lost_etcd:
        return f"/readyz passes, but {ETCD_HEALTH_PATH} fails"
    if readiness.failed_checks:
        return f"/readyz fails for {join_with_and(readiness.failed_checks[:_MAX_SHOWN_CHECKS])}"
    return f"/readyz: {readiness.message}"


# A server that is starting may bring the API back, but not if it cannot log in to etcd.
_SERVER_RULES: tuple[Callable[[ApiServerInspection], Diagnosis | None], ...] = (
    _diagnose_client_certificate,
    _diagnose_ca_bundle,
    _diagnose_serving_certificate,
    _diagnose_start,
    _diagnose_crash,
    _diagnose_missing_manifest,
    _diagnose_slow_setup,
    _diagnose_unready_server,
    _diagnose_stopped_server,
)
