"""The effects and output of OpenShift's scripts, as in ``etcdtui/lab/files``."""

import functools
import gzip
import io
import re
import tarfile
import time
from dataclasses import replace
from pathlib import Path

from etcdtui import lab
from etcdtui.lab.releases import select_release_parts
from etcdtui.model.cluster.restore_pod import RestorePod
from tests.sim.etcd import REVISION_FILE
from tests.sim.files import (
    DATA,
    LAYOUT,
    MANIFESTS,
    OLD_DATA_DIRECTORY,
    RESTORE_PODS,
    STATIC_PODS,
    STOPPED_MANIFESTS,
    File,
    Manifest,
)

ETCDCTL = f"{LAYOUT.client_tools}/etcdctl"
SNAPSHOT_SECONDS = 8.0
POLL_SECONDS = 2  # the scripts print a dot for each second


class ScriptFailed(Exception):
    """The script prints this message and exits with code 1."""


@functools.cache
def format_installed_scripts(release):
    """Return what a host's restore report says about the scripts of this release."""
    lines = []
    for keyword, name in (("script", release.scripts["cluster-restore.sh"]), ("tools", "etcd-common-tools")):
        source = (Path(lab.__file__).parent / "files" / name).read_text().replace("@ROOT@", "")
        text = select_release_parts(source, release.features)
        lines += [f"has {keyword}", *(f"{keyword} {line}" for line in text.splitlines())]
    if "only" in release.features:
        lines += [
            f"beside {name}" for name in ("disable-etcd.sh", "quorum-restore.sh", "quorum-restore-pod.yaml")
        ]
    return "".join(f"{line}\n" for line in lines).encode()


def run_script(shell, name, *args):
    scripts = {
        "cluster-backup.sh": _take_backup,
        "cluster-restore.sh": _restore_backup,
        "disable-etcd.sh": _disable_etcd,
        "quorum-restore.sh": _restore_quorum,
    }
    shell.record(name)
    try:
        scripts[name](shell, *args)
    except ScriptFailed as failure:
        shell.print(failure)
        return 1
    return 0


def _announce(shell, line):
    """Print what the script does next. This is where a test can make it fail or hang."""
    failure = shell.cluster.script_failures
    for text in [text for text in failure if text in line]:
        while failure.get(text) == "hang":
            shell.sleep(POLL_SECONDS)
        if text in failure:
            raise ScriptFailed(failure[text])
    _require_disk_space(shell)
    shell.print(line)


def _require_disk_space(shell):
    if not shell.host.disk.free:
        raise ScriptFailed("write error: No space left on device")


def _download_etcdctl(shell):
    """Copy etcdctl out of the image, in place (etcd-common-tools, release-4.10 to release-5.0)."""
    if "cached-tools" in shell.cluster.release.features and shell.files.exists(ETCDCTL):
        return
    if shell.host.running_etcdctl_count:
        raise ScriptFailed(f"cp: cannot create regular file '{ETCDCTL}': Text file busy")
    shell.files[ETCDCTL] = File()


def _take_backup(shell, *args):
    cluster, host, directory = shell.cluster, shell.host, args[-1]
    is_forced = args[0] == "--force"
    shell.files.make_directory(directory)
    if "checked" in cluster.release.features and not is_forced:
        if not cluster.api.is_up:
            raise ScriptFailed("Could not find the status of the etcd. Check if the API server is running.")
        for operator in cluster.operators.list_progressing():
            raise ScriptFailed(f"Currently the {operator} operator is progressing. Aborting!")
    _download_etcdctl(shell)
    revisions = tuple((pod, _find_installed_revision(shell, pod)) for pod in STATIC_PODS)
    stamp = time.strftime("%Y-%m-%d_%H%M%S", time.gmtime(cluster.now + host.clock_offset))
    stamp += "__POSSIBLY_DIRTY__" * is_forced
    archive, snapshot = f"{directory}/static_kuberesources_{stamp}.tar.gz", f"{directory}/snapshot_{stamp}.db"
    shell.files[archive] = File(pack_resources(revisions), cluster.now)
    content = cluster.etcd.take_snapshot(host) if host.is_etcd_working else b""
    shell.files[f"{snapshot}.part"] = File(content[: len(content) // 2], cluster.now)
    shell.sleep(SNAPSHOT_SECONDS)
    shell.files.remove(f"{snapshot}.part")
    if not content or not host.is_etcd_working:
        shell.files.remove(archive)
        raise ScriptFailed("Error: context deadline exceeded")
    _require_disk_space(shell)
    shell.files[snapshot] = cluster.etcd.make_file(content)
    _announce(shell, f"Snapshot saved at {snapshot}")
    shell.print(f"snapshot db and kube resources are successfully saved to {directory}")


def _find_installed_revision(shell, pod):
    manifest = shell.files.get(MANIFESTS[pod])
    if manifest is None:
        raise ScriptFailed(f"error finding manifests for the {pod} pod. please check if it is running.")
    directory = f"{LAYOUT.resources}/{pod}-pod-{manifest.revision}"
    # Newer scripts take the directory from the manifest, and a restore pod mounts none.
    is_unnamed = manifest.restore and "checked" in shell.cluster.release.features
    if is_unnamed or not shell.files.exists(directory):
        raise ScriptFailed(
            f"error finding static-pod-resources for the {pod} pod. please check if it is running."
        )
    _announce(shell, f"found latest {pod}: {directory}")
    return manifest.revision


@functools.cache
def pack_resources(revisions):
    names = [f"static-pod-resources/{pod}-pod-{revision}/{pod}-pod.yaml" for pod, revision in revisions]
    names.append(names[0].replace("etcd-pod.yaml", "configmaps/restore-etcd-pod/pod.yaml"))
    buffer, content = io.BytesIO(), b"kind: Pod\n"
    with tarfile.open(mode="w", fileobj=buffer) as archive:
        for name in names:
            entry = tarfile.TarInfo(name)
            entry.size = len(content)
            archive.addfile(entry, io.BytesIO(content))
    return gzip.compress(buffer.getvalue(), mtime=0)


def _restore_backup(shell, directory):
    files, features = shell.files, shell.cluster.release.features
    snapshot, archive = (
        _find_newest(shell, directory, name) for name in ("snapshot_", "static_kuberesources_")
    )
    _download_etcdctl(shell)
    if not shell.cluster.etcd.is_snapshot_intact(snapshot.content):
        raise ScriptFailed("Backup integrity verification failed. Backup appears corrupted. Aborting!")
    pods = ("etcd",) if "only" in features else STATIC_PODS
    _stop_pods(shell, pods)
    if shell.host.data:
        if files.exists(f"{OLD_DATA_DIRECTORY}/member"):
            _announce(shell, f"removing previous backup {OLD_DATA_DIRECTORY}/member")
        _announce(shell, f"Moving etcd data-dir {DATA} to {OLD_DATA_DIRECTORY}")
        files.replace(DATA, f"{OLD_DATA_DIRECTORY}/member")
    revisions = _unpack_resources(shell, archive)
    files[f"{OLD_DATA_DIRECTORY}/snapshot.db"] = snapshot
    if "only" in features:
        if files.exists(f"{LAYOUT.data}/{REVISION_FILE}"):
            files.replace(f"{LAYOUT.data}/{REVISION_FILE}", f"{OLD_DATA_DIRECTORY}/{REVISION_FILE}")
        if files.list_directory(LAYOUT.data):
            raise ScriptFailed(f"folder {LAYOUT.data} is not empty, please review and remove all files in it")
    if "host-pod" in features:
        _announce(shell, "starting restore-etcd static pod")
        restore_pod = _read_restore_pod(shell, RestorePod.BACKUP)
    else:
        _announce(shell, "starting restored etcd-pod.yaml")
        restore_pod = Manifest(revisions["etcd"], RestorePod.BACKUP)
    bumps_revision = "bump" in features and "ETCD_ETCDCTL_RESTORE_ENABLE_BUMP" in shell.environment
    files[MANIFESTS["etcd"]] = replace(restore_pod, bumps_revision=bumps_revision)
    for pod in () if shell.host.script_forgets_pods else pods[1:]:
        _announce(shell, f"starting {pod}-pod.yaml")
        files[MANIFESTS[pod]] = Manifest(revisions[pod])
    if "only" in features:
        _announce(shell, "# SNAPSHOT RESTORE COMPLETED #")


def _find_newest(shell, directory, prefix):
    names = [name for name in shell.files.list_directory(directory) if name.startswith(prefix)]
    if not names:
        raise ScriptFailed(f"etcd snapshot {directory}/{prefix}* does not exist")
    return shell.files[f"{directory}/{names[-1]}"]


def _unpack_resources(shell, archive):
    """Return the revision of each pod in the archive."""
    with tarfile.open(fileobj=io.BytesIO(archive.content)) as tar:
        matches = [re.fullmatch(r".*/(.+)-pod-(\d+)/\1-pod.yaml", name) for name in tar.getnames()]
    for match in filter(None, matches):
        shell.files[f"/etc/kubernetes/{match[0]}"] = Manifest(int(match[2]))
    return {match[1]: int(match[2]) for match in matches if match}


def _disable_etcd(shell):
    _stop_pods(shell, ("etcd",))


def _restore_quorum(shell):
    _stop_pods(shell, ("etcd",))
    _announce(shell, "starting restore-etcd static pod")
    shell.files[MANIFESTS["etcd"]] = _read_restore_pod(shell, RestorePod.QUORUM)


def _read_restore_pod(shell, kind):
    """Return the host's own restore pod, which has the label of the last installation there."""
    if RESTORE_PODS[kind] not in shell.files:
        raise ScriptFailed(f"cp: cannot stat '{RESTORE_PODS[kind]}': No such file or directory")
    return shell.files[RESTORE_PODS[kind]]


def _stop_pods(shell, pods):
    """Move the manifests away, and wait for every container with one of their names, whatever its pod."""
    for pod in pods:
        _announce(shell, f"...stopping {pod}-pod.yaml")
        if MANIFESTS[pod] in shell.files:
            shell.files.replace(MANIFESTS[pod], f"{STOPPED_MANIFESTS}/{pod}-pod.yaml")
    for name in ("etcd", "etcdctl", *pods[1:]):
        _announce(shell, f"Waiting for container {name} to stop")
        while any(container[0] == name for container in shell.cluster.list_containers(shell.host)):
            shell.stdout += b"." * POLL_SECONDS
            shell.sleep(POLL_SECONDS)
        shell.print("complete")
