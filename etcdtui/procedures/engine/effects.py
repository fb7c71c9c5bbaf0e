"""What a step does to the cluster. Conditions attach to these effects, so that they name no step.

A replacement's conditions select steps by their effects and never by their keys, so that a new step gets all
the conditions that apply to what it does. They are attached in ``procedures/replace/conditions.py``.
"""

from enum import Flag, auto


class Effect(Flag):
    NONE = 0
    WRITES_BACKUP = auto()
    # A member
    POWERS_OFF_HOST = auto()
    STOPS_ETCD = auto()
    MOVES_DATA = auto()
    DISABLES_GUARD = auto()
    REMOVES_MEMBER = auto()
    STARTS_ROLLOUT = auto()
    # Nodes and Machines
    PAUSES_UPDATE = auto()
    RESUMES_UPDATE = auto()
    DELETES_NODE = auto()
    DELETES_OTHER_NODE = auto()  # of a lost host that is not the one being replaced
    ADMITS_NODE = auto()
    DELETES_MACHINE = auto()  # and its host with it
    DELETES_FAILED_MACHINE = auto()
    CREATES_MACHINE = auto()  # and a host with it
    # Every change among a provider's steps for the old or the new host gets one of these, too.
    RETIRES_HOST = auto()
    PROVIDES_HOST = auto()
    # Bare metal
    CHANGES_HOST_SECRETS = auto()
    CHANGES_OLD_SERVER = auto()
    DELETES_HOST_SECRETS = auto()  # of which the new host needs copies
    DELETES_EMPTY_MACHINE = auto()  # whose BareMetalHost is gone
    CHANGES_NEW_SERVER = auto()
    REGISTERS_SERVER = auto()
    INSTALLS_SERVER = auto()
