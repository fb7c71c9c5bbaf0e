"""Each repair of a member is refused once its cause is gone, or if it could break quorum."""

from __future__ import annotations

from dataclasses import dataclass, replace
from pathlib import Path
from typing import Any

import pytest

from etcdtui.errors import NotAllowed, Unreachable
from etcdtui.etcd.log_signatures import find_signatures
from etcdtui.guidance.refusals import Refusal
from etcdtui.model.cluster.access_method import AccessMethod
from etcdtui.model.cluster.platform import Certificate, DiskSpace, TimeSource
from etcdtui.model.cluster.probe import (
    ConnectionAttempt,
    ContainerInfo,
    HostInspection,
    MemberProbeResult,
    Port,
    ServerCertificate,
)
from etcdtui.model.cluster.view import EndpointView
from etcdtui.model.diagnosis.causes import CAUSES_NEEDING_SSH, REPAIRABLE_CAUSES, Cause
from etcdtui.model.sources.problems import Fault
from etcdtui.model.sources.readings import Reading
from etcdtui.procedures.engine.events import StepChanged, UserAnswer
from etcdtui.procedures.engine.procedure import Procedure
from etcdtui.procedures.journal.writer import Journal
from etcdtui.procedures.repair import member_plan
from etcdtui.procedures.states import Ending, StepState, UserChoice
from tests.live.repair_runs import is_temporary
from tests.support.clusters.host_evidence import SOUND_HOST_EVIDENCE
from tests.support.clusters.views import (
    MIB,
    NOW,
    make_down_endpoint,
    make_endpoint,
    make_healthy_view,
    make_view_with_endpoints,
)
from tests.support.procedures.fakes import (
    FakeContext,
    FakeRunner,
    FakeUser,
    answer_proceed,
    make_plan_without_history,
    run_procedure,
)

M3 = 0xA3
RUNNING = ContainerInfo("4f2a", "running", process_state="S", started=NOW - 9000)
FREE, FULL = DiskSpace("/var", 100 * MIB, 50 * MIB), DiskSpace("/var", 100 * MIB, 0)
HEALTHY_HOST = HostInspection(
    "masternode3", "masternode3", 0.0, True, "/m", True, (RUNNING,), "active", disk=FREE
)
EXITED = replace(RUNNING, state="exited", exit_code=0)
STATE = "state\nmanifest\nkubelet active\nrevision 8 /r/etcd-pod-8/etcd-pod.yaml\nend\n"
CHRONY = "Reference ID    : C0A83201 (ntp1)\nSystem time     : 90.5 seconds fast of NTP time\n"


@dataclass(frozen=True)
class Symptoms:
    """What the member's host reports, and how its endpoint appears to the other hosts."""

    inspection: HostInspection
    endpoint_view: EndpointView
    verify_code: int = 0  # openssl's result for the certificate that etcd serves
    expires_at: float = NOW + 9e7  # of the certificate file on the host


SYMPTOMS_BY_CAUSE = {
    Cause.PROCESS_EXITED: Symptoms(
        replace(HEALTHY_HOST, containers=(EXITED,), kubelet="inactive"), make_down_endpoint(3)
    ),
    Cause.KUBELET_STOPPED: Symptoms(replace(HEALTHY_HOST, kubelet="inactive"), make_endpoint(3)),
    Cause.FROZEN: Symptoms(
        replace(HEALTHY_HOST, containers=(replace(RUNNING, process_state="T"),)), make_down_endpoint(3)
    ),
    Cause.HUNG: Symptoms(HEALTHY_HOST, make_down_endpoint(3, Fault.SILENT)),
    Cause.MANIFEST_MISSING: Symptoms(
        replace(HEALTHY_HOST, has_manifest=False, containers=(EXITED,), kubelet="inactive"),
        make_down_endpoint(3),
    ),
    Cause.CERTIFICATE_EXPIRED: Symptoms(HEALTHY_HOST, make_down_endpoint(3, Fault.TLS), 10),
    Cause.CERTIFICATE_NAME_MISMATCH: Symptoms(HEALTHY_HOST, make_down_endpoint(3, Fault.TLS), 62),
    Cause.CERTIFICATE_UNTRUSTED: Symptoms(HEALTHY_HOST, make_down_endpoint(3, Fault.TLS), 20),
    Cause.CLOCK_SKEW: Symptoms(replace(HEALTHY_HOST, clock_offset=90.0), make_endpoint(3)),
    Cause.NO_TIME_SERVER: Symptoms(replace(HEALTHY_HOST, time_source=TimeSource()), make_endpoint(3)),
    Cause.CERTIFICATE_EXPIRING: Symptoms(HEALTHY_HOST, make_endpoint(3), expires_at=NOW + 86400),
    Cause.DISK_ALMOST_FULL: Symptoms(
        replace(HEALTHY_HOST, disk=replace(FREE, free=6 * MIB)), make_endpoint(3)
    ),
    Cause.DISK_FULL: Symptoms(replace(HEALTHY_HOST, disk=FULL), make_endpoint(3)),
}
# For these causes, a correct clock or enough free space counts as success.
SELF_RESOLVING_CAUSES = {Cause.CLOCK_SKEW, Cause.NO_TIME_SERVER, Cause.DISK_FULL, Cause.DISK_ALMOST_FULL}
RESTARTS_ALL = {
    Cause.CERTIFICATE_EXPIRED,
    Cause.CERTIFICATE_EXPIRING,
    Cause.CERTIFICATE_NAME_MISMATCH,
    Cause.CERTIFICATE_UNTRUSTED,
}


class FakePermissiveApi:
    """An API in which every object exists and has a UID."""

    def get(self, path: str) -> dict[str, Any]:
        return {"metadata": {"uid": f"uid of {path}"}, "spec": {}, "status": {}}


class FakeRepairContext(FakeContext):
    def __init__(self, symptoms: Symptoms, second: EndpointView | None = None) -> None:
        host = FakeRunner("masternode3")
        host.on("etcdtui-repair-state", out=STATE)
        host.on("etcdtui-disk-usage", out="old 2048\t/var/lib/etcd-replaced-x\nend\n")
        running = symptoms.inspection.time_source is None
        host.on("chronyc", status=0 if running else 1, out=CHRONY if running else "506 Cannot talk to daemon")
        view = make_view_with_endpoints(make_endpoint(1), second or make_endpoint(2), symptoms.endpoint_view)
        facts = view.hosts[2].facts.value
        assert facts is not None
        with_certificate = replace(
            facts, certificates=(Certificate("/x/etcd-peer-masternode3.crt", symptoms.expires_at),)
        )
        third = replace(view.hosts[2], facts=Reading(with_certificate, NOW))
        super().__init__(replace(view, hosts=(*view.hosts[:2], third)), host)
        self.symptoms: Symptoms | None = symptoms

    def heal(self) -> None:
        self.symptoms, self.current_view = None, make_healthy_view()

    def get_api_client(self) -> Any:
        return FakePermissiveApi()

    def probe_member(self, member_id: int, on_progress: object) -> MemberProbeResult:
        current = self.symptoms or Symptoms(HEALTHY_HOST, make_endpoint(3))
        attempt = ConnectionAttempt(
            "", Port.CLIENT, "192.168.50.12:2379", problem=current.endpoint_view.status.problem
        )
        if current.verify_code:
            certificate = ServerCertificate(
                "CN = masternode3", "CN = somebody", NOW - 9000, NOW - 3600, ("masternode3",)
            )
            attempt = replace(
                attempt, connected=True, certificate=certificate, verify_code=current.verify_code
            )
        elif attempt.problem is None or attempt.problem.fault is Fault.SILENT:
            attempt = replace(attempt, connected=True)
        attempts = tuple(replace(attempt, host=host) for host in ("masternode1", "masternode2"))
        return MemberProbeResult(
            NOW, attempts, current.inspection, duration=0.5, host_evidence=SOUND_HOST_EVIDENCE
        )


def plan_repair(context: FakeRepairContext) -> Procedure:
    return make_plan_without_history(member_plan.RepairRequest(M3), context)


def test_symptoms_are_defined_for_every_repairable_cause() -> None:
    assert set(SYMPTOMS_BY_CAUSE) == REPAIRABLE_CAUSES - {Cause.QUOTA} == set(member_plan.REPAIR_BY_CAUSE)


@pytest.mark.parametrize("cause", SYMPTOMS_BY_CAUSE, ids=lambda cause: cause.name)
def test_repair_changes_nothing_once_the_cause_is_gone(cause: Cause, tmp_path: Path) -> None:
    context = FakeRepairContext(SYMPTOMS_BY_CAUSE[cause])
    plan = plan_repair(context)
    assert plan.decision.cause is cause
    assert plan.needs_locks, "whoever else changes the cluster is found by the lock"
    context.heal()
    host = context.runners["masternode3"]
    # This state does not look repaired
    host.on("etcdtui-repair-state", out="state\nkubelet inactive\nend\n")
    host.commands.clear()
    finished, _ = run_procedure(
        replace(plan, lockless=True), Journal(tmp_path), answer_proceed(), context=context
    )
    assert cause in SELF_RESOLVING_CAUSES or (
        finished.ending is Ending.REFUSED and "no repair is needed" in finished.message
    )
    assert not [argv for argv in host.commands if "etcdtui-repair-state" not in argv], "it only looked"


@pytest.mark.parametrize("cause", SYMPTOMS_BY_CAUSE, ids=lambda cause: cause.name)
def test_only_repairs_that_risk_quorum_are_refused_while_another_member_is_down(cause: Cause) -> None:
    """Starting etcd, restoring a manifest, setting the clock and freeing space cost no vote.

    A frozen process has no vote to lose.
    """
    context = FakeRepairContext(SYMPTOMS_BY_CAUSE[cause], make_down_endpoint(2))
    if cause in RESTARTS_ALL | {Cause.HUNG}:
        with pytest.raises(NotAllowed) as refusal:
            plan_repair(context)
        assert (
            refusal.value.code is Refusal.MEMBER_UNHEALTHY and "masternode2 is down" in refusal.value.message
        )
        assert refusal.value.next_step is not None
    else:
        assert plan_repair(context).steps


@pytest.mark.parametrize("cause", sorted(CAUSES_NEEDING_SSH))
def test_repair_that_needs_ssh_is_refused_on_a_host_reached_through_the_api(cause):
    context = FakeRepairContext(SYMPTOMS_BY_CAUSE[cause])
    context.current_view = replace(
        context.current_view,
        hosts=tuple(replace(h, access_method=AccessMethod.API) for h in context.current_view.hosts),
    )
    with pytest.raises(NotAllowed, match="needs SSH"):
        plan_repair(context)
    assert not context.runners["masternode3"].commands


@pytest.mark.parametrize(
    ("on_host", "allowed"),
    [
        (SYMPTOMS_BY_CAUSE[Cause.FROZEN].inspection, True),
        (HEALTHY_HOST, True),
        (replace(HEALTHY_HOST, load=9.0), False),
        (replace(HEALTHY_HOST, containers=(replace(RUNNING, process_state="D"),)), False),
        (replace(HEALTHY_HOST, has_host_access=False), False),
        (None, False),
    ],
    ids=["suspended", "hangs", "overloaded", "disk hangs", "pod alone read", "nothing read"],
)
def test_unresponsive_container_is_stopped_only_if_its_host_confirms_the_hang(on_host, allowed):
    silent = make_down_endpoint(3, Fault.SILENT)
    context = FakeRepairContext(Symptoms(replace(HEALTHY_HOST, has_host_access=False, load=9.0), silent))
    step = plan_repair(context).get_step("end")
    context.symptoms = Symptoms(on_host, silent)
    assert all(check(context).allowed for check in step.prechecks) is allowed


@pytest.mark.parametrize(
    ("symptoms", "temporary"),
    [
        (Symptoms(replace(HEALTHY_HOST, load=9.0), make_down_endpoint(3, Fault.SILENT)), True),
        (
            Symptoms(
                replace(
                    HEALTHY_HOST,
                    containers=(
                        replace(
                            EXITED,
                            exit_code=2,
                            signatures=find_signatures(["wal: crc mismatch"], running=False),
                        ),
                    ),
                ),
                make_down_endpoint(3),
            ),
            False,
        ),
        (Symptoms(HEALTHY_HOST, make_endpoint(3)), False),
    ],
    ids=["overloaded", "damaged data", "healthy"],
)
def test_live_tests_retry_a_refused_repair_only_if_the_host_is_overloaded(symptoms, temporary):
    with pytest.raises(NotAllowed) as refused:
        plan_repair(FakeRepairContext(symptoms))
    assert is_temporary(refused.value) is temporary, refused.value


class FakeFlakyApi(FakePermissiveApi):
    """An API that is unreachable for a number of calls, and records what was changed."""

    def __init__(self) -> None:
        self.unanswered_calls, self.changed = 0, list[str]()

    def get(self, path: str) -> dict[str, Any]:
        if self.unanswered_calls:
            self.unanswered_calls -= 1
            raise Unreachable("The API cannot be reached.")
        return super().get(path)

    def delete(self, path: str, body: object) -> dict[str, Any]:
        self.changed.append(path)
        return {}


def test_certificate_is_not_renewed_if_another_member_failed_during_an_api_outage(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("etcdtui.procedures.engine.retry.RETRY_INTERVAL", 0.01)
    context, api = FakeRepairContext(SYMPTOMS_BY_CAUSE[Cause.CERTIFICATE_EXPIRING]), FakeFlakyApi()
    context.get_api_client = lambda: api  # type: ignore[method-assign]
    plan = plan_repair(context)
    user = FakeUser(answer_proceed(), UserAnswer(UserChoice.STOP))

    def outage(engine: object) -> None:
        api.unanswered_calls = 3
        context.current_view = replace(
            context.current_view, endpoints=(make_endpoint(1), make_down_endpoint(2), make_endpoint(3))
        )

    user.reactions.append(
        (lambda e: isinstance(e, StepChanged) and (e.step, e.state) == ("secrets", StepState.RUNNING), outage)
    )
    finished, _ = run_procedure(replace(plan, lockless=True), Journal(tmp_path), user=user, context=context)
    assert finished.ending is Ending.STOPPED and "masternode2 is down" in finished.message
    assert api.changed == []


@pytest.mark.parametrize(
    "own",
    [
        replace(HEALTHY_HOST, time_source=TimeSource(disabled=True)),
        replace(HEALTHY_HOST, clock_offset=90.0, time_source=TimeSource(disabled=True)),
        replace(HEALTHY_HOST, clock_offset=90.0, time_source=TimeSource(alternative_source="PTP")),
    ],
)
def test_chronyd_is_not_started_where_it_is_disabled_or_ptp_runs(own: HostInspection) -> None:
    with pytest.raises(NotAllowed) as refused:
        plan_repair(FakeRepairContext(Symptoms(own, make_endpoint(3))))
    assert refused.value.code is Refusal.NO_TIME_SERVER
