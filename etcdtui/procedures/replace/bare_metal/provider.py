"""The bare-metal part of a replacement, as the planner sees it."""

from collections.abc import Iterable, Iterator
from dataclasses import replace

from etcdtui.openshift.bare_metal.fields import get_bmc_hostname
from etcdtui.openshift.bare_metal.manifests import list_secret_names
from etcdtui.procedures.engine.conditions import StepSelector
from etcdtui.procedures.engine.effects import Effect
from etcdtui.procedures.engine.procedure import Condition, Step
from etcdtui.procedures.replace.bare_metal import checks, secret_steps
from etcdtui.procedures.replace.bare_metal.provide_steps import HostProvision
from etcdtui.procedures.replace.bare_metal.retire_steps import HostRetirement, make_machine_deletion_step
from etcdtui.procedures.replace.checks import check_same_cluster
from etcdtui.procedures.replace.decision import ReplaceDecision
from etcdtui.procedures.replace.host_names import name_old_server
from etcdtui.procedures.replace.provider import HostProvider


class BareMetalProvider(HostProvider):
    def __init__(self, decision: ReplaceDecision) -> None:
        super().__init__(decision)
        platform = decision.platform
        self._hosts = hosts = checks.get_hosts(decision)
        self._retirements = [HostRetirement(decision, old) for old in hosts.old_hosts]
        self._provision = HostProvision(decision, hosts.new_host) if hosts.new_host else None
        self._old_machine = {platform.machine: platform.machine_uid} if platform.machine else {}
        # An exchange provides first, and failed attempts may be in the way.
        self._clears_attempts_first = decision.is_exchange and self._provision is not None

    def summarize(self) -> str:
        new, clauses = self._hosts.new_host, []
        for retirement in self._retirements:
            old = retirement.old
            name = name_old_server(self._decision, old)
            if retirement.is_exchanged and old.is_erased_on_release:
                clauses.append(f"ALL DISKS of {name} are erased")
            elif old.may_run and not old.is_switchable and not old.is_reused:
                clauses.append(f"you switch off {name}")
            elif old.uid and not old.is_reused:
                clauses.append(f"{name} is retired")
            if retirement.is_exchanged and old.becomes_available:
                clauses.append("a waiting worker may take it")
        if self._hosts.taken_host:
            clauses.append(f"leave {self._hosts.taken_host} on, which {self._hosts.worker} has taken")
        if new and self._decision.platform.existing_host:
            clauses.append(f"{self._decision.platform.existing_host} takes over")
        elif new and new.bmc_address:
            clauses.append(
                f"{new.name} (BMC {get_bmc_hostname(new.bmc_address)}) is installed on {new.root_device}"
            )
            if new.manifest and "network" not in list_secret_names(new.manifest["spec"]):
                clauses.append("it needs DHCP")
        elif new:
            clauses.append("you install the new server")
        return "; ".join(clauses) or "its BareMetalHost is gone"

    def make_prepare_steps(self) -> Iterable[Step]:
        new, steps = self._hosts.new_host, []
        if new and new.secrets:
            steps.append(secret_steps.make_save_step(new, {}, {}))
        if self._provision and self._provision.new.uid and self._decision.platform.successor:
            steps.append(self._provision.make_reserve_step())
        steps += (step for retirement in self._retirements for step in retirement.make_prepare_steps())
        return _set_phase("Prepare the hosts", steps)

    def make_retire_steps(self) -> Iterator[Step]:
        steps = [step for r in self._retirements if not r.old.is_attempt for step in r.make_steps()]
        if self._old_machine:
            steps.append(make_machine_deletion_step(self._decision, "machine gone", self._old_machine))
        yield from _set_phase("Retire the old host", steps)
        if not self._clears_attempts_first:
            yield from self._make_attempt_steps()

    def _make_attempt_steps(self) -> Iterable[Step]:
        steps = [step for r in self._retirements if r.old.is_attempt for step in r.make_steps()]
        if machines := self._decision.platform.failed_machines:
            steps.append(make_machine_deletion_step(self._decision, "attempts gone", machines))
        if self._hosts.unused_secrets:
            steps.append(secret_steps.make_cleanup_step(self._hosts.unused_secrets))
        return _set_phase("Delete the earlier attempt", steps)

    def make_provide_steps(self) -> Iterator[Step]:
        if self._clears_attempts_first:
            yield from self._make_attempt_steps()
        provision = self._provision
        if provision and provision.new.bmc_address:
            steps = [*provision.make_creation_steps(), provision.make_installation_step()]
            yield from _set_phase("Install the new host", steps)
        elif provision:
            yield provision.make_manual_boot_step()

    def make_link_steps(self) -> Iterator[Step]:
        if provision := self._provision:
            phase = "Let the new host join" if provision.new.bmc_address else "Give the new node a machine"
            steps = () if provision.new.bmc_address else provision.make_creation_steps()
            yield from _set_phase(phase, [*steps, *provision.make_link_steps()])

    def make_conditions(self, steps: StepSelector) -> Iterator[Condition]:
        decision, new = self._decision, self._hosts.new_host
        yield Condition(
            "same cluster", check_same_cluster(decision), steps.select(Effect.CHANGES_HOST_SECRETS)
        )
        yield from (retirement.make_condition(steps) for retirement in self._retirements)
        releasing = steps.select(Effect.DELETES_MACHINE | Effect.REMOVES_MEMBER | Effect.DELETES_NODE)
        yield Condition("no unplanned erasure", checks.check_no_unplanned_erasure(decision), releasing)
        for uids in (self._old_machine, decision.platform.failed_machines):
            deletion = steps.narrow_to(*uids).select(Effect.DELETES_EMPTY_MACHINE)
            yield Condition(
                "machine has no host", checks.check_machines_own_nothing(decision, uids), deletion
            )
        if new:
            changes = steps.select(Effect.CHANGES_NEW_SERVER)
            yield Condition("new host is free", checks.check_new_host_free(decision, new), changes)
            creations = steps.select(Effect.REGISTERS_SERVER | Effect.INSTALLS_SERVER)
            yield Condition("no extra machine", checks.check_machine_missing(decision, new), creations)
        if new and new.secrets:
            before = Effect.REGISTERS_SERVER
            if not decision.is_exchange:
                before |= Effect.DELETES_HOST_SECRETS
            yield Condition("secrets are saved", secret_steps.check_saved(new), steps.select(before))


def _set_phase(phase: str, steps: Iterable[Step]) -> list[Step]:
    return [replace(step, phase=phase) for step in steps]
