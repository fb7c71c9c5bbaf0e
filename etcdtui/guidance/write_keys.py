"""Dashboard keys and commands that change the cluster, as findings and advice refer to them.

Read-only mode refuses them. In that mode, advice points to a command to run manually or to a manual page.
"""

from enum import Enum


class WriteKey(Enum):
    """An action that changes the cluster.

    ``key`` is pressed or typed in the dashboard, and ``command`` replaces it on the command line (see
    ``HintStyle``). ``page`` is the manual page about it. ``manual_command`` does the same where the key
    is refused.
    """

    REPAIR = "F", "fix", "diagnosis"
    REPLACE = "X", ":replace", "replace"
    EXCHANGE = ":exchange", ":exchange", "replace"
    RETIRE = ":retire", ":retire", "replace"
    RESTORE = "R", "restore --dry-run", "restore"
    UNDO_RESTORE = ":undo", ":undo", "undo"
    BACKUP = "b", "backup", "backup"
    UPLOAD = "u", ":upload", "stores"
    LEADERSHIP = "L", ":lead", "maintenance", "etcdctl move-leader"
    CERTIFICATE_REQUESTS = ":csr", ":csr", "safety", "oc adm certificate approve NAME"
    DEFRAGMENTATION = ":defrag", "defrag", "maintenance", "etcdctl defrag"
    QUORUM_GUARD = ":guard", ":guard", "safety", "oc edit etcd cluster"
    LEFTOVERS = ":leftovers", ":leftovers", "safety"
    RESUME = ":resume", "resume", "interrupted"
    ABANDON = ":resume", ":resume", "interrupted"

    def __init__(self, key: str, command: str, page: str, manual_command: str = "") -> None:
        self.key, self.command, self.page, self.manual_command = key, command, page, manual_command
