"""The steps of an undo: stop every host, then move back everything that the restore moved.

The restore's own steps declare what they moved (``Change.path``). Nothing is deleted: files that the restore
created are moved away first.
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

MAKES_ROOM = "This makes way for the old data."
BACK_WITHIN = 900.0  # seconds for etcd to regain its quorum, and its operator its lease

Places = Mapping[tuple[str, str], tuple[str, ...]]
"""Maps a host and an original path to where the file may be now, the most likely location first."""


@dataclass(frozen=True, slots=True)
class Undo:
    """What an undo needs to know besides the restore's decision.

    ``stamp`` becomes part of the names of newly moved files. ``ran`` is whether the restore's script started,
    and ``since`` when, in epoch seconds. ``open`` lists the restore's jobs without a recorded end, and
    ``bare`` the hosts that had no etcd data before it. ``beside`` is as in RestoreTargets, or None in older
    records.
    """

    stamp: str
    ran: bool
    since: float = 0.0
    open: tuple[UnfinishedJob, ...] = ()
    bare: tuple[str, ...] = ()
    beside: tuple[str, ...] | None = None


def stopped_hosts(before: RestoreTargets) -> tuple[Master, ...]:
    """Return the hosts that are stopped and get their old data back."""
    return (*before.reached, before.recovery)


def undo_steps(before: RestoreTargets, undo: Undo) -> tuple[Step, ...]:
    """Return the steps that undo ``restore``."""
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
            continue  # its directories may hold files from an earlier restore
        for change in step.changes or ():
            if change.path:
                at = (change.host, change.path)
                found[at] = (*found.get(at, ()), *change.places)
    return found


def _begin(before: RestoreTargets, undo: Undo, places: Places) -> Step:
    step = begin(
        f"Confirm stopping {before.named}",
        "The old data can be moved back only while etcd is stopped.",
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
    """Return the gate that confirms the undo. ``now`` is 0 if the plan is only being shown."""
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
    """Check that the restored cluster has no member on a host that the undo does not stop.

    Such a member would keep its data and form a second cluster.
    """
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
        f"{names} {are} of the restored cluster on {hosts} that the restore did not stop, so {they} would "
        "form a second cluster.",
    )


def _is_on(member: Member, master: Master) -> bool:
    """Return whether the member runs on the node.

    OpenShift names a member after its node, but a member that never started has only its URL.
    """
    if any(same_machine(member.name, name) for name in (master.node, master.host)):
        return True
    at = urlsplit(master.client_url).hostname
    return at is not None and at in {urlsplit(url).hostname for url in member.peer_urls}


def _files_back(now: RestoreTargets, masters: tuple[Master, ...], places: Places) -> Iterator[Step]:
    """Yield a step for each moved file that is neither data nor a manifest.

    These files are moved back first, while nothing that could use them is running.
    """
    for master in masters:
        own = {master.data, *map(master.manifest, now.pods)}
        for (host, path), kept in places.items():
            if host == master.host and path not in own:
                yield return_file(master, path, kept, now.file_aside(path), right_host(master))


def _kept(master: Master, undo: Undo, places: Places) -> tuple[str, ...]:
    """Return where the data from before the restore may be."""
    found = places.get((master.host, master.data), ())
    return found if undo.beside is not None else found[:1]  # older records know only the first


@precheck(Refusal.DATA_MISSING)
def _still_kept(world: StepContext, before: RestoreTargets, undo: Undo, places: Places) -> CheckResult:
    """Check that the old data exists on every host.

    It may have been deleted by now, as the end of a restore advises.
    """
    for master in stopped_hosts(before):
        # Before the script runs, data that was not moved yet is the old data.
        there = (*_kept(master, undo, places), *(() if undo.ran else (master.data,)))
        if master.host in undo.bare or found_at(master, there, world):
            continue
        return CheckResult(
            False,
            f"The old data of {master.host} is gone: nothing was found at {listed(there)}. Nothing was "
            f"stopped. Move it back there, or restore a backup: {WriteKey.RESTORE}.",
        )
    return CheckResult(True, "Every host still has its old data.")


@precheck(Refusal.STATE_CHANGED)
def _unmade(world: StepContext, master: Master, kept: tuple[str, ...]) -> CheckResult:
    """Check that no new data has appeared, because a rollout may start etcd again after it was stopped."""
    old = found_at(master, (master.data,), world) and found_at(master, kept, world)
    if not old:
        return CheckResult(True, f"Nothing on {master.host} is in the way of its old data.")
    return CheckResult(
        False,
        f"{master.data} exists on {master.host} although its old data is still in {old}, so etcd was started "
        f"again. Move {master.data} away, then try again.",
    )


def _data_back(
    before: RestoreTargets, now: RestoreTargets, master: Master, undo: Undo, places: Places
) -> Step:
    old = _kept(master, undo, places)
    # The script starts only after the other hosts' data is moved away, so newer data there is not their old
    # data.
    stayed = not undo.ran or master == before.recovery
    # The safety copy is left out, because it remains after the data itself is moved back.
    moved = tuple(place for place in old if place != before.copied_data) or old
    unmade, whole = _unmade(master, moved), exists_whole(master, master.data)

    def returned(world: StepContext) -> CheckResult:
        verdict = unmade(world)
        return whole(world) if verdict.allowed else verdict

    step = put_back(
        f"data {master.host}",
        f"Move back the data of {master.host}",
        "With this data, it is the same member as before the restore.",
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
        "The kubelet starts the pod when its manifest is back.",
        master,
        manifest,
        (*places.get((master.host, manifest), ()), now.manifest_aside(master, pod)),
        (*data, right_host(master)),
    )


def _check_operator_idle(context: StepContext, resource: Mapping[str, Any]) -> CheckResult:
    """Check that the etcd operator has settled.

    An old cluster that had a failed member or node still has it and cannot settle, so it passes.
    """
    view = context.view()
    facts = view.api.current(view.now, FRESH_API)
    had_failed = judge(view).level is not Level.HEALTHY or (facts and describe_dead_target(view, facts))
    if had_failed:
        return CheckResult(True, "The etcd operator is working again.")
    return check_settled(context, resource)


def quorum_step(before: RestoreTargets, bare: tuple[str, ...] = (), *, ran: bool = False) -> Step:
    """Return the step that waits for the old cluster.

    It waits for quorum only if the cluster had it, in which case the user had to accept that risk for the
    restore. ``script_ran`` means that there was a restored cluster, which clients may still be watching.
    """
    had = any(ack.key == ANSWERS for ack in before.accept)
    masters = [m for m in stopped_hosts(before) if m.host not in bare]
    names = listed([m.host for m in masters])
    # Where the old cluster had no quorum, its API may be broken in other ways too.
    has_operator = before.api and had
    wait = OperatorWait(_check_operator_idle, steady=True)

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
                return CheckResult(False, f"etcd on {master.host} is not running yet.")
        return back(
            world,
            f"etcd is running on {names} with its old data. {before.cluster} is as it was before the "
            "restore, still without quorum.",
            f"Restore quorum first: {WriteKey.RESTORE} shows how",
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
