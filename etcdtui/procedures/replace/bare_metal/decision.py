"""What a plan does with bare-metal hosts. It is written to the journal, so it only names Secrets."""

from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import Any


@dataclass(frozen=True, slots=True)
class OldHost:
    """A BareMetalHost to delete. It has no ``uid`` if only its server is left."""

    name: str
    uid: str = ""
    bmc_address: str = ""
    is_attempt: bool = False  # it was meant to become the successor
    may_run: bool = True  # it has an operating system
    is_switchable: bool = False  # through its BMC
    was_on: bool = False  # according to its BMC, so that a later "off" is not an outdated value
    is_reused: bool = False  # its server is installed again
    is_erased_on_release: bool = False
    becomes_available: bool = False  # to workers, once its Machine is deleted
    attempt_node: str = ""  # the Node of an attempt, if it had one under another name


@dataclass(frozen=True, slots=True)
class NewHost:
    """The successor's BareMetalHost, which has a ``uid`` if it exists and a ``manifest`` otherwise."""

    name: str
    machine: str
    uid: str = ""
    manifest: Mapping[str, Any] = field(default_factory=dict)
    bmc_address: str = ""  # empty unless Metal3 installs the server
    root_device: str = ""
    # The Secrets to create, each with the one that it is a copy of, or "" if the user supplied it
    secrets: Mapping[str, str] = field(default_factory=dict)
    is_installed: bool = False  # already when the plan was made


@dataclass(frozen=True, slots=True)
class BareMetalDecision:
    old_hosts: tuple[OldHost, ...] = ()
    new_host: NewHost | None = None
    old_uids: tuple[str, ...] = ()  # of the Machines and Nodes that go with the old hosts
    kept_machines: tuple[str, ...] = ()
    unused_secrets: Mapping[str, str] = field(default_factory=dict)  # UIDs of an abandoned run's copies
    # For people
    member_hosts: Mapping[str, str] = field(default_factory=dict)  # of the members that stay, by node
    taken_host: str = ""  # the old one, if ``worker`` has taken it
    worker: str = ""
