"""Rules about the locks of running procedures, and the locks that interrupted procedures left behind."""

from __future__ import annotations

from collections.abc import Iterator

from etcdtui import text
from etcdtui.model.cluster.health import ClusterHealth
from etcdtui.model.cluster.lock import QUIET, STALE, Lock
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.findings.codes import Code
from etcdtui.model.findings.finding import Finding, Rule, Severity
from etcdtui.model.write_keys import WriteKey


def locks(view: ClusterView, health: ClusterHealth) -> Iterator[Finding]:
    """Report each lock once, however many hosts have it."""
    seen: dict[str, tuple[Lock, list[str]]] = {}
    for host in view.hosts:
        held = host.facts.value.lock if host.facts.value else None
        if held is None:
            continue
        name = text.clean(host.name)
        if host.link.problem is not None:
            ago = text.age(host.facts.age(view.now))
            yield Finding(
                Code.LOCK_UNCONFIRMED,
                f"lock-{host.name}-{held.run}",
                Severity.ADVICE,
                f"{name} had a lock when it was last reached, {ago} ago.",
                held.sentence,
                f"Wait until {name} responds; the lock may be gone by then.",
                host.name,
            )
            continue
        held = held.later(host.facts.age(view.now) or 0.0)
        # The most recently refreshed copy of the lock is current.
        known, names = seen.get(held.run, (held, []))
        seen[held.run] = (min(known, held, key=lambda lock: lock.silent), [*names, name])
    for run, (lock, names) in seen.items():
        left = lock.stale or bool(lock.over)
        yield Finding(
            Code.LOCK_LEFT if left else Code.LOCK_HELD,
            f"lock-{run}",
            Severity.WARNING if left else Severity.ADVICE,
            _headline(lock),
            f"{lock.sentence} The lock is on {text.listed(names)}. "
            "While it is held, other procedures that change the cluster are refused.",
            _next_step(lock, view.read_only),
        )


def _headline(lock: Lock) -> str:
    if not lock.run:
        return f"An unreadable lock has been on the cluster for {text.age(lock.age)}."
    who, title = text.clean(lock.who, 60), text.clean(lock.title, 60)
    if lock.stale or lock.over:
        return f"Interrupted: “{title}” by {who}, {text.age(lock.silent)} ago."
    return f"Running: “{title}” by {who}, for {text.age(lock.age)}."


def _next_step(lock: Lock, read_only: bool) -> str:
    if lock.way_on is WriteKey.UNDO_RESTORE:
        return f"Undo it ({lock.way_on.shown(read_only)}), or restore again, which takes over the lock."
    if lock.way_on is not None:
        go_on, abandon = lock.way_on.shown(read_only), WriteKey.ABANDON.shown(read_only)
        if go_on == abandon:
            return f"Continue or abandon it ({go_on})."
        return f"Continue it ({go_on}), or abandon it ({abandon})."
    if lock.over:
        return "No action needed: your next procedure takes over the lock."
    if lock.stale:
        return "Contact its owner. Your next procedure will offer to break the lock."
    if lock.silent > QUIET:
        return f"Contact its owner. The lock can be broken after {text.age(STALE)} of inactivity."
    return "Wait until it has finished."


RULES: tuple[Rule, ...] = (locks,)
