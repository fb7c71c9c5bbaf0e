"""Checks that run before a backup is taken, and checks of its two files on the host afterwards."""

from __future__ import annotations

from collections.abc import Sequence

from etcdtui.etcd.stderr_causes import last_words
from etcdtui.model.backups.host_files import BackupSet
from etcdtui.model.cluster.quorum import CheckResult
from etcdtui.model.cluster.view import FRESH_API
from etcdtui.procedures.backup import choose_host as choice
from etcdtui.procedures.backup import verify_on_host as proof
from etcdtui.procedures.backup.decision import BackupDecision
from etcdtui.procedures.engine.deferred import deferred, precheck
from etcdtui.procedures.engine.procedure import Gate, StepContext, pass_with
from etcdtui.procedures.states import GateKind
from etcdtui.refusals import Refusal
from etcdtui.remote.runner import Runner
from etcdtui.text import age, listed, size

ROOT = 15.0  # seconds
# Time from installation until the cluster's first certificates have been renewed.
YOUNG = 24 * 3600.0


@precheck(Refusal.NO_HOST)
def still_right(world: StepContext, decided: BackupDecision) -> CheckResult:
    view = world.view()
    choice.refuse_backup(view)
    host = next((h for h in view.hosts if h.name == decided.host), None)
    if host is None:
        return CheckResult(False, f"{decided.host} is no longer known as a host of {view.name}.")
    candidate = choice.assess(view, host, decided.layout, decided.need)
    if isinstance(candidate, choice.Unfit):
        return CheckResult(False, f"Cannot back up {decided.host} now: {candidate.why}. Make a new plan.")
    sentence = f"{decided.host} is healthy, {size(candidate.disk.free)} free on {candidate.disk.path}."
    rollout = choice.api_word(view)
    doubts = (choice.unchecked_word(view, host), choice.ill_word(view))
    if choice.is_rollout_known(view):
        return pass_with(f"{sentence} {rollout}", *doubts)
    return pass_with(sentence, rollout, *doubts)


@precheck(Refusal.NO_ACCESS)
def root(world: StepContext, decided: BackupDecision) -> CheckResult:
    return check_script(world.runner(decided.host), decided.layout.sudo, decided.host, decided.script)


def check_script(runner: Runner, sudo: Sequence[str], host: str, script: str) -> CheckResult:
    """Check that ``script`` can be run as root."""
    done = runner.run((*sudo, "test", "-x", script), timeout=ROOT)
    stderr = last_words(done.err())
    if done.ok:
        return CheckResult(True, f"{script} can be run as root on {host}.")
    if "sudo" in stderr:
        return CheckResult(
            False,
            f"Commands cannot be run as root on {host}: {stderr}. Give the login user passwordless sudo "
            "there, as OpenShift does for core.",
        )
    if stderr:
        return CheckResult(False, f"Cannot check {script} on {host}: {stderr}.")
    return CheckResult(False, f"{script} is missing on {host} or is not executable.")


@deferred
def verified(world: StepContext, decided: BackupDecision) -> CheckResult:
    runner, sudo = world.runner(decided.host), decided.layout.sudo
    listing = proof.list_folder(runner, sudo, decided.folder)
    made = decided.found_in(listing, world)
    if made is None and decided.stamp:
        return CheckResult(
            False, f"The backup {decided.stamp} is no longer in {decided.folder} on {decided.host}."
        )
    if made is None:
        return CheckResult(
            False,
            f"The script succeeded, but {decided.folder} on {decided.host} has no backup from this run. "
            "Check the script's output and that directory.",
        )
    bad = proof.complaint(made, decided.in_use)
    if bad:
        return CheckResult(False, bad)
    verification = proof.prove(runner, sudo, made)
    if verification.checksum is False:
        return CheckResult(
            False,
            f"{_snapshot(made)} on {decided.host} is damaged: its checksum does not match. "
            "Do not rely on it. Take another backup.",
        )
    if verification.broken or not verification.entries:
        trouble = verification.broken or "the archive is empty"
        return CheckResult(
            False,
            f"The static resources of the backup {made.stamp} on {decided.host} cannot be unpacked: "
            f"{trouble}. Take another one.",
        )
    return _success(decided, made, verification, listing)


def _success(
    decided: BackupDecision, made: BackupSet, verification: proof.HostVerification, listing: proof.Listing
) -> CheckResult:
    files = listed([f"{f.name} ({size(f.size)})" for f in sorted(made.files, key=lambda f: f.name)])
    there = f"{files} are in {decided.folder} on {decided.host}."
    modes = proof.modes(made, listing.owners)
    if verification.checksum:
        proven = "The snapshot matches its checksum and the static resources can be unpacked."
        return pass_with(f"{there} {proven}", modes)
    unproven = "The static resources can be unpacked; the snapshot's checksum could not be computed there."
    return pass_with(there, unproven, modes)


def _snapshot(made: BackupSet) -> str:
    return made.snapshot.name if made.snapshot else f"The snapshot {made.stamp}"


@deferred
def left_behind(world: StepContext, decided: BackupDecision) -> CheckResult:
    listing = proof.list_folder(world.runner(decided.host), decided.layout.sudo, decided.folder)
    stamps = set(proof.stamps_in(world.output_of("take")))
    left = [s for s in listing.sets if s.stamp in stamps or s.stamp > decided.newest]
    names = [f"{f.name} ({size(f.size)})" for s in left for f in s.files]
    if not names:
        return CheckResult(True, f"No files were left behind in {decided.folder}.")
    return CheckResult(
        False,
        f"Files left behind in {decided.folder} on {decided.host} are not a usable backup: "
        f"{listed(names)}. Remove them when nobody else is taking a backup there.",
    )


@deferred
def young(world: StepContext, cluster: str) -> Gate:
    """Ask for confirmation if the cluster is so new that its first certificates have not been renewed yet."""
    facts = world.view().api.current(world.now(), FRESH_API)
    if facts is None or facts.installed is None or world.now() - facts.installed >= YOUNG:
        return Gate()
    ago = age(max(0.0, world.now() - facts.installed))
    return Gate(
        GateKind.CONFIRM,
        prompt=f"{cluster} was installed only {ago} ago. Take a backup anyway?",
        facts=(("Risk", "its certificates expire soon, so a later restore will fail"),),
        action="Take it",
    )
