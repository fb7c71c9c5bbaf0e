"""Copy a backup to a second control plane node.

Without a store, the only other copies are on the first node and on this machine, and both could be lost.
"""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import replace
from typing import Final

from etcdtui.local_files import alone_in
from etcdtui.model.backups.manifest import Copy
from etcdtui.model.cluster.quorum import CheckResult
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.write_keys import WriteKey
from etcdtui.openshift.paths import Layout
from etcdtui.procedures.backup import choose_host as choice
from etcdtui.procedures.backup import manifests
from etcdtui.procedures.backup.copy_to_host import copy_to_host
from etcdtui.procedures.backup.decision import BackupDecision
from etcdtui.procedures.backup.download import FoldersOf
from etcdtui.procedures.engine import debug_pods
from etcdtui.procedures.engine.changes import Change
from etcdtui.procedures.engine.deferred import deferred, deferred_work
from etcdtui.procedures.engine.procedure import LocalWork, Reporter, Step, StepContext
from etcdtui.text import size

KEY: Final = "second node"
COPIED: Final = "copied"
"""The fact in which the copy step records the directory on the second node."""
AGAIN = 10.0  # seconds to wait for all sources to be polled again


def choose_second(
    view: ClusterView, layout_of: Callable[[str], Layout], need: int, first: str
) -> choice.Candidate | str:
    """Return the best host other than ``first_host``, or why there is none (without a full stop)."""
    others = [host for host in view.hosts if host.name != first]
    found = [choice.assess(view, host, layout_of(host.name), need) for host in others]
    good = [one for one in found if isinstance(one, choice.Candidate)]
    if good:
        return min(good, key=lambda one: one.rank)
    why = "; ".join(one.why for one in found if isinstance(one, choice.Unfit))
    return why or f"no other control plane node of {view.name} is known"


def second_steps(decided: BackupDecision, homes_of: FoldersOf) -> tuple[Step, ...]:
    """Make the skippable steps that copy the backup to the second node. Without one, there are no steps."""
    host = decided.second
    if not host:
        return ()
    phase = f"Copy to {host}"
    pod = debug_pods.step(host, decided.second_pod)
    copy = Step(
        key=KEY,
        title=phase,
        why=f"{decided.host} and this machine could both be lost. SHA-256 is compared on both sides.",
        action=LocalWork(_copy(decided, homes_of)),
        host=host,
        skip_if=_unopened(host) if decided.second_pod else None,
        cancel=f"Copied data is kept on {host}, and {WriteKey.RESUME} continues from there.",
        phase=phase,
        changes=(Change("a copy of the backup is in its backup directory", host=host),),
    )
    if decided.second_pod:
        return (replace(pod, phase=phase, skippable=True), copy)
    return (copy,)


def copied_to(decided: BackupDecision, world: StepContext) -> str:
    """Return the second node if this run has copied the backup to it, and "" otherwise."""
    return decided.second if world.fact(KEY, COPIED) else ""


def why_missing(decided: BackupDecision, world: StepContext) -> str:
    """Explain why this run made no copy on a second node. Return "" if it made one or none was requested."""
    if decided.no_second:
        return f"No second node has a copy: {decided.no_second}."
    if not decided.second or copied_to(decided, world):
        return ""
    return f"There is no copy on {decided.second}. {world.sentence_of(KEY).rstrip('.')}."


@deferred
def _unopened(world: StepContext, host: str) -> CheckResult:
    if debug_pods.opened(world, host):
        return CheckResult(False, f"{host} has a debug pod.")
    return CheckResult(True, f"there is no debug pod on {host}.")


@deferred_work
def _copy(world: StepContext, report: Reporter, decided: BackupDecision, homes_of: FoldersOf) -> CheckResult:
    homes, host, layout = homes_of(world), decided.second, world.layout_of(decided.second)
    with alone_in(homes.folder):
        path, manifest = manifests.kept(homes.folder)
        total = sum(file.size for file in manifest.files)
        # Require only half the space that the plan did, because an interrupted attempt may have copied part
        # of it.
        unfit = _unfit(world.look_again(AGAIN), host, layout, total + choice.RESERVE)
        if unfit:
            return CheckResult(False, f"{unfit}.")
        # Use a separate directory, because backups from different hosts may have the same file names.
        folder = f"{layout.at(layout.backups)}/{homes.folder.name}"
        copy_to_host(world.runner(host), layout.sudo, manifest.files, homes.folder, folder, report)
        copy = Copy(host, folder, manifests.moment(world.now()), "sha256 made there")
        manifests.note_copy(path, manifest, copy)
    said = f"Both files ({size(total)}) are in {folder} on {host}, and their SHA-256 digests match."
    return CheckResult(True, said, {COPIED: folder})


def _unfit(view: ClusterView, name: str, layout: Layout, need: int) -> str:
    """Return why this host cannot take a copy now (without a full stop), or "" if it can."""
    host = next((host for host in view.hosts if host.name == name), None)
    if host is None:
        return f"{name} is no longer known as a host of {view.name}"
    found = choice.assess(view, host, layout, need)
    return found.why if isinstance(found, choice.Unfit) else ""
