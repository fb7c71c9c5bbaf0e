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
from tests.replacing import Situation, machine, make_dead_node
from tests.views import NOW, api, endpoint, gone, healthy, host, member, status

FOUR, FIVE = 0xA4, 0xA5
NAMES = tuple(f"masternode{n}" for n in range(1, 6))


def two_down(**changes: object) -> ClusterView:
    off = Problem(Fault.SILENT, "no answer on port 22 within 3 s.")
    away = Reading(0.001, NOW - 60, off, NOW - 50)
    told = "3 of 5 members are available, masternode4 is unhealthy, masternode5 is unhealthy"
    base = healthy(
        members=Reading(MemberList(0xC1, tuple(member(n) for n in range(1, 6)), 0xA1), NOW - 1),
        endpoints=(*(endpoint(n) for n in (1, 2, 3)), gone(4), gone(5)),
        hosts=(*(host(n) for n in (1, 2, 3)), *(host(n, link=away) for n in (4, 5))),
        api=api(
            nodes=tuple(NodeFacts(n, "192.168.50.1", n in NAMES[:3]) for n in NAMES),
            pods=tuple(PodFacts(f"etcd-{n}", n, 4, 4, "Running") for n in NAMES[:3]),
            member_report=OperatorMemberReport(3, 5, told, NOW - 60),
        ),
    )
    return replace(base, **changes)  # type: ignore[arg-type]


class Five(Situation):
    """The operator adds a member for each new machine, but only once all listed members are healthy."""

    def __init__(self) -> None:
        super().__init__(two_down())
        self.api_.objects = {k: v for k, v in self.api_.objects.items() if not k.startswith(SECRETS_PATH)}
        del self.api_.objects[f"{NODES_PATH}/masternode3"]
        for number in (3, 4):
            self.api_.objects[f"{NODES_PATH}/{NAMES[number]}"] = make_dead_node(NAMES[number])
            self.api_.objects[f"{MACHINES_PATH}/prod-master-{number}"] = machine(number)

    def joined(self, number: int) -> None:
        assert not {FOUR, FIVE} & {m.id for m in self.members}, "no member is added while another is down"
        assert not self.api_.get_list(NODES_PATH), "the installer waits for a dead node"
        made = member(number, id=0xB0 + number)
        self.set_members([*self.members, made])
        told = Reading(status(number, member_id=made.id), NOW - 0.5)
        new = endpoint(number, member_id=made.id, status=told)
        names = [m.name for m in self.members]
        facts = api(
            nodes=tuple(NodeFacts(n, "192.168.50.1", True) for n in names),
            pods=tuple(PodFacts(f"etcd-{n}", n, 4, 4, "Running") for n in names),
            member_report=OperatorMemberReport(
                len(names), len(names), f"{len(names)} members are available", NOW
            ),
            conditions=(OperatorCondition("NodeInstallerProgressing", "False", "AllNodesAtLatestRevision"),),
        )
        self.shown = replace(self.shown, endpoints=(*self.shown.endpoints, new), api=facts)

    def _operate(self, verb: str, path: str) -> None:
        if verb == "create" and path.startswith(MACHINES_PATH):
            self.joined(int(path.rpartition("-")[2]) + 1)
