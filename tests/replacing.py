"""A fake cluster with a failed member, its API and its hosts, for tests of member replacement."""

from __future__ import annotations

import json
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field, replace
from typing import Any

from etcdtui.errors import NotFound, Unreachable
from etcdtui.etcd.commands import ClientAccess
from etcdtui.lab.metadata import build_condition, format_timestamp
from etcdtui.model.cluster.platform import (
    CONTROL_PLANE_OPERATORS,
    NodeFacts,
    OperatorCondition,
    OperatorFacts,
    OperatorMemberReport,
    PodFacts,
)
from etcdtui.model.cluster.probe import ConnectionAttempt, HostInspection, MemberProbeResult, Port
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.membership.members import Member, MemberList
from etcdtui.model.sources.problems import Fault, Problem
from etcdtui.model.sources.readings import Reading
from etcdtui.openshift.api_objects import CLUSTER_VERSION_PATH, ETCD_PATH, NODES_PATH
from etcdtui.openshift.machine_api import MACHINE_SETS_PATH, MACHINES_PATH
from etcdtui.openshift.operator_activity import LEASE_PATH
from etcdtui.openshift.operators import SECRETS_PATH, list_node_secret_names
from etcdtui.openshift.quorum_guard import OVERRIDE_KEY
from etcdtui.procedures.engine.events import Event, StepChanged, UserAnswer
from etcdtui.procedures.engine.procedure import Procedure
from etcdtui.procedures.replace import replace_plan
from etcdtui.procedures.states import UserChoice
from etcdtui.remote.runner import CommandResult
from etcdtui.shell import load_script
from tests.procedures import FakeWorld, Human
from tests.views import NAMES, NOW, api, endpoint, gone, healthy, host, member

DEAD = 0xA3
NEW = 0xB4
WORD = OperatorMemberReport(2, 3, "2 of 3 members are available, masternode3 is unhealthy", NOW - 60)


def one_down(*, crashing: bool = False, **changes: object) -> ClusterView:
    """Return a view in which masternode3 is down: its machine is gone, or its etcd crash-loops."""
    nodes = tuple(NodeFacts(n, "192.168.50.1", n != "masternode3" or crashing) for n in NAMES)
    crashed = PodFacts("etcd-masternode3", "masternode3", 3, 4, "Running", 9, "CrashLoopBackOff")
    pods = tuple(PodFacts(f"etcd-{n}", n, 4, 4, "Running") for n in NAMES[:2])
    off = Problem(Fault.SILENT, "masternode3: no answer on port 22 within 3 s.")
    third = host(3) if crashing else host(3, link=Reading(0.001, NOW - 60, off, NOW - 50))
    base = healthy(
        endpoints=(endpoint(1), endpoint(2), gone(3)),
        hosts=(host(1), host(2), third),
        api=api(nodes=nodes, pods=(*pods, *((crashed,) if crashing else ())), member_report=WORD),
    )
    return replace(base, **changes)  # type: ignore[arg-type]


def tried(by: str, answered: bool = False) -> ConnectionAttempt:
    silent = Problem(Fault.REFUSED, "connection refused")
    return ConnectionAttempt(
        by, Port.CLIENT, "192.168.50.12:2379", connected=answered, problem=None if answered else silent
    )


SECRET_NAMES = [f"etcd-{kind}-masternode3" for kind in ("peer", "serving", "serving-metrics")]


@dataclass
class FakeApi:
    """Objects by path; writes change them as in the real API, and are recorded."""

    objects: dict[str, dict[str, Any]] = field(default_factory=dict)
    wrote: list[tuple[str, str]] = field(default_factory=list)
    tried: list[str] = field(default_factory=list)  # names of objects that were deleted in a dry run
    silent: int = 0  # number of calls without a response
    on_write: Callable[[str, str], None] = lambda verb, path: None

    @classmethod
    def openshift(cls, version: str = "4.16.3", *, machines: bool = True, sets: bool = False) -> FakeApi:
        made = cls(
            {ETCD_PATH: {"spec": {}}, CLUSTER_VERSION_PATH: {"status": {"desired": {"version": version}}}}
        )
        for name in SECRET_NAMES:
            made.objects[f"{SECRETS_PATH}/{name}"] = {"metadata": {"name": name, "uid": f"uid-{name}"}}
        made.objects[f"{NODES_PATH}/masternode3"] = make_dead_node("masternode3")
        for number in range(3) if machines else ():
            made.objects[f"{MACHINES_PATH}/prod-master-{number}"] = machine(number)
        if sets:
            made.objects[f"{MACHINE_SETS_PATH}/cluster"] = {
                "metadata": {"name": "cluster"},
                "spec": {"state": "Active"},
            }
        return made

    def _answer(self) -> None:
        if self.silent:
            self.silent -= 1
            raise Unreachable("The API api:6443 cannot be reached.")

    def get(self, path: str) -> dict[str, Any]:
        self._answer()
        if path not in self.objects:
            raise NotFound(f"The API has no {path}.")
        return json.loads(json.dumps(self.objects[path]))  # type: ignore[no-any-return]

    def get_list(self, path: str) -> list[dict[str, Any]]:
        self._answer()
        return [made for key, made in self.objects.items() if key.startswith(f"{path}/")]

    def patch(self, path: str, body: Mapping[str, Any]) -> dict[str, Any]:
        self._answer()
        spec = self.objects[path]["spec"]
        for key, value in body["spec"].items():
            if value is None:
                spec.pop(key, None)
            elif isinstance(value, dict):
                kept = {**(spec.get(key) or {}), **value}
                spec[key] = {k: v for k, v in kept.items() if v is not None}
            else:
                spec[key] = value
        self._wrote("patch", path)
        return self.objects[path]

    def create(self, path: str, body: Mapping[str, Any]) -> dict[str, Any]:
        self._answer()
        name = body["metadata"]["name"]
        made = json.loads(json.dumps(body))
        made["metadata"]["uid"] = f"uid-{name}"
        self.objects[f"{path}/{name}"] = made
        self._wrote("create", f"{path}/{name}")
        return dict(made)

    def put(self, path: str, body: Mapping[str, Any]) -> dict[str, Any]:
        self._answer()
        whole = path.removesuffix("/approval")
        self.objects[whole] = json.loads(json.dumps(body))
        self._wrote("put", whole)
        return self.objects[whole]

    def delete(
        self, path: str, body: Mapping[str, Any] | None = None, *, dry_run: bool = False
    ) -> dict[str, Any]:
        self._answer()
        if dry_run:
            self.tried.append(path.rpartition("/")[2])
            return {}
        found = self.objects.pop(path)
        assert body and body["preconditions"]["uid"] == found["metadata"]["uid"]
        self._wrote("delete", path)
        return {}

    def _wrote(self, verb: str, path: str) -> None:
        self.wrote.append((verb, path.rpartition("/")[2]))
        self.on_write(verb, path)

    @property
    def guard_off(self) -> bool:
        return bool(
            (self.objects[ETCD_PATH]["spec"].get("unsupportedConfigOverrides") or {}).get(OVERRIDE_KEY)
        )


def make_dead_node(name: str) -> dict[str, Any]:
    labels = {"node-role.kubernetes.io/control-plane": ""}
    return {
        "metadata": {"name": name, "uid": f"uid-{name}", "labels": labels},
        "status": {"conditions": [{"type": "Ready", "status": "Unknown"}]},
    }


def machine(number: int) -> dict[str, Any]:
    return {
        "apiVersion": "machine.openshift.io/v1beta1",
        "kind": "Machine",
        "metadata": {
            "name": f"prod-master-{number}",
            "namespace": "openshift-machine-api",
            "uid": f"uid-{number}",
            "labels": {"machine.openshift.io/cluster-api-machine-role": "master"},
            "annotations": {"old": "yes"},
            "resourceVersion": "41",
        },
        "spec": {
            "providerID": f"aws:///zone/i-{number}",
            "lifecycleHooks": {"preDrain": [{"name": "EtcdQuorumOperator"}]},
            "providerSpec": {"value": {"instanceType": "m6i.xlarge"}},
        },
        "status": {"nodeRef": {"name": f"masternode{number + 1}"}, "phase": "Running"},
    }


class Hosts:
    """Passes commands of all hosts to the shared state of the cluster."""

    def __init__(self, context: Situation, name: str) -> None:
        self.context, self.name = context, name

    @property
    def host(self) -> str:
        return self.name

    def run(self, argv: Sequence[str], *, timeout: float, stdin: bytes = b"") -> CommandResult:
        assert timeout > 0
        return self.context.run(self.name, tuple(argv))

    def close(self) -> None:
        pass


class Situation(FakeWorld):
    """A cluster with a member list, API objects and files, which records the commands that change them."""

    def __init__(self, view: ClusterView | None = None, objects: FakeApi | None = None) -> None:
        super().__init__(view or one_down())
        self.api_ = FakeApi.openshift() if objects is None else objects
        self.ran: list[tuple[str, ...]] = []
        self.lying = {"manifest", "data", "running"}
        self.seen = MemberProbeResult(attempts=(tried("masternode1"), tried("masternode2")), duration=0.1)
        self.examined = self.renewals = 0
        # etcd's error messages, by an argument of the command
        self.refuses: dict[str, str] = {}
        self.api_.on_write = self._operate
        self.locked: dict[str, str] = {}  # run by host
        self.comes = 4  # number of the node that joins next
        self.sign = 995  # last refresh of the locks, where the present time is 1000

    # -- context of the steps

    def runner(self, host: str) -> Any:
        return Hosts(self, host)

    def find_etcdctl(self, avoid: str = "") -> tuple[str, ClientAccess]:
        return "masternode1", ClientAccess("/ca", "/crt", "/key")

    def get_api_client(self) -> Any:
        """Return the API, in which the operator is running and has finished its rollout to all nodes."""
        facts = self.shown.api.value
        if ETCD_PATH in self.api_.objects and facts is not None:
            self.renewals += 1
            self.api_.objects[LEASE_PATH] = {"spec": {"renewTime": format_timestamp(NOW + self.renewals)}}
            self.api_.objects[ETCD_PATH]["status"] = {
                "latestAvailableRevision": 7,
                "nodeStatuses": [{"nodeName": node.name, "currentRevision": 7} for node in facts.nodes],
                "conditions": [
                    build_condition("NodeInstallerProgressing", False, "AllNodesAtLatestRevision", "", "")
                ],
            }
        return self.api_

    def probe_member(
        self, member_id: int, on_progress: Callable[[MemberProbeResult], None]
    ) -> MemberProbeResult:
        self.examined += 1
        return self.seen

    def refresh_backup_listings(self, timeout: float) -> ClusterView:
        return self.shown

    # -- effects of commands

    def run(self, host: str, argv: tuple[str, ...]) -> CommandResult:
        for word, said in self.refuses.items():
            if word in argv:
                return CommandResult(argv, 1, b"", said.encode())
        if "etcdtui-lock" in argv:
            return _good(argv, self._lock(host, argv[argv.index("sh") :]))
        if "etcdtui-hostname" in argv:
            facts = next(one.facts.value for one in self.shown.hosts if one.name == host)
            return _good(argv, f"state\n{facts.hostname if facts else host}\nend")
        if argv == ("true",) or "test" in argv:
            return _good(argv)
        if argv[:2] == ("sudo", "-n") and "etcdtui-state" in argv:
            return _good(argv, "\n".join(["state", *sorted(self.lying), "end"]))
        if "mv" in argv or "etcdtui-move" in argv:
            self.ran.append(argv)
            what = "data" if argv[-2].endswith("/member") else "manifest"
            self.lying -= {what, *(("running",) if what == "manifest" else ())}
            self.lying |= {f"{what}-kept"}
            return _good(argv)
        if "member" in argv and "list" in argv:
            return _good(argv, _listing(self.members))
        if "member" in argv and "remove" in argv:
            self.ran.append(argv)
            self.set_members([m for m in self.members if m.id != int(argv[-1], 16)])
            return _good(argv, "Member a3 removed from cluster c1")
        if "member" in argv and "add" in argv:
            self.ran.append(argv)
            self.set_members([*self.members, member(3, id=NEW, name="", client_urls=(), learner=True)])
            return _good(argv)
        if "member" in argv and "promote" in argv:
            self.ran.append(argv)
            self.joined(self.comes)
            return _good(argv)
        if "hashkv" in argv or "status" in argv:
            return _good(argv, _answer(argv))
        raise AssertionError(f"no response is defined for {argv} on {host}")

    def _lock(self, host: str, argv: tuple[str, ...]) -> str:
        """Simulate the lock scripts. One run at a time holds the lock of a host."""
        run, known = argv[5], self.locked.get(host)
        verbs = {load_script(f"locks/{verb}"): verb for verb in ("take", "release", "break")}
        verb = verbs.get(argv[2], "refresh")
        word = "held" if known not in (None, run) else "gone" if known is None else "mine"
        if verb == "break" or (verb == "take" and known is None):
            self.locked[host], word = run, "taken"
        if verb == "release" and known in (None, run):
            self.locked.pop(host, None)
            word = "gone"
        holder = self.locked.get(host)
        told = {"run": holder, "since": 990, "who": "ann@desk", "procedure": "A restore", "cluster": "prod"}
        return (
            f"etcdtui-lock 1 {word} 1000 {self.sign} {json.dumps(told)}"
            if holder
            else f"etcdtui-lock 1 {word} "
        )

    @property
    def members(self) -> tuple[Member, ...]:
        assert self.shown.members.value is not None
        return self.shown.members.value.members

    def set_members(self, members: Sequence[Member]) -> None:
        told = Reading(MemberList(0xC1, tuple(members), 0xA1), NOW - 1)
        urls = {url for m in members for url in m.client_urls}
        kept = tuple(e for e in self.shown.endpoints if e.url in urls)
        self.shown = replace(self.shown, members=told, endpoints=kept)

    def joined(self, number: int) -> None:
        """Add the new member as a healthy voter, in etcd and in the API."""
        name, address = f"masternode{number}", f"https://192.168.50.{number + 9}"
        made = member(number, id=NEW, name=name)
        rest = [m for m in self.members if m.id not in (NEW, DEAD)]
        self.set_members([*rest, made])
        new = endpoint(
            number,
            url=f"{address}:2379",
            member_id=NEW,
            status=Reading(replace(endpoint(1).status.value, member_id=NEW), NOW - 0.5),  # type: ignore[type-var]
        )
        names = [m.name for m in (*rest, made)]
        for secret in list_node_secret_names(name):
            self.api_.objects.setdefault(
                f"{SECRETS_PATH}/{secret}", {"metadata": {"name": secret, "uid": "new"}}
            )
        facts = api(
            nodes=tuple(NodeFacts(n, "192.168.50.1", True) for n in names),
            pods=tuple(PodFacts(f"etcd-{n}", n, 4, 4, "Running") for n in names),
            operators=tuple(OperatorFacts(name, True, False, False) for name in CONTROL_PLANE_OPERATORS),
            member_report=OperatorMemberReport(3, 3, "3 members are available", NOW),
            conditions=(OperatorCondition("NodeInstallerProgressing", "False", "AllNodesAtLatestRevision"),),
        )
        self.shown = replace(self.shown, endpoints=(*self.shown.endpoints, new), api=facts)

    def _operate(self, verb: str, path: str) -> None:
        """React to a write at once, as the etcd operator and the machine controller would."""
        if verb == "create" and path.startswith(MACHINES_PATH):
            self.joined(self.comes)
        if verb == "patch" and "forceRedeploymentReason" in self.api_.objects[ETCD_PATH]["spec"]:
            self.joined(self.comes)
        if (
            verb == "delete"
            and path.startswith(MACHINES_PATH)
            and MACHINE_SETS_PATH in "".join(self.api_.objects)
        ):
            self.joined(self.comes)

    # -- plans

    def plan(self, member_id: int = DEAD, **more: Any) -> Procedure:
        return replace_plan.plan_replacement(
            self.shown, member_id, self, procedure_id="replace-1", now=NOW, **more
        )


def reply(question: Any, phrases: Mapping[str, str]) -> UserAnswer:
    """Confirm a question with the required phrase. Decline a backup, or skip it with a reason."""
    if UserChoice.NO in question.choices:
        return UserAnswer(UserChoice.NO, step=question.step)
    if question.step == "backup":
        return UserAnswer(UserChoice.SKIP, "the last one is good enough", question.step)
    if UserChoice.PROCEED in question.choices:
        return UserAnswer(UserChoice.PROCEED, phrases.get(question.step, ""), question.step)
    return UserAnswer(UserChoice.STOP, step=question.step)


PHRASES = {"remove": "masternode3", "machine old": "prod-master-2"}


class Willing(Human):
    """Answers all questions of the procedure."""

    def __call__(self, event: Event) -> None:
        super().__call__(event)
        if isinstance(event, StepChanged) and event.choices and self.engine is not None and not self.answers:
            self.engine.answer(reply(event, PHRASES))


def willing() -> Willing:
    return Willing()


def own(**changes: Any) -> HostInspection:
    return HostInspection("masternode3", runtime_responded=True, **changes)


def _good(argv: tuple[str, ...], out: str = "") -> CommandResult:
    return CommandResult(argv, 0, out.encode(), b"")


def _listing(members: Sequence[Member]) -> str:
    rows = [
        {"ID": m.id, "name": m.name, "peerURLs": list(m.peer_urls), "clientURLs": list(m.client_urls)}
        for m in members
    ]
    return json.dumps({"header": {"cluster_id": 0xC1, "member_id": 0xA1}, "members": rows})


def _answer(argv: tuple[str, ...]) -> str:
    url = next(w.partition("=")[2] for w in argv if w.startswith("--endpoints="))
    header = {"member_id": 161, "revision": 900}
    if "hashkv" in argv:
        return json.dumps([{"Endpoint": url, "HashKV": {"header": header, "hash": 7, "compact_revision": 5}}])
    return json.dumps([{"Endpoint": url, "Status": {"header": header, "version": "3.5.14", "leader": 161}}])
