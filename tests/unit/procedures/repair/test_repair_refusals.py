"""Each repair of a member is refused once its cause is gone, or if it could break quorum."""

from __future__ import annotations

from dataclasses import dataclass, replace
from pathlib import Path
from typing import Any

import pytest

from etcdtui.errors import NotAllowed, Unreachable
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
from tests.live.repairing import is_temporary
from tests.procedures import FakeRunner, FakeWorld, Human, go, plan_of, run
from tests.views import MIB, NOW, endpoint, gone, healthy, with_endpoints

M3 = 0xA3
RUNS = ContainerInfo("4f2a", "running", process_state="S", started=NOW - 9000)
FREE, FULL = DiskSpace("/var", 100 * MIB, 50 * MIB), DiskSpace("/var", 100 * MIB, 0)
FINE = HostInspection("masternode3", "masternode3", 0.0, True, "/m", True, (RUNS,), "active", disk=FREE)
ENDED = replace(RUNS, state="exited", exit_code=0)
STATE = "state\nmanifest\nkubelet active\nrevision 8 /r/etcd-pod-8/etcd-pod.yaml\nend\n"
CHRONY = "Reference ID    : C0A83201 (ntp1)\nSystem time     : 90.5 seconds fast of NTP time\n"


@dataclass(frozen=True)
class Ailment:
    """What the member's host reports, and how its endpoint appears to the other hosts."""

    own: HostInspection
    third: EndpointView
    certificate: int = 0  # openssl's result for the certificate that etcd serves
    ends: float = NOW + 9e7  # of the certificate file on the host


AILMENTS = {
    Cause.PROCESS_EXITED: Ailment(replace(FINE, containers=(ENDED,), kubelet="inactive"), gone(3)),
    Cause.KUBELET_STOPPED: Ailment(replace(FINE, kubelet="inactive"), endpoint(3)),
    Cause.FROZEN: Ailment(replace(FINE, containers=(replace(RUNS, process_state="T"),)), gone(3)),
    Cause.HUNG: Ailment(FINE, gone(3, Fault.SILENT)),
    Cause.MANIFEST_MISSING: Ailment(replace(FINE, has_manifest=False, containers=(ENDED,)), gone(3)),
    Cause.CERTIFICATE_EXPIRED: Ailment(FINE, gone(3, Fault.TLS), 10),
    Cause.CERTIFICATE_NAME_MISMATCH: Ailment(FINE, gone(3, Fault.TLS), 62),
    Cause.CERTIFICATE_UNTRUSTED: Ailment(FINE, gone(3, Fault.TLS), 20),
    Cause.CLOCK_SKEW: Ailment(replace(FINE, clock_offset=90.0), endpoint(3)),
    Cause.NO_TIME_SERVER: Ailment(replace(FINE, time_source=TimeSource()), endpoint(3)),
    Cause.CERTIFICATE_EXPIRING: Ailment(FINE, endpoint(3), ends=NOW + 86400),
    Cause.DISK_ALMOST_FULL: Ailment(replace(FINE, disk=replace(FREE, free=6 * MIB)), endpoint(3)),
    Cause.DISK_FULL: Ailment(replace(FINE, disk=FULL), endpoint(3)),
}
# For these causes, a correct clock or enough free space counts as success.
BY_ITSELF = {Cause.CLOCK_SKEW, Cause.NO_TIME_SERVER, Cause.DISK_FULL, Cause.DISK_ALMOST_FULL}
RESTARTS_ALL = {
    Cause.CERTIFICATE_EXPIRED,
    Cause.CERTIFICATE_EXPIRING,
    Cause.CERTIFICATE_NAME_MISMATCH,
    Cause.CERTIFICATE_UNTRUSTED,
}


class Api:
    """An API in which every object exists and has a UID."""

    def get(self, path: str) -> dict[str, Any]:
        return {"metadata": {"uid": f"uid of {path}"}, "spec": {}, "status": {}}


class World(FakeWorld):
    def __init__(self, ailment: Ailment, second: EndpointView | None = None) -> None:
        host = FakeRunner("masternode3")
        host.on("etcdtui-repair-state", out=STATE)
        host.on("etcdtui-disk-usage", out="old 2048\t/var/lib/etcd-replaced-x\nend\n")
        running = ailment.own.time_source is None
        host.on("chronyc", status=0 if running else 1, out=CHRONY if running else "506 Cannot talk to daemon")
        view = with_endpoints(endpoint(1), second or endpoint(2), ailment.third)
        facts = view.hosts[2].facts.value
        assert facts is not None
        shown = replace(facts, certificates=(Certificate("/x/etcd-peer-masternode3.crt", ailment.ends),))
        third = replace(view.hosts[2], facts=Reading(shown, NOW))
        super().__init__(replace(view, hosts=(*view.hosts[:2], third)), host)
        self.ailment: Ailment | None = ailment

    def heal(self) -> None:
        self.ailment, self.shown = None, healthy()

    def get_api_client(self) -> Any:
        return Api()

    def probe_member(self, member_id: int, on_progress: object) -> MemberProbeResult:
        seen = self.ailment or Ailment(FINE, endpoint(3))
        told = ConnectionAttempt("", Port.CLIENT, "192.168.50.12:2379", problem=seen.third.status.problem)
        if seen.certificate:
            shown = ServerCertificate(
                "CN = masternode3", "CN = somebody", NOW - 9000, NOW - 3600, ("masternode3",)
            )
            told = replace(told, connected=True, certificate=shown, verify_code=seen.certificate)
        elif seen.third.status.problem is None:
            told = replace(told, connected=True)
        tries = tuple(replace(told, host=host) for host in ("masternode1", "masternode2"))
        return MemberProbeResult(NOW, tries, seen.own, duration=0.5)


def planned(context: World) -> Procedure:
    return plan_of(member_plan.RepairRequest(M3), context)


def test_every_cause_with_a_repair_is_here() -> None:
    assert set(AILMENTS) == REPAIRABLE_CAUSES - {Cause.QUOTA} == set(member_plan.REPAIR_BY_CAUSE)


@pytest.mark.parametrize("cause", AILMENTS, ids=lambda cause: cause.name)
def test_nothing_runs_once_the_cause_is_gone(cause: Cause, tmp_path: Path) -> None:
    context = World(AILMENTS[cause])
    made = planned(context)
    assert made.decision.cause is cause
    assert made.needs_locks, "whoever else changes the cluster is found by the lock"
    context.heal()
    host = context.runners["masternode3"]
    # This state does not look repaired
    host.on("etcdtui-repair-state", out="state\nkubelet inactive\nend\n")
    host.ran.clear()
    finished, _ = run(replace(made, lockless=True), Journal(tmp_path), go(), context=context)
    assert cause in BY_ITSELF or (
        finished.ending is Ending.REFUSED and "no repair is needed" in finished.message
    )
    assert not [argv for argv in host.ran if "etcdtui-repair-state" not in argv], "it only looked"


@pytest.mark.parametrize("cause", AILMENTS, ids=lambda cause: cause.name)
def test_only_what_could_cost_the_quorum_waits_for_another_member(cause: Cause) -> None:
    """Starting etcd, restoring a manifest, setting the clock and freeing space cost no vote.

    A frozen process has no vote to lose.
    """
    context = World(AILMENTS[cause], gone(2))
    if cause in RESTARTS_ALL | {Cause.HUNG}:
        with pytest.raises(NotAllowed) as told:
            planned(context)
        assert told.value.code is Refusal.MEMBER_UNHEALTHY and "masternode2 is down" in told.value.message
        assert told.value.next_step is not None
    else:
        assert planned(context).steps


@pytest.mark.parametrize("cause", sorted(CAUSES_NEEDING_SSH))
def test_repair_that_needs_ssh_is_refused_through_the_api_before_the_host_is_asked(cause):
    context = World(AILMENTS[cause])
    context.shown = replace(
        context.shown, hosts=tuple(replace(h, access_method=AccessMethod.API) for h in context.shown.hosts)
    )
    with pytest.raises(NotAllowed, match="needs SSH"):
        planned(context)
    assert not context.runners["masternode3"].ran


@pytest.mark.parametrize(
    ("on_host", "allowed"),
    [
        (AILMENTS[Cause.FROZEN].own, True),
        (FINE, True),
        (replace(FINE, load=9.0), False),
        (replace(FINE, containers=(replace(RUNS, process_state="D"),)), False),
        (replace(FINE, has_host_access=False), False),
        (None, False),
    ],
    ids=["suspended", "hangs", "overloaded", "disk hangs", "pod alone read", "nothing read"],
)
def test_container_that_is_silent_to_the_api_is_stopped_only_if_its_host_confirms(on_host, allowed):
    silent = gone(3, Fault.SILENT)
    context = World(Ailment(replace(FINE, has_host_access=False, load=9.0), silent))
    step = planned(context).get_step("end")
    context.ailment = Ailment(on_host, silent)
    assert all(check(context).allowed for check in step.prechecks) is allowed


@pytest.mark.parametrize(
    ("ailment", "temporary"),
    [
        (Ailment(replace(FINE, load=9.0), gone(3, Fault.SILENT)), True),
        (Ailment(replace(FINE, containers=(replace(ENDED, exit_code=2, attempt=9),)), gone(3)), False),
        (Ailment(FINE, endpoint(3)), False),
    ],
    ids=["overloaded", "crash loop", "healthy"],
)
def test_live_tests_plan_a_refused_repair_again_only_if_load_explains_it(ailment, temporary):
    with pytest.raises(NotAllowed) as refused:
        planned(World(ailment))
    assert is_temporary(refused.value) is temporary, refused.value


class Away(Api):
    """An API that is unreachable for a number of calls, and records what was changed."""

    def __init__(self) -> None:
        self.silent, self.changed = 0, list[str]()

    def get(self, path: str) -> dict[str, Any]:
        if self.silent:
            self.silent -= 1
            raise Unreachable("The API cannot be reached.")
        return super().get(path)

    def delete(self, path: str, body: object) -> dict[str, Any]:
        self.changed.append(path)
        return {}


def test_after_an_outage_of_the_api_a_certificate_is_renewed_only_if_all_others_are_healthy(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("etcdtui.procedures.engine.retry.RETRY_INTERVAL", 0.01)
    context, api = World(AILMENTS[Cause.CERTIFICATE_EXPIRING]), Away()
    context.get_api_client = lambda: api  # type: ignore[method-assign]
    made = planned(context)
    human = Human(go(), UserAnswer(UserChoice.STOP))

    def outage(engine: object) -> None:
        api.silent = 3
        context.shown = replace(context.shown, endpoints=(endpoint(1), gone(2), endpoint(3)))

    human.on.append(
        (lambda e: isinstance(e, StepChanged) and (e.step, e.state) == ("secrets", StepState.RUNNING), outage)
    )
    finished, _ = run(replace(made, lockless=True), Journal(tmp_path), human=human, context=context)
    assert finished.ending is Ending.STOPPED and "masternode2 is down" in finished.message
    assert api.changed == []


@pytest.mark.parametrize(
    "own",
    [
        replace(FINE, time_source=TimeSource(disabled=True)),
        replace(FINE, clock_offset=90.0, time_source=TimeSource(disabled=True)),
        replace(FINE, clock_offset=90.0, time_source=TimeSource(alternative_source="PTP")),
    ],
)
def test_chronyd_is_not_started_where_it_is_disabled_or_ptp_runs(own: HostInspection) -> None:
    with pytest.raises(NotAllowed) as refused:
        planned(World(Ailment(own, endpoint(3))))
    assert refused.value.code is Refusal.NO_TIME_SERVER
