"""Host scripts, run in a directory that imitates a control plane node, and the parsers for their output and
for API objects.
"""

from __future__ import annotations

import os
import shutil
import subprocess
import tempfile
import time
from collections.abc import Sequence
from dataclasses import replace
from datetime import UTC, datetime, timedelta
from pathlib import Path
from typing import Any

import pytest
from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec
from cryptography.x509.oid import NameOID
from hypothesis import given
from hypothesis import strategies as st

from etcdtui.errors import (
    CommandFailed,
    EtcdTuiError,
    Forbidden,
    NotFound,
    SudoRefused,
    TimedOut,
    UnexpectedOutput,
    Unreachable,
)
from etcdtui.model.backups.host_files import group_files_into_sets
from etcdtui.model.cluster.platform import NodeUpdate, PoolFacts
from etcdtui.openshift import api_objects, etcd_pod, machine_api
from etcdtui.openshift.host import host_output, host_scripts, quick_probe
from etcdtui.openshift.host.host_clock import RequestTimes
from etcdtui.openshift.json_values import parse_timestamp
from etcdtui.openshift.paths import Layout
from etcdtui.remote.background_jobs import Job, cancel_job, poll_job, start_job
from etcdtui.remote.command_wrapping import split_sudo_prefix
from etcdtui.remote.local import LocalRunner
from tests.recorded import NASTY
from tests.waiting import GIVE_UP

POD = "/etc/kubernetes/static-pod-certs"
ENV = f"""\
export ALL_ETCD_ENDPOINTS="https://10.0.0.1:2379,https://10.0.0.2:2379,https://10.0.0.9:2379"
export ETCDCTL_API="3"
export ETCDCTL_CACERT="{POD}/configmaps/etcd-all-bundles/server-ca-bundle.crt"
export ETCDCTL_CERT="{POD}/secrets/etcd-all-certs/etcd-peer-master-1.example.com.crt"
export ETCDCTL_ENDPOINTS="https://10.0.0.1:2379,https://[fd00::2]:2379"
export ETCDCTL_KEY="{POD}/secrets/etcd-all-certs/etcd-peer-master-1.example.com.key"
export ETCD_DATA_DIR="/var/lib/etcd"
export ETCD_IMAGE="quay.io/openshift/etcd@sha256:0000"
export NODE_master_0_ETCD_NAME="master-0.example.com"
export NODE_master_0_ETCD_URL_HOST="[fd00::2]"
export NODE_master_0_IP="[fd00::2]"
export NODE_master_1_example_com_ETCD_NAME="master-1.example.com"
export NODE_master_1_example_com_ETCD_URL_HOST="10.0.0.1"
export NODE_master_1_example_com_IP="10.0.0.1"
echo this line is no variable"""


def pem(days: float) -> bytes:
    """Return a certificate that expires in that many days."""
    key = ec.generate_private_key(ec.SECP256R1())
    name = x509.Name([x509.NameAttribute(NameOID.COMMON_NAME, "x")])
    end = datetime.now(UTC) + timedelta(days=days)
    unsigned = (
        x509.CertificateBuilder()
        .subject_name(name)
        .issuer_name(name)
        .public_key(key.public_key())
        .serial_number(x509.random_serial_number())
        .not_valid_before(end - timedelta(days=1000))
        .not_valid_after(end)
    )
    return unsigned.sign(key, hashes.SHA256()).public_bytes(serialization.Encoding.PEM)


class Master:
    """A directory that acts as the root of a control plane node, with stub programs on its PATH."""

    def __init__(self, root: Path) -> None:
        self.root = root
        self.layout = Layout(root=str(root), sudo=())
        self.bin = root / "standins"
        self.bin.mkdir(parents=True)
        self.path = f"{self.bin}:/usr/bin:/bin"

    def write(self, path: str, content: str | bytes = "", mode: int = 0o644) -> Path:
        place = Path(self.layout.resolve(path))
        place.parent.mkdir(parents=True, exist_ok=True)
        place.write_bytes(content.encode() if isinstance(content, str) else content)
        place.chmod(mode)
        return place

    def standin(self, name: str, script: str) -> None:
        place = self.bin / name
        place.write_text(f"#!/bin/sh\n{script}\n")
        place.chmod(0o755)

    def run(self, argv: Sequence[str]) -> subprocess.CompletedProcess[bytes]:
        environment = {"PATH": self.path, "HOME": "/", "LANG": "C.UTF-8"}
        return subprocess.run(argv, capture_output=True, env=environment, timeout=GIVE_UP, check=False)

    def access(self) -> host_output.HostAccess:
        return host_output.parse_access(
            self.run(host_scripts.build_access_script(self.layout)).stdout, "master-1"
        )


@pytest.fixture
def master(tmp_path: Path) -> Master:
    master = Master(tmp_path / "host")
    layout = master.layout
    master.write(f"{layout.etcd_scripts}/etcd.env", ENV)
    certs = f"{layout.host_certificates}/secrets/etcd-all-certs"
    for name in ("peer", "serving"):
        for kind in ("crt", "key"):
            master.write(f"{certs}/etcd-{name}-master-1.example.com.{kind}", "x")
    master.write(f"{certs}/etcd-serving-master-0.example.com.crt", "x")
    master.write(f"{layout.host_certificates}/configmaps/etcd-all-bundles/server-ca-bundle.crt", "x")
    master.write(f"{layout.manifests}/etcd-pod.yaml", "spec: {}\n")
    master.standin("hostname", "echo master-1.example.com")
    return master


class TestAccess:
    def test_paths_of_the_pod_become_paths_of_the_host(self, master: Master) -> None:
        access = master.access()
        host = master.layout.resolve(master.layout.host_certificates)
        assert access.ca == f"{host}/configmaps/etcd-all-bundles/server-ca-bundle.crt"
        assert access.certificate == f"{host}/secrets/etcd-all-certs/etcd-peer-master-1.example.com.crt"
        assert access.key.endswith("etcd-peer-master-1.example.com.key")
        assert access.node == "master-1.example.com" == access.hostname
        assert access.endpoints == ("https://10.0.0.1:2379", "https://[fd00::2]:2379")
        assert access.peers == (("master-0.example.com", "fd00::2"), ("master-1.example.com", "10.0.0.1"))
        assert access.http_port is None and access.missing == ()
        assert access.can_open_pipe

    def test_addresses_by_which_others_may_know_it(self, master: Master) -> None:
        said = "10.0.0.1 127.0.0.1 169.254.169.2 FD00:0::1 fe80::1 ::1 nonsense"
        master.standin("hostname", f'[ "$1" = -I ] && echo "{said} " || echo master-1.example.com')
        access = master.access()
        assert access.addresses == ("10.0.0.1", "fd00::1")
        assert access == replace(access, addresses=()), "addresses do not affect how etcd is queried"

    def test_a_root_before_the_pods_paths(self, master: Master) -> None:
        rooted = ENV.replace(POD, str(master.root) + POD)
        master.write(f"{master.layout.etcd_scripts}/etcd.env", rooted)
        assert master.access().can_open_pipe

    def test_the_old_layout_of_4_5(self, master: Master) -> None:
        layout = master.layout
        old = ENV.replace(
            "configmaps/etcd-all-bundles/server-ca-bundle", "configmaps/etcd-serving-ca/ca-bundle"
        )
        old = old.replace("etcd-all-certs", "etcd-all-peer")
        master.write(f"{layout.etcd_scripts}/etcd.env", old + "\n")
        for name in ("crt", "key"):
            master.write(
                f"{layout.host_certificates}/secrets/etcd-all-peer/etcd-peer-master-1.example.com.{name}"
            )
        master.write(f"{layout.host_certificates}/configmaps/etcd-serving-ca/ca-bundle.crt")
        access = master.access()
        assert "etcd-all-peer" in access.certificate and access.ca.endswith("etcd-serving-ca/ca-bundle.crt")

    def test_tools(self, master: Master) -> None:
        master.path = str(master.bin)
        for name in ("sh", "sed", "head", "tail", "grep", "uname"):
            (master.bin / name).symlink_to(
                f"/usr/bin/{name}" if Path(f"/usr/bin/{name}").exists() else f"/bin/{name}"
            )
        bare = master.access()
        assert not bare.openssl and not bare.etcdctl and not bare.container
        assert "there is no openssl" in bare.missing and not bare.can_open_pipe and not bare.can_run_etcdctl
        master.standin("crictl", 'case "$*" in *=etcdctl) echo 4f2a9c;; esac')
        assert master.access().container == "4f2a9c"
        assert master.access().make_client_access(()).container == "4f2a9c"
        # The restore pod has only the etcd container.
        master.standin("crictl", 'case "$*" in *=etcd) echo 77aa;; esac')
        assert master.access().container == "77aa"
        master.standin("crictl", 'case "$*" in *=etcd) echo 77aa;; *=etcdctl) echo 4f2a9c;; esac')
        assert master.access().container == "4f2a9c"
        tool = master.write(f"{master.layout.client_tools}/etcdctl", "#!/bin/sh\n", 0o755)
        access = master.access()
        assert access.etcdctl == str(tool)
        assert access.make_client_access(()).container == "" and access.make_client_access(()).etcdctl == str(
            tool
        )

    def test_the_http_port_of_newer_releases(self, master: Master) -> None:
        master.write(
            f"{master.layout.manifests}/etcd-pod.yaml",
            "          --listen-client-urls=https://0.0.0.0:2379 \\\n"
            "          --listen-client-http-urls=https://[::]:2381,unixs://1.2.3.4:0 \\\n",
        )
        assert master.access().http_port == 2381

    def test_nothing_there(self, tmp_path: Path) -> None:
        empty = Master(tmp_path / "empty")
        access = empty.access()
        assert access.endpoints == () and not access.can_open_pipe
        assert any("etcd.env cannot be read" in sentence for sentence in access.missing)
        assert all("\n" not in sentence for sentence in access.missing)

    @pytest.mark.parametrize(
        ("said", "kind"),
        [
            ("sudo: a password is required", SudoRefused),
            ("core is not in the sudoers file.", SudoRefused),
            ("sudo: sorry, you must have a tty to run sudo", SudoRefused),
            ("", CommandFailed),
        ],
    )
    def test_sudo_refuses(self, master: Master, said: str, kind: type[EtcdTuiError]) -> None:
        master.standin("sudo", f"echo '{said}' >&2; exit 1")
        argv = host_scripts.build_access_script(replace(master.layout, sudo=("sudo", "-n")))
        done = master.run(argv)
        error = host_output.make_script_error("master-1", done.returncode, done.stderr.decode())
        assert type(error) is kind
        assert "master-1" in error.message and said.rstrip(".") in error.message

    def test_sudo_comes_first_so_that_a_time_limit_goes_inside_it(self, master: Master) -> None:
        layout = replace(master.layout, sudo=("sudo", "-n"))
        for argv in (host_scripts.build_access_script(layout), host_scripts.build_full_probe_script(layout)):
            assert split_sudo_prefix(argv)[0] == ("sudo", "-n")
            assert master.run(split_sudo_prefix(argv)[1]).returncode == 0

    def test_etcd_env_is_read_not_run(self, master: Master, tmp_path: Path) -> None:
        mark = tmp_path / "ran"
        evil = f'\nexport EVIL="$(touch {mark})"\ntouch {mark}\nexport ETCDCTL_KEY="`touch {mark}`"\n'
        master.write(f"{master.layout.etcd_scripts}/etcd.env", ENV + evil)
        access = master.access()
        assert not mark.exists()
        # A key that is not a path falls back to the key file named after this host.
        assert access.key.endswith("etcd-peer-master-1.example.com.key")

    @pytest.mark.parametrize("text", NASTY)
    def test_nasty_etcd_env(self, master: Master, text: str) -> None:
        master.write(f"{master.layout.etcd_scripts}/etcd.env", f'{text}\nexport X="{text}"\n{ENV}')
        assert master.access().endpoints


@pytest.mark.parametrize(
    ("certificate", "hostname", "names", "own"),
    [
        ("/x/etcd-peer-m1.crt", "elsewhere", ["m0", "m1"], "m1"),
        ("/x/etcd-peer-NODE_NAME.crt", "m0", ["m0", "m1"], "m0"),
        ("", "m0.example.com", ["m0", "m1"], "m0"),
        ("", "m0", ["m0.example.com", "m1.example.com"], "m0.example.com"),
        ("", "10", ["10.0.0.1", "10.0.0.2"], ""),
        ("", "other", ["m0"], "m0"),
        ("", "other", ["m0", "m1"], ""),
        ("", "", [], ""),
    ],
)
def test_which_node_this_is(certificate: str, hostname: str, names: list[str], own: str) -> None:
    lines = ["etcdtui access", f"hostname {hostname}"]
    lines += [f'env export NODE_{i}_ETCD_NAME="{name}"' for i, name in enumerate(names)]
    lines += [f"cert {certificate}"] if certificate else []
    assert host_output.parse_access("\n".join(lines)).node == own


class TestLook:
    def look(self, master: Master, now: float = 0.0) -> Any:
        done = master.run(host_scripts.build_full_probe_script(master.layout))
        assert done.returncode == 0, done
        return host_output.parse_full_probe(done.stdout, RequestTimes(now, now), "master-1")

    def test_a_whole_host(self, master: Master) -> None:
        layout = master.layout
        os.makedirs(layout.resolve(layout.data))
        stamp = "2026-11-23_020000"
        master.write(f"{layout.backups}/snapshot_{stamp}.db", b"x" * 544, 0o600)
        master.write(f"{layout.backups}/static_kuberesources_{stamp}.tar.gz", b"y", 0o600)
        master.write(f"{layout.backups}/unrelated", b"y")
        master.write(f"{layout.backups}/monday/snapshot_{stamp}.db", b"x" * 32)
        master.write(layout.backup_script, "#!/bin/sh\n", 0o755)
        master.write(f"{layout.jobs}/backup-1/start", "1789999999\n")  # without a pid yet
        master.write(f"{layout.jobs}/backup-2/start", "1789999999\n")
        master.write(f"{layout.jobs}/backup-2/rc", "0 1\n")
        master.standin("date", '[ "$1" = +%s.%N ] && echo 1790000000.250000000 || echo 1790000000')
        facts = self.look(master, 1_789_999_998.0)
        assert facts.hostname == "master-1.example.com"
        assert facts.clock_offset == pytest.approx(2.25)
        assert facts.manifests == ("etcd-pod.yaml",)
        assert facts.data_disk and facts.data_disk.free > 0 and facts.data_disk.inodes_free is not None
        assert facts.backup_disk and facts.backup_disk.path.startswith("/")
        assert facts.backup_directory == layout.resolve(layout.backups)
        assert facts.has_backup_script and facts.openssl and facts.running_jobs == ("backup-1",)
        assert facts.writing_since == 1_789_999_999
        whole, single = sorted(group_files_into_sets(facts.backups), key=lambda s: len(s.directory))
        assert whole.is_complete and whole.host == "master-1" and whole.files[0].mode == 0o600
        assert single.directory.endswith("/monday")

    def test_backups_where_the_documentation_has_people_put_them(self, master: Master) -> None:
        stamp = "2026-11-23_020000"
        for folder in (master.layout.other_backups, master.layout.backups):
            master.write(f"{folder}/snapshot_{stamp}.db", b"x" * 544)
            master.write(f"{folder}/static_kuberesources_{stamp}.tar.gz", b"y")
        facts = self.look(master)
        folders = (
            master.layout.resolve("/home/core/backup"),
            master.layout.resolve("/home/core/assets/backup"),
        )
        assert facts.searched_directories == folders
        assert {found.directory for found in group_files_into_sets(facts.backups)} == set(folders)
        assert Layout(backups="/home/core/assets/backup").backup_search_paths == ("/home/core/assets/backup",)

    @pytest.mark.parametrize(
        ("tracking", "unit", "ptp", "lost", "without_chrony"),
        [
            ("506 Cannot talk to daemon", "disabled", True, False, True),
            ("506 Cannot talk to daemon", "masked", False, True, True),
            ("506 Cannot talk to daemon", "enabled", False, True, False),
            ("Reference ID : 7F7F0101 ()\nLeap status : Normal", "enabled", False, False, False),
            ("Reference ID : 00000000 ()\nLeap status : Not synchronised", "enabled", False, True, False),
        ],
    )
    def test_clock_under_ptp_or_a_local_reference_is_not_lost(
        self, master: Master, tracking: str, unit: str, ptp: bool, lost: bool, without_chrony: bool
    ) -> None:
        master.standin("chronyc", f"echo '{tracking}'")
        master.standin("systemctl", f"echo {unit}")
        master.standin("pgrep", '[ "$2" = phc2sys ]' if ptp else "false")
        whole = self.look(master)
        assert (whole.time_source.is_unsynchronized, whole.time_source.must_not_run_chrony) == (
            lost,
            without_chrony,
        )
        glanced = master.run(quick_probe.build_quick_probe_script(master.layout, whole)).stdout
        assert (
            host_output.parse_quick_probe(glanced, RequestTimes(0, 0), whole).time_source == whole.time_source
        )

    def test_a_glance_tells_what_changes_by_itself(self, master: Master) -> None:
        master.write(f"{master.layout.jobs}/backup-1/start", "1789999999\n")
        master.write(f"{master.layout.jobs}/backup-1/rc", "0 1\n")
        master.standin("date", '/bin/date -d @1790000000 "$@"')
        master.standin("chronyc", "echo '506 Cannot talk to daemon'; exit 1")
        whole = self.look(master, 1_790_000_000.0)
        assert (
            whole.running_jobs == () and whole.time_source is not None and whole.time_source.is_unsynchronized
        )
        heard = datetime.fromtimestamp(1_789_999_900, UTC).strftime("%a %b %d %H:%M:%S %Y")
        master.standin("chronyc", f"echo 'Reference ID : C0A83201 (ntp1)'; echo 'Ref time (UTC) : {heard}'")

        def glance(now: float) -> Any:
            done = master.run(quick_probe.build_quick_probe_script(master.layout, whole))
            return host_output.parse_quick_probe(done.stdout, RequestTimes(now, now), whole, "master-1")

        os.unlink(master.layout.resolve(f"{master.layout.jobs}/backup-1/rc"))
        master.write(f"{master.layout.jobs}/lock", '{"run": "r", "since": 1}')
        later = glance(1_789_999_990.0)
        assert later.clock_offset == pytest.approx(10.0)
        assert later.time_source.server == "ntp1" and later.time_source.seconds_since_sync == pytest.approx(
            100, abs=1
        )
        assert not later.time_source.is_unsynchronized
        assert later.running_jobs == ("backup-1",) and later.writing_since == 1_789_999_999
        assert later.lock is not None and later.lock.run == "r"
        assert later.data_disk.path == whole.data_disk.path and later.data_disk.free > 0
        assert (later.manifests, later.certificates) == (whole.manifests, whole.certificates)

    @pytest.mark.parametrize(
        "changed",
        ["{manifests}/new.yaml", "{backups}/snapshot_x.db", "{other_backups}/day/x", "{backup_script}"],
    )
    def test_a_glance_notices_that_a_whole_look_is_due(self, master: Master, changed: str) -> None:
        master.write(f"{master.layout.other_backups}/day/snapshot_x.db", "x")
        whole = self.look(master)
        fields = {name: getattr(master.layout, name) for name in Layout.__dataclass_fields__}
        master.write(changed.format(**fields), "more")
        done = master.run(quick_probe.build_quick_probe_script(master.layout, whole))
        assert host_output.parse_quick_probe(done.stdout, RequestTimes(0, 0), whole, "master-1") is None

    def test_a_glance_on_a_host_that_cannot_tell_changes(self, master: Master) -> None:
        master.standin("stat", "exit 1")
        whole = self.look(master)
        done = master.run(quick_probe.build_quick_probe_script(master.layout, whole))
        assert host_output.parse_quick_probe(done.stdout, RequestTimes(0, 0), whole, "master-1") is None

    def test_what_a_restore_would_stumble_over(self, master: Master) -> None:
        data = master.layout.data
        of_etcd = ("member/wal/0.wal", "revision.json", "revision.json.tmp", "etcd_perf_1")
        for name in (*of_etcd, "member-replaced-1/x", ".hidden"):
            master.write(f"{data}/{name}", "x")
        facts = self.look(master)
        assert set(facts.leftover_files) == {"member-replaced-1", ".hidden"} and not facts.data_is_mount_point

    @pytest.mark.skipif(not os.path.ismount("/dev/shm"), reason="there is no second mount")
    def test_a_data_folder_that_is_a_mount_of_its_own(self, master: Master) -> None:
        master.write("/var/lib/x")
        with tempfile.TemporaryDirectory(dir="/dev/shm") as elsewhere:
            os.symlink(elsewhere, master.layout.resolve(master.layout.data))
            assert self.look(master).data_is_mount_point

    def test_names_cannot_pass_for_lines_of_ours(self, master: Master) -> None:
        backups = Path(master.layout.resolve(master.layout.backups))
        backups.mkdir(parents=True)
        for name in (
            "snapshot_\nscript\n",
            "snapshot_x 1 2 3 \x1b[2J",
            "snapshot_$(touch evil)",
            "snapshot_-rf 'quote\"",
            "snapshot_" + "n" * 200,
            "snapshot_caf\udce9",
        ):
            os.close(os.open(os.fsencode(backups) + b"/" + os.fsencode(name), os.O_CREAT))
        facts = self.look(master)
        assert not facts.has_backup_script
        assert not any("\n" in file.name for file in facts.backups)
        assert len(facts.backups) == 5 and group_files_into_sets(facts.backups) == ()

    def test_folders_that_are_not_there(self, tmp_path: Path) -> None:
        facts = self.look(Master(tmp_path / "empty"))
        assert facts.data_disk is not None and facts.backups == () and facts.manifests == ()
        assert facts.certificates == () and facts.running_jobs == ()

    def test_only_a_live_job_runs(self, master: Master) -> None:
        jobs = Path(master.layout.resolve(master.layout.jobs))
        local = LocalRunner("master-1")
        live = [Job(name, str(jobs), ("sleep", f"60{name[-1]}")) for name in ("backup-3", "other-1")]
        try:
            for job in live:
                assert start_job(local, job, 10) == "started"
            # Left behind by a reboot: a start time and the PID of a process from the earlier boot.
            master.write(f"{master.layout.jobs}/backup-1/start", "1700000000")
            master.write(f"{master.layout.jobs}/backup-1/pid", f"{os.getpid()} earlier.1234\n")
            facts = self.look(master)
            assert facts.running_jobs == ("backup-3", "other-1")
            began = poll_job(local, live[0]).started
            assert facts.writing_since == began and began is not None
        finally:
            for job in live:
                cancel_job(local, job, 10)
            local.close()
        facts = self.look(master)
        assert facts.running_jobs == () and facts.writing_since is None

    @pytest.mark.parametrize("evil", ["a[$(touch {mark})]", "$(touch {mark})", "08", "9" * 30, "-1", ""])
    @pytest.mark.parametrize("shell", ["bash", "dash"])
    def test_what_lies_in_a_job_is_never_run(
        self, master: Master, tmp_path: Path, evil: str, shell: str
    ) -> None:
        mark = tmp_path / "ran"
        (master.bin / "sh").symlink_to(shutil.which(shell) or pytest.skip(f"no {shell}"))
        for name in ("start", "pid"):
            master.write(f"{master.layout.jobs}/backup-1/{name}", evil.format(mark=mark) + " x.1\n")
        os.mkfifo(Path(master.layout.resolve(master.layout.jobs)) / "start")
        facts = self.look(master)
        assert not mark.exists() and facts.running_jobs == () and facts.etcdctl is not None

    def test_a_clock_in_whole_seconds(self, master: Master) -> None:
        master.standin("date", '[ "$1" = +%s ] && echo 1790000000 || echo 1790000000.N')
        assert self.look(master, 1_790_000_000.0).clock_offset == 0.5

    def test_of_too_many_files_the_main_folders_newest_stay(
        self, master: Master, monkeypatch: pytest.MonkeyPatch
    ) -> None:
        monkeypatch.setattr("etcdtui.openshift.host.host_scripts.MAX_BACKUP_FILES", 3)
        for day in (1, 2, 3, 4):
            master.write(f"{master.layout.backups}/snapshot_2026-11-0{day}_000000.db")
            master.write(f"{master.layout.backups}/old/snapshot_2026-10-0{day}_000000.db")
        master.write(f"{master.layout.backups}/static_kuberesources_2026-11-04_000000.tar.gz")
        facts = self.look(master)
        assert [file.name for file in facts.backups][:3] == [
            f"snapshot_2026-11-0{day}_000000.db" for day in (2, 3, 4)
        ]
        assert facts.omitted_backup_files == 5 and len(facts.backups) == 4

    def test_few_files_are_all_there(self, master: Master) -> None:
        master.write(f"{master.layout.backups}/my old * [1]/snapshot_2026-10-01_000000.db")
        facts = self.look(master)
        assert facts.omitted_backup_files == 0
        assert [Path(file.directory).name for file in facts.backups] == ["my old * [1]"]

    def test_certificates_of_this_node(self, master: Master) -> None:
        certs = Path(master.layout.resolve(master.layout.host_certificates)) / "secrets/etcd-all-certs"
        for name in ("peer-master-1", "serving-master-0"):
            (certs / f"etcd-{name}.example.com.crt").write_bytes(pem(30))
        now = time.time()
        (certificate,) = self.look(master, now).certificates
        assert certificate.path == str(certs / "etcd-peer-master-1.example.com.crt")
        assert certificate.not_after == pytest.approx(now + 30 * 86400, abs=60)

    @pytest.mark.parametrize("days", [(-3, 300), (300, -3), (20, 300), (300,), (-3, -1)])
    def test_a_bundle_ends_with_its_last_authority(self, master: Master, days: tuple[int, ...]) -> None:
        bundle = b"# etcd-signer\n" + b"# the next one\n".join(pem(n) for n in days)
        path = f"{master.layout.host_certificates}/configmaps/etcd-all-bundles/server-ca-bundle.crt"
        place = master.write(path, bundle + b"-----BEGIN NONSENSE-----\nx\n-----END NONSENSE-----\n")
        now = time.time()
        (certificate,) = self.look(master, now).certificates
        assert certificate.path == str(place)
        assert certificate.not_after == pytest.approx(now + max(days) * 86400, abs=60)

    @pytest.mark.parametrize(
        "bundle", ["etcd-all-bundles/metrics-ca-bundle.crt", "etcd-metrics-proxy-serving-ca/ca-bundle.crt"]
    )
    def test_old_signer_counts_while_a_certificate_ends_with_it(self, master: Master, bundle: str) -> None:
        folder, old = master.layout.host_certificates, pem(100)
        shutil.rmtree(master.layout.resolve(f"{folder}/configmaps/etcd-all-bundles"), ignore_errors=True)
        master.write(f"{folder}/configmaps/{bundle}", old + pem(1800))
        master.write(f"{folder}/secrets/etcd-all-certs/etcd-serving-metrics-master-1.example.com.crt", old)
        (signer,) = (one for one in self.look(master).certificates if one.is_ca_bundle)
        assert signer.signer_secret == "etcd-metric-signer"
        assert signer.not_after == pytest.approx(time.time() + 100 * 86400, abs=60)

    def test_a_certificate_that_cannot_be_read_hides_no_other(self, master: Master) -> None:
        torn = b"-----BEGIN CERTIFICATE-----\nMIIB\n-----END CERTIFICATE-----\n"
        path = f"{master.layout.host_certificates}/configmaps/etcd-all-bundles/server-ca-bundle.crt"
        master.write(path, pem(20) + torn + pem(300))
        now = time.time()
        (certificate,) = self.look(master, now).certificates
        assert certificate.not_after == pytest.approx(now + 300 * 86400, abs=60)
        master.write(path, torn)
        assert self.look(master).certificates == ()


class TestArticle:
    def test_it_is_what_a_human_types(self, master: Master) -> None:
        master.standin("etcdctl", 'env | grep ETCDCTL_ | sort; echo "$@"')
        said = master.run(host_scripts.build_documented_health_command(master.layout)).stdout.decode()
        host = master.layout.resolve(master.layout.host_certificates)
        assert f"ETCDCTL_CERT={host}/secrets/" in said and said.endswith("endpoint health\n")

    def test_etcds_own_pod_needs_no_preparation(self) -> None:
        inside = etcd_pod.build_pod_layout("etcd-masternode1")
        assert host_scripts.build_documented_health_command(inside)[-4:] == (
            "--",
            "etcdctl",
            "endpoint",
            "health",
        )
        typed = ("oc rsh -n openshift-etcd -c etcdctl etcd-masternode1", "etcdctl endpoint health")
        assert host_scripts.format_documented_health_commands(inside) == typed

    def test_in_the_container(self, master: Master) -> None:
        master.path = f"{master.bin}:/nowhere"
        for name in ("bash", "head", "sed"):
            found = next(p for p in (Path(f"/usr/bin/{name}"), Path(f"/bin/{name}")) if p.exists())
            (master.bin / name).symlink_to(found)
        none = master.run(host_scripts.build_documented_health_command(master.layout))
        assert none.returncode == 127 and b"no etcdctl" in none.stderr
        master.standin("crictl", 'case "$1" in ps) echo 4f2a;; *) echo "$@";; esac')
        said = master.run(host_scripts.build_documented_health_command(master.layout)).stdout
        assert said == b"exec 4f2a etcdctl endpoint health\n"

    def test_no_etcd_on_this_host(self, tmp_path: Path) -> None:
        done = Master(tmp_path / "x").run(
            host_scripts.build_documented_health_command(Layout(root=str(tmp_path), sudo=()))
        )
        assert done.returncode == 1 and b"cannot be read" in done.stderr


LINE = st.sampled_from(
    ["env ", "date ", "df-data ", "di-data ", "file ", "certificate ", "manifest ", "ca ", "http ", "status "]
)


@given(st.lists(LINE | st.just(""), max_size=6), st.text(max_size=60))
def test_any_output_raises_nothing_but_ours(words: list[str], text: str) -> None:
    body = "\n".join(word + text for word in words)
    for title in ("", "etcdtui access\n", "etcdtui look\n"):
        for parse in (
            lambda said: host_output.parse_access(said, "h"),
            lambda said: host_output.parse_full_probe(said, RequestTimes(1.0, 1.0), "h"),
        ):
            try:
                parse(title + body)
            except EtcdTuiError as exc:
                assert str(exc)


@pytest.mark.parametrize(
    "output", [b"", b"\xff\xfe", b"Welcome to masternode1\n", *(n.encode() for n in NASTY)]
)
def test_nothing_of_ours_in_the_output(output: bytes) -> None:
    with pytest.raises(UnexpectedOutput, match=r"did not run etcdtui.s script"):
        host_output.parse_full_probe(output, RequestTimes(1.0, 1.0), "h")
    with pytest.raises(UnexpectedOutput):
        host_output.parse_access(output, "h")


def test_a_banner_before_our_lines_is_passed_over() -> None:
    facts = host_output.parse_full_probe(
        b"Red Hat CoreOS\n[systemd]\netcdtui look\nhostname m1\nend\n", RequestTimes(1.0, 1.0)
    )
    assert facts.hostname == "m1" and facts.clock_offset is None and facts.data_disk is None


def test_odd_values_are_left_out() -> None:
    said = (
        "etcdtui look\ndate x\ndf-data nonsense\nfile 12 x 600 /a\nfile 1 2 3 relative\n"
        "certificate notAfter= /a.crt\ncertificate notAfter=Foo 1 00:00:00 2027 GMT /b.crt\n"
        "certificate notAfter=Feb  3 04:05:06 2027 GMT /c d.crt\n"
        "df-backups server:/a b  1000 400 -5 101% /mnt/with space\ndi-backups x 0 0 0 - /mnt\n"
    )
    facts = host_output.parse_full_probe(said, RequestTimes(1.0, 1.0))
    assert facts.data_disk is None and facts.backups == ()
    assert [(c.path, c.not_after) for c in facts.certificates] == [("/c d.crt", 1801627506.0)]
    assert facts.backup_disk is not None
    assert (facts.backup_disk.path, facts.backup_disk.free) == ("/mnt/with space", 0)
    assert facts.backup_disk.inodes_free is None


# API objects


def condition(kind: str, status: str, message: str = "", reason: str = "R") -> dict[str, Any]:
    return {
        "type": kind,
        "status": status,
        "reason": reason,
        "message": message,
        "lastTransitionTime": "2026-09-21T10:00:00Z",
    }


@pytest.mark.parametrize(
    ("message", "available", "members"),
    [
        ("3 members are available", 3, 3),
        ("2 of 3 members are available, ip-10-0-131-183.ec2.internal is unhealthy", 2, 3),
        ("2 of 3 members are available, NAME-PENDING-10.0.0.3 has not started", 2, 3),
        ("1 of 3 members are available, m1 is unhealthy, m2 is unhealthy", 1, 3),
    ],
)
def test_the_operators_word(message: str, available: int, members: int) -> None:
    resource = {"status": {"conditions": [condition("EtcdMembersAvailable", "True", message, "EtcdQuorate")]}}
    word = api_objects.parse_member_availability(api_objects.parse_conditions(resource))
    assert word is not None
    assert (word.available, word.members, word.message) == (available, members, message)
    assert word.changed_at == 1_789_984_800.0


@pytest.mark.parametrize("message", ["", "unknown members", "all well", *NASTY])
def test_words_without_numbers(message: str) -> None:
    conditions = api_objects.parse_conditions(
        {"status": {"conditions": [condition("EtcdMembersAvailable", "True", message)]}}
    )
    assert api_objects.parse_member_availability(conditions) is None


def node(name: str, *, ready: str | None = "True", label: str = "master", **spec: Any) -> dict[str, Any]:
    conditions = [condition("Ready", ready, "", "KubeletReady")] if ready else []
    addresses = [{"type": "Hostname", "address": name}, {"type": "InternalIP", "address": "10.0.0.1"}]
    return {
        "metadata": {"name": name, "labels": {f"node-role.kubernetes.io/{label}": ""}},
        "spec": spec,
        "status": {"conditions": conditions, "addresses": addresses},
    }


def test_nodes() -> None:
    gone = {"taints": [{"key": "node.kubernetes.io/unreachable", "effect": "NoExecute"}]}
    items = [
        node("m2", ready="Unknown", **gone),
        node("m1"),
        node("w1", label="worker"),
        node("m3", ready=None, label="control-plane"),
        node("a1", label="arbiter"),
    ]
    found = api_objects.parse_nodes(items)
    assert [(n.name, n.ready, n.reason) for n in found] == [
        ("a1", True, ""),
        ("m1", True, ""),
        ("m2", False, "unreachable"),
        ("m3", False, "not reported"),
    ]
    assert found[1].address == "10.0.0.1"


_CONFIG = "machineconfiguration.openshift.io"


@pytest.mark.parametrize(
    ("annotations", "update"),
    [
        ({}, NodeUpdate.NONE),
        ({"currentConfig": "a", "desiredConfig": "a", "state": "Done"}, NodeUpdate.NONE),
        ({"currentConfig": "a", "desiredConfig": "a", "state": "Degraded"}, NodeUpdate.NONE),
        ({"currentConfig": "a", "desiredConfig": "b", "state": "Done"}, NodeUpdate.RUNNING),
        ({"state": "Working"}, NodeUpdate.RUNNING),
        ({"state": "Rebooting"}, NodeUpdate.RUNNING),
        ({"desiredDrain": "drain-b", "lastAppliedDrain": "uncordon-a"}, NodeUpdate.RUNNING),
        ({"desiredDrain": "uncordon-b", "lastAppliedDrain": "uncordon-b"}, NodeUpdate.NONE),
        ({"currentConfig": "a", "desiredConfig": "b", "state": "Degraded"}, NodeUpdate.FAILED),
        ({"currentConfig": "a", "desiredConfig": "b", "state": "Unreconcilable"}, NodeUpdate.FAILED),
        ({"state": 7, "desiredConfig": None}, NodeUpdate.NONE),
    ],
)
def test_what_the_machine_config_operator_does_to_a_node(
    annotations: dict[str, Any], update: NodeUpdate
) -> None:
    one = node("m1")
    one["metadata"]["annotations"] = {f"{_CONFIG}/{key}": value for key, value in annotations.items()}
    (found,) = api_objects.parse_nodes([one])
    assert found.update is update


def test_a_node_that_is_to_go() -> None:
    going = node("m2")
    going["metadata"]["deletionTimestamp"] = "2026-11-24T00:00:00Z"
    found = api_objects.parse_nodes([node("m1", unschedulable=True), going, node("m3", unschedulable="no")])
    assert [(n.cordoned, n.deleting) for n in found] == [(True, False), (False, True), (False, False)]


def pool_of(name: str, nodes: int, updated: int, **holds: str) -> dict[str, Any]:
    conditions = [condition(kind, status) for kind, status in holds.items()]
    status = {"machineCount": nodes, "updatedMachineCount": updated, "conditions": conditions}
    return {"metadata": {"name": name}, "spec": {"paused": name == "arbiter"}, "status": status}


def test_pools_of_the_control_plane() -> None:
    items = [
        pool_of("worker", 9, 1, Updating="True"),
        pool_of("master", 3, 1, Updating="True", Degraded="False"),
        pool_of("arbiter", 1, 0, Updating="False", Degraded="True"),
        {"metadata": {"name": "master"}, "spec": None, "status": None},
    ]
    assert api_objects.parse_pools(items) == (
        PoolFacts("arbiter", 1, 0, paused=True, degraded=True),
        PoolFacts("master", 3, 1, updating=True),
        PoolFacts("master", 0, 0),
    )


def pod(name: str, ready: Sequence[bool], *, waiting: str = "", app: str = "etcd") -> dict[str, Any]:
    statuses: list[dict[str, Any]] = [
        {"name": f"c{i}", "ready": value, "restartCount": i, "state": {"running": {}}}
        for i, value in enumerate(ready)
    ]
    if waiting:
        statuses[0]["state"] = {"waiting": {"reason": waiting}}
    return {
        "metadata": {"name": name, "labels": {"app": app, "k8s-app": app}},
        "spec": {"nodeName": name.removeprefix("etcd-"), "containers": [{}] * len(ready)},
        "status": {"phase": "Running", "containerStatuses": statuses},
    }


def test_pods() -> None:
    items = [
        pod("etcd-m2", [False, True, True, True], waiting="CrashLoopBackOff"),
        pod("etcd-m1", [True] * 5),
        pod("etcd-quorum-guard-6f8-abc", [True], app="etcd-quorum-guard"),
        pod("etcd-guard-m1", [True], app="guard"),
        pod("installer-7-m1", [False]),
        pod("revision-pruner-7-m1", [False]),
        {"metadata": {"name": "etcd-m3", "labels": None}, "spec": None, "status": None},
    ]
    found = api_objects.parse_pods(items)
    assert [(p.name, p.node, p.ready, p.containers) for p in found] == [
        ("etcd-m1", "m1", 5, 5),
        ("etcd-m2", "m2", 3, 4),
        ("etcd-m3", "m3", 0, 0),
    ]
    assert found[1].waiting == "CrashLoopBackOff" and found[0].restarts == 10


def test_operators_and_version() -> None:
    items = [
        {
            "metadata": {"name": "etcd"},
            "status": {
                "conditions": [
                    condition("Available", "True", "fine"),
                    condition("Progressing", "True", "rolling out"),
                    condition("Degraded", "False"),
                ]
            },
        },
        {"metadata": {"name": "dns"}, "status": None},
    ]
    dns, etcd = api_objects.parse_operators(items)
    assert (etcd.available, etcd.progressing, etcd.degraded, etcd.message) == (
        True,
        True,
        False,
        "rolling out",
    )
    assert not dns.available
    version = {"status": {"desired": {"version": "4.16.3"}}, "spec": {"clusterID": "abc"}}
    assert api_objects.parse_version(version) == ("4.16.3", "abc")


@pytest.mark.parametrize(
    ("states", "updating"), [((), False), (("Completed", "Partial"), False), (("Partial", "Completed"), True)]
)
def test_an_update_that_is_under_way(states: tuple[str, ...], updating: bool) -> None:
    assert api_objects.parse_updating({"status": {"history": [{"state": s} for s in states]}}) is updating


class FakeApi:
    def __init__(self, **failures: EtcdTuiError) -> None:
        self.failures = failures
        self.asked: list[str] = []

    def get(self, path: str) -> Any:
        self._ask(path)
        if path == api_objects.CLUSTER_VERSION_PATH:
            return {"status": {"desired": {"version": "4.16.3"}}}
        return {
            "status": {"conditions": [condition("EtcdMembersAvailable", "True", "3 members are available")]}
        }

    def get_list(self, path: str, query: Sequence[tuple[str, str]] = ()) -> list[Any]:
        self._ask(path)
        if path == machine_api.MACHINES_PATH:
            assert dict(query)["labelSelector"].endswith("machine-role in (master,arbiter)")
            meta = {"name": "prod-master-0", "deletionTimestamp": "2026-11-24T00:00:00Z"}
            return [{"metadata": meta, "status": {"nodeRef": {"name": "m1"}}}]
        return [node("m1"), node("m2")] if path == api_objects.NODES_PATH else []

    def _ask(self, path: str) -> None:
        self.asked.append(path)
        last = path.rsplit("/", 1)[-1]
        if error := self.failures.get(last) or self.failures.get("all"):
            raise error


def test_collect() -> None:
    api = FakeApi()
    facts = api_objects.collect_api_facts(api.get_list, api.get)
    assert facts.member_report is not None and facts.member_report.members == 3
    assert facts.version == "4.16.3" and facts.nodes[0].name == "m1" and facts.unreadable_parts == ()


def test_narrow_rights_leave_the_rest() -> None:
    api = FakeApi(nodes=Forbidden("no"), clusteroperators=TimedOut("It gave no answer."))
    facts = api_objects.collect_api_facts(api.get_list, api.get)
    assert facts.member_report is not None and facts.nodes == ()
    assert facts.unreadable_parts == (
        "The nodes: not readable with this login.",
        "The cluster operators: It gave no answer.",
    )


def test_a_node_goes_with_its_machine() -> None:
    api = FakeApi()
    assert [n.deleting for n in api_objects.collect_api_facts(api.get_list, api.get).nodes] == [True, False]


def test_pools_that_may_not_be_read_are_named_and_those_that_are_not_there_are_none() -> None:
    api = FakeApi(machineconfigpools=Forbidden("no"))
    facts = api_objects.collect_api_facts(api.get_list, api.get)
    assert facts.pools is None and facts.nodes
    assert facts.unreadable_parts == ("The machine config pools: not readable with this login.",)
    api = FakeApi(machineconfigpools=NotFound("no such kind"), machines=NotFound("no such kind"))
    facts = api_objects.collect_api_facts(api.get_list, api.get)
    assert facts.pools == () and facts.unreadable_parts == () and not facts.nodes[0].deleting


def test_a_dead_api_is_asked_once() -> None:
    api = FakeApi(all=Unreachable("gone"))
    with pytest.raises(Unreachable):
        api_objects.collect_api_facts(api.get_list, api.get)
    assert len(api.asked) == 1


def test_when_nothing_may_be_read() -> None:
    api = FakeApi(all=Forbidden("no"))
    with pytest.raises(Forbidden):
        api_objects.collect_api_facts(api.get_list, api.get)
    assert len(api.asked) == 7


KEYS = st.sampled_from(
    [
        *("metadata", "name", "labels", "status", "conditions", "type", "spec", "containers", "ready"),
        *("containerStatuses", "restartCount", "state", "waiting", "reason", "taints", "items"),
        "node-role.kubernetes.io/master",
        *("annotations", f"{_CONFIG}/state", f"{_CONFIG}/desiredDrain", "machineCount"),
    ]
)
JSON = st.recursive(
    st.none()
    | st.booleans()
    | st.integers()
    | st.floats()
    | st.sampled_from(["etcd-m1", "Ready", "True", ""]),
    lambda inner: st.lists(inner, max_size=4) | st.dictionaries(KEYS, inner, max_size=6),
    max_leaves=25,
)


@given(JSON)
def test_any_object_raises_nothing_but_ours(value: Any) -> None:
    api_objects.parse_nodes(value)
    api_objects.parse_pods(value)
    api_objects.parse_operators(value)
    api_objects.parse_pools(value)
    for parse in (api_objects.parse_conditions, api_objects.parse_version):
        try:
            parse(value)
        except UnexpectedOutput:
            assert not isinstance(value, dict)


@pytest.mark.parametrize(
    "text", [None, 5, "", "yesterday", "2026-13-01T00:00:00Z", "0001-01-01T00:00:00", "9" * 50]
)
def test_odd_times(text: Any) -> None:
    value = parse_timestamp(text)
    assert value is None or value < 0
