"""A fake cluster of five members, two of which are down."""

from __future__ import annotations

from dataclasses import replace

from etcdtui.model.cluster.platform import NodeFacts, OperatorCondition, OperatorMemberReport, PodFacts
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.membership.members import MemberList
from etcdtui.model.sources.problems import Fault, Problem
from etcdtui.model.sources.readings import Reading
from etcdtui.openshift.api_objects import NODES_PATH
from etcdtui.openshift.machine_api import MACHINES_PATH
from etcdtui.openshift.operators import SECRETS_PATH
from tests.support.clusters.views import (
    NOW,
    make_api_reading,
    make_down_endpoint,
    make_endpoint,
    make_healthy_view,
    make_host_view,
    make_member,
    make_member_status,
)
from tests.support.procedures.fake_replacement import (
    FakeReplacementCluster,
    make_machine,
    make_unreachable_node,
)

FOURTH_MEMBER_ID, FIFTH_MEMBER_ID = 0xA4, 0xA5
NAMES = tuple(f"masternode{n}" for n in range(1, 6))


def make_view_with_two_members_down(**changes: object) -> ClusterView:
    no_answer = Problem(Fault.SILENT, "no answer on port 22 within 3 s.")
    lost_link = Reading(0.001, NOW - 60, no_answer, NOW - 50)
    message = "3 of 5 members are available, masternode4 is unhealthy, masternode5 is unhealthy"
    base = make_healthy_view(
        members=Reading(MemberList(0xC1, tuple(make_member(n) for n in range(1, 6)), 0xA1), NOW - 1),
        endpoints=(*(make_endpoint(n) for n in (1, 2, 3)), make_down_endpoint(4), make_down_endpoint(5)),
        hosts=(*(make_host_view(n) for n in (1, 2, 3)), *(make_host_view(n, link=lost_link) for n in (4, 5))),
        api=make_api_reading(
            nodes=tuple(NodeFacts(n, "192.168.50.1", n in NAMES[:3]) for n in NAMES),
            pods=tuple(PodFacts(f"etcd-{n}", n, 4, 4, "Running") for n in NAMES[:3]),
            member_report=OperatorMemberReport(3, 5, message, NOW - 60),
        ),
    )
    return replace(base, **changes)  # type: ignore[arg-type]


class FakeFiveMemberCluster(FakeReplacementCluster):
    """The operator adds a member for each new machine, but only once all listed members are healthy."""

    def __init__(self) -> None:
        super().__init__(make_view_with_two_members_down())
        self.fake_api.objects = {
            k: v for k, v in self.fake_api.objects.items() if not k.startswith(SECRETS_PATH)
        }
        del self.fake_api.objects[f"{NODES_PATH}/masternode3"]
        for number in (3, 4):
            self.fake_api.objects[f"{NODES_PATH}/{NAMES[number]}"] = make_unreachable_node(NAMES[number])
            self.fake_api.objects[f"{MACHINES_PATH}/prod-master-{number}"] = make_machine(number)

    def join_member(self, number: int) -> None:
        assert not {FOURTH_MEMBER_ID, FIFTH_MEMBER_ID} & {m.id for m in self.members}, (
            "no member is added while another is down"
        )
        assert not self.fake_api.get_list(NODES_PATH), "the installer waits for a dead node"
        new_member = make_member(number, id=0xB0 + number)
        self.set_members([*self.members, new_member])
        reading = Reading(make_member_status(number, member_id=new_member.id), NOW - 0.5)
        new_endpoint = make_endpoint(number, member_id=new_member.id, status=reading)
        names = [m.name for m in self.members]
        facts = make_api_reading(
            nodes=tuple(NodeFacts(n, "192.168.50.1", True) for n in names),
            pods=tuple(PodFacts(f"etcd-{n}", n, 4, 4, "Running") for n in names),
            member_report=OperatorMemberReport(
                len(names), len(names), f"{len(names)} members are available", NOW
            ),
            conditions=(OperatorCondition("NodeInstallerProgressing", "False", "AllNodesAtLatestRevision"),),
        )
        self.current_view = replace(
            self.current_view, endpoints=(*self.current_view.endpoints, new_endpoint), api=facts
        )

    def _simulate_controllers(self, verb: str, path: str) -> None:
        if verb == "create" and path.startswith(MACHINES_PATH):
            self.join_member(int(path.rpartition("-")[2]) + 1)
