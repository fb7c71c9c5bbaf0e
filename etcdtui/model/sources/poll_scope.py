"""Which sources are polled before a check. Each one costs time, and work on the hosts."""

from enum import Enum, auto


class PollScope(Enum):
    NOTHING = auto()  # the check asks the hosts itself
    MEMBERS = auto()  # etcd's endpoints, and the connections to the hosts
    EVERYTHING = auto()
