"""Decides what happens to bare-metal hosts, from whatever state they were left in."""

import shlex
from collections.abc import Iterator, Sequence
from dataclasses import replace

from etcdtui.advice_text import Advice, ShellCommand
from etcdtui.errors import ConfigError, Forbidden, InvalidObject, NotAllowed, WebhookFailed
from etcdtui.guidance.refusals import Refusal
from etcdtui.model.membership.members import Member
from etcdtui.openshift.bare_metal import fields, manifests
from etcdtui.openshift.bare_metal.hosts import (
    HOST_SECRETS_PATH,
    HOSTS_PATH,
    BareMetalHost,
    Document,
    Fleet,
    parse_host,
)
from etcdtui.openshift.json_values import dict_at, dicts_at, text_at
from etcdtui.openshift.machine_api import MACHINES_PATH, NAMESPACE, Machine, build_replacement_manifest
from etcdtui.openshift.oc_command import build_oc_command
from etcdtui.procedures.engine.procedure import KubernetesApi
from etcdtui.procedures.replace.bare_metal import new_server
from etcdtui.procedures.replace.bare_metal.decision import BareMetalDecision, NewHost, OldHost
from etcdtui.procedures.replace.bare_metal.host_inventory import is_meant_for, take_host_inventory
from etcdtui.procedures.replace.bare_metal.reading import fetch_bmc_secret, fetch_fleet, fetch_object
from etcdtui.procedures.replace.bare_metal.server import ServerChoice, ServerOptions, ServerRequired
from etcdtui.procedures.replace.decision import MachineReplacement, PlatformDecision
from etcdtui.procedures.replace.inventory import NodeInventory
from etcdtui.text import join_with_and

_OPERATORS_PATH = "/apis/config.openshift.io/v1/clusteroperators"
MAX_REGISTRATION_SPREAD_SECONDS = 60.0  # between the hosts that an installer registers together


def survey_bare_metal(
    api: KubernetesApi, node: NodeInventory, base: PlatformDecision, server: ServerChoice | None
) -> PlatformDecision:
    """Add the hosts to the decision. Raises ServerRequired, NotAllowed and the errors of the API."""
    unavailable = NotAllowed(
        "The bare-metal operator is not available, so no host can be deleted or registered.",
        Advice("Repair it, then plan again:", ShellCommand(f"oc get pods -n {NAMESPACE}")),
        code=Refusal.OPERATOR_LAGGING,
    )
    conditions = dicts_at(fetch_object(api, _OPERATORS_PATH, "baremetal"), "status", "conditions")
    if any(entry.get("type") == "Available" and entry.get("status") != "True" for entry in conditions):
        raise unavailable
    try:
        return _Survey(api, node, server).decide(base)
    except WebhookFailed as exc:
        raise unavailable from exc
    except ConfigError as exc:
        raise NotAllowed(
            exc.message, exc.hint or "Correct that, then plan again.", code=Refusal.BAD_REQUEST
        ) from exc


def _require_single_machine(fleet: Fleet, node: NodeInventory) -> None:
    """A copy of the member's Machine that has kept its annotation looks like a successor."""
    for host in fleet.list_hosts_of_member(Member(0, node.name)):
        names = [machine.name for machine in fleet.machines if fleet.find_host_of_machine(machine) == host]
        if len(names) > 1:
            raise NotAllowed(
                f"Cannot exchange {node.name}: the machines {join_with_and(names)} share its host. Deleting "
                "one of them would take the node down.",
                "Drain the node and switch its server off, then replace it as a failed member.",
                code=Refusal.OTHER_HOST,
            )


def _require_no_running_successor(node: NodeInventory) -> None:
    """Its Machine holds the only free place, and cannot be deleted while its host is running."""
    holding_names = {machine.node for machine in node.failed_machines if not machine.deleting}
    for other in node.failed_successor_nodes:
        if other.name in holding_names and not other.is_kubelet_silent:
            raise NotAllowed(
                f"{other.name} was installed as a successor. Its node is not Ready, but its host is running.",
                f"Restart the kubelet on {other.name}, or power it off, then plan again.",
                code=Refusal.NODE_NOT_READY,
            )


class _Survey:
    def __init__(self, api: KubernetesApi, node: NodeInventory, server: ServerChoice | None) -> None:
        self._api, self._node, self._server = api, node, server
        self._fleet = fleet = fetch_fleet(api, node.control_plane.members, node.name)
        if node.is_exchange:
            _require_single_machine(fleet, node)
        self._hosts = hosts = take_host_inventory(fleet, node)
        self._siblings = [host for m in node.kept_machines if (host := fleet.find_host_of_machine(m))]
        members = [member for member in node.control_plane.members if member.name == node.name]
        self._old_address = (
            node.old.node.address if node.old.node else next((m.host_address for m in members), "")
        )
        is_released = hosts.old is None and not node.is_exchange
        self._taken = fleet.find_host_taken_by_worker(node.name) if is_released else None
        self._unused_secrets = self._fetch_unused_secrets()
        saved = [parse_host(manifests.read_saved_host(secret)) for secret in self._unused_secrets]
        candidates = [hosts.waiting, *hosts.attempts]
        if not node.is_exchange:
            candidates = [hosts.old, *candidates, *saved]
        # The server that had the node's place, or was last meant to take it
        self._previous = next((host for host in candidates if host and host.bmc_address), None)
        # The host whose settings a new server starts from
        self._model = self._previous or hosts.old or next(iter(self._siblings), None)

    def _fetch_unused_secrets(self) -> list[Document]:
        """Fetch the copies that an abandoned run made for this node, newest first."""
        kept = [host for host in self._fleet.hosts if host not in self._list_attempts()]
        used = {name for host in kept for name in manifests.list_secret_names(host.spec).values()}
        secrets = [
            secret
            for secret in self._api.get_list(HOST_SECRETS_PATH, manifests.SAVED_SECRETS_QUERY)
            if secret["metadata"]["name"] not in used
            and not secret["metadata"].get("ownerReferences")
            and is_meant_for(self._node, parse_host(manifests.read_saved_host(secret)))
        ]
        return sorted(
            secrets, key=lambda secret: text_at(secret, "metadata", "creationTimestamp"), reverse=True
        )

    def decide(self, base: PlatformDecision) -> PlatformDecision:
        node, hosts = self._node, self._hosts
        new, successor = self._plan_successor() if node.needs_successor else (None, {})
        machines = {machine.name: machine.uid for machine in hosts.old_machines}
        decision = BareMetalDecision(
            old_hosts=tuple(self._list_old_hosts(new, base.is_host_reinstalled)),
            new_host=new,
            old_uids=tuple(sorted(hosts.old_uids)),
            kept_machines=tuple(sorted(node.machine_names - machines.keys())),
            unused_secrets={s["metadata"]["name"]: s["metadata"]["uid"] for s in self._unused_secrets},
            member_hosts=dict(self._list_member_hosts()),
            taken_host=self._taken.name if self._taken else "",
            worker=self._taken.consumer if self._taken else "",
        )
        if base.machine not in machines:
            base = replace(base, machine="", machine_uid="")
        if base.needs_power_off and hosts.old and hosts.old.bmc_address:
            command = shlex.join(build_oc_command("patch", hosts.old.path, {"spec": {"online": False}}))
            base = replace(
                base,
                note=Advice(
                    "After the drain, keep Metal3 from switching it on again:", ShellCommand(command)
                ),
            )
        new_node = node.new.name if node.new.node else ""
        provider_id = text_at(self._fleet.nodes, new_node, "spec", "providerID")
        if provider_id and any(
            text_at(m.document, "spec", "providerID") == provider_id for m in hosts.old_machines
        ):
            # The running server's Node goes with the old Machine, and has to register again.
            base, new_node = replace(base, is_host_reinstalled=True), ""
        done = (
            [f"host {new.name} registered"] if new and hosts.waiting and new.uid == hosts.waiting.uid else []
        )
        if hosts.old and hosts.old.state == "deprovisioning" and hosts.old.is_erased_on_release:
            done.append("disk erasure begun")
        return replace(
            base,
            rebuild=MachineReplacement.BY_HAND
            if new and not new.bmc_address
            else MachineReplacement.MACHINE_API,
            bare_metal=decision,
            successor=successor,
            template=node.template.name if successor and node.template else "",
            failed_machines={name: uid for name, uid in machines.items() if name != base.machine},
            existing_host=hosts.new_machine.name if hosts.new_machine else new_node,
            done=(*base.done, *done),
            warning=Advice(base.warning, *self._list_warnings(new)),
        )

    def _list_member_hosts(self) -> Iterator[tuple[str, str]]:
        for member in self._fleet.members:
            if len(hosts := self._fleet.list_hosts_of_member(member)) == 1:
                yield member.name, hosts[0].name

    # -- the old hosts

    def _list_attempts(self) -> list[BareMetalHost]:
        """List the hosts that are deleted unless they become the successor. A spare is never deleted."""
        waiting = self._hosts.waiting
        is_reserved = waiting and waiting.consumer and is_meant_for(self._node, waiting)
        return [*self._hosts.attempts, *([waiting] if waiting and is_reserved else [])]

    def _list_old_hosts(self, new: NewHost | None, is_reinstalled: bool) -> Iterator[OldHost]:
        node, hosts = self._node, self._hosts
        other_nodes = {m.name: m.node for m in node.failed_machines if m.node != node.name}
        for host in (hosts.old, *self._list_attempts()):
            if host is None or (new and new.uid == host.uid):
                continue
            self._dry_run_retirement(host)
            yield OldHost(
                host.name,
                host.uid,
                host.bmc_address,
                is_attempt=host != hosts.old,
                may_run=not host.is_blank if host.bmc_address else host == hosts.old and not is_reinstalled,
                is_switchable=host.is_switchable,
                was_on=host.is_reported_on and not host.is_suspended,
                is_reused=new is not None and fields.is_same_bmc(new.bmc_address, host.bmc_address),
                is_erased_on_release=host.is_erased_on_release,
                becomes_available=host.state == "provisioned",
                attempt_node=other_nodes.get(host.consumer, "") if host != hosts.old else "",
            )
        has_successor = hosts.new_machine or node.new.node or is_reinstalled
        if hosts.old is None and (node.is_exchange or not (has_successor or self._is_old_server_released())):
            yield OldHost(node.name or "server")

    def _is_old_server_released(self) -> bool:
        """Return whether Metal3 has deprovisioned it, so that its old system cannot be running.

        A new server may have been given the same name and address, but it was registered later.
        """
        installed_at = min((host.created_at for host in self._siblings), default=0.0)
        return self._taken is not None or any(
            host.is_available
            and host.has_identity_of(self._node.name, self._old_address)
            and host.created_at <= installed_at + MAX_REGISTRATION_SPREAD_SECONDS
            for host in self._fleet.hosts
        )

    def _dry_run_retirement(self, host: BareMetalHost) -> None:
        """The deletion of a host that no longer passes Metal3's validation would hang."""
        try:
            self._api.patch(host.path, {"spec": manifests.KEEP_DISKS}, dry_run=True)
        except (Forbidden, InvalidObject) as exc:
            if isinstance(exc, Forbidden) and exc.permission:
                raise
            hint = Advice(
                "Correct the host, then plan again:", ShellCommand(f"oc edit bmh -n {NAMESPACE} {host.name}")
            )
            raise ConfigError(fields.remove_url_credentials(exc.message), hint) from exc
        self._api.delete(host.path, dry_run=True)

    # -- the new host

    def _plan_successor(self) -> tuple[NewHost, Document]:
        """Return the new host, and the manifest of its Machine unless that exists."""
        hosts, template = self._hosts, self._node.template
        if hosts.new and hosts.new_machine:
            return _adopt(hosts.new, hosts.new_machine.name), {}
        assert template is not None
        _require_no_running_successor(self._node)
        reserved_names = {host.consumer for host in self._fleet.hosts if host != hosts.waiting}
        machine = build_replacement_manifest(template.document, self._node.machine_names | reserved_names)
        name = machine["metadata"]["name"]
        has_bmc = self._model is not None and bool(self._model.bmc_address)
        if self._node.new.node or (not has_bmc and self._server in (None, ServerChoice())):
            new = self._plan_unmanaged_host(name)
        else:
            self._require_installable(template)
            options = self._list_options()
            try:
                new = self._plan_installation(name, options)
            except ConfigError as exc:
                raise ServerRequired(exc.message, options) from exc
        machine = manifests.bind_machine(machine, new.name)
        new_server.dry_run_creation(self._api, MACHINES_PATH, machine)
        return new, machine

    def _require_installable(self, template: Machine) -> None:
        """Check the ``providerSpec``, which a dry run does not."""
        provider = dict_at(template.document, "spec", "providerSpec", "value")
        if not text_at(provider, "customDeploy", "method") and not text_at(provider, "image", "url"):
            problem = "it has neither customDeploy.method nor an image"
        elif not fetch_object(self._api, HOST_SECRETS_PATH, text_at(provider, "userData", "name")):
            problem = "its userData secret is missing"
        else:
            return
        raise ConfigError(
            f"A copy of the machine {template.name} cannot install a server: {problem}.",
            Advice(
                "Correct its providerSpec, then plan again:",
                ShellCommand(f"oc edit machine -n {NAMESPACE} {template.name}"),
            ),
        )

    def _list_remaining_hosts(self) -> Sequence[BareMetalHost]:
        """List the hosts that still exist when the new one is registered."""
        deleted = (None if self._node.is_exchange else self._hosts.old, *self._list_attempts())
        return [host for host in self._fleet.hosts if host not in deleted]

    def _choose_name(self, machine: str) -> str:
        taken = self._node.claimed | {host.name for host in self._list_remaining_hosts()}
        return new_server.choose_host_name(self._model.name if self._model else machine, taken)

    def _plan_unmanaged_host(self, machine: str) -> NewHost:
        """Plan the host for a server that the user installs, or has installed."""
        waiting = self._hosts.waiting
        if existing := self._hosts.new or (waiting if waiting and not waiting.bmc_address else None):
            return NewHost(existing.name, machine, existing.uid)
        name, reservation = self._choose_name(machine), manifests.build_reservation(machine, self._node.name)
        manifest = manifests.build_host(name, {"externallyProvisioned": True}, {}, reservation)
        new_server.dry_run_creation(self._api, HOSTS_PATH, manifest)
        return NewHost(name, machine, manifest=manifest)

    def _list_options(self) -> ServerOptions:
        previous, model = self._previous, self._model
        defaults = new_server.read_choice(model) if model else ServerChoice()
        own = previous or self._hosts.old
        has_credentials = own is not None and bool(fetch_bmc_secret(self._api, own))
        if previous and self._is_taken(previous):
            previous = None
        return ServerOptions(
            self._node.name,
            defaults if own else replace(defaults, bmc_address="", boot_mac=""),
            _describe_server(previous) if previous and has_credentials else "",
            has_credentials,
            {host.name: _describe_server(host) for host in self._hosts.spares},
            _warn_about_error(previous) if previous else "",
        )

    def _is_taken(self, previous: BareMetalHost) -> bool:
        """Return whether a worker has taken the server since an earlier run saved its settings."""
        others = (host for host in self._list_remaining_hosts() if host not in self._hosts.spares)
        return bool(new_server.describe_duplicate(self._fleet, previous, others))

    def _plan_installation(self, machine: str, options: ServerOptions) -> NewHost:
        """Raises ConfigError if the choice is missing or cannot be used."""
        choice, previous = self._server, self._previous
        if choice is None or (choice == ServerChoice() and not options.same_server):
            raise ConfigError(
                f"A bare-metal server must take the place of {options.node or 'the missing node'}."
            )
        if choice == ServerChoice() and previous and previous == self._hosts.waiting:
            choice = ServerChoice(spare=previous.name)
        if choice.spare:
            host = self._fleet.find_host(choice.spare)
            if host is None or host not in self._hosts.spares:
                raise ConfigError(f"{choice.spare} is not a spare host.")
        else:
            host = parse_host(self._draft_host(choice, options, machine))
        others = [other for other in self._list_remaining_hosts() if other.name != choice.spare]
        if duplicate := new_server.describe_duplicate(self._fleet, host, others):
            raise ConfigError(duplicate)
        new_server.require_own_network_data(self._api, host, choice, others)
        if choice.spare:
            self._api.patch(host.path, manifests.build_reservation(machine, options.node), dry_run=True)
            return _adopt(host, machine)
        return new_server.plan_registration(self._api, host, choice, machine, options.node)

    def _draft_host(self, choice: ServerChoice, options: ServerOptions, machine: str) -> Document:
        if choice.manifest:
            return choice.manifest.host
        spec = self._model.spec if self._model else {}
        # Another host's would give the server the address of a running node.
        if not self._previous or self._has_lost_network_data(self._previous):
            spec = {key: value for key, value in spec.items() if key not in manifests.NODE_IDENTITY_FIELDS}
        metadata = {
            "name": self._choose_name(machine),
            "labels": self._previous.labels if self._previous else {},
        }
        return {"metadata": metadata, "spec": new_server.apply_choice(spec, choice, options)}

    def _has_lost_network_data(self, host: BareMetalHost) -> bool:
        """Return whether an earlier run saved the host's settings, but that secret is gone or in use."""
        names = [name for purpose, name in manifests.list_secret_names(host.spec).items() if purpose != "bmc"]
        if host.uid or not names:
            return False
        return self._is_taken(host) or not all(fetch_object(self._api, HOST_SECRETS_PATH, n) for n in names)

    # -- warnings

    def _list_warnings(self, new: NewHost | None) -> Iterator[str]:
        kept = [machine for machine in self._fleet.machines if machine not in self._hosts.old_machines]
        for host in dict.fromkeys(self._siblings):
            users = [machine.name for machine in kept if self._fleet.find_host_of_machine(machine) == host]
            if len(users) > 1:
                yield (
                    f"The machines {join_with_and(users)} share the host {host.name}. Delete none of them: "
                    "that would take down its node."
                )
        if self._server not in (None, ServerChoice()) and (self._hosts.new_machine or self._node.new.node):
            yield "A successor exists, so the server that you chose is not used."
        if new and new.bmc_address and new.manifest:
            yield from self._list_server_warnings(parse_host(new.manifest))

    def _list_server_warnings(self, host: BareMetalHost) -> Iterator[str]:
        previous, model = self._previous, self._model
        if previous and host.bmc_address == previous.bmc_address:
            yield _warn_about_error(previous)
        if (
            previous
            and not (self._server and self._server.manifest)
            and self._has_lost_network_data(previous)
        ):
            yield f"The network data of {previous.name} cannot be used. A static address needs a manifest."
        if model is None:
            return
        if any(dict_at(model.spec, "raid").values()):
            yield f"The RAID settings of {model.name} are not applied, because that would erase disks."
        is_other_server = not host.mac_addresses <= model.mac_addresses
        if not is_other_server and not fields.is_same_bmc(host.bmc_address, model.bmc_address):
            yield "The BMC address is new, but the boot MAC is that of the old server."
        hints = dict_at(host.spec, "rootDeviceHints")
        names_one_disk = any(key.startswith(("wwn", "serial")) for key in hints)
        if is_other_server and names_one_disk and hints == model.spec.get("rootDeviceHints"):
            yield f"The root device is a disk of {model.name}."


def _adopt(host: BareMetalHost, machine: str) -> NewHost:
    address = "" if host.spec.get("externallyProvisioned") else host.bmc_address
    return NewHost(
        host.name, machine, host.uid, {}, address, host.root_device, is_installed=host.is_installed
    )


def _describe_server(host: BareMetalHost) -> str:
    state = host.error_type or (host.state if host.is_blank else "")
    return ", ".join(filter(None, (f"BMC {fields.get_bmc_hostname(host.bmc_address)}", state)))


def _warn_about_error(host: BareMetalHost) -> str:
    if not host.error_type:
        return ""
    return f"{host.name} reports “{host.error_type}”. It cannot be installed until that is repaired."
