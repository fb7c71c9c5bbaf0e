"""The effects and output of etcdtui's scripts, as in ``etcdtui/shell``."""

import hashlib
import io
import posixpath
import re
import tarfile
import time
from dataclasses import replace

from etcdtui.model.cluster.etcd_versions import supports_revision_bump
from etcdtui.model.cluster.restore_pod import RestorePod
from etcdtui.procedures import move_aside
from etcdtui.procedures.restore.steps import move_back, run_script
from etcdtui.remote import host_download, upload
from etcdtui.shell import load_script
from tests.sim import openshift_scripts
from tests.sim.data import MemberData
from tests.sim.etcd import read_raft_index
from tests.sim.files import LAYOUT, MOVED_DATA, OLD_DATA_DIRECTORY, STATIC_PODS, File, Manifest
from tests.support.bbolt_pages import PAGE_BYTES

COPY_SECONDS = 3.0  # for a member's data
SCRIPTS = {}


def imitates(script):
    """Register a function for a script, which is given by its name in ``shell`` or by its text."""

    def register(function):
        SCRIPTS[script if " " in script else load_script(script)] = function
        return function

    return register


def _print_state(shell, lines):
    shell.print("state", *lines, "end")


def _name_existing(shell, **paths):
    return [keyword.replace("_", "-") for keyword, path in paths.items() if shell.files.exists(path)]


def _check_filesystems(shell, target):
    is_inside = target.startswith(f"{LAYOUT.data}/")
    return ["apart"] if shell.host.data_is_mount_point and not is_inside else []


def _list_containers(shell):
    return [f"container {' '.join(container)}" for container in shell.cluster.list_containers(shell.host)]


def _read(shell, path):
    """Return the content of a file, or None. A member's database is encoded when it is read."""
    data = shell.files.get(path.removesuffix("/snap/db"))
    if isinstance(data, MemberData):
        content = shell.cluster.etcd.encode_state(data.stored_state)
        return b"\xff" * len(content) if data.is_garbled else content
    file = shell.files.get(path)
    return file.content if isinstance(file, File) else None


def _is_unreadable(shell, path):
    return shell.host.has_read_errors and isinstance(
        shell.files.get(path.removesuffix("/snap/db")), MemberData
    )


def _fail_to_read(shell, path):
    if _is_unreadable(shell, path):
        return shell.fail(f"{path}: Input/output error")
    return shell.fail(f"{path}: No such file or directory")


# -- Probes and repairs


@imitates("probe/hostname")
def print_hostname(shell):
    _print_state(shell, [shell.host.hostname])


@imitates("probe/access")
def print_access(shell, env, certificates, *paths):
    host = shell.host
    endpoints = ",".join(other.client_url for other in shell.cluster.hosts.values())
    shell.print("etcdtui access", f"hostname {host.hostname}", f'env export ETCDCTL_ENDPOINTS="{endpoints}"')
    peer = f"{certificates}/secrets/etcd-all-certs/etcd-peer-{host.name}"
    shell.print(f"ca {certificates}/ca-bundle.crt", f"cert {peer}.crt", f"key {peer}.key", "openssl openssl")
    if shell.files.exists(openshift_scripts.ETCDCTL):
        shell.print(f"etcdctl {openshift_scripts.ETCDCTL}")
    if container := shell.cluster.find_etcdctl_container(host):
        shell.print(f"container {container}")
    shell.print("end")


@imitates("repair/host_state")
def print_static_pod_state(shell, manifests, resources, *directories):
    host = shell.host
    lines = [*_name_existing(shell, manifest=f"{manifests}/etcd-pod.yaml"), f"kubelet {host.kubelet}"]
    if not shell.ask_runtime() and host.is_etcd_running:
        lines.append(f"container {host.etcd.id}")
    for path, file in sorted(shell.files.items()):
        directory, name = posixpath.split(path)
        if isinstance(file, Manifest) and name.startswith("etcd-pod"):
            if directory.startswith(f"{resources}/etcd-pod-"):
                lines.append(f"revision {file.revision} {path}")
            elif directory in directories:
                lines.append(f"moved {file.label} {path}")
    _print_state(shell, lines)


@imitates("repair/restore_manifest")
def copy_manifest(shell, source, target):
    if shell.files.exists(target):
        return shell.fail(f"{target} already exists")
    if not shell.files.exists(source):
        return _fail_to_read(shell, source)
    shell.files.copy_tree(source, target)
    return shell.record("cp", source, target)


@imitates("repair/disk_usage")
def print_disk_usage(shell, data, directory):
    old_data = [path for path in shell.files if path.startswith(f"{data}-replaced-")]
    used = shell.host.disk.total - shell.host.disk.free
    _print_state(shell, [*(f"old 64\t{path}" for path in old_data), f"folder {used >> 10}\t{directory}/log"])


# -- Replacement


@imitates("replace/etcd_state")
def print_etcd_state(shell, manifest, moved_manifest, data, moved_data):
    host = shell.host
    lines = _name_existing(
        shell, manifest=manifest, manifest_kept=moved_manifest, data=data, data_kept=moved_data
    )
    lines += _check_filesystems(shell, moved_data)
    if failure := shell.ask_runtime():
        lines += failure
    elif host.is_etcd_running:
        lines.append("running")
    _print_state(shell, lines)


@imitates("replace/move_data")
def move_data_within_its_mount(shell, data, beside, inside):
    return shell.run(("mv", "-n", "-T", "--", data, inside if _check_filesystems(shell, beside) else beside))


@imitates(move_aside.MOVE_SCRIPT)
def move_if_present(shell, source, target):
    if shell.files.exists(source) and not shell.files.is_directory(posixpath.dirname(target)):
        return shell.fail(f"mv: cannot move '{source}' to '{target}': No such file or directory")
    if shell.files.is_directory(target):  # this mv has no -T
        target = f"{target}/{posixpath.basename(source)}"
    shell.move(source, target)
    return 0


# -- Restore


@imitates("restore/report")
def print_restore_report(shell, script, tools, data, backups, certificates, node, address, corosync, jobs):
    host, release = shell.host, shell.cluster.release
    shell.print("etcdtui restore", f"hostname {host.hostname}")
    shell.stdout += openshift_scripts.format_installed_scripts(release)
    for name in ("data", "parent", "folder", "kept"):
        device = "/dev/sdb1" if name == "data" and host.data_is_mount_point else "/dev/sda4"
        shell.print(f"disk {name} {host.disk.free >> 10} {device}")
    shell.print(f"job-directory {'usable' if host.disk.free >= 1 << 20 else 'full'} {jobs}")
    for keyword, directory in (("size", data), ("kept-size", OLD_DATA_DIRECTORY)):
        if member := shell.files.get(f"{directory}/member"):
            shell.print(f"{keyword} {member.file_bytes >> 10}")
    for directory in (data, OLD_DATA_DIRECTORY):
        if (raft_index := read_raft_index(host, directory)) is not None:
            shell.print(f"raft-index {raft_index}")
            break
    if host.data and not host.data.state.has_raft_snapshot:
        shell.print("no-raft-snapshot")
    shell.print(*(f"entry {name}" for name in shell.files.list_directory(data)))
    for kind in ("peer", "serving"):
        if kind in host.certificates and node == host.name:
            shell.print(f"certificate {kind} valid")
    shell.print("crictl", *_list_containers(shell), "end")


@imitates("restore/host_state")
def print_restore_state(shell, data, moved_data, safety_copy, old_data, *rest):
    paths, names = rest[: rest.index("--")], rest[rest.index("--") + 1 :]
    members = {"data": f"{data}/member", "safe": f"{safety_copy}/member", "kept": f"{old_data}/member"}
    lines = [*_name_existing(shell, data_aside=moved_data, **members), *_check_filesystems(shell, moved_data)]
    lines += [f"stray {name}" for name in shell.files.list_directory(data) if name != "member"]
    for keyword, candidates in (("manifest", paths[::2]), ("aside", paths[1::2])):
        lines += [f"{keyword} {path}" for path in candidates if path in shell.files]
    if failure := ["no-runtime"] if names == ("-",) else shell.ask_runtime():
        return _print_state(shell, [*lines, *failure])
    containers = shell.cluster.list_containers(shell.host)
    running = {name for name, namespace, _ in containers if namespace.startswith("openshift-")}
    lines += [f"running {name}" for name in names if name in running]
    lines += ["installer"] * shell.host.is_installer_running
    return _print_state(shell, [*lines, *_list_containers(shell)])


@imitates("restore/data")
def stat_database(shell, path):
    shell.print("etcdtui database")
    if (content := _read(shell, path)) is not None:
        shell.print(f"db {len(content)} {shell.files[path.removesuffix('/snap/db')].modified:.0f}")
    shell.print("end")


@imitates("restore/find_key")
def find_key(shell, path, key):
    content = _read(shell, path)
    if content is None or _is_unreadable(shell, path):
        return 1
    matches = re.finditer(re.escape(key.encode()), content)
    return _print_state(shell, [f"{match.start()} {content[match.end() :][:48].hex()}" for match in matches])


@imitates("restore/databases")
def list_databases(shell, data, root):
    places = (data, *MOVED_DATA)
    paths = [
        path
        for path, entry in shell.files.items()
        if isinstance(entry, MemberData) and path.startswith(places)
    ]
    paths.sort(key=lambda path: -shell.files[path].modified)
    _print_state(shell, [f"{path}/snap/db" for path in paths])


@imitates("restore/set_raft_index")
def set_raft_index(shell, path, index):
    shell.files[path] = File(b'{"maxRaftIndex":%d}' % int(index))


@imitates("restore/pod_label")
def print_pod_label(shell, path):
    _print_state(shell, [f"label {shell.files[path].label}" if path in shell.files else "missing"])


@imitates("restore/set_pod_label")
def set_pod_label(shell, path, label):
    if path not in shell.files:
        return _fail_to_read(shell, path)
    shell.files[path] = replace(shell.files[path], edited_label=int(label))
    return 0


@imitates("restore/raise_snapshot")
def raise_snapshot(shell, path, target, amount, *tools):
    etcd, snapshot = shell.cluster.etcd, _read(shell, path)
    if "bump" not in shell.cluster.release.features or not supports_revision_bump(etcd.version):
        return 3
    if snapshot is None or not etcd.is_snapshot_intact(snapshot):
        return shell.fail("Error: snapshot missing hash but --skip-hash-check=false")
    shell.sleep(COPY_SECONDS)
    shell.files[target] = File(etcd.raise_snapshot(snapshot, int(amount)), shell.cluster.now)
    return 0


@imitates("restore/copy_database")
def copy_database(shell, source, target):
    content = _read(shell, source)
    if content is None or _is_unreadable(shell, source):
        return _fail_to_read(shell, source)
    shell.sleep(COPY_SECONDS)
    if _read(shell, source) != content:
        return 3
    if _read(shell, target) != content:
        shell.print("new")
    shell.files[target] = File(content, shell.cluster.now)
    return 0


@imitates("restore/check_database")
def check_database(shell, path, length, timeout, *tools):
    """etcd's check looks only at the pages, and waits for a file that a member has open."""
    content, host = _read(shell, path), shell.host
    if content is None or _is_unreadable(shell, path):
        shell.print("unreadable")
        return _fail_to_read(shell, path)
    if host.disk.free:
        shell.files.setdefault(openshift_scripts.ETCDCTL, File())
    shell.sleep(COPY_SECONDS)
    status, output = 0, '{"hash":1,"revision":1,"totalKey":1,"totalSize":1}'
    if openshift_scripts.ETCDCTL not in shell.files:
        status, output = 127, "timeout: failed to run command 'etcdctl': No such file or directory"
    elif host.is_etcd_running and host.etcd.data is shell.files.get(path.removesuffix("/snap/db")):
        shell.sleep(int(timeout))
        status, output = 124, ""
    elif any(content[number * PAGE_BYTES] != number for number in (2, 3)):
        status, output = 2, "panic: assertion failed: Page expected to be: 3, but self identifies as 0"
        output += "\n\ngoroutine 1 [running]:\ngo.etcd.io/bbolt._assert(...)"
    database = content[: int(length)]
    digest = hashlib.sha256(database).digest()
    return shell.print(
        f"checked {digest.hex()} {hashlib.sha256(database + digest).hexdigest()} {status}", output
    )


@imitates("restore/make_snapshot")
def make_snapshot(shell, source, target, size, sha256):
    content = _read(shell, source)
    if content is None or _is_unreadable(shell, source):
        return _fail_to_read(shell, source)
    content = content[: int(size) - 32].ljust(int(size) - 32, b"\0")
    content += hashlib.sha256(content).digest()
    if hashlib.sha256(content).hexdigest() != sha256:
        return shell.fail(f"{source} is not the verified database")
    shell.files[target] = File(content, shell.cluster.now)
    return 0


@imitates("restore/pack_resources")
def pack_resources(shell, archive, resources, *manifests):
    files, revisions = shell.files, []
    for pod in () if archive in files else STATIC_PODS:
        installed = [
            entry.revision
            for path, entry in files.items()
            if path.startswith(f"{resources}/{pod}-pod-") and isinstance(entry, Manifest)
        ]
        if not installed:
            return shell.fail(f"{resources} has no revision of {pod}")
        named = (files[path].revision for path in manifests if f"/{pod}-pod." in path and path in files)
        revisions.append((pod, next((number for number in named if number in installed), max(installed))))
    if revisions:
        files[archive] = File(openshift_scripts.pack_resources(tuple(revisions)), shell.cluster.now)
    return 0


@imitates("restore/usual_pod")
def start_usual_pod(shell, manifest, resources, old_manifest):
    files = shell.files
    if manifest not in files or files[manifest].restore is not RestorePod.QUORUM:
        return 0
    paths = {
        entry.revision: path
        for path, entry in files.items()
        if path.startswith(f"{resources}/etcd-pod-") and isinstance(entry, Manifest)
    }
    if not paths:
        return shell.fail(f"{resources} has no revision of etcd")
    source = paths.get(files[old_manifest].revision if old_manifest in files else None, paths[max(paths)])
    files[manifest] = replace(files[source], edited_label=files[manifest].label)
    return shell.record("cp", source, manifest)


@imitates("restore/returning_manifest")
def print_returning_manifest(shell, resources, pod, *paths):
    manifest = next((shell.files[path] for path in paths if path in shell.files), None)
    if manifest is None:
        return _print_state(shell, [])
    has_files = manifest.restore or shell.files.exists(f"{resources}/{pod}-pod-{manifest.revision}")
    return _print_state(shell, ["manifest"] if has_files else ["manifest", "pruned"])


@imitates("restore/page")
def print_sectors(shell, path, first, count):
    content = _read(shell, path)
    if content is None or _is_unreadable(shell, path):
        return 1
    shell.stdout += content[int(first) * 512 :][: int(count) * 512]
    return 0


@imitates("restore/copy")
def copy_into_directory(shell, source, directory, name):
    target = f"{directory}/{name}"
    if not shell.files.exists(source):
        return _fail_to_read(shell, source)
    if not shell.files.exists(target):
        shell.files.copy_tree(source, target)
    return 0


@imitates(run_script._LIST_DIRECTORY_SCRIPT)
def list_directory(shell, directory):
    return shell.print(*shell.files.list_directory(directory))


def take_forced_backup(shell, script, directory):
    force = ("--force",) if "checked" in shell.cluster.release.features else ()
    return shell.run((script, *force, directory))


@imitates("restore/save_current_state")
def save_current_state(shell, script, directory, manifests, resources, *tools_and_url):
    files, host = shell.files, shell.host
    paths = {pod: f"{manifests}/{pod}-pod.yaml" for pod in STATIC_PODS}
    if all(
        path in files
        and not files[path].restore
        and files.exists(f"{resources}/{pod}-pod-{files[path].revision}")
        for pod, path in paths.items()
    ):
        return take_forced_backup(shell, script, directory)
    name = time.strftime(
        "%Y-%m-%d_%H%M%S__POSSIBLY_DIRTY__", time.gmtime(shell.cluster.now + host.clock_offset)
    )
    archive = f"{directory}/static_kuberesources_{name}.tar.gz"
    if status := pack_resources(shell, archive, resources, *paths.values()):
        return status
    files[openshift_scripts.ETCDCTL] = File()
    content = shell.cluster.etcd.take_snapshot(host) if host.is_etcd_working else b""
    shell.sleep(openshift_scripts.SNAPSHOT_SECONDS)
    if not content or not host.is_etcd_working or not host.disk.free:
        files.remove(archive)
        return shell.fail("Error: context deadline exceeded")
    files[f"{directory}/snapshot_{name}.db"] = shell.cluster.etcd.make_file(content)
    return 0


@imitates("restore/safety_copy")
def make_safety_copy(shell, data, safety_copy, old_data, remaining_file, new_name=""):
    files = shell.files
    files.make_directory(safety_copy)
    if files.exists(f"{data}/member") and not files.exists(f"{safety_copy}/member"):
        shell.print(f"copying {data}/member to {safety_copy}")
        if not _is_unreadable(shell, f"{data}/member"):
            files.copy_tree(f"{data}/member", f"{safety_copy}/member.part")
            shell.sleep(COPY_SECONDS)
            files.move(f"{safety_copy}/member.part", f"{safety_copy}/member")
            shell.record("cp", f"{data}/member", f"{safety_copy}/member")
        elif not new_name:
            return _fail_to_read(shell, f"{data}/member")
        else:
            shell.print(f"moving {data}/member to {new_name}")
            shell.move(f"{data}/member", new_name)
    for name in files.list_directory(data):
        if name == remaining_file:
            files.copy_tree(f"{data}/{name}", f"{safety_copy}/{name}")
        elif name != "member":
            shell.print(f"moving {data}/{name} to {safety_copy}")
            shell.move(f"{data}/{name}", f"{safety_copy}/{name}")
    if files.exists(f"{old_data}/member"):
        shell.print(f"moving {old_data}/member to {safety_copy}/member-of-an-earlier-restore")
        shell.move(f"{old_data}/member", f"{safety_copy}/member-of-an-earlier-restore")
    return shell.print(f"64\t{safety_copy}")


@imitates("restore/start_pods")
def copy_missing_manifests(shell, source, target, *names):
    for name in names:
        prefix = f"{posixpath.dirname(target)}/{name.removesuffix('.yaml')}.restore-"
        moved = [path for path in shell.files if path == f"{source}/{name}" or path.startswith(prefix)]
        if moved and not shell.files.exists(f"{target}/{name}"):
            shell.print(f"copying {name} to {target}")
            copy_manifest(shell, moved[-1], f"{target}/{name}")


@imitates(move_back._PATH_STATE_SCRIPT)
def print_path_state(shell, path, partial_copy):
    shell.print(next(iter(_name_existing(shell, part=partial_copy, whole=path)), "none"))


@imitates("restore/move_back")
def move_first_source_back(shell, target, *sources):
    if shell.files.exists(target):
        return 0
    source = next(filter(shell.files.exists, sources), None)
    if source is None:
        return shell.fail(f"nothing to move back to {target}: none of these exists: {' '.join(sources)}")
    if _check_filesystems(shell, source) != _check_filesystems(shell, target):
        return shell.reject(("a move across mounts", source, target))
    if source.startswith("/etc/") != target.startswith("/etc/") and not shell.host.disk.free:
        return shell.fail("cp: No space left on device")  # on RHCOS, these are different mounts
    shell.print(f"moving {source} to {target}")
    shell.move(source, target)
    return 0


@imitates("restore/return_file")
def return_file(shell, target, newer, *sources):
    source = next(filter(shell.files.exists, sources), None)
    if source is not None:
        shell.move(target, newer)
        if not shell.move(source, target):
            return shell.fail(f"{source} was not moved: {target} exists and cannot be moved to {newer}")
    return 0


@imitates("restore/leftovers")
def print_leftovers(shell, data, *paths):
    _print_state(
        shell, [*_check_filesystems(shell, f"{data}-"), *("left" for p in paths if shell.files.exists(p))]
    )


@imitates("restore/move")
def move_pairs(shell, *paths):
    for source, target in zip(paths[::2], paths[1::2], strict=True):
        if shell.files.exists(source) and not shell.move(source, target):
            return shell.fail(f"{source} was not moved: {target} already exists or cannot be written")
    return 0


# -- Backups and transfers


@imitates("backup/check")
def check_backup_access(shell, script, directory):
    if script.removeprefix("/usr/local/bin/") not in shell.cluster.release.scripts:
        return 1
    return shell.print("unwritable" if isinstance(shell.files.get(directory), File) else "usable")


@imitates("backup/list")
def list_backups(shell, directory):
    if not shell.files.exists(directory):
        return shell.fail(f"cd: can't cd to {directory}")
    for name in shell.files.list_directory(directory):
        file = shell.files.get(f"{directory}/{name}")
        if isinstance(file, File) and name.startswith(("snapshot_", "static_kuberesources_")):
            shell.print(f"file {len(file.content)} {file.modified:.0f} {file.mode:o} root {name}")
    return 0


@imitates("backup/verify")
def verify_backup(shell, snapshot_path, archive_path):
    snapshot = _read(shell, snapshot_path) or b""
    shell.print(f"sum {hashlib.sha256(snapshot[:-32]).hexdigest()} {snapshot[-32:].hex()}")
    try:
        with tarfile.open(fileobj=io.BytesIO(_read(shell, archive_path) or b"")) as archive:
            shell.print(f"tar {len(archive.getnames())}")
    except tarfile.TarError, EOFError:
        shell.print("broken tar: Error is not recoverable: exiting now")


@imitates("backup/manifests")
def print_manifests(shell, limit, *paths):
    for content in (_read(shell, path) for path in paths):
        lines = (
            ["gone"] if content is None else ["file", *(f"|{line}" for line in content.decode().split("\n"))]
        )
        shell.print(*lines)
    shell.print("end")


@imitates("backup/write_manifest")
def write_manifest(shell, path, sha256):
    if hashlib.sha256(shell.stdin).hexdigest() != sha256:
        return shell.fail("the received file does not match its checksum", 65)
    shell.files[path] = File(shell.stdin, shell.cluster.now)
    return 0


@imitates("backup/remove_orphan_manifest")
def remove_orphan_manifest(shell, manifest, *paths):
    return 3 if any(map(shell.files.exists, paths)) else shell.files.remove(manifest)


@imitates(host_download._STAT_SCRIPT)
def stat_file(shell, path):
    file = shell.files.get(path.removesuffix("/snap/db"))
    return shell.print(f"{len(_read(shell, path))} {file.modified}/1") if file else _fail_to_read(shell, path)


@imitates(host_download._SHA256_SCRIPT)
def print_digest(shell, path):
    content = _read(shell, path)
    if content is None or _is_unreadable(shell, path):
        return _fail_to_read(shell, path)
    return shell.print(hashlib.sha256(content).hexdigest())


@imitates("backup/send")
def send_file(shell, path, mebibytes, digest_mode):
    content = _read(shell, path)
    if content is None or _is_unreadable(shell, path):
        return shell.fail(f"{path}: cannot be read", 66)
    shell.stdout += content[int(mebibytes) << 20 :]
    if digest_mode == "sum":
        shell.stderr += f"etcdtui-sha256 {hashlib.sha256(content).hexdigest()}\n".encode()
    return 0


@imitates("backup/upload_state")
def print_upload_state(shell, path):
    if shell.files.exists(path):
        return shell.print("whole")
    return shell.print(len(shell.files.setdefault(f"{path}.part", File()).content))


@imitates(upload._APPEND_SCRIPT)
def append_to_upload(shell, path, offset, length, codecs):
    assert not codecs, "the simulated hosts are nearby"
    # The script creates a part that somebody has deleted, with zeros up to the offset.
    earlier = (_read(shell, f"{path}.part") or b"")[: int(offset)].ljust(int(offset), b"\0")
    content = earlier + shell.stdin[: int(length)]
    shell.files[f"{path}.part"] = shell.cluster.etcd.make_file(content)


@imitates(upload._DISCARD_SCRIPT)
def discard_upload(shell, path):
    shell.files.remove(f"{path}.part")


@imitates(upload._COMMIT_SCRIPT)
def commit_upload(shell, path):
    return int(not shell.files.move(f"{path}.part", path))
