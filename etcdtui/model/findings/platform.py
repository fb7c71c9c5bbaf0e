"""Rules about the Kubernetes API and what it reports: nodes, pods and certificate requests."""

import shlex
from collections.abc import Iterator, Sequence

from etcdtui import text
from etcdtui.advice_text import Advice, ShellCommand
from etcdtui.guidance.next_step import make_manual_step
from etcdtui.guidance.write_keys import WriteKey
from etcdtui.model.cluster.access_method import AccessMethod
from etcdtui.model.cluster.api_route import HOST_IDENTITY
from etcdtui.model.cluster.control_plane_size import decide_size
from etcdtui.model.cluster.departures import find_departures
from etcdtui.model.cluster.health import ClusterHealth
from etcdtui.model.cluster.nodes import join_nodes
from etcdtui.model.cluster.operators.node_faults import explain_unready_node, quote_unready_node
from etcdtui.model.cluster.operators.pool_updates import list_updating_voters
from etcdtui.model.cluster.shared_hosts import find_shared_hosts
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.diagnosis.causes import Cause, Trait, has_trait
from etcdtui.model.findings.api_outage import explain_api_outage
from etcdtui.model.findings.codes import FindingCode
from etcdtui.model.findings.finding import (
    NEEDED_VOTER_UPDATE_KEY,
    NO_NETWORK_FINDING_KEY,
    Finding,
    Rule,
    Severity,
    make_failed_member_key,
    make_reported_member_key,
)
from etcdtui.model.problems.ordering import list_problems
from etcdtui.model.problems.remedies import make_approval_step
from etcdtui.model.sources.evidence_rows import EvidenceRow, make_rows
from etcdtui.model.sources.failures import NO_RESPONSE_FAULTS, Fault, SourceFailure
from etcdtui.model.sources.unknown import Unknown, get_seen

_STARTING_REASONS = ("PodInitializing", "ContainerCreating")


def check_api(view: ClusterView, health: ClusterHealth) -> Iterator[Finding]:
    """Report an API that is foreign, does not respond, rejects the login, or is not authenticated."""
    problem = view.api_problem
    if problem is not None and problem.fault is Fault.OTHER_CLUSTER:
        yield Finding(
            FindingCode.API_OTHER_CLUSTER,
            "api",
            Severity.WARNING,
            text.sanitize(problem.message, 400),
            make_rows("Not checked", "nodes, pods, rollouts and the quorum guard")
            + make_rows("Refused", "repairs, replacements and restores"),
            make_manual_step(problem.hint),
        )
    elif problem is not None:
        is_bypassed = view.api.problem is None
        since = view.api.failing_since
        duration = "" if since is None else text.format_duration(view.now - since)
        is_unresponsive = problem.fault in NO_RESPONSE_FAULTS
        ssh_step = _advise_ssh_fallback(view) if is_unresponsive else ""
        summary = (
            "The Kubernetes API is not responding." if is_unresponsive else _describe_api_refusal(problem)
        )
        step = ssh_step or problem.hint or _advise_working_without_api(view)
        # An API that is only slow may answer the next command, which then finds more.
        unchecked = "nodes, pods, rollouts and the quorum guard" if problem.fault is Fault.SILENT else ""
        if is_bypassed and is_unresponsive:
            summary, unchecked = "The Kubernetes API is not responding at its address.", ""
            step = "Check this machine's route to the API, then the load balancer and DNS."
        if is_unresponsive and not view.hosts:
            step = ""  # the finding about etcd says how to get in
        returns_with_etcd = bool(list_problems(view)) and not health.quorum.healthy
        finding = Finding(
            FindingCode.API_UNAVAILABLE,
            "api",
            Severity.WARNING,
            summary,
            make_rows("Error", problem.message if summary != problem.message else "")
            + make_rows("Ongoing for", duration)
            + make_rows("Not checked", unchecked)
            + _describe_stand_in(view),
            make_manual_step(step, is_due=not returns_with_etcd),
            # The "quorum" finding exists only while quorum is lost.
            effect_of=("quorum", NO_NETWORK_FINDING_KEY) if is_unresponsive else (),
        )
        yield explain_api_outage(view, finding)
    if not view.last_platform.authenticated:
        yield Finding(
            FindingCode.API_UNAUTHENTICATED,
            "api-unauthenticated",
            Severity.WARNING,
            "The Kubernetes API is not authenticated: its responses could be forged.",
            make_rows(
                "Cause", "The kubeconfig sets insecure-skip-tls-verify, or uses an address without https."
            ),
            make_manual_step("Add this cluster's certificate-authority-data to the kubeconfig."),
        )


def _advise_on_missing_nodes(view: ClusterView, names: Sequence[str], node_count: int) -> str:
    restart = "Unless a member is being replaced, restart the kubelet of each host that has no node."
    if len(names) > 1 or node_count < decide_size(view).minimum:
        return restart
    name = text.sanitize(names[0])
    command = view.hints.format_cli_command("replace", name, "--dry-run", "--retire")
    key = view.hints.format_write_key(WriteKey.RETIRE, view.read_only)
    return Advice(
        restart,
        f"If another node has taken the place of {name}, retire its member instead:",
        view.hints.choose_wording(key, command),
    )


def check_nodes(view: ClusterView, health: ClusterHealth) -> Iterator[Finding]:
    """Report nodes that are not Ready, are going down or are missing, and pods that are waiting."""
    nodes = get_seen(view.platform.nodes, ())
    members = {row.member.name: row.member for row in health.members if row.member.name}
    without_member = [node.name for node in join_nodes(view) if node.row is None and node.api_node]
    if nodes and (without_node := sorted(members.keys() - {node.name for node in nodes})):
        yield Finding(
            FindingCode.NODES_DIFFER,
            "nodes",
            Severity.WARNING,
            "The member list does not match the control plane nodes.",
            make_rows("Without node", text.join_with_and(without_node))
            + make_rows("Without member", text.join_with_and(without_member)),
            make_manual_step(_advise_on_missing_nodes(view, without_node, len(nodes))),
            effect_of=tuple(make_failed_member_key(members[name]) for name in without_node),
        )
    for node in view.platform.seen_nodes:
        if not node.ready:
            member = members.get(node.name)
            step = Advice(
                "To see why, run:", ShellCommand(f"oc describe node {shlex.quote(text.sanitize(node.name))}")
            )
            if node.is_kubelet_silent and any(
                row.member == member and row.is_voting for row in health.members
            ):
                step = Advice("Restart its kubelet.", step)
            fault, report = explain_unready_node(node), make_rows("Node", quote_unready_node(node))
            cause = f": {fault.cause}" if fault else ""
            keys: tuple[str, ...] = (make_failed_member_key(member),) if member else ("voters",)
            keys += (make_reported_member_key(node.name),)
            if member or health.source == "operator":
                keys += (f"leaving-{node.name}",)
            yield Finding(
                FindingCode.NODE_NOT_READY,
                f"node-{node.name}",
                Severity.WARNING,
                f"Node {text.sanitize(node.name)} is not Ready{cause}.",
                report,
                make_manual_step(fault.step if fault else step),
                node.name,
                member_id=member.id if member else None,
                effect_of=keys,
                effect_evidence=() if node.is_kubelet_silent else report,
            )
        elif node.disk_pressure:
            yield Finding(
                FindingCode.NODE_DISK_PRESSURE,
                f"pressure-{node.name}",
                Severity.WARNING,
                f"Node {text.sanitize(node.name)} has disk pressure: its kubelet evicts pods.",
                make_rows("Note", "By default, etcd shares that disk."),
                make_manual_step(
                    Advice("Free up space over SSH:", ShellCommand("sudo du -xhd2 /var | sort -h | tail"))
                ),
                node.name,
            )
    explained = {
        problem.node.name
        for problem in list_problems(view)
        if has_trait(problem.cause, Trait.EXPLAINS_ABSENT_NODE)
    }
    for departure in find_departures(view.platform.seen_nodes, view.now, view.platform.seen_pools):
        if departure.node in explained:
            continue  # the finding about its member says so
        # A node that is being deleted or retired is also cordoned, and must then stay so.
        is_unexplained = any(
            p.node.name == departure.node and p.cause is Cause.NOT_READ for p in list_problems(view)
        )
        is_only_cordoned = not (departure.ends_by_itself or departure.is_stuck)
        may_be_deleted = is_only_cordoned and (is_unexplained or isinstance(view.platform.machines, Unknown))
        machine = get_seen(view.platform.find_machine(departure.node), None)
        report = make_rows("Node", departure.report)
        causes: tuple[str, ...] = (make_reported_member_key(departure.node),)
        if departure.ends_by_itself and any(n.name == departure.node for n in list_updating_voters(view)):
            causes += (NEEDED_VOTER_UPDATE_KEY,)
        caution = "Do not take another control plane node down in the meantime."
        yield Finding(
            FindingCode.NODE_LEAVING,
            f"leaving-{departure.node}",
            Severity.WARNING if departure.is_stuck else Severity.ADVICE,
            departure.reason,
            report + make_rows("Machine", machine.report if machine else "") + make_rows("Note", caution),
            make_manual_step("") if may_be_deleted else departure.step,
            departure.node,
            effect_of=causes,
            effect_evidence=report if departure.is_stuck else (),
            is_routine=departure.ends_by_itself,
        )
    for pod in view.platform.seen_pods:
        is_recent = view.now - pod.ready_changed_at < Cause.STARTING.info.wait_seconds
        if pod.waiting and not (pod.waiting in _STARTING_REASONS and is_recent):
            member = members.get(pod.node)
            member_key = make_failed_member_key(member) if member else "voters"
            yield Finding(
                FindingCode.POD_WAITING,
                f"pod-{pod.name}",
                Severity.WARNING,
                f"Pod {text.sanitize(pod.name)}: {text.sanitize(pod.waiting)}, "
                f"{text.format_count(pod.restarts, 'restart')}.",
                make_rows("Containers", f"{pod.ready} of {pod.containers} ready"),
                make_manual_step(
                    Advice(
                        "To see why, run:",
                        ShellCommand(
                            f"oc describe pod -n openshift-etcd {shlex.quote(text.sanitize(pod.name))}"
                        ),
                    )
                ),
                pod.node,
                member_id=member.id if member else None,
                effect_of=(member_key, make_reported_member_key(pod.node)),
            )


def _describe_stand_in(view: ClusterView) -> tuple[EvidenceRow, ...]:
    """Say which host stands in for the login, or why none does."""
    route = view.api_route
    if route.host and view.api.problem is None:
        return make_rows("In use", f"{HOST_IDENTITY}, through the oc on {route.host}")
    if view.has_host_api and route.restriction:
        return make_rows("Not used", f"the nodes' own kubeconfig, because {route.restriction}")
    return ()


def _describe_api_refusal(problem: SourceFailure) -> str:
    """Explain why the API cannot be used, if it did respond or was never contacted."""
    if problem.fault is Fault.LOGIN:
        return "The Kubernetes API does not accept this login."
    if problem.fault is Fault.PERMISSION:
        return "This login may not read the cluster through the Kubernetes API."
    return text.sanitize(problem.message, 200)


def _advise_working_without_api(view: ClusterView) -> str:
    has_ssh = any(host.access_method is AccessMethod.SSH for host in view.hosts)
    ssh_note = "Everything that uses SSH still works." if has_ssh else ""
    return Advice(view.hints.choose_wording("Press Enter for details.", ""), ssh_note)


def _advise_ssh_fallback(view: ClusterView) -> str:
    """Return the next step if some hosts were accessible only through the API, or "" if SSH works for all."""
    api_only_hosts = [host.name for host in view.hosts if host.access_method is not AccessMethod.SSH]
    if not api_only_hosts:
        return ""
    return Advice(
        f"No other access to {text.join_with_and(api_only_hosts)}. Get SSH working:",
        ShellCommand(f"ssh core@{shlex.quote(api_only_hosts[0])}"),
    )


def check_shared_hosts(view: ClusterView, health: ClusterHealth) -> Iterator[Finding]:
    """Report Machines that look like leftovers, although a member runs on their host."""
    voter_names = {row.member.name for row in health.members if row.is_voting}
    for host in find_shared_hosts(get_seen(view.platform.machines, ())):
        if host.node in voter_names:
            names = text.join_with_and([text.sanitize(machine.name) for machine in host.machines])
            yield Finding(
                FindingCode.HOST_SHARED,
                f"shared-{host.node}",
                Severity.WARNING,
                f"The machines {names} share the server of {text.sanitize(host.node)} "
                f"(BareMetalHost {text.sanitize(host.name)}).",
                make_rows(
                    "Risk",
                    "Deleting one takes the node down, and can erase all its disks. The etcd operator's hook "
                    "does not prevent that.",
                ),
                make_manual_step(
                    Advice(
                        f"Do not delete a Machine of {text.sanitize(host.node)}. See",
                        view.hints.format_help_command("bare-metal"),
                    )
                ),
                host.node,
            )


def check_certificate_requests(view: ClusterView, health: ClusterHealth) -> Iterator[Finding]:
    """Report pending kubelet certificate requests. A rebuilt node cannot join until they are approved."""
    if csr_nodes := view.platform.seen_csr_nodes:
        qualifier = "At least " if view.platform.are_csrs_sampled else ""
        yield Finding(
            FindingCode.CSRS_PENDING,
            "csrs",
            Severity.WARNING,
            f"{qualifier}{text.format_count(len(csr_nodes), 'certificate request')} pending.",
            make_rows(
                "Note",
                "A node joins when its CSRs are approved: first the client, then the serving certificate.",
            ),
            make_approval_step(view),
        )


RULES: tuple[Rule, ...] = (
    check_api,
    check_nodes,
    check_shared_hosts,
    check_certificate_requests,
)
