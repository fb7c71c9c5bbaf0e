"""The simulated baremetal-operator, which takes each BareMetalHost through its states.

Source: baremetal-operator, ``host_state_machine.go`` and ``baremetalhost_controller.go``, release-5.0. Where
a rule names a function, older releases were read too. The durations and Ironic's messages are made up.

- An error leaves the state as it is. Retry n waits between half and all of 2^n minutes.
- A failed installation is deprovisioned and tried again, which resets the error count.
- Unless cleaning is disabled, all disks are erased before provisioning and at every deprovisioning.
- A deleted host gives up on its BMC at the fourth error, and its server may keep running.
- Nothing happens to a host that is paused, and one that the webhook rejects keeps its finalizer.
"""

import json
import random
import re
from typing import Any

from etcdtui.lab.metadata import Document
from etcdtui.lab.object_changes import (
    ChangeableStore,
    add_finalizer,
    get_annotations,
    get_name,
    is_being_deleted,
    patch_object,
    read_field,
    remove_finalizer,
)
from etcdtui.lab.object_store import BARE_METAL_HOSTS, HARDWARE_DATA, HOST_SECRETS
from etcdtui.lab.operators.environment import Clock
from etcdtui.lab.operators.metal3.admission import explain_webhook_denial
from etcdtui.lab.operators.metal3.host_secrets import (
    SECRET_FINALIZER,
    add_owner,
    build_owner_reference,
    find_bmc_secret,
    find_network_secret,
    read_value,
)
from etcdtui.lab.operators.metal3.manifests import MASTER_USER_DATA, build_hardware
from etcdtui.lab.operators.metal3.servers import Server, ServerRoom
from etcdtui.lab.operators.provisioning.hardware import Hardware
from etcdtui.lab.operators.provisioning.machines import NAMESPACE
from etcdtui.lab.releases import LabRelease
from etcdtui.lab.timing import LabDelays

HOST_FINALIZER = "baremetalhost.metal3.io"
DETACHED_ANNOTATION, PAUSED_ANNOTATION = f"{HOST_FINALIZER}/detached", f"{HOST_FINALIZER}/paused"
INSPECT_ANNOTATION, HARDWARE_ANNOTATION = "inspect.metal3.io", "inspect.metal3.io/hardwaredetails"
EXTERNAL, POWERING_OFF = "externally provisioned", "powering off before delete"
AVAILABLE_STATES = ("available", "ready")
NO_ERROR = {"operationalStatus": "OK", "errorType": None, "errorMessage": "", "errorCount": 0}
MAX_DELETION_ERRORS, MAX_BACKOFF_EXPONENT = 4, 9
_STEADY_STATES = (*AVAILABLE_STATES, "provisioned", EXTERNAL)
_REGISTRATION_ERROR = "registration error"
_ERROR_TYPES = {
    "registering": _REGISTRATION_ERROR,
    "inspecting": "inspection error",
    "preparing": "preparation error",
    "provisioning": "provisioning error",
    "deprovisioning": "provisioning error",
}


class _HostError(Exception):
    def __init__(self, message: str, error_type: str = "") -> None:
        super().__init__(message)
        self.error_type = error_type  # by default that of the host's state


class HostOperator:
    """Its owner calls ``step`` repeatedly."""

    def __init__(
        self,
        store: ChangeableStore,
        hardware: Hardware,
        room: ServerRoom,
        release: LabRelease,
        pace: LabDelays,
        clock: Clock,
    ) -> None:
        self._store, self._hardware, self._room = store, hardware, room
        self._release, self._pace, self._clock = release, pace, clock
        self.available_state = "available" if release.is_at_least("4.10") else "ready"
        self._state_before_deletion = POWERING_OFF if release.is_at_least("4.14") else "deleting"
        self._inputs: dict[str, object] = {}  # by the UID of a host: a change of these ends its backoff
        self._due_at: dict[str, float] = {}  # by the same UID

    def step(self) -> None:
        for host in self._store.list(BARE_METAL_HOSTS):
            if PAUSED_ANNOTATION not in get_annotations(host) and self._is_due(host):
                try:
                    self._advance(host)
                except _HostError as error:
                    self._report_error(host, error)

    def claim_objects(self, host: Document) -> None:
        add_finalizer(self._store, BARE_METAL_HOSTS, host, HOST_FINALIZER)
        if secret := find_bmc_secret(self._store, host):
            add_finalizer(self._store, HOST_SECRETS, secret, SECRET_FINALIZER)
            add_owner(self._store, secret, host)

    def record_inspection(self, host: Document, hardware: Document) -> None:
        """actionInspecting: from release-4.12, the result is also kept in an object of the host's name."""
        patch_object(self._store, BARE_METAL_HOSTS, host, status={"hardware": hardware})
        if self._release.is_at_least("4.12"):
            name = get_name(host)
            if self._store.find(HARDWARE_DATA, name):
                self._store.delete(HARDWARE_DATA, name)
            metadata = {
                "name": name,
                "namespace": NAMESPACE,
                "ownerReferences": [build_owner_reference(host)],
            }
            self._store.create(HARDWARE_DATA, {"metadata": metadata, "spec": {"hardware": hardware}})

    def _is_due(self, host: Document) -> bool:
        uid, state, now = host["metadata"]["uid"], get_state(host), self._clock()
        credentials = read_field(find_bmc_secret(self._store, host), "data")
        inputs = (state, host["spec"], get_annotations(host), is_being_deleted(host), credentials)
        if self._inputs.get(uid) != inputs:
            self.claim_objects(host)
            durations = {"": 0.0, "inspecting": self._pace.inspect, "provisioning": self._pace.provision}
            self._inputs[uid], self._due_at[uid] = inputs, now + durations.get(state, self._pace.bmc)
        if now < self._due_at[uid]:
            return False
        self._due_at[uid] = now + self._pace.bmc
        return True

    def _advance(self, host: Document) -> None:
        """Finish the work of the host's state. Raises _HostError."""
        state = get_state(host)
        self._update_hardware(host)
        if is_being_deleted(host):
            self._advance_deletion(host)
        elif not read_field(host, "spec", "bmc", "address"):
            self._enter(host, "unmanaged", operationalStatus="discovered", poweredOn=False)
        elif state in ("", "unmanaged"):
            self._enter(host, "registering", poweredOn=False)
        elif state in _STEADY_STATES and DETACHED_ANNOTATION in get_annotations(host):
            self._read_credentials(host)
            self._set_state(host, state, operationalStatus="detached")  # detachHost: an error stays
        elif _needs_deprovisioning(host):
            self._set_state(host, "deprovisioning")
        elif state in AVAILABLE_STATES and has_image(host) and host["spec"]["online"]:
            self._read_credentials(host)
            self._enter(host, "provisioning")
        elif not self._overlooks_dead_bmc(host):
            server = self._connect(host)
            work = {
                "registering": self._register,
                "inspecting": self._inspect,
                "preparing": self._prepare,
                "provisioning": self._provision,
                "deprovisioning": self._deprovision,
            }.get(state, self._manage_power)
            next_state = work(host, server)
            is_on = server.is_on or state == "provisioning"  # a new installation is booting
            self._enter(host, next_state, poweredOn=is_on)

    def _overlooks_dead_bmc(self, host: Document) -> bool:
        """manageHostPower, release-4.20 to 5.0: the last known power state counts until it must change."""
        state, server = get_state(host), self._room.find_by_bmc(host["spec"]["bmc"]["address"])
        if state not in _STEADY_STATES or server is None or not server.is_bmc_dead:
            return False
        self._read_credentials(host)
        if host["status"].get("operationalStatus") == "detached":
            return False  # it must be registered again
        return state in AVAILABLE_STATES or host["spec"]["online"] == host["status"].get("poweredOn")

    def _is_deleted_untouched(self, host: Document) -> bool:
        """checkInitiateDelete, release-4.14 to 4.16, 4.21, 4.22 and 5.0: ever more states can be detached."""
        state = get_state(host)
        if state in ("", "unmanaged", "registering", "deleting"):
            return True
        first_release = {"provisioned": "4.0", EXTERNAL: "4.16"}.get(state, "5.0")
        is_detached = host["status"].get("operationalStatus") == "detached"
        return is_detached and self._release.is_at_least(first_release)

    def _advance_deletion(self, host: Document) -> None:
        state = get_state(host)
        if self._is_deleted_untouched(host):
            self._release_objects(host)
        elif state in ("provisioned", "provisioning"):
            self._set_state(host, "deprovisioning")
        elif state == "deprovisioning":
            self._deprovision(host, self._connect(host))
            self._enter(host, self._state_before_deletion, poweredOn=False)
        elif state == POWERING_OFF:
            self._room.switch_off(self._connect(host))
            self._enter(host, "deleting", poweredOn=False)
        else:
            self._set_state(host, self._state_before_deletion)

    def _release_objects(self, host: Document) -> None:
        if explain_webhook_denial(host, host):
            return
        if secret := find_bmc_secret(self._store, host):
            remove_finalizer(self._store, HOST_SECRETS, secret, SECRET_FINALIZER)
        remove_finalizer(self._store, BARE_METAL_HOSTS, host, HOST_FINALIZER)

    def _update_hardware(self, host: Document) -> None:
        """updateHardwareDetails, release-4.20, 4.21 and 5.0: from 4.21, HardwareData wins in every round."""
        annotation = get_annotations(host).get(HARDWARE_ANNOTATION)
        if _skips_inspection(host) or not read_field(host, "status", "hardware"):
            hardware = json.loads(annotation) if annotation else None
            if self._release.is_at_least("4.21"):
                inspected = self._store.find(HARDWARE_DATA, get_name(host))
                hardware = read_field(inspected, "spec", "hardware") or hardware
            if hardware:
                patch_object(self._store, BARE_METAL_HOSTS, host, status={"hardware": hardware})
        if annotation:
            metadata = {"annotations": {HARDWARE_ANNOTATION: None}}
            patch_object(self._store, BARE_METAL_HOSTS, host, metadata=metadata)

    def _read_credentials(self, host: Document) -> tuple[str, str]:
        secret = find_bmc_secret(self._store, host)
        if secret is None:
            name = host["spec"]["bmc"]["credentialsName"]
            raise _HostError(f"BMC CredentialsName secret doesn't exist: {name}", _REGISTRATION_ERROR)
        return read_value(secret, "username"), read_value(secret, "password")

    def _connect(self, host: Document) -> Server:
        credentials, address = self._read_credentials(host), host["spec"]["bmc"]["address"]
        server = self._room.find_by_bmc(address)
        if server is None or server.is_bmc_dead:
            raise _HostError(f"Failed to get power state: unable to connect to {address}")
        if credentials != (server.username, server.password):
            raise _HostError("Failed to get power state: the BMC returned code 401")
        return server

    # Each of these does the work of one state, and returns the next state.

    def _register(self, host: Document, server: Server) -> str:
        for other in self._store.list(BARE_METAL_HOSTS):
            if _get_mac(other) == _get_mac(host) and get_state(other) not in ("", "registering", "unmanaged"):
                raise _HostError(
                    f"MAC address {_get_mac(host)} conflicts with existing node {get_name(other)}"
                )
        if host["spec"].get("externallyProvisioned"):
            return EXTERNAL
        self._read_network_data(host)
        return "preparing" if _skips_inspection(host) else "inspecting"

    def _inspect(self, host: Document, server: Server) -> str:
        node_name = self._boot_agent(host, server)
        if server.fails_inspection:
            raise _HostError("Failed to inspect hardware")
        address = server.inspected_address or self._hardware.get_address(node_name)
        self.record_inspection(host, build_hardware(node_name, address, server.mac))
        return "preparing"

    def _prepare(self, host: Document, server: Server) -> str:
        self._clean(host, server)
        return self.available_state

    def _provision(self, host: Document, server: Server) -> str:
        node_name = self._boot_agent(host, server)
        self._clean(host, server)
        hints = host["spec"].get("rootDeviceHints") or {"deviceName": "/dev/sda"}
        if hints.get("deviceName", server.disks[0]) not in server.disks:
            raise _HostError(
                "Image provisioning failed: no suitable device was found for the root device hints"
            )
        if server.fails_installation:
            raise _HostError("Image provisioning failed: deploy step deploy.install_coreos failed")
        is_master = read_field(host, "spec", "userData", "name") == MASTER_USER_DATA
        self._room.install(server, node_name if is_master else "")
        return "provisioned"

    def _deprovision(self, host: Document, server: Server) -> str:
        self._room.record("deprovisioned", server)
        self._room.switch_off(server)
        self._clean(host, server)
        return self.available_state

    def _manage_power(self, host: Document, server: Server) -> str:
        state = get_state(host)
        if state in AVAILABLE_STATES:
            return state
        if host["spec"]["online"]:
            self._room.switch_on(server)
        else:
            self._room.switch_off(server)
        return state

    def _clean(self, host: Document, server: Server) -> None:
        if host["spec"].get("automatedCleaningMode") != "disabled":
            add_owner(self._store, find_network_secret(self._store, host), host)
            self._room.erase_disks(server)

    def _boot_agent(self, host: Document, server: Server) -> str:
        """Restart the server into Ironic's agent, and return the name that it has on the network."""
        network_data = self._read_network_data(host)
        add_owner(self._store, find_network_secret(self._store, host), host)
        self._room.switch_off(server)
        if _get_mac(host) != server.mac or (server.needs_network_data and not network_data):
            raise _HostError("Timeout reached while waiting for the agent on the node")
        static_name = re.search(r"[\w.-]*masternode\d+[\w.-]*", network_data)
        return static_name[0] if static_name else server.node_name

    def _read_network_data(self, host: Document) -> str:
        secret = find_network_secret(self._store, host)
        if secret is None and (name := host["spec"].get("preprovisioningNetworkDataName")):
            raise _HostError(f"Network data secret {name} not found", _REGISTRATION_ERROR)
        return read_value(secret, "nmstate")

    def _report_error(self, host: Document, error: _HostError) -> None:
        uid, state = host["metadata"]["uid"], get_state(host)
        count = host["status"].get("errorCount", 0) + 1
        error_type = error.error_type or _ERROR_TYPES.get(state, "power management error")
        if is_being_deleted(host) and count >= MAX_DELETION_ERRORS:
            state = "deleting" if state == POWERING_OFF else self._state_before_deletion
        self._set_state(
            host,
            state,
            operationalStatus="error",
            errorType=error_type,
            errorMessage=str(error),
            errorCount=count,
        )
        share = random.Random(f"{uid} {count}").uniform(0.5, 1)
        self._due_at[uid] = self._clock() + share * 2 ** min(count, MAX_BACKOFF_EXPONENT) * self._pace.backoff

    def _enter(self, host: Document, state: str, **status: Any) -> None:
        """Set the state after successful work, which clears the error."""
        self._set_state(host, state, **(NO_ERROR | status))

    def _set_state(self, host: Document, state: str, **status: Any) -> None:
        patch_object(self._store, BARE_METAL_HOSTS, host, status={"provisioning": {"state": state}, **status})


def get_state(host: Document) -> str:
    return read_field(host, "status", "provisioning", "state") or ""


def has_image(host: Document) -> bool:
    """Return whether the spec names something to install."""
    return bool(
        read_field(host, "spec", "customDeploy", "method") or read_field(host, "spec", "image", "url")
    )


def _needs_deprovisioning(host: Document) -> bool:
    if get_state(host) == "provisioning" and host["status"].get("errorType"):
        return True
    return get_state(host) in ("provisioning", "provisioned") and not has_image(host)


def _get_mac(host: Document) -> str:
    return str(host["spec"].get("bootMACAddress", "")).lower()


def _skips_inspection(host: Document) -> bool:
    return "disabled" in (get_annotations(host).get(INSPECT_ANNOTATION), host["spec"].get("inspectionMode"))
