"""Steps of an undo: every host is stopped, then all that the restore moved returns to its place.

What that is, the restore's own steps declare (``Change.path``). Nothing is deleted: files that the restore
made are moved away first.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from dataclasses import dataclass, replace
from itertools import chain
from typing import Any
from urllib.parse import urlsplit

from etcdtui.model.advice.unsettled import describe_dead_target
from etcdtui.model.cluster.health import Level, judge
from etcdtui.model.cluster.hostnames import same_machine
from etcdtui.model.cluster.quorum import CheckResult
from etcdtui.model.cluster.view import FRESH_API, ClusterView
from etcdtui.model.members import Member
from etcdtui.model.write_keys import WriteKey
from etcdtui.openshift.containers import ETCD_POD_FILTER
from etcdtui.procedures.engine.deferred import precheck
from etcdtui.procedures.engine.procedure import Gate, Goal, Step, StepContext, keep_ages_current
from etcdtui.procedures.engine.unfinished_jobs import UnfinishedJob, none_runs
from etcdtui.procedures.operator.goals import check_settled, report_open_items
from etcdtui.procedures.operator.wait import OperatorWait
from etcdtui.procedures.restore.decision import ANSWERS, Master, RestoreTargets
from etcdtui.procedures.restore.host_state import pod_stopped, right_host, state_of
from etcdtui.procedures.restore.phases import in_phase
from etcdtui.procedures.restore.script_output import SCRIPT_STEP
from etcdtui.procedures.restore.step_order import steps_of
from etcdtui.procedures.restore.steps.final_checks import to_restart
from etcdtui.procedures.restore.steps.move_back import exists_whole, found_at, put_back, return_file
from etcdtui.procedures.restore.steps.running_rollout import check_no_installer, make_wait_step
from etcdtui.procedures.restore.steps.stop_hosts import begin, stop_host
from etcdtui.procedures.states import GateKind
from etcdtui.refusals import Refusal
from etcdtui.text import age, clean, listed

MAKES_ROOM = "The old data returns to its place."
BACK_WITHIN = 900.0  # seconds for etcd to regain its quorum, and its operator its lease

Places = Mapping[tuple[str, str], tuple[str, ...]]
"""Host and original path -> where the file may be, the most likely place first."""


@dataclass(frozen=True, slots=True)
class Undo:
    """Facts for an undo, besides the restore's decisions.

    ``stamp``: part of the names of newly moved files. ``ran``: its script started, at ``since`` in epoch
    seconds. ``open``: its jobs without a recorded end. ``bare``: hosts that had no etcd data before.
    ``beside``: as in RestoreTargets, None in older records.
    """

    stamp: str
    ran: bool
    since: float = 0.0
    open: tuple[UnfinishedJob, ...] = ()
    bare: tuple[str, ...] = ()
    beside: tuple[str, ...] | None = None


def stopped_hosts(before: RestoreTargets) -> tuple[Master, ...]:
    """The hosts that are stopped and get their old data back."""
    return (*before.reached, before.recovery)


def undo_steps(before: RestoreTargets, undo: Undo) -> tuple[Step, ...]:
    """``before`` holds the restore's decisions."""
    # The recovery host is stopped in the same way as the others.
    masters, places = stopped_hosts(before), _places(before, undo)
    now = replace(before, stamp=undo.stamp, others=masters, beside=undo.beside or ())
    stop = [
        step
        for master in masters
        for step in stop_host(now, master, check_no_installer(now, master), why=MAKES_ROOM)
    ]
    back = [
        *_files_back(now, masters, places),
        *(_data_back(before, now, m, undo, places) for m in masters if m.host not in undo.bare),
    ]
    manifests = [_manifest_back(now, m, pod, undo, places) for m in masters for pod in before.pods]
    phases = (
        in_phase(f"Stop {before.named}", make_wait_step(now), _begin(before, undo, places), *stop),
        in_phase("Move the old data back", *back),
        in_phase("Start etcd and the API", *manifests),
        in_phase("Check the old cluster", quorum_step(before, undo.bare, ran=undo.ran)),
    )
    return tuple(chain.from_iterable(phases))


def _places(before: RestoreTargets, undo: Undo) -> Places:
    found: dict[tuple[str, str], tuple[str, ...]] = {}
    for step in steps_of(before):
        if step.key == SCRIPT_STEP and not undo.ran:
            continue  # its folders may hold files of an earlier restore
        for change in step.changes or ():
            if change.path:
                at = (change.host, change.path)
                found[at] = (*found.get(at, ()), *change.places)
    return found


def _begin(before: RestoreTargets, undo: Undo, places: Places) -> Step:
    step = begin(
        f"Confirm stopping {before.named}",
        "Old data can return only where etcd is stopped.",
        _gate(before, undo),
    )
    return replace(
        step,
        ask=lambda world: keep_ages_current(lambda: _gate(before, undo, world.now())),
        prechecks=(
            none_runs(undo.open),
            lambda world: replace(no_second_cluster(before, undo, world.view()), code=Refusal.CLUSTER_RUNS),
            _still_kept(before, undo, places),
        ),
    )


def _gate(before: RestoreTargets, undo: Undo, now: float = 0.0) -> Gate:
    """``now`` is 0 if the plan is only shown."""
    phrase = f"put {before.named} back"
    hosts = listed([m.host for m in stopped_hosts(before)])
    ago = f", which was run {age(now - undo.since)} ago" if undo.since and now else ""
    return Gate(
        GateKind.PHRASE,
        phrase,
        f"Stop {before.named} on {hosts}, and return to the data from before the restore{ago}?",
        facts=(("Lost", "what was written since the restore; it is kept on the hosts"),),
        action="Stop",
    )


def no_second_cluster(before: RestoreTargets, undo: Undo, view: ClusterView) -> CheckResult:
    """No member of the restored cluster is on a host that keeps its data: it would form a second cluster."""
    listing = view.members
    if not undo.ran or listing.value is None or (listing.at or 0.0) <= undo.since:
        return CheckResult(True, "No other member is known.")
    masters = stopped_hosts(before)
    strange = [m for m in listing.value.members if not any(_is_on(m, one) for one in masters)]
    if not strange:
        return CheckResult(True, "Every listed member gets its old data back.")
    names = listed([clean(m.name or ", ".join(m.peer_urls) or f"{m.id:x}", 100) for m in strange])
    are, hosts, they = (
        ("is a member", "a host", "it") if len(strange) == 1 else ("are members", "hosts", "they")
    )
    return CheckResult(
        False,
        f"{names} {are} of the restored cluster on {hosts} that the restore did not stop: {they} would form "
        "a second cluster.",
    )


def _is_on(member: Member, master: Master) -> bool:
    """OpenShift names a member after its node; a member that never started has only its URL."""
    if any(same_machine(member.name, name) for name in (master.node, master.host)):
        return True
    at = urlsplit(master.client_url).hostname
    return at is not None and at in {urlsplit(url).hostname for url in member.peer_urls}


def _files_back(now: RestoreTargets, masters: tuple[Master, ...], places: Places) -> Iterator[Step]:
    """All that is neither data nor a manifest. It returns first, while nothing runs that could use it."""
    for master in masters:
        own = {master.data, *map(master.manifest, now.pods)}
        for (host, path), kept in places.items():
            if host == master.host and path not in own:
                yield return_file(master, path, kept, now.file_aside(path), right_host(master))


def _kept(master: Master, undo: Undo, places: Places) -> tuple[str, ...]:
    """Where the data from before the restore may be."""
    found = places.get((master.host, master.data), ())
    return found if undo.beside is not None else found[:1]  # older records know only the first


@precheck(Refusal.DATA_MISSING)
def _still_kept(world: StepContext, before: RestoreTargets, undo: Undo, places: Places) -> CheckResult:
    """The old data exists on every host. It may be deleted by now, as the end of a restore advises."""
    for master in stopped_hosts(before):
        # Before the script runs, data that was not moved yet is the old data.
        there = (*_kept(master, undo, places), *(() if undo.ran else (master.data,)))
        if master.host in undo.bare or found_at(master, there, world):
            continue
        return CheckResult(
            False,
            f"The old data of {master.host} is gone: {listed(there)} is not there. Nothing is stopped. "
            f"Put it back there, or restore a backup: {WriteKey.RESTORE}.",
        )
    return CheckResult(True, "The old data of every host is there.")


@precheck(Refusal.STATE_CHANGED)
def _unmade(world: StepContext, master: Master, kept: tuple[str, ...]) -> CheckResult:
    """No new data was made since: a rollout may start etcd again after it was stopped."""
    old = found_at(master, (master.data,), world) and found_at(master, kept, world)
    if not old:
        return CheckResult(True, f"Nothing on {master.host} is in the way of its old data.")
    return CheckResult(
        False,
        f"{master.data} is on {master.host} again, while its old data is {old}: etcd was started once "
        f"more. Move {master.data} away, then try again.",
    )


def _data_back(
    before: RestoreTargets, now: RestoreTargets, master: Master, undo: Undo, places: Places
) -> Step:
    old = _kept(master, undo, places)
    # The script starts only after the others' data is moved away: any newer data there is not theirs.
    stayed = not undo.ran or master == before.recovery
    # The safety copy remains where the data itself returns.
    moved = tuple(place for place in old if place != before.copied_data) or old
    unmade, whole = _unmade(master, moved), exists_whole(master, master.data)

    def returned(world: StepContext) -> CheckResult:
        verdict = unmade(world)
        return whole(world) if verdict.allowed else verdict

    step = put_back(
        f"data {master.host}",
        f"Put back the data of {master.host}",
        "With it the member is the one from before the restore.",
        master,
        master.data,
        (*old, *((now.data_aside(master),) if stayed else ())),
        (_nothing_runs(now), right_host(master), unmade),
        large=True,
    )
    return replace(step, already_done=returned)


@precheck(Refusal.CLUSTER_RUNS)
def _nothing_runs(world: StepContext, now: RestoreTargets) -> CheckResult:
    for master in now.reached:
        for pod in now.pods:
            verdict = pod_stopped(now, master, pod)(world)
            if not verdict.allowed:
                return verdict
    return CheckResult(True, "etcd is stopped on every host.")


def _manifest_back(now: RestoreTargets, master: Master, pod: str, undo: Undo, places: Places) -> Step:
    manifest = master.manifest(pod)
    data = () if master.host in undo.bare else (exists_whole(master, master.data),)
    return put_back(
        f"manifest {pod} {master.host}",
        f"Start {pod} on {master.host}",
        "The kubelet starts a pod whose manifest returns.",
        master,
        manifest,
        (*places.get((master.host, manifest), ()), now.manifest_aside(master, pod)),
        (*data, right_host(master)),
    )


def _check_operator_idle(context: StepContext, resource: Mapping[str, Any]) -> CheckResult:
    """An old cluster with a failed member or node returns with it, and cannot settle."""
    view = context.view()
    facts = view.api.current(view.now, FRESH_API)
    had_failed = judge(view).level is not Level.HEALTHY or (facts and describe_dead_target(view, facts))
    if had_failed:
        return CheckResult(True, "The etcd operator works again.")
    return check_settled(context, resource)


def quorum_step(before: RestoreTargets, bare: tuple[str, ...] = (), *, ran: bool = False) -> Step:
    """Wait for the old cluster: for its quorum only if it had one, which the restore then asked to accept.

    ``ran``: there was a restored cluster, which clients may still watch.
    """
    had = any(ack.key == ANSWERS for ack in before.accept)
    masters = [m for m in stopped_hosts(before) if m.host not in bare]
    names = listed([m.host for m in masters])
    # Where the old cluster had no quorum, its API may be broken in other ways too.
    has_operator, wait = before.api and had, OperatorWait(_check_operator_idle, steady=True)

    def back(world: StepContext, sentence: str, *first: str) -> CheckResult:
        if not ran:
            return CheckResult(True, sentence, report_open_items(world.view()))
        clients = (f"Restart {name}: {how}" for name, how in to_restart(before, world).items())
        stale = "Clients may still hold the state of the restored cluster: restart them."
        return CheckResult(True, f"{sentence} {stale}", report_open_items(world.view(), *first, *clients))

    def check(world: StepContext) -> CheckResult:
        health = judge(world.view())
        if health.quorum.present:
            if has_operator and not (operator := wait(world)).allowed:
                return CheckResult(False, f"{health.sentence} {operator.reason}")
            return back(world, f"{health.sentence} {before.cluster} is as it was before the restore.")
        if had:
            return CheckResult(False, f"No quorum yet. {health.sentence}")
        for master in masters:
            state = state_of(before, master, world)
            if not state.data or "etcd" not in state.running:
                return CheckResult(False, f"etcd on {master.host} does not run yet.")
        return back(
            world,
            f"etcd runs on {names} with its old data: {before.cluster} is as it was before the restore. It "
            "has no quorum, as before.",
            f"Bring back the quorum first: {WriteKey.RESTORE} shows how",
        )

    without = (
        "The members reconnect with their old data." if had else "No quorum was known before the restore."
    )
    return Step(
        key="quorum",
        title="Wait for the old quorum" if had else "Wait for etcd on every host",
        why=without,
        verify=Goal(
            check,
            BACK_WITHIN,
            usual_seconds=360.0,
            alternatives="Keep waiting, or find the etcd that does not start: "
            f"sudo crictl ps -a {ETCD_POD_FILTER} on each host.",
        ),
        estimate=360.0 if has_operator else 60.0,
    )
