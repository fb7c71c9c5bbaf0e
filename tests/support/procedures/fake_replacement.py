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
from tests.support.clusters.views import (
    NODE_NAMES,
    NOW,
    make_api_reading,
    make_down_endpoint,
    make_endpoint,
    make_healthy_view,
    make_host_view,
    make_member,
)
from tests.support.procedures.fakes import FakeContext, FakeUser

FAILED_MEMBER_ID = 0xA3
NEW_MEMBER_ID = 0xB4
OPERATOR_REPORT = OperatorMemberReport(
    2, 3, "2 of 3 members are available, masternode3 is unhealthy", NOW - 60
)


def make_view_with_member_down(*, crashing: bool = False, **changes: object) -> ClusterView:
    """Return a view in which masternode3 is down: its machine is gone, or its etcd crash-loops."""
    nodes = tuple(NodeFacts(n, "192.168.50.1", n != "masternode3" or crashing) for n in NODE_NAMES)
    crashed = PodFacts("etcd-masternode3", "masternode3", 3, 4, "Running", 9, "CrashLoopBackOff")
    pods = tuple(PodFacts(f"etcd-{n}", n, 4, 4, "Running") for n in NODE_NAMES[:2])
    no_answer = Problem(Fault.SILENT, "masternode3: no answer on port 22 within 3 s.")
    third_host = (
        make_host_view(3)
        if crashing
        else make_host_view(3, link=Reading(0.001, NOW - 60, no_answer, NOW - 50))
    )
    base = make_healthy_view(
        endpoints=(make_endpoint(1), make_endpoint(2), make_down_endpoint(3)),
        hosts=(make_host_view(1), make_host_view(2), third_host),
        api=make_api_reading(
            nodes=nodes, pods=(*pods, *((crashed,) if crashing else ())), member_report=OPERATOR_REPORT
        ),
    )
    return replace(base, **changes)  # type: ignore[arg-type]


def make_connection_attempt(by: str, answered: bool = False) -> ConnectionAttempt:
    refused = Problem(Fault.REFUSED, "connection refused")
    return ConnectionAttempt(
        by, Port.CLIENT, "192.168.50.12:2379", connected=answered, problem=None if answered else refused
    )


SECRET_NAMES = [f"etcd-{kind}-masternode3" for kind in ("peer", "serving", "serving-metrics")]


@dataclass
class FakeApi:
    """Objects by path; writes change them as in the real API, and are recorded."""

    objects: dict[str, dict[str, Any]] = field(default_factory=dict)
    writes: list[tuple[str, str]] = field(default_factory=list)
    dry_run_deletes: list[str] = field(
        default_factory=list
    )  # names of objects that were deleted in a dry run
    unanswered_calls: int = 0  # number of calls without a response
    on_write: Callable[[str, str], None] = lambda verb, path: None

    @classmethod
    def openshift(cls, version: str = "4.16.3", *, machines: bool = True, sets: bool = False) -> FakeApi:
        fake = cls(
            {ETCD_PATH: {"spec": {}}, CLUSTER_VERSION_PATH: {"status": {"desired": {"version": version}}}}
        )
        for name in SECRET_NAMES:
            fake.objects[f"{SECRETS_PATH}/{name}"] = {"metadata": {"name": name, "uid": f"uid-{name}"}}
        fake.objects[f"{NODES_PATH}/masternode3"] = make_unreachable_node("masternode3")
        for number in range(3) if machines else ():
            fake.objects[f"{MACHINES_PATH}/prod-master-{number}"] = make_machine(number)
        if sets:
            fake.objects[f"{MACHINE_SETS_PATH}/cluster"] = {
                "metadata": {"name": "cluster"},
                "spec": {"state": "Active"},
            }
        return fake

    def _require_reachable(self) -> None:
        if self.unanswered_calls:
            self.unanswered_calls -= 1
            raise Unreachable("The API api:6443 cannot be reached.")

    def get(self, path: str) -> dict[str, Any]:
        self._require_reachable()
        if path not in self.objects:
            raise NotFound(f"The API has no {path}.")
        return json.loads(json.dumps(self.objects[path]))  # type: ignore[no-any-return]

    def get_list(self, path: str) -> list[dict[str, Any]]:
        self._require_reachable()
        return [body for key, body in self.objects.items() if key.startswith(f"{path}/")]

    def patch(self, path: str, body: Mapping[str, Any]) -> dict[str, Any]:
        self._require_reachable()
        spec = self.objects[path]["spec"]
        for key, value in body["spec"].items():
            if value is None:
                spec.pop(key, None)
            elif isinstance(value, dict):
                merged = {**(spec.get(key) or {}), **value}
                spec[key] = {k: v for k, v in merged.items() if v is not None}
            else:
                spec[key] = value
        self._record_write("patch", path)
        return self.objects[path]

    def create(self, path: str, body: Mapping[str, Any]) -> dict[str, Any]:
        self._require_reachable()
        name = body["metadata"]["name"]
        created = json.loads(json.dumps(body))
        created["metadata"]["uid"] = f"uid-{name}"
        self.objects[f"{path}/{name}"] = created
        self._record_write("create", f"{path}/{name}")
        return dict(created)

    def put(self, path: str, body: Mapping[str, Any]) -> dict[str, Any]:
        self._require_reachable()
        object_path = path.removesuffix("/approval")
        self.objects[object_path] = json.loads(json.dumps(body))
        self._record_write("put", object_path)
        return self.objects[object_path]

    def delete(
        self, path: str, body: Mapping[str, Any] | None = None, *, dry_run: bool = False
    ) -> dict[str, Any]:
        self._require_reachable()
        if dry_run:
            self.dry_run_deletes.append(path.rpartition("/")[2])
            return {}
        deleted = self.objects.pop(path)
        assert body and body["preconditions"]["uid"] == deleted["metadata"]["uid"]
        self._record_write("delete", path)
        return {}

    def _record_write(self, verb: str, path: str) -> None:
        self.writes.append((verb, path.rpartition("/")[2]))
        self.on_write(verb, path)

    @property
    def is_guard_off(self) -> bool:
        return bool(
            (self.objects[ETCD_PATH]["spec"].get("unsupportedConfigOverrides") or {}).get(OVERRIDE_KEY)
        )


def make_unreachable_node(name: str) -> dict[str, Any]:
    labels = {"node-role.kubernetes.io/control-plane": ""}
    return {
        "metadata": {"name": name, "uid": f"uid-{name}", "labels": labels},
        "status": {"conditions": [{"type": "Ready", "status": "Unknown"}]},
    }


def make_machine(number: int) -> dict[str, Any]:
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


class FakeHostRunner:
    """Passes commands of all hosts to the shared state of the cluster."""

    def __init__(self, context: FakeReplacementCluster, name: str) -> None:
        self.context, self.name = context, name

    @property
    def host(self) -> str:
        return self.name

    def run(self, argv: Sequence[str], *, timeout: float, stdin: bytes = b"") -> CommandResult:
        assert timeout > 0
        return self.context.run(self.name, tuple(argv))

    def close(self) -> None:
        pass


class FakeReplacementCluster(FakeContext):
    """A cluster with a member list, API objects and files, which records the commands that change them."""

    def __init__(self, view: ClusterView | None = None, objects: FakeApi | None = None) -> None:
        super().__init__(view or make_view_with_member_down())
        self.fake_api = FakeApi.openshift() if objects is None else objects
        self.write_commands: list[tuple[str, ...]] = []
        self.host_state = {"manifest", "data", "running"}
        self.probe_result = MemberProbeResult(
            attempts=(make_connection_attempt("masternode1"), make_connection_attempt("masternode2")),
            duration=0.1,
        )
        self.probe_count = self.renewals = 0
        # etcd's error messages, by an argument of the command
        self.command_errors: dict[str, str] = {}
        self.fake_api.on_write = self._simulate_controllers
        self.lock_holders: dict[str, str] = {}  # run by host
        self.next_node_number = 4  # number of the node that joins next
        self.lock_refreshed_at = 995  # last refresh of the locks, where the present time is 1000

    # -- context of the steps

    def runner(self, host: str) -> Any:
        return FakeHostRunner(self, host)

    def find_etcdctl(self, avoid: str = "") -> tuple[str, ClientAccess]:
        return "masternode1", ClientAccess("/ca", "/crt", "/key")

    def get_api_client(self) -> Any:
        """Return the API, in which the operator is running and has finished its rollout to all nodes."""
        facts = self.current_view.api.value
        if ETCD_PATH in self.fake_api.objects and facts is not None:
            self.renewals += 1
            self.fake_api.objects[LEASE_PATH] = {"spec": {"renewTime": format_timestamp(NOW + self.renewals)}}
            self.fake_api.objects[ETCD_PATH]["status"] = {
                "latestAvailableRevision": 7,
                "nodeStatuses": [{"nodeName": node.name, "currentRevision": 7} for node in facts.nodes],
                "conditions": [
                    build_condition("NodeInstallerProgressing", False, "AllNodesAtLatestRevision", "", "")
                ],
            }
        return self.fake_api

    def probe_member(
        self, member_id: int, on_progress: Callable[[MemberProbeResult], None]
    ) -> MemberProbeResult:
        self.probe_count += 1
        return self.probe_result

    def refresh_backup_listings(self, timeout: float) -> ClusterView:
        return self.current_view

    # -- effects of commands

    def run(self, host: str, argv: tuple[str, ...]) -> CommandResult:
        for arg, error in self.command_errors.items():
            if arg in argv:
                return CommandResult(argv, 1, b"", error.encode())
        if "etcdtui-lock" in argv:
            return _make_success(argv, self._run_lock_script(host, argv[argv.index("sh") :]))
        if "etcdtui-hostname" in argv:
            facts = next(
                candidate.facts.value for candidate in self.current_view.hosts if candidate.name == host
            )
            return _make_success(argv, f"state\n{facts.hostname if facts else host}\nend")
        if argv == ("true",) or "test" in argv:
            return _make_success(argv)
        if argv[:2] == ("sudo", "-n") and "etcdtui-state" in argv:
            return _make_success(argv, "\n".join(["state", *sorted(self.host_state), "end"]))
        if "mv" in argv or "etcdtui-move" in argv:
            self.write_commands.append(argv)
            moved = "data" if argv[-2].endswith("/member") else "manifest"
            self.host_state -= {moved, *(("running",) if moved == "manifest" else ())}
            self.host_state |= {f"{moved}-kept"}
            return _make_success(argv)
        if "member" in argv and "list" in argv:
            return _make_success(argv, _format_member_list(self.members))
        if "member" in argv and "remove" in argv:
            self.write_commands.append(argv)
            self.set_members([m for m in self.members if m.id != int(argv[-1], 16)])
            return _make_success(argv, "Member a3 removed from cluster c1")
        if "member" in argv and "add" in argv:
            self.write_commands.append(argv)
            self.set_members(
                [*self.members, make_member(3, id=NEW_MEMBER_ID, name="", client_urls=(), learner=True)]
            )
            return _make_success(argv)
        if "member" in argv and "promote" in argv:
            self.write_commands.append(argv)
            self.join_member(self.next_node_number)
            return _make_success(argv)
        if "hashkv" in argv or "status" in argv:
            return _make_success(argv, _format_endpoint_response(argv))
        raise AssertionError(f"no response is defined for {argv} on {host}")

    def _run_lock_script(self, host: str, argv: tuple[str, ...]) -> str:
        """Simulate the lock scripts. One run at a time holds the lock of a host."""
        run, previous_holder = argv[5], self.lock_holders.get(host)
        verbs = {load_script(f"locks/{verb}"): verb for verb in ("take", "release", "break")}
        verb = verbs.get(argv[2], "refresh")
        status = (
            "held" if previous_holder not in (None, run) else "gone" if previous_holder is None else "mine"
        )
        if verb == "break" or (verb == "take" and previous_holder is None):
            self.lock_holders[host], status = run, "taken"
        if verb == "release" and previous_holder in (None, run):
            self.lock_holders.pop(host, None)
            status = "gone"
        holder = self.lock_holders.get(host)
        lock_info = {
            "run": holder,
            "since": 990,
            "who": "ann@desk",
            "procedure": "A restore",
            "cluster": "prod",
        }
        return (
            f"etcdtui-lock 1 {status} 1000 {self.lock_refreshed_at} {json.dumps(lock_info)}"
            if holder
            else f"etcdtui-lock 1 {status} "
        )

    @property
    def members(self) -> tuple[Member, ...]:
        assert self.current_view.members.value is not None
        return self.current_view.members.value.members

    def set_members(self, members: Sequence[Member]) -> None:
        reading = Reading(MemberList(0xC1, tuple(members), 0xA1), NOW - 1)
        urls = {url for m in members for url in m.client_urls}
        endpoints = tuple(e for e in self.current_view.endpoints if e.url in urls)
        self.current_view = replace(self.current_view, members=reading, endpoints=endpoints)

    def join_member(self, number: int) -> None:
        """Add the new member as a healthy voter, in etcd and in the API."""
        name, address = f"masternode{number}", f"https://192.168.50.{number + 9}"
        new_member = make_member(number, id=NEW_MEMBER_ID, name=name)
        other_members = [m for m in self.members if m.id not in (NEW_MEMBER_ID, FAILED_MEMBER_ID)]
        self.set_members([*other_members, new_member])
        new_endpoint = make_endpoint(
            number,
            url=f"{address}:2379",
            member_id=NEW_MEMBER_ID,
            status=Reading(replace(make_endpoint(1).status.value, member_id=NEW_MEMBER_ID), NOW - 0.5),  # type: ignore[type-var]
        )
        names = [m.name for m in (*other_members, new_member)]
        for secret in list_node_secret_names(name):
            self.fake_api.objects.setdefault(
                f"{SECRETS_PATH}/{secret}", {"metadata": {"name": secret, "uid": "new"}}
            )
        facts = make_api_reading(
            nodes=tuple(NodeFacts(n, "192.168.50.1", True) for n in names),
            pods=tuple(PodFacts(f"etcd-{n}", n, 4, 4, "Running") for n in names),
            operators=tuple(OperatorFacts(name, True, False, False) for name in CONTROL_PLANE_OPERATORS),
            member_report=OperatorMemberReport(3, 3, "3 members are available", NOW),
            conditions=(OperatorCondition("NodeInstallerProgressing", "False", "AllNodesAtLatestRevision"),),
        )
        self.current_view = replace(
            self.current_view, endpoints=(*self.current_view.endpoints, new_endpoint), api=facts
        )

    def _simulate_controllers(self, verb: str, path: str) -> None:
        """React to a write at once, as the etcd operator and the machine controller would."""
        if verb == "create" and path.startswith(MACHINES_PATH):
            self.join_member(self.next_node_number)
        if verb == "patch" and "forceRedeploymentReason" in self.fake_api.objects[ETCD_PATH]["spec"]:
            self.join_member(self.next_node_number)
        if (
            verb == "delete"
            and path.startswith(MACHINES_PATH)
            and MACHINE_SETS_PATH in "".join(self.fake_api.objects)
        ):
            self.join_member(self.next_node_number)

    # -- plans

    def plan(self, member_id: int = FAILED_MEMBER_ID, **options: Any) -> Procedure:
        return replace_plan.plan_replacement(
            self.current_view, member_id, self, procedure_id="replace-1", now=NOW, **options
        )


def answer_question(question: Any, phrases: Mapping[str, str]) -> UserAnswer:
    """Confirm a question with the required phrase. Decline a backup, or skip it with a reason."""
    if UserChoice.NO in question.choices:
        return UserAnswer(UserChoice.NO, step=question.step)
    if question.step == "backup":
        return UserAnswer(UserChoice.SKIP, "the last one is good enough", question.step)
    if UserChoice.PROCEED in question.choices:
        return UserAnswer(UserChoice.PROCEED, phrases.get(question.step, ""), question.step)
    return UserAnswer(UserChoice.STOP, step=question.step)


PHRASES = {"remove": "masternode3", "machine old": "prod-master-2"}


class ConfirmingUser(FakeUser):
    """Answers all questions of the procedure."""

    def __call__(self, event: Event) -> None:
        super().__call__(event)
        if isinstance(event, StepChanged) and event.choices and self.engine is not None and not self.answers:
            self.engine.answer(answer_question(event, PHRASES))


def make_confirming_user() -> ConfirmingUser:
    return ConfirmingUser()


def make_host_inspection(**changes: Any) -> HostInspection:
    return HostInspection("masternode3", runtime_responded=True, **changes)


def _make_success(argv: tuple[str, ...], out: str = "") -> CommandResult:
    return CommandResult(argv, 0, out.encode(), b"")


def _format_member_list(members: Sequence[Member]) -> str:
    rows = [
        {"ID": m.id, "name": m.name, "peerURLs": list(m.peer_urls), "clientURLs": list(m.client_urls)}
        for m in members
    ]
    return json.dumps({"header": {"cluster_id": 0xC1, "member_id": 0xA1}, "members": rows})


def _format_endpoint_response(argv: tuple[str, ...]) -> str:
    url = next(w.partition("=")[2] for w in argv if w.startswith("--endpoints="))
    header = {"member_id": 161, "revision": 900}
    if "hashkv" in argv:
        return json.dumps([{"Endpoint": url, "HashKV": {"header": header, "hash": 7, "compact_revision": 5}}])
    return json.dumps([{"Endpoint": url, "Status": {"header": header, "version": "3.5.14", "leader": 161}}])
