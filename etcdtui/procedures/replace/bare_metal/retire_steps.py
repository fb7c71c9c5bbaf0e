"""Retires a host before its Machine. The other order would make the server available to workers.

Metal3 must not erase the server, so disk cleaning is turned off. A host whose BMC does not answer is detached
before it is deleted.
"""

from collections.abc import Iterator, Mapping
from contextlib import suppress
from dataclasses import dataclass, field, replace

from etcdtui.advice_text import Advice, ShellCommand
from etcdtui.errors import Unreachable
from etcdtui.guidance.check_result import CheckResult
from etcdtui.model.cluster.view import READING_MAX_AGE_SECONDS
from etcdtui.model.membership.members import Member
from etcdtui.openshift.api_objects import NODES_PATH
from etcdtui.openshift.bare_metal import manifests
from etcdtui.openshift.bare_metal.hosts import (
    DETACHED_ANNOTATION,
    HOSTS_PATH,
    PAUSED_ANNOTATION,
    BareMetalHost,
    Document,
)
from etcdtui.openshift.json_values import dicts_at, text_at
from etcdtui.openshift.machine_api import MACHINES_PATH, NAMESPACE, build_machine_path, parse_machine
from etcdtui.openshift.permissions import list_write_permissions
from etcdtui.procedures.engine.changes import StepChange
from etcdtui.procedures.engine.conditions import StepSelector
from etcdtui.procedures.engine.effects import Effect
from etcdtui.procedures.engine.procedure import (
    Condition,
    Gate,
    Goal,
    KubernetesApi,
    LocalWork,
    Step,
    StepContext,
    Write,
    pass_with_warnings,
)
from etcdtui.procedures.replace.bare_metal.checks import MACHINE_LOG_COMMAND, check_old_host_unused, get_hosts
from etcdtui.procedures.replace.bare_metal.decision import OldHost
from etcdtui.procedures.replace.bare_metal.reading import (
    describe_error,
    describe_host,
    fetch_bmc_secret,
    fetch_fleet,
    fetch_host,
    fetch_object,
)
from etcdtui.procedures.replace.bare_metal.writes import (
    make_wait_step,
    make_write_step,
    plan_deletion,
    plan_patch,
)
from etcdtui.procedures.replace.checks import do_nothing
from etcdtui.procedures.replace.decision import NO_MEMBER_ID, ReplaceDecision
from etcdtui.procedures.replace.host_names import describe_kept_hosts, describe_old_host, name_old_server
from etcdtui.procedures.states import GateKind
from etcdtui.text import join_with_and

BMC_TIMEOUT = 420.0  # Metal3 tries a soft power-off first
DELETION_TIMEOUT = 1800.0
# Metal3 gives up on a BMC only after four errors, which take minutes. A host that vanishes sooner is off.
MAX_SHUTDOWN_GAP_SECONDS = 60.0
_OFF_FACT = "is_off"
_UNPAUSE = {"metadata": {"annotations": {PAUSED_ANNOTATION: None}}}
_POWER_OFF = {**_UNPAUSE, "spec": {"online": False}}
_DETACH = {"metadata": {"annotations": {PAUSED_ANNOTATION: None, DETACHED_ANNOTATION: ""}}}


@dataclass(slots=True)
class _Shutdown:
    """When this process last saw Metal3 switching the host off, unless it has seen anything else since."""

    seen_at: float | None = None


@dataclass(frozen=True, slots=True)
class HostRetirement:
    """The steps for one old host. Either its BMC or the user confirms that the server is off."""

    decision: ReplaceDecision
    old: OldHost
    _shutdown: _Shutdown = field(default_factory=_Shutdown, compare=False)

    @property
    def is_exchanged(self) -> bool:
        """Whether its Machine is deleted first, so that the etcd operator removes the member."""
        return self.decision.is_removed_by_operator and not self.old.is_attempt

    @property
    def _path(self) -> str:
        return f"{HOSTS_PATH}/{self.old.name}"

    @property
    def _name(self) -> str:
        return name_old_server(self.decision, self.old)

    def _key(self, name: str) -> str:
        return f"{name} {self.old.name}" if self.old.is_attempt else name

    def _fetch(self, api: KubernetesApi) -> BareMetalHost | None:
        """Fetch the host, unless it is gone or a worker has taken it since its Machine released it."""
        host = fetch_host(api, self.old.name, self.old.uid) if self.old.uid else None
        consumer = parse_machine(fetch_object(api, MACHINES_PATH, host.consumer)) if host else None
        return None if consumer and not consumer.control_plane else host

    def make_condition(self, steps: StepSelector) -> Condition:
        changes = steps.narrow_to(self.old).select(Effect.CHANGES_OLD_SERVER)
        if node := self.old.attempt_node:  # without its Node, nothing would show that the host has returned
            changes |= steps.narrow_to(Member(NO_MEMBER_ID, node)).select(Effect.DELETES_OTHER_NODE)
        return Condition("old host is unused", check_old_host_unused(self.decision, self.old), changes)

    def make_prepare_steps(self) -> Iterator[Step]:
        """Turn cleaning off early: removing the member lets the deletion of its Machine go ahead."""
        is_healthy = self.decision.is_exchange and not self.old.is_attempt
        if self.old.is_erased_on_release and not is_healthy:
            patch = {"spec": manifests.KEEP_DISKS}
            step = make_write_step(
                self._key("keep disks"),
                f"Turn off disk cleaning for {self.old.name}",
                "Otherwise Metal3 erases all its disks when the host or its machine is deleted.",
                lambda api: plan_patch(self._fetch(api), patch),
                Write("patch", self._path, patch),
                StepChange(f"disk cleaning is off for the host {self.old.name}"),
                Effect.CHANGES_OLD_SERVER,
            )
            yield replace(step, subjects=frozenset({self.old}))

    def make_steps(self) -> list[Step]:
        return [replace(step, subjects=frozenset({self.old})) for step in self._list_steps()]

    def _list_steps(self) -> Iterator[Step]:
        old = self.old
        if old.uid and self.is_exchanged:
            goal = Goal(self._check_drained, DELETION_TIMEOUT, needs_pod=False)
            yield make_wait_step(
                "drained", "Wait until the old node is drained", "Its pods move to other nodes.", goal
            )
        if old.bmc_address and old.may_run:
            yield from (self._make_switch_off_step(), self._make_detach_step())
        if old.uid:
            yield self._make_delete_step()
        if old.may_run and not old.is_reused and (old.bmc_address or not old.uid):
            yield Step(
                self._key("server off"),
                f"Confirm that {self._name} is off",
                "Its BareMetalHost can vanish while it keeps running with the node's name and address.",
                LocalWork(do_nothing),
                gate=Gate() if old.uid and (old.was_on or not old.is_switchable) else self._build_off_gate(),
                make_gate=self._ask_if_off,
                skip_if=self._check_known_off,
                goal=Goal(self._check_silent, BMC_TIMEOUT, needs_pod=False),
                changes=(),
            )

    def _check_drained(self, context: StepContext) -> CheckResult:
        api, platform = context.get_api_client(), self.decision.platform
        machine = parse_machine(fetch_object(api, MACHINES_PATH, platform.machine, platform.machine_uid))
        host = self._fetch(api)
        if machine and machine.deleting and host and (host.spec.get("online") or not host.bmc_address):
            conditions = dicts_at(machine.document, "status", "conditions")
            if not any(
                entry.get("type") == "Drained" and entry.get("status") == "True" for entry in conditions
            ):
                return CheckResult(False, f"{machine.description} A disruption budget can delay the drain.")
        return CheckResult(True, "The old node is drained.")

    # -- questions

    def _build_delete_gate(self) -> Gate:
        old = self.old
        return Gate(
            GateKind.PHRASE,
            old.name,
            f"Switch off {self._name} and delete that BareMetalHost?",
            facts=(("BMC", old.bmc_address), ("Disks", "not erased by this step")),
            action="Delete",
            accepts={f"delete {old.uid}": True},
        )

    def _build_off_gate(self, *facts: tuple[str, str]) -> Gate:
        old, decision = self.old, self.decision
        # A successor may already be running under the same name.
        bmc_facts = (("BMC", old.bmc_address),) if old.bmc_address else ()
        node = decision.target.name or old.name
        if old.is_attempt:
            node = old.attempt_node or f"successor of {node}"
        has_successor = decision.platform.existing_host or (decision.is_exchange and not old.is_attempt)
        also = "the new server" if has_successor else ""
        if decision.is_exchange and old.is_attempt:  # the node itself is still a member
            also = describe_old_host(decision)
        return Gate(
            GateKind.PHRASE,
            f"{node} is off",
            f"Make sure that the old server of {self._name} is switched off. etcdtui cannot verify that.",
            facts=(
                *bmc_facts,
                ("Keep on", describe_kept_hosts(decision, also=also)),  # a small screen cuts the rest
                *facts,
                ("Risk", "With its old disk, it would take the node's name and address."),
            ),
            action="Confirm",
            accepts={f"delete {old.uid}": True, f"off {old.name}": True},
            is_task=True,
        )

    def _ask_to_delete(self, context: StepContext) -> Gate:
        if not self.old.bmc_address:  # only the object goes
            return self._ask_if_off(context) if self.old.may_run else Gate()
        # An early answer to the question of "switch off" counts only if that step has used it.
        switch_off = context.get_step_history(self.decision.format_step_key(self._key("switch off")))
        if switch_off.has_started or context.get_accepted(f"off {self.old.name}"):
            return Gate()
        return self._ask_to_switch_off(context)

    def _ask_to_switch_off(self, context: StepContext) -> Gate:
        if self.is_exchanged:
            return Gate()
        with suppress(Unreachable):
            host = self._fetch(context.get_api_client())
            if host is None or host.deleting:
                return Gate()
        return self._build_delete_gate()

    def _ask_if_off(self, context: StepContext) -> Gate:
        facts = []
        with suppress(Unreachable):  # the question does not depend on the API
            if self._check_known_off(context).allowed:
                return Gate()
            api = context.get_api_client()
            if host := self._fetch(api):
                if host.error_type:
                    facts.append(("Error", describe_error(api, host)))
                facts.append(("Then", "Its BareMetalHost and machine are deleted."))
        if not self._check_silent(context).allowed:
            facts.insert(0, ("Warning", f"{self.decision.host} is still answering."))
        return self._build_off_gate(*facts)

    def _check_known_off(self, context: StepContext) -> CheckResult:
        old = self.old
        if context.get_fact(self.decision.format_step_key(self._key("switch off")), _OFF_FACT):
            return CheckResult(True, "its BMC reported that the server is off.")
        if context.get_fact(self.decision.format_step_key(self._key("delete host")), _OFF_FACT):
            return CheckResult(True, "Metal3 switched the server off before it deleted the host.")
        is_confirmed = not old.is_attempt and context.get_step_history("power off").succeeded
        if is_confirmed or context.get_accepted(f"off {old.name}"):
            return CheckResult(True, "you confirmed that the server is off.")
        api = context.get_api_client()
        if old.uid and not self._fetch(api) and fetch_host(api, old.name, old.uid):
            return CheckResult(True, "a worker has taken the server.")
        if not old.uid and not self.decision.is_exchange:
            taken = fetch_fleet(api).find_host_taken_by_worker(self.decision.target.name)
            if taken:
                return CheckResult(True, f"{taken.consumer} has taken the server ({taken.name}).")
        return CheckResult(False, "The server may be running.")

    def _check_silent(self, context: StepContext) -> CheckResult:
        view, decision = context.view(), self.decision
        may_be_successor = bool(decision.platform.existing_host) and not decision.is_exchange
        links = [host.link for host in view.hosts if host.name == decision.host and not host.link.problem]
        answers = any(link.get_if_fresh(view.now, READING_MAX_AGE_SECONDS) is not None for link in links)
        if answers and not may_be_successor and not self.old.is_attempt:
            return CheckResult(False, f"{decision.host} is still answering. Switch it off.")
        return CheckResult(True, "You confirmed that the server is off.")

    # -- switching off

    def _make_switch_off_step(self) -> Step:
        step = make_write_step(
            self._key("switch off"),
            f"Switch off {self._name}",
            "Metal3 asks its BMC to do that.",
            lambda api: plan_patch(self._fetch(api), _POWER_OFF),
            Write("patch", self._path, {"spec": _POWER_OFF["spec"]}),
            StepChange(f"the host {self.old.name} is set to offline"),
            Effect.CHANGES_OLD_SERVER,
            Goal(
                self._check_switched_off,
                BMC_TIMEOUT,
                alternatives="Skip this step to switch it off yourself.",
                needs_pod=False,
            ),
        )
        gate = Gate() if self.is_exchanged or not self.old.is_switchable else self._build_delete_gate()
        return replace(
            step,
            gate=gate,
            make_gate=self._ask_to_switch_off,
            skip_if=self._check_unswitchable,
            skippable=True,
        )

    def _check_unswitchable(self, context: StepContext) -> CheckResult:
        host = self._fetch(context.get_api_client())
        if host is None:
            return CheckResult(True, "the old host is gone.")
        if host.is_shutting_down:
            return CheckResult(True, "Metal3 is already shutting the server down.")
        if not host.is_switchable:
            return CheckResult(True, f"Metal3 cannot switch it now ({host.error_type or host.state}).")
        return CheckResult(False, "Its BMC works.")

    def _appears_off(self, context: StepContext, host: BareMetalHost) -> bool:
        return host.is_reported_off and self._check_silent(context).allowed

    def _check_switched_off(self, context: StepContext) -> CheckResult:
        host = self._fetch(context.get_api_client())
        if host and self._appears_off(context, host):
            return CheckResult(
                True, f"The BMC reports that {host.name} is off.", {_OFF_FACT: self.old.was_on}
            )
        if host and host.is_shutting_down:
            return CheckResult(True, f"Metal3 is shutting {host.name} down.")
        # Metal3 asks a BMC only for a change, so it would keep an outdated "off" forever.
        is_outdated = host is not None and host.is_reported_off and not self.old.was_on
        if is_outdated or self._check_unswitchable(context).allowed:
            return pass_with_warnings("", "The BMC did not confirm that the server is off.")
        return CheckResult(False, f"The server of {self._name} is still on.")

    # -- detaching

    def _make_detach_step(self) -> Step:
        step = make_write_step(
            self._key("detach"),
            f"Detach {self.old.name} if its BMC fails",
            "You switch the server off yourself. Metal3 then deletes the host without its BMC.",
            lambda api: plan_patch(self._fetch(api), _DETACH),
            Write("patch", self._path, {"metadata": {"annotations": {DETACHED_ANNOTATION: ""}}}),
            StepChange(f"the host {self.old.name} is detached"),
            Effect.CHANGES_OLD_SERVER,
            Goal(
                self._check_detached,
                BMC_TIMEOUT,
                alternatives="If you skip this step, the deletion is slower.",
                needs_pod=False,
            ),
        )
        return replace(
            step,
            gate=Gate() if self.old.is_switchable else self._build_off_gate(),
            make_gate=self._ask_if_off,
            skip_if=self._check_detaching_unneeded,
            skippable=True,
        )

    def _check_detaching_unneeded(self, context: StepContext) -> CheckResult:
        api = context.get_api_client()
        host = self._fetch(api)
        if host is None or not host.is_steady or not fetch_bmc_secret(api, host):
            return CheckResult(True, "the host cannot be detached in its state.")
        is_off = self._appears_off(context, host)
        return CheckResult(is_off, "its BMC reports no error." if is_off else "It may be running.")

    def _check_detached(self, context: StepContext) -> CheckResult:
        host = self._fetch(context.get_api_client())
        if host and host.is_steady:  # the annotation alone has no effect on a deletion
            return CheckResult(False, f"Metal3 has not detached {host.name} yet.")
        return self._check_silent(context)

    # -- deleting

    def _make_delete_step(self) -> Step:
        old = self.old
        step = make_write_step(
            self._key("delete host"),
            f"Delete the BareMetalHost {old.name}",
            "Its secrets are deleted with it.",
            self._find_deletion_write,
            Write("delete", self._path),
            StepChange(f"the BareMetalHost {old.name} is deleted", "cannot be undone"),
            Effect.CHANGES_OLD_SERVER | (Effect.NONE if old.is_attempt else Effect.DELETES_HOST_SECRETS),
            Goal(
                self._check_gone,
                DELETION_TIMEOUT,
                alternatives=Advice(
                    "Check that Metal3 is running:", ShellCommand(f"oc get pods -n {NAMESPACE}")
                ),
                needs_pod=False,
            ),
            list_write_permissions("patch", self._path),
        )
        gate = Gate() if old.bmc_address or not old.may_run else self._build_off_gate()
        return replace(step, gate=gate, make_gate=self._ask_to_delete)

    def _find_deletion_write(self, api: KubernetesApi) -> Write | None:
        host = self._fetch(api)
        if host is None:
            return None
        # A pause holds up the deletion, and so can an argument in the annotation for detaching.
        patch: Document = _DETACH if DETACHED_ANNOTATION in host.annotations else _UNPAUSE
        if host.is_erased_on_release and not (self.is_exchanged and host.state == "deprovisioning"):
            patch = {**patch, "spec": manifests.KEEP_DISKS}
        return plan_patch(host, patch) or plan_deletion(HOSTS_PATH, host.document)

    def _check_gone(self, context: StepContext) -> CheckResult:
        api, old = context.get_api_client(), self.old
        now, shutdown = context.now(), self._shutdown
        if host := self._fetch(api):
            if host.state != "deleting" or host.error_type:
                shutdown.seen_at = now if host.deleting and host.is_shutting_down else None
            note = " Metal3 deletes it anyway after its fourth error." if host.error_type else ""
            return CheckResult(False, describe_host(api, host) + note)
        if taken := fetch_host(api, old.name, old.uid):
            return pass_with_warnings("", f"The host {old.name} is kept: {taken.consumer} has taken it.")
        was_watched = shutdown.seen_at is not None and now - shutdown.seen_at <= MAX_SHUTDOWN_GAP_SECONDS
        is_off = self.is_exchanged and old.was_on and was_watched and self._check_silent(context).allowed
        return CheckResult(True, f"The BareMetalHost {old.name} is gone.", {_OFF_FACT: is_off})


def make_machine_deletion_step(decision: ReplaceDecision, key: str, uids: Mapping[str, str]) -> Step:
    """Build the step that deletes Machines without a host, and waits until they are gone."""

    def fetch_machines(api: KubernetesApi) -> Iterator[Document]:
        return filter(None, (fetch_object(api, MACHINES_PATH, name, uid) for name, uid in uids.items()))

    def find_write(api: KubernetesApi) -> Write | None:
        writes = (
            _plan_unlinking(api, decision, m) or plan_deletion(MACHINES_PATH, m) for m in fetch_machines(api)
        )
        return next(filter(None, writes), None)

    def check_gone(context: StepContext) -> CheckResult:
        machine = parse_machine(next(fetch_machines(context.get_api_client()), {}))
        return CheckResult(not machine, machine.description if machine else f"Deleted {names}.")

    names = join_with_and(list(uids))
    paths = [build_machine_path(name) for name in uids]
    advice = Advice("Read why:", ShellCommand(MACHINE_LOG_COMMAND))
    step = make_write_step(
        key,
        f"Delete the machine {names}",
        "Its host is gone. If it were deleted later, it would also delete a new node with the same name.",
        find_write,
        Write("delete", paths[0]),
        StepChange(f"the machine {names} is deleted", "cannot be undone"),
        Effect.DELETES_EMPTY_MACHINE,
        Goal(check_gone, DELETION_TIMEOUT, alternatives=advice, needs_pod=False),
        (
            *list_write_permissions("delete", *paths),
            *list_write_permissions("patch", *(f"{path}/status" for path in paths)),
        ),
    )
    return replace(step, subjects=frozenset(uids))


def _plan_unlinking(api: KubernetesApi, decision: ReplaceDecision, machine: Document) -> Write | None:
    """A Machine deletes its Node by name, so remove that reference if a successor has or may get the name."""
    name = text_at(machine, "status", "nodeRef", "name")
    if node := fetch_object(api, NODES_PATH, name):
        is_old = text_at(node, "metadata", "uid") in get_hosts(decision).old_uids
        if is_old or text_at(node, "spec", "providerID") == text_at(machine, "spec", "providerID"):
            return None
    elif not (name and decision.platform.existing_host):
        return None
    path = build_machine_path(text_at(machine, "metadata", "name"))
    return Write("patch", f"{path}/status", {"status": {"nodeRef": None}})
