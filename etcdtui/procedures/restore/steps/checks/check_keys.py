"""Compares sample keys of the verified snapshot with the restored etcd."""

from collections.abc import Iterable, Mapping, Sequence

from etcdtui.errors import Cancelled, Unreachable
from etcdtui.etcd.snapshot.contents import LiveKey, SnapshotReader
from etcdtui.etcd.snapshot.position import read_newest_keys
from etcdtui.guidance.check_result import CheckResult
from etcdtui.procedures.engine.deferred import deferred_work
from etcdtui.procedures.engine.procedure import LocalWork, Reporter, Step, StepContext, pass_with_warnings
from etcdtui.procedures.engine.retry import RETRY_INTERVAL
from etcdtui.procedures.restore.chosen_backup import get_backup, locate_local_backup
from etcdtui.procedures.restore.decision import RestoreDecision
from etcdtui.procedures.restore.steps.checks.check_etcd import (
    count_restored_keys,
    find_recovery_etcd_access,
)
from etcdtui.remote.etcd_data import RemotePages
from etcdtui.remote.etcdctl_client import EtcdctlClient, EtcdctlFailed
from etcdtui.text import format_number, sanitize

SAMPLE_KEY_COUNT = 8  # each costs one etcdctl call
RESTART_TIMEOUT = 120.0  # seconds; a rollout keeps a member away for about a minute


def make_compare_keys_step(decision: RestoreDecision) -> Step:
    host = decision.recovery.host
    return Step(
        key="keys",
        title=f"Compare keys with the {decision.source_noun}",
        explanation=f"{SAMPLE_KEY_COUNT} keys from the snapshot are looked up in etcd. No values are read.",
        action=LocalWork(_compare_sample_keys(decision)),
        host=host,
        estimate=10.0,
        changes=(),
    )


def pick_sample_entries(
    entries: Iterable[LiveKey], count: int = SAMPLE_KEY_COUNT, total: int = 0
) -> list[LiveKey]:
    """Return samples spread across ``total`` entries, including the first and, if possible, the last."""
    stride = max(1, (total - 1) // max(1, count - 1)) if total > 1 else 1
    evenly_spaced = (
        entry for index, entry in enumerate(entries) if index % stride == 0 or index == total - 1
    )
    # Keys that cannot be passed to etcdctl as an argument are skipped.
    usable = [
        entry
        for entry in evenly_spaced
        if entry.text.isprintable() and entry.key.decode("utf-8", "replace") == entry.text
    ]
    if len(usable) <= count:
        return usable
    last_entry = usable[-1]
    return [*usable[: count - 1], last_entry]


@deferred_work
def _compare_sample_keys(context: StepContext, report: Reporter, decision: RestoreDecision) -> CheckResult:
    """Check that sample keys have the same revision in the restored etcd as in the backup."""
    backup, host = get_backup(decision, context), decision.recovery.host
    snapshot = locate_local_backup(decision, context) / backup.snapshot.name
    is_spread = not decision.verifies_on_host and snapshot.exists()  # a takeover has no copy either
    if is_spread:
        with SnapshotReader(snapshot, cancelled=report.cancelled.is_set) as contents:
            sample_entries = pick_sample_entries(contents.iter_live_keys(), total=backup.live_keys)
    else:
        path, sudo = f"{decision.restore_directory}/{snapshot.name}", decision.recovery.layout.sudo
        pages = RemotePages(context.runner(host), sudo, path, backup.snapshot.size)
        sample_entries = pick_sample_entries(read_newest_keys(pages, SAMPLE_KEY_COUNT))
    if not sample_entries:
        return CheckResult(True, "The backup has no key that can be looked up.")
    # The operator may replace the restore pod at any time, and with it the container that runs etcdctl.
    deadline, has_failed = context.now() + RESTART_TIMEOUT, False
    while True:
        try:
            return _look_up_keys(context, report, decision, sample_entries, is_spread=is_spread)
        except (EtcdctlFailed, Unreachable) as error:
            if context.now() >= deadline:
                return CheckResult(False, error.message)
            if not has_failed:
                report.log(f"{error.message} Waiting for etcd, whose pod may be restarting.")
            has_failed = True
        if report.cancelled.wait(RETRY_INTERVAL):
            raise Cancelled("Stopped while waiting for etcd.")


def _look_up_keys(
    context: StepContext,
    report: Reporter,
    decision: RestoreDecision,
    sample_entries: Sequence[LiveKey],
    *,
    is_spread: bool,
) -> CheckResult:
    """Raises EtcdctlFailed and Unreachable."""
    backup, host = get_backup(decision, context), decision.recovery.host
    access = find_recovery_etcd_access(decision, context)
    key_count = count_restored_keys(decision, context, access)
    if key_count is None:
        return CheckResult(
            True, f"Not compared: revision {format_number(backup.revision)} is already compacted on {host}."
        )
    etcdctl = EtcdctlClient(context.runner(host), access)
    differences: list[str] = []  # differences that may come from later writes
    for entry in sample_entries:
        name = sanitize(entry.text, 200)
        args = ("get", entry.text, "--keys-only", "--consistency=s", f"--rev={key_count.revision}")
        response = etcdctl.request_json(
            f"look up {name}", *args, url=decision.recovery.client_url, command_timeout="15s"
        )
        difference = _describe_key_mismatch(entry, _parse_mod_revision(response), host)
        if difference and key_count.is_conclusive:
            return CheckResult(False, difference)
        if difference:
            differences.append(difference)
        backup_revision, _ = entry.revision
        report.log(difference or f"{name}  revision {backup_revision}")
    if len(differences) == len(sample_entries):
        if not is_spread:  # the newest keys are mostly Leases, which are all renewed within a minute
            return pass_with_warnings(
                "", "Not compared: all sampled keys may have changed since the restore."
            )
        return CheckResult(False, f"None of the sampled keys matches the backup. {differences[0]}")
    changed_note = f"; {len(differences)} may have changed since the restore" if differences else ""
    matching_text = (
        f"{len(sample_entries) - len(differences)} of {len(sample_entries)} keys"
        if differences
        else f"{len(sample_entries)} keys"
    )
    return CheckResult(
        True, f"{matching_text} in etcd on {host} match the {decision.source_noun}{changed_note}."
    )


def _describe_key_mismatch(entry: LiveKey, revision: int | None, host: str) -> str:
    """Describe how the key differs from the backup, or return "" if it does not."""
    name = sanitize(entry.text, 200)
    if revision is None:
        return f"{name} is in the backup, but not in etcd on {host}."
    backup_revision, _ = entry.revision
    if revision != backup_revision:
        return (
            f"{name} was last changed at revision {format_number(backup_revision)} in the backup, but at "
            f"{format_number(revision)} in etcd on {host}. This is not the backup's data."
        )
    return ""


def _parse_mod_revision(response: Mapping[str, object]) -> int | None:
    """Return the revision of the key's last change, or None if the key does not exist."""
    kvs = response.get("kvs")
    if not isinstance(kvs, list) or not kvs or not isinstance(kvs[0], dict):
        return None
    revision = kvs[0].get("mod_revision")
    return revision if isinstance(revision, int) else None
