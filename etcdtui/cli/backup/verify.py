"""Verifies backup files on this machine, without a cluster."""

from __future__ import annotations

import argparse
import json
import sys
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from dataclasses import replace
from pathlib import Path
from typing import TYPE_CHECKING

from etcdtui.cli.backup import verify_text
from etcdtui.cli.backup.verify_text import Verified
from etcdtui.cli.cluster import backup_folders, cluster_config, recall_inventory
from etcdtui.cli.options import Commands, Shared
from etcdtui.errors import EtcdTuiError
from etcdtui.terminal_output import Ticker, draw_bar, fitted, is_terminal
from etcdtui.text import clean, size

if TYPE_CHECKING:
    from etcdtui.model.backups.manifest import Manifest
    from etcdtui.model.cluster_version import ClusterVersion
    from etcdtui.stores.search import Folders, Found

GOOD, BAD, COULD_NOT = 0, 1, 2
EVERY = 0.1  # seconds between progress updates

Prove = Callable[[Path, "Manifest | None"], Verified]


def register(commands: Commands, shared: Shared) -> None:
    """Add the ``verify`` command."""
    command = commands.add_parser(
        "verify",
        parents=[shared.where, shared.json],
        description="Check the files of a backup byte by byte, without a cluster. Given a directory or a "
        "time stamp, also check that each backup has both of its files.",
        examples=("etcdtui verify snapshot.db", "etcdtui verify --contents 2025-03-14_020000"),
        codes={0: "every check passed", 1: "a check failed", 2: "the backup could not be fully checked"},
    )
    command.add_argument(
        "what",
        metavar="FILE|DIR|STAMP",
        help="a file, an archive, a directory, or a time stamp from etcdtui backups",
    )
    command.add_argument(
        "--hash", action="store_true", help="also compute the hash that etcdctl snapshot status prints"
    )
    command.add_argument(
        "--contents", action="store_true", help="also list the kinds, namespaces and prefixes in the snapshot"
    )
    command.set_defaults(run=_run)


def _run(options: argparse.Namespace) -> int:
    return verify(
        options.what,
        lambda: backup_folders(options),
        as_json=options.json,
        etcd_hash=options.hash,
        contents=options.contents,
        cluster=lambda: _remembered(options),
    )


def _remembered(options: argparse.Namespace) -> tuple[str, ClusterVersion]:
    """Return the name and saved cluster ID of the selected cluster, or empty values if there is none."""
    from etcdtui.model.cluster_version import ClusterVersion

    try:
        config = cluster_config(options)
    except EtcdTuiError:
        return "", ClusterVersion()
    return config.name, ClusterVersion(recall_inventory(config).openshift_id)


def verify(
    what: str,
    folders: Callable[[], Folders],
    *,
    as_json: bool,
    etcd_hash: bool = False,
    contents: bool = False,
    cluster: Callable[[], tuple[str, ClusterVersion]] | None = None,
) -> int:
    """Verify the backups that ``source`` names. Return 0 if they are good, 1 if not, and 2 if unknown.

    ``source`` and ``get_directories`` are passed to the backup search, whose errors are raised. Each file is
    compared with its manifest. Unless a single file is named, both files of every backup must exist. With
    ``contents``, also list the contents of each intact snapshot, whatever its manifest says.
    ``get_cluster_identity`` returns the expected cluster name and ID.
    """
    from etcdtui.stores.search import find, none_in

    def prove(path: Path, manifest: Manifest | None) -> Verified:
        each = _proven(path, manifest, etcd_hash)
        each = _looked_into(each) if contents else each
        if cluster is not None and each.facts is not None and each.facts.openshift.cluster_id:
            return _compared(each, *cluster())
        return each

    results = []
    for named in find(what, folders):
        for each in _verified(named, Path(what).name == named.file, prove):
            results.append(each)
            if not as_json:
                print(*map(fitted, verify_text.lines(each)), sep="\n", flush=True)
    if not results:
        raise none_in(what)
    outcomes, whole = [each.good for each in results], verify_text.sum_up(results)
    if as_json:
        files = [verify_text.as_json(each, contents=contents) for each in results]
        print(json.dumps({"good": all(outcomes), "verdict": whole, "files": files}, indent=2))
    elif len(results) > 1:
        print(whole)
    if False in outcomes:
        return BAD
    return COULD_NOT if None in outcomes else GOOD


@contextmanager
def show_progress(words: Callable[[int, int], str], path: Path) -> Iterator[Callable[[int, int], None]]:
    """Yield a callback that updates a progress line on the terminal, and erase the line afterwards."""
    ticker, printed_at = Ticker(sys.stderr), 0.0

    def progress(done: int, total: int) -> None:
        nonlocal printed_at
        if (now := time.monotonic()) - printed_at >= EVERY and is_terminal(sys.stderr):
            printed_at = now
            ticker.over(f"  {draw_bar(done, max(total, 1))} {words(done, total)}  {clean(path.name, 60)}")

    try:
        yield progress
    finally:
        ticker.wipe()


def _verified(named: Found, alone: bool, prove: Prove) -> Iterator[Verified]:
    """Yield a result for each file of ``match``. ``named_explicitly`` means that the user named this file."""
    from etcdtui.etcd.snapshot.bbolt import Damaged
    from etcdtui.stores.search import open_archive

    try:
        with open_archive(named) as inside:
            # An archive that holds no backup may be a renamed resources file, if the user named it. If it was
            # only found in a directory, it is unrelated.
            for found in inside or ([named] if alone else []):
                if found.refusal:
                    yield Verified(found.shown / found.file, None, str(found.refusal))
                else:
                    yield from _of_backup(found, prove)
    except EtcdTuiError as error:
        yield Verified(named.shown / named.file, False if isinstance(error, Damaged) else None, str(error))


def _of_backup(found: Found, prove: Prove) -> Iterator[Verified]:
    """Yield the results for both files of a backup, or only for the file that was named."""
    from etcdtui.procedures.backup.manifests import read

    manifest, trouble, backup = None, None, found.backup
    try:
        manifest = read(found.manifest) if found.manifest else None
    except EtcdTuiError as error:
        assert found.manifest is not None
        trouble = Verified(
            found.shown / found.manifest.name, None, f"The manifest could not be used: {error}"
        )
    files = {"snapshot": found.snapshot}
    if backup is not None and not found.file:
        files["resources file"] = found.folder / backup.resources.name if backup.resources else None
    for kind, path in files.items():
        if path is not None:
            yield replace(_add_encryption(prove(path, manifest), found), path=found.shown / path.name)
        elif backup is not None:
            lacking = f"The {kind} of {backup.stamp} is missing. A restore needs both files."
            yield Verified(found.shown, False, lacking)
    if trouble is not None:
        yield trouble


def _proven(path: Path, manifest: Manifest | None, etcd_hash: bool) -> Verified:
    """Verify a file and compare it with ``manifest``."""
    from etcdtui.etcd.snapshot.verify import prove
    from etcdtui.etcd.snapshot.verify_resources import prove_resources
    from etcdtui.model.backups.manifest_check import resources_against, snapshot_against
    from etcdtui.model.backups.verification import FileKind, bad_verdict
    from etcdtui.procedures.backup.manifests import correct

    try:
        if path.name.endswith(".tar.gz"):
            second = prove_resources(path)
            each = Verified(path, second.good, second.verdict, second.sha256, second.checks)
            against = [resources_against(manifest, second)] if manifest else []
        else:
            with show_progress(lambda done, total: f"{size(done)} of {size(total)}", path) as progress:
                proof = prove(path, progress=progress, etcd_hash=etcd_hash)
            good = proof.good if proof.kind is FileKind.SNAPSHOT or proof.failed else None
            each = Verified(path, good, proof.verdict, proof.sha256, proof.checks, proof.facts, proof.kind)
            against = [snapshot_against(manifest, proof)] if manifest else []
            if against and against[0].ok and proof.good and (correction := correct(path, proof)):
                against.append(replace(against[0], sentence=correction))
    except EtcdTuiError as error:
        return Verified(path, None, str(error))
    each = replace(each, checks=(*each.checks, *against))
    if all(check.ok for check in against):
        return each
    return replace(each, good=False, verdict=bad_verdict(path.name, each.checks))


def _compared(each: Verified, name: str, present: ClusterVersion) -> Verified:
    """Check by the cluster ID in the snapshot whether it belongs to the given cluster."""
    assert each.facts is not None
    if not present.cluster_id:
        return each
    if not each.facts.openshift.other_than(present):
        return replace(each, foreign=False)
    said = f"It belongs to ANOTHER cluster, not {clean(name)} ({present.cluster_id}). Never restore it there."
    return replace(each, foreign=True, verdict=f"{each.verdict} {said}")


def _has_reliable_keys(each: Verified) -> bool:
    """Return whether the file is an undamaged snapshot, whatever its manifest says."""
    from etcdtui.model.backups.manifest_check import NAME
    from etcdtui.model.backups.verification import Outcome

    failed = {check.name for check in each.checks if check.outcome is Outcome.FAILED}
    return each.facts is not None and failed <= {NAME}


def _add_encryption(each: Verified, found: Found) -> Verified:
    """If values are encrypted, report which keys they use and whether the backup contains those keys."""
    if not (each.facts and each.facts.may_be_encrypted and _has_reliable_keys(each)):
        return each
    from etcdtui.openshift.objects.encrypted_values import count_encrypted, judge_encryption

    try:
        resources = found.find_resources()
        counts = count_encrypted(each.path, resources)
    except EtcdTuiError as error:
        verdict = f"{each.verdict} Its encryption could not be checked: {error}"
        return replace(each, good=None if each.good else each.good, verdict=verdict)
    if not counts:
        return each
    check, lacks_keys = judge_encryption(counts, has_resources=resources is not None)
    return replace(
        each,
        good=None if each.good and lacks_keys else each.good,
        verdict=each.verdict if check.ok else f"{each.verdict} But {check.sentence}",
        checks=(*each.checks, check),
    )


def _looked_into(each: Verified) -> Verified:
    """Add a summary of the snapshot's contents to the result."""
    from etcdtui.procedures.backup.inspect import summary_of

    if not _has_reliable_keys(each):
        return each
    try:
        with show_progress(
            lambda done, total: f"{done * 100 // max(total, 1)} % of the keys", each.path
        ) as progress:
            return replace(each, contents=summary_of(each.path, progress))
    except EtcdTuiError as error:
        verdict = f"{each.verdict} Its contents could not be listed: {error}"
        return replace(each, good=None if each.good else each.good, verdict=verdict)
