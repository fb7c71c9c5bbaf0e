"""Tries an archive's keys on the encrypted data that it is restored with, before anything stops."""

from pathlib import Path

from etcdtui.errors import EtcdTuiError
from etcdtui.openshift.objects import encrypted_values
from etcdtui.procedures.engine.procedure import StepContext
from etcdtui.procedures.restore.decision import ControlPlaneNode
from etcdtui.remote.database_check import read_newest_values
from etcdtui.text import format_large_count


class MissingKeys(EtcdTuiError):
    """Both files are intact, but do not belong together."""


def require_keys(snapshot: Path, archive: Path) -> str:
    """Try every value of a local snapshot, and return a sentence about the result. Raises MissingKeys."""
    counts = encrypted_values.count_encrypted_values(snapshot, archive)
    _require_no_missing_key(counts)
    if unopened := sum(count for (is_opened, _), count in counts.items() if not is_opened):
        return f"The archive's keys do not open {format_large_count(unopened, 'encrypted value')}."
    return "The archive's keys open every encrypted value." if counts else ""


def require_keys_on_host(context: StepContext, node: ControlPlaneNode, database: str, archive: Path) -> str:
    """Like ``require_keys``, but try only one value, so that no Secret leaves the host."""
    key = encrypted_values.SAMPLE_KEY
    copies = read_newest_values(context.runner(node.host), node.layout, database, key)
    counts = encrypted_values.count_encrypted_copies(key, copies, archive)
    _require_no_missing_key(counts)
    if any(is_opened for is_opened, _ in counts):
        return "The archive's keys open one encrypted value, and the others were not tried."
    return "It is encrypted with a key that cannot be tried." if counts else ""


def _require_no_missing_key(counts: encrypted_values.KeyCounts) -> None:
    if message := encrypted_values.describe_missing_keys(counts):
        raise MissingKeys(message)
