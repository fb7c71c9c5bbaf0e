"""The simulated etcd operator. The lab runs it, and so do the tests with real Kubernetes.

Each module that it uses names the source of its rules. These were observed on the real operator of 4.20:

- Every change of the voters, nodes, certificates or ``forceRedeploymentReason`` creates a revision.
- A learner is added only after the installer has started etcd's container on its node.
- A node is updated once its installer has ended and its pod is ready with the target's label. That can be a
  restore pod, which has the label of the last installation on its host and is still ready at that moment.
- The latest revision follows the ``revision-status`` ConfigMaps in the API server's cache. A revision whose
  ConfigMaps are not in etcd cannot be installed.
- What the operator reports about members and nodes lags behind.
- After an API outage, the operator does nothing and its old status stays until it has its Lease again.
"""

import base64
import time
from collections.abc import Callable, Collection, Sequence
from dataclasses import replace

from etcdtui.lab.members import LabMember
from etcdtui.lab.metadata import Document
from etcdtui.lab.object_store import CONFIG_MAPS, ETCDS, LabApiError, make_not_found_error
from etcdtui.lab.operators import conditions, quorum_guard
from etcdtui.lab.operators.conditions import ConditionReport
from etcdtui.lab.operators.environment import (
    Clock,
    EtcdClient,
    MemberListError,
    NodeState,
    ObjectStore,
    StaticPods,
    apply_fields,
)
from etcdtui.lab.operators.leader_election import LeaderElection
from etcdtui.lab.operators.member_machines import MemberMachines, list_master_machines, reconcile_hooks
from etcdtui.lab.operators.rollout import RolloutStatus, SimulatedRollout, parse_rollout_status
from etcdtui.lab.operators.scaling import MemberScaler
from etcdtui.lab.operators.secrets import NAMESPACE, CertificateSecrets, CertificateSigner
from etcdtui.lab.releases import LabRelease
from etcdtui.lab.timing import LabDelays


class EtcdOperator:
    """The simulated etcd operator. Its owner calls ``step`` repeatedly, and no call blocks."""

    def __init__(
        self,
        objects: ObjectStore,
        etcd: EtcdClient,
        pods: StaticPods,
        certificate_secrets: CertificateSecrets,
        release: LabRelease,
        pace: LabDelays,
        clock: Clock = time.monotonic,
        wall_clock: Clock = time.time,
        list_stale_configmaps: Callable[[], Sequence[str]] = tuple,
    ) -> None:
        self._objects = objects
        self._list_stale_configmaps = list_stale_configmaps  # for a store that has no cache of its own
        self._etcd = etcd
        self._pods = pods
        self._certificate_secrets = certificate_secrets
        self._release = release
        self._pace = pace
        self._clock = clock
        self._wall_clock = wall_clock
        self._election = LeaderElection(
            objects, pace, clock, wall_clock, uses_lease="lease" in release.features
        )
        self._rollout = SimulatedRollout(pods, pace, clock, wall_clock)
        self._signer = CertificateSigner(certificate_secrets, release, pace, clock)
        self._scaling = MemberScaler(etcd, release, clock)
        self.guard_health = quorum_guard.HealthCache(release, pace, clock)
        self._last_sample: dict[str, ConditionReport] = {}
        self._next_sample_at = 0.0
        # True for the builds of 4.13 and 4.14 from November 2023, which ask the guard during a rollout too
        self.guard_blocks_new_nodes = False

    def write_initial_status(self, revision: int) -> None:
        """Write the status of a new installation, whose nodes all run ``revision``."""
        members = self._etcd.list_members()
        nodes = self._pods.read_nodes()
        inputs = self._collect_inputs(self._read_resource()["spec"], members, nodes)
        status = RolloutStatus(revision, {state.name: revision for state in nodes}, None, inputs)
        self._publish_revision(status)
        healthy_ids = self._list_healthy_ids(members, nodes)
        self._write_status(status, self._build_reports(members, healthy_ids, nodes, status))

    def step(self, *, api_is_up: bool = True) -> None:
        """Run one round of the operator.

        A running installer always proceeds. Everything else needs the API, etcd and the operator's Lease.
        """
        try:
            self._rollout.finish_installer()
            members = self._list_members()
            if not api_is_up or members == ():
                self._election.note_outage()
            elif self._election.renew():
                self._reconcile(members or ())
        except LabApiError, OSError:  # also if an object or host has just disappeared
            self._election.note_outage()

    def _list_members(self) -> tuple[LabMember, ...] | None:
        """Return nothing without quorum, and None if only the operator cannot reach etcd."""
        try:
            return self._etcd.list_members()
        except MemberListError:
            return None

    def _reconcile(self, members: Sequence[LabMember]) -> None:
        """Advance the rollout, update the status, issue certificates, and change the members."""
        resource = self._read_resource()
        nodes = self._pods.read_nodes()
        before = self._adopt_cached_revision(parse_rollout_status(resource))
        healthy_ids = self._list_healthy_ids(members, nodes)
        known_members, known_ids = self.guard_health.read(members, healthy_ids)
        refusal = quorum_guard.explain_refusal(
            self._release, resource["spec"], known_members, lambda member: member.id in known_ids, len(nodes)
        )
        inputs = self._collect_inputs(resource["spec"], members, nodes)
        if not members and not self._release.is_at_least("4.21"):
            inputs["voters"] = before.inputs["voters"]
        self._publish_pod(inputs)
        status = self._rollout.step(
            before,
            nodes,
            inputs,
            is_blocked=lambda status: self._is_guard_asked(status) and bool(refusal),
            can_install=self._is_revision_stored,
        )
        if status.latest != before.latest:
            self._publish_revision(status)
        guard_error = refusal if self._is_guard_asked(status) else ""
        guard_reports = quorum_guard.report_refusal(self._release, guard_error)
        reports = guard_reports + self._build_reports(members, healthy_ids, nodes, status)
        cached_reports = guard_reports if self.guard_health.is_used else []
        self._write_status(status, self._delay_reports(reports, cached_reports), resource)
        self._signer.step(
            [state.node for state in nodes], rollout_done=status.is_done, is_guard_blocking=bool(guard_error)
        )
        if members:
            self._scale(resource["spec"], members, healthy_ids, nodes, status)

    def _is_guard_asked(self, status: RolloutStatus) -> bool:
        """The quorum guard blocks new revisions only between rollouts, and a new Node counts as one."""
        return status.is_done or self.guard_blocks_new_nodes

    def _list_healthy_ids(self, members: Sequence[LabMember], nodes: Sequence[NodeState]) -> set[str]:
        """checkSingleMemberHealth, release-5.0: a learner only has to answer, so it counts while it runs."""
        running_urls = {
            state.node.peer_url
            for state in nodes
            if state.pod_revision is not None
            and "etcd" not in dict(state.waiting_containers)
            and not state.not_ready_since
        }
        return {
            member.id
            for member in members
            if self._etcd.is_member_healthy(member)
            or (member.learner and member.name and member.peer_url in running_urls)
        }

    def _scale(
        self,
        spec: Document,
        members: Sequence[LabMember],
        healthy_ids: Collection[str],
        nodes: Sequence[NodeState],
        status: RolloutStatus,
    ) -> None:
        uses_machines = "machine-hooks" in self._release.features
        machines = MemberMachines(list_master_machines(self._objects) if uses_machines else (), nodes)
        if machines.is_functional:
            reconcile_hooks(self._objects, machines, members)
            if status.is_done:  # even a rollout that is stuck on the member's own node holds up its removal
                replicas = spec["observedConfig"]["controlPlane"]["replicas"]
                self._scaling.scale_down(members, healthy_ids, machines, replicas, status.inputs["voters"])
        self._scaling.scale_up(members, healthy_ids, machines)

    def _adopt_cached_revision(self, status: RolloutStatus) -> RolloutStatus:
        names = (*self._objects.list_names(CONFIG_MAPS), *self._list_stale_configmaps())
        while (name := f"revision-status-{status.latest + 1}") in names:
            status = replace(status, latest=status.latest + 1, uid=f"{status.uid} {name}")
        return status

    def _is_revision_stored(self, revision: int) -> bool:
        return self._objects.find(CONFIG_MAPS, f"revision-status-{revision}") is not None

    def _read_resource(self) -> Document:
        resource = self._objects.find(ETCDS, "cluster")
        if resource is None:
            raise make_not_found_error(ETCDS, "cluster")
        return resource

    def _collect_inputs(
        self, spec: Document, members: Sequence[LabMember], nodes: Sequence[NodeState]
    ) -> Document:
        """Return what a revision is built from. A change in any of it causes a new revision."""
        certified_nodes, certificates = self._certificate_secrets.summarize_all_certs()
        return {
            "reason": spec.get("forceRedeploymentReason", ""),
            "voters": self._list_endpoints(members, nodes),
            "addresses": [state.node.peer_url for state in nodes],
            "nodes": certified_nodes,
            "certificates": certificates,
        }

    def _list_endpoints(self, members: Sequence[LabMember], nodes: Sequence[NodeState]) -> dict[str, str]:
        """syncConfigMap of the endpoints controller, release-4.5, 4.10, 4.12, 4.20, 4.21 and 5.0."""
        if not self._release.is_at_least("4.9"):
            addresses = (state.node.address for state in nodes)
            return {base64.b64encode(address.encode()).decode().rstrip("="): address for address in addresses}
        if not members:  # from 4.21; the older ones keep what they had
            return {state.name: state.node.address for state in nodes}
        return {member.id: conditions.get_peer_address(member) for member in members if not member.learner}

    def _publish_revision(self, status: RolloutStatus) -> None:
        """Write the ConfigMaps and the Secret of the latest revision."""
        for name, data in (
            ("etcd-endpoints", status.inputs["voters"]),
            ("etcd-pod", self._publish_pod(status.inputs)),
            ("revision-status", {"revision": str(status.latest)}),
        ):
            apply_fields(self._objects, CONFIG_MAPS, f"{name}-{status.latest}", NAMESPACE, data=data)
        apply_fields(self._objects, CONFIG_MAPS, "etcd-endpoints", NAMESPACE, data=status.inputs["voters"])
        self._certificate_secrets.copy_all_certs(status.latest)

    def _publish_pod(self, inputs: Document) -> Document:
        """Write the ConfigMap that the next revision copies its manifest from, and return its data."""
        data = {"forceRedeploymentReason": inputs["reason"], "pod.yaml": ",".join(inputs["addresses"])}
        if (self._objects.find(CONFIG_MAPS, "etcd-pod") or {}).get("data") != data:
            apply_fields(self._objects, CONFIG_MAPS, "etcd-pod", NAMESPACE, data=data)
        return data

    def _build_reports(
        self,
        members: Sequence[LabMember],
        healthy_ids: Collection[str],
        nodes: Sequence[NodeState],
        status: RolloutStatus,
    ) -> list[ConditionReport]:
        if not members:
            error = conditions.report_error("EtcdMembersControllerDegraded", "context deadline exceeded")
            return [error, *conditions.report_nodes(nodes, status)]
        return [
            *conditions.report_members(members, healthy_ids),
            *conditions.report_nodes(nodes, status),
            conditions.report_error("ClusterMemberControllerDegraded", self._scaling.error),
        ]

    def _delay_reports(
        self, reports: Sequence[ConditionReport], cached_reports: Sequence[ConditionReport]
    ) -> list[ConditionReport]:
        """Return only the reports that two samples in a row agree on.

        As a result, each report lags by one to two intervals. For ``cached_reports``, the age of the cache
        takes the place of the first.
        """
        if self._clock() < self._next_sample_at:
            return []
        self._next_sample_at = self._clock() + self._pace.report
        previous_sample = self._last_sample
        self._last_sample = {report.type: report for report in reports}
        return [
            report
            for report in reports
            if report in cached_reports or previous_sample.get(report.type) == report
        ]

    def _write_status(
        self, status: RolloutStatus, reports: Sequence[ConditionReport], resource: Document | None = None
    ) -> None:
        before = resource["status"] if resource else {}
        after = build_operator_status(status, before.get("conditions", []), reports, self._wall_clock())
        if after != before:
            self._objects.update(ETCDS, "cluster", lambda document: {**document, "status": after})


def build_operator_status(
    status: RolloutStatus,
    existing_conditions: Sequence[Document],
    reports: Sequence[ConditionReport] = (),
    now: float | None = None,
) -> Document:
    """Build the whole status of an operator's resource."""
    merged = conditions.merge_reports(
        existing_conditions, [*reports, *conditions.report_rollout(status)], now
    )
    return {**status.to_fields(), "conditions": merged}


def pretend_rollout(resource: Document) -> Document:
    """Return the resource as it would look while the last node is being updated."""
    status = parse_rollout_status(resource)
    last_node = list(status.current)[-1]
    revision = status.latest + 1
    current = {**dict.fromkeys(status.current, revision), last_node: status.latest}
    rolling = replace(status, latest=revision, current=current, target=(last_node, revision))
    return {**resource, "status": build_operator_status(rolling, resource["status"]["conditions"])}
