"""Reports the entries of its WAL that etcd has discarded in a quorum restore.

It keeps only those that it knows to be committed, and it does not flush that knowledge with each write.
"""

from typing import Final

from etcdtui.errors import EtcdTuiError
from etcdtui.procedures.engine.procedure import StepContext
from etcdtui.procedures.host_query import query_host_state
from etcdtui.procedures.restore.decision import ControlPlaneNode
from etcdtui.shell import load_script
from etcdtui.text import format_count

DISCARDED_ENTRIES_FACT: Final = "discarded_entries"
QUERY_TIMEOUT = 15.0


def read_discarded_count(context: StepContext, node: ControlPlaneNode) -> int | None:
    """Return None if the log has no count, which does not prove that nothing was lost."""
    argv = (
        *node.layout.sudo,
        "sh",
        "-c",
        load_script("restore/discarded_entries"),
        "etcdtui-discarded-entries",
    )
    try:
        lines = query_host_state(context, node.host, argv, timeout=QUERY_TIMEOUT)
    except EtcdTuiError:
        return None
    return int(lines[0]) if lines and lines[0].isdecimal() else None


def describe_discarded_entries(count: object) -> str:
    if not isinstance(count, int):
        return ""
    entries = format_count(count, "entry", "entries")
    return f"etcd discarded {entries} at the end of its WAL, so acknowledged writes may be lost."
