"""Compares sample keys, spread across the verified snapshot, with the restored etcd."""

from __future__ import annotations

from collections.abc import Iterable

from etcdtui.etcd import json_shapes as shapes
from etcdtui.etcd.commands import etcdctl
from etcdtui.etcd.snapshot.contents import Contents, Entry
from etcdtui.model.cluster.quorum import CheckResult
from etcdtui.procedures.engine.deferred import deferred_work
from etcdtui.procedures.engine.procedure import LocalWork, Reporter, Step, StepContext
from etcdtui.procedures.restore.decision import RestoreDecision
from etcdtui.procedures.restore.steps.check_etcd import ASK, access_of, point_of, why_not
from etcdtui.procedures.restore.steps.run_script import locate_backup
from etcdtui.text import clean, grouped

SAMPLES = 8  # each costs one etcdctl call


def keys_step(decided: RestoreDecision) -> Step:
    host = decided.recovery.host
    return Step(
        key="keys",
        title="Compare keys with the backup",
        why=f"{SAMPLES} keys from the snapshot are looked up in etcd. No values are read.",
        action=LocalWork(_compare(decided)),
        host=host,
        estimate=10.0,
        changes=(),
    )


def samples(entries: Iterable[Entry], count: int = SAMPLES, total: int = 0) -> list[Entry]:
    """Return samples spread across ``total`` entries, including the first and, if possible, the last."""
    stride = max(1, (total - 1) // max(1, count - 1)) if total > 1 else 1
    plain = ((n, e) for n, e in enumerate(entries) if n % stride == 0 or n == total - 1)
    # Keys that cannot be passed to etcdctl as an argument are skipped.
    found = [e for _, e in plain if e.text.isprintable() and e.key.decode("utf-8", "replace") == e.text]
    return found[:count] if len(found) <= count else [*found[: count - 1], found[-1]]


@deferred_work
def _compare(context: StepContext, report: Reporter, decided: RestoreDecision) -> CheckResult:
    backup, host = decided.backup, decided.recovery.host
    folder = locate_backup(decided, context)
    with Contents(folder / backup.snapshot.name, cancelled=report.cancelled.is_set) as contents:
        chosen = samples(contents.live(), total=backup.live_keys)
    if not chosen:
        return CheckResult(True, "The backup has no key that can be looked up.")
    access = access_of(decided, context)
    point = point_of(decided, context, access)
    if point is None:
        return CheckResult(
            True, f"Not compared: revision {grouped(backup.revision)} is already compacted on {host}."
        )
    since: list[str] = []  # differences that may come from later writes
    for entry in chosen:
        name = clean(entry.text, 200)
        words = ("get", entry.text, "--keys-only", "--consistency=s", f"--rev={point.revision}")
        argv = etcdctl(access, *words, endpoints=(decided.recovery.client_url,), json=True, timeout="15s")
        done = context.runner(host).run(argv, timeout=ASK)
        if not done.ok:
            return CheckResult(False, f"{name} cannot be looked up on {host}: {why_not(done.err())}")
        wrong = _wrong(entry, _changed(done.out()), host)
        if wrong and point.certain:
            return CheckResult(False, wrong)
        if wrong:
            since.append(wrong)
        report.say(wrong or f"{name}  revision {entry.revision[0]}")
    if len(since) == len(chosen):
        return CheckResult(False, f"None of the sampled keys matches the backup. {since[0]}")
    more = f"; {len(since)} may have changed since the restore" if since else ""
    same = f"{len(chosen) - len(since)} of {len(chosen)} keys" if since else f"{len(chosen)} keys"
    return CheckResult(True, f"{same} in etcd on {host} match the backup{more}.")


def _wrong(entry: Entry, revision: int | None, host: str) -> str:
    """Describe how the key differs from the backup, or return "" if it does not."""
    name = clean(entry.text, 200)
    if revision is None:
        return f"{name} is in the backup, but not in etcd on {host}."
    if revision != entry.revision[0]:
        return (
            f"{name} was last changed at revision {grouped(entry.revision[0])} in the backup, but at "
            f"{grouped(revision)} in etcd on {host}. This is not the backup's data."
        )
    return ""


def _changed(said: str) -> int | None:
    """Return the revision of the key's last change, or None if the key does not exist."""
    table = shapes.table(shapes.load(said, "etcdctl get"), "The output of etcdctl get")
    kvs = table.get("kvs")
    if not isinstance(kvs, list) or not kvs or not isinstance(kvs[0], dict):
        return None
    found = kvs[0].get("mod_revision")
    return found if isinstance(found, int) else None
