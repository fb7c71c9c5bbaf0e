"""Where the data of a restore comes from. It is derived from the stored decision."""

from enum import Enum, auto


class RestoreSource(Enum):
    """All but the last become a snapshot for cluster-restore.sh."""

    BACKUP = auto()
    OLD_DATA = auto()  # an undo, from the files that the undone restore has kept
    MEMBER_COPY = auto()  # the recovery host's own database
    MOVED_DATABASE = auto()  # a database on that host that is no longer in etcd's directory
    MEMBER_IN_PLACE = auto()  # quorum-restore.sh starts etcd with the host's data as it is

    @property
    def is_survivor(self) -> bool:
        """Whether the cluster goes on with data of the recovery host."""
        return self not in (RestoreSource.BACKUP, RestoreSource.OLD_DATA)

    @property
    def needs_member_data(self) -> bool:
        return self in (RestoreSource.MEMBER_COPY, RestoreSource.MEMBER_IN_PLACE)

    @property
    def uses_snapshot(self) -> bool:
        return self is not RestoreSource.MEMBER_IN_PLACE
