"""Host scripts, run in a directory that imitates a control plane node, and the parsers for their output and
for API objects.
"""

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
from etcdtui.model.cluster.platform_facts import ApiPart
from etcdtui.model.sources.unknown import Unknown, UnknownReason
from etcdtui.openshift import api_objects, etcd_pod, machine_api
from etcdtui.openshift.host import host_output, host_scripts, quick_probe
from etcdtui.openshift.host.host_clock import RequestTimes
from etcdtui.openshift.json_values import parse_timestamp
from etcdtui.openshift.paths import Layout
from etcdtui.remote.background_jobs import Job, cancel_job, poll_job, start_job
from etcdtui.remote.command_wrapping import split_sudo_prefix
from etcdtui.remote.local import LocalRunner
from tests.support.clusters.api_facts import (
    read_platform_facts,
)
from tests.support.containers import format_stub
from tests.support.recorded_output import HOSTILE_STRINGS
from tests.support.tiers import parametrize_by_tier
from tests.support.waiting import WAIT_TIMEOUT

POD_CERTS_DIR = "/etc/kubernetes/static-pod-certs"
ETCD_ENV = f"""\
export ALL_ETCD_ENDPOINTS="https://10.0.0.1:2379,https://10.0.0.2:2379,https://10.0.0.9:2379"
export ETCDCTL_API="3"
export ETCDCTL_CACERT="{POD_CERTS_DIR}/configmaps/etcd-all-bundles/server-ca-bundle.crt"
export ETCDCTL_CERT="{POD_CERTS_DIR}/secrets/etcd-all-certs/etcd-peer-master-1.example.com.crt"
export ETCDCTL_ENDPOINTS="https://10.0.0.1:2379,https://[fd00::2]:2379"
export ETCDCTL_KEY="{POD_CERTS_DIR}/secrets/etcd-all-certs/etcd-peer-master-1.example.com.key"
export ETCD_DATA_DIR="/var/lib/etcd"
export ETCD_IMAGE="quay.io/openshift/etcd@sha256:0000"
export NODE_master_0_ETCD_NAME="master-0.example.com"
export NODE_master_0_ETCD_URL_HOST="[fd00::2]"
export NODE_master_0_IP="[fd00::2]"
export NODE_master_1_example_com_ETCD_NAME="master-1.example.com"
export NODE_master_1_example_com_ETCD_URL_HOST="10.0.0.1"
export NODE_master_1_example_com_IP="10.0.0.1"
echo this line is no variable"""


def make_certificate_pem(days: float) -> bytes:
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


class FakeHost:
    """A directory that acts as the root of a control plane node, with stub programs on its PATH."""

    def __init__(self, root: Path) -> None:
        self.root = root
        self.layout = Layout(root=str(root), sudo=())
        self.bin = root / "standins"
        self.bin.mkdir(parents=True)
        self.path = f"{self.bin}:/usr/bin:/bin"

    def write(self, path: str, content: str | bytes = "", mode: int = 0o644) -> Path:
        file_path = Path(self.layout.resolve(path))
        file_path.parent.mkdir(parents=True, exist_ok=True)
        file_path.write_bytes(content.encode() if isinstance(content, str) else content)
        file_path.chmod(mode)
        return file_path

    def add_stub(self, name: str, script: str) -> None:
        file_path = self.bin / name
        file_path.write_text(format_stub(name, script))
        file_path.chmod(0o755)

    def run(self, argv: Sequence[str]) -> subprocess.CompletedProcess[bytes]:
        environment = {"PATH": self.path, "HOME": "/", "LANG": "C.UTF-8"}
        return subprocess.run(argv, capture_output=True, env=environment, timeout=WAIT_TIMEOUT, check=False)

    def read_access(self) -> host_output.HostAccess:
        return host_output.parse_access(
            self.run(host_scripts.build_access_script(self.layout)).stdout, "master-1"
        )


@pytest.fixture
def fake_host(tmp_path: Path) -> FakeHost:
    host = FakeHost(tmp_path / "host")
    layout = host.layout
    host.write(f"{layout.etcd_scripts}/etcd.env", ETCD_ENV)
    certs = f"{layout.host_certificates}/secrets/etcd-all-certs"
    for name in ("peer", "serving"):
        for kind in ("crt", "key"):
            host.write(f"{certs}/etcd-{name}-master-1.example.com.{kind}", "x")
    host.write(f"{certs}/etcd-serving-master-0.example.com.crt", "x")
    host.write(f"{layout.host_certificates}/configmaps/etcd-all-bundles/server-ca-bundle.crt", "x")
    host.write(f"{layout.manifests}/etcd-pod.yaml", "spec: {}\n")
    host.add_stub("hostname", "echo master-1.example.com")
    return host


class TestAccess:
    def test_api_address_comes_from_the_balancers_kubeconfig_or_else_the_kubelets(self, fake_host):
        assert fake_host.read_access().api_url == ""
        fake_host.write("/etc/kubernetes/kubeconfig", '{"server": "https://api-int.a:6443", "token": "t"}')
        assert fake_host.read_access().api_url == "https://api-int.a:6443"
        directory = fake_host.layout.node_kubeconfigs.removeprefix(fake_host.layout.root)
        fake_host.write(f"{directory}/lb-ext.kubeconfig", "- cluster:\n    server: https://api.a:6443\n")
        assert fake_host.read_access().api_url == "https://api.a:6443"

    def test_pod_certificate_paths_are_translated_to_host_paths(self, fake_host):
        access = fake_host.read_access()
        host = fake_host.layout.resolve(fake_host.layout.host_certificates)
        assert access.ca == f"{host}/configmaps/etcd-all-bundles/server-ca-bundle.crt"
        assert access.certificate == f"{host}/secrets/etcd-all-certs/etcd-peer-master-1.example.com.crt"
        assert access.key.endswith("etcd-peer-master-1.example.com.key")
        assert access.node == "master-1.example.com" == access.hostname
        assert access.endpoints == ("https://10.0.0.1:2379", "https://[fd00::2]:2379")
        assert access.peers == (("master-0.example.com", "fd00::2"), ("master-1.example.com", "10.0.0.1"))
        assert access.http_port is None and access.missing == ()
        assert access.can_open_pipe

    def test_addresses_exclude_loopback_link_local_and_invalid_entries(self, fake_host):
        output = "10.0.0.1 127.0.0.1 169.254.169.2 FD00:0::1 fe80::1 ::1 nonsense"
        fake_host.add_stub("hostname", f'[ "$1" = -I ] && echo "{output} " || echo master-1.example.com')
        access = fake_host.read_access()
        assert access.addresses == ("10.0.0.1", "fd00::1")
        assert access == replace(access, addresses=()), "addresses do not affect how etcd is queried"

    def test_certificate_paths_that_already_start_with_the_host_root_are_accepted(self, fake_host):
        rooted = ETCD_ENV.replace(POD_CERTS_DIR, str(fake_host.root) + POD_CERTS_DIR)
        fake_host.write(f"{fake_host.layout.etcd_scripts}/etcd.env", rooted)
        assert fake_host.read_access().can_open_pipe

    def test_certificates_are_found_in_the_openshift_4_5_layout(self, fake_host):
        layout = fake_host.layout
        old = ETCD_ENV.replace(
            "configmaps/etcd-all-bundles/server-ca-bundle", "configmaps/etcd-serving-ca/ca-bundle"
        )
        old = old.replace("etcd-all-certs", "etcd-all-peer")
        fake_host.write(f"{layout.etcd_scripts}/etcd.env", old + "\n")
        for name in ("crt", "key"):
            fake_host.write(
                f"{layout.host_certificates}/secrets/etcd-all-peer/etcd-peer-master-1.example.com.{name}"
            )
        fake_host.write(f"{layout.host_certificates}/configmaps/etcd-serving-ca/ca-bundle.crt")
        access = fake_host.read_access()
        assert "etcd-all-peer" in access.certificate and access.ca.endswith("etcd-serving-ca/ca-bundle.crt")

    def test_etcdctl_on_the_host_is_preferred_over_the_etcdctl_and_etcd_containers(self, fake_host):
        fake_host.path = str(fake_host.bin)
        for name in ("sh", "sed", "head", "tail", "grep", "uname", "timeout"):
            (fake_host.bin / name).symlink_to(
                f"/usr/bin/{name}" if Path(f"/usr/bin/{name}").exists() else f"/bin/{name}"
            )
        bare = fake_host.read_access()
        assert not bare.openssl and not bare.etcdctl and not bare.container
        assert "there is no openssl" in bare.missing and not bare.can_open_pipe and not bare.can_run_etcdctl
        fake_host.add_stub("crictl", 'case "$*" in *=etcdctl) echo 4f2a9c;; esac')
        assert fake_host.read_access().container == "4f2a9c"
        assert fake_host.read_access().make_client_access(()).container == "4f2a9c"
        # The restore pod has only the etcd container.
        fake_host.add_stub("crictl", 'case "$*" in *=etcd) echo 77aa;; esac')
        assert fake_host.read_access().container == "77aa"
        fake_host.add_stub("crictl", 'case "$*" in *=etcd) echo 77aa;; *=etcdctl) echo 4f2a9c;; esac')
        assert fake_host.read_access().container == "4f2a9c"
        tool = fake_host.write(f"{fake_host.layout.client_tools}/etcdctl", "#!/bin/sh\n", 0o755)
        access = fake_host.read_access()
        assert access.etcdctl == str(tool)
        client = access.make_client_access(())
        assert (client.container, client.fallback_directory) == ("4f2a9c", str(tool.parent))
        fake_host.add_stub("crictl", "exit 1")
        client = fake_host.read_access().make_client_access(())
        assert (client.container, client.etcdctl) == ("", str(tool))

    def test_http_port_is_read_from_the_etcd_manifest(self, fake_host):
        fake_host.write(
            f"{fake_host.layout.manifests}/etcd-pod.yaml",
            "          --listen-client-urls=https://0.0.0.0:2379 \\\n"
            "          --listen-client-http-urls=https://[::]:2381,unixs://1.2.3.4:0 \\\n",
        )
        assert fake_host.read_access().http_port == 2381

    def test_missing_etcd_env_is_reported(self, tmp_path):
        empty = FakeHost(tmp_path / "empty")
        access = empty.read_access()
        assert access.endpoints == () and not access.can_open_pipe
        assert any("etcd.env cannot be read" in message for message in access.missing)
        assert all("\n" not in message for message in access.missing)

    @pytest.mark.parametrize(
        ("output", "kind"),
        [
            ("sudo: a password is required", SudoRefused),
            ("core is not in the sudoers file.", SudoRefused),
            ("sudo: sorry, you must have a tty to run sudo", SudoRefused),
            ("", CommandFailed),
        ],
    )
    def test_sudo_refusal_is_distinguished_from_other_script_failures(self, fake_host, output, kind):
        fake_host.add_stub("sudo", f"echo '{output}' >&2; exit 1")
        argv = host_scripts.build_access_script(replace(fake_host.layout, sudo=("sudo", "-n")))
        result = fake_host.run(argv)
        error = host_output.make_script_error("master-1", result.returncode, result.stderr.decode())
        assert type(error) is kind
        assert "master-1" in error.message and output.rstrip(".") in error.message

    def test_script_command_starts_with_sudo_so_a_timeout_can_be_inserted_after_it(self, fake_host):
        layout = replace(fake_host.layout, sudo=("sudo", "-n"))
        for argv in (host_scripts.build_access_script(layout), host_scripts.build_full_probe_script(layout)):
            assert split_sudo_prefix(argv)[0] == ("sudo", "-n")
            assert fake_host.run(split_sudo_prefix(argv)[1]).returncode == 0

    def test_etcd_env_is_parsed_and_never_executed(self, fake_host, tmp_path):
        marker = tmp_path / "ran"
        payload = (
            f'\nexport EVIL="$(touch {marker})"\ntouch {marker}\nexport ETCDCTL_KEY="`touch {marker}`"\n'
        )
        fake_host.write(f"{fake_host.layout.etcd_scripts}/etcd.env", ETCD_ENV + payload)
        access = fake_host.read_access()
        assert not marker.exists()
        # A key that is not a path falls back to the key file named after this host.
        assert access.key.endswith("etcd-peer-master-1.example.com.key")

    @parametrize_by_tier("text", HOSTILE_STRINGS, quick=range(3))
    def test_endpoints_are_parsed_despite_garbage_in_etcd_env(self, fake_host, text):
        fake_host.write(f"{fake_host.layout.etcd_scripts}/etcd.env", f'{text}\nexport X="{text}"\n{ETCD_ENV}')
        assert fake_host.read_access().endpoints


@pytest.mark.parametrize(
    ("certificate", "hostname", "names", "expected"),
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
def test_node_name_is_derived_from_the_certificate_or_hostname(certificate, hostname, names, expected):
    lines = ["etcdtui access", f"hostname {hostname}"]
    lines += [f'env export NODE_{i}_ETCD_NAME="{name}"' for i, name in enumerate(names)]
    lines += [f"cert {certificate}"] if certificate else []
    assert host_output.parse_access("\n".join(lines)).node == expected


class TestProbes:
    def run_full_probe(self, host: FakeHost, now: float = 0.0, last_facts=None) -> Any:
        result = host.run(host_scripts.build_full_probe_script(host.layout, last_facts=last_facts))
        assert result.returncode == 0, result
        return host_output.parse_full_probe(result.stdout, RequestTimes(now, now), "master-1", last_facts)

    def test_full_probe_reports_clock_disks_backups_and_jobs(self, fake_host):
        layout = fake_host.layout
        os.makedirs(layout.resolve(layout.data))
        stamp = "2026-11-23_020000"
        fake_host.write(f"{layout.backups}/snapshot_{stamp}.db", b"x" * 544, 0o600)
        fake_host.write(f"{layout.backups}/static_kuberesources_{stamp}.tar.gz", b"y", 0o600)
        fake_host.write(f"{layout.backups}/unrelated", b"y")
        fake_host.write(f"{layout.backups}/monday/snapshot_{stamp}.db", b"x" * 32)
        fake_host.write(layout.backup_script, "#!/bin/sh\n", 0o755)
        fake_host.write(f"{layout.jobs}/backup-1/start", "1789999999\n")  # without a pid yet
        fake_host.write(f"{layout.jobs}/backup-2/start", "1789999999\n")
        fake_host.write(f"{layout.jobs}/backup-2/rc", "0 1\n")
        fake_host.add_stub("date", '/bin/date -d @1790000000.25 "$@"')
        facts = self.run_full_probe(fake_host, 1_789_999_998.0)
        assert facts.hostname == "master-1.example.com"
        assert facts.clock_offset == pytest.approx(2.25)
        assert facts.manifests == ("etcd-pod.yaml",)
        assert facts.data_disk and facts.data_disk.free > 0 and facts.data_disk.inodes_free is not None
        assert facts.backup_disk and facts.backup_disk.path.startswith("/")
        assert facts.backup_directory == layout.resolve(layout.backups)
        assert facts.has_backup_script and facts.openssl and facts.running_jobs == ("backup-1",)
        assert facts.writing_since == 1_789_999_999
        complete, single = sorted(group_files_into_sets(facts.backups), key=lambda s: len(s.directory))
        assert complete.is_complete and complete.host == "master-1" and complete.files[0].mode == 0o600
        assert single.directory.endswith("/monday")

    def test_backups_are_found_in_the_documented_directories_and_in_the_operators(self, fake_host):
        stamp, updates = "2026-11-23_020000", "/etc/kubernetes/cluster-backup"
        directories = (
            "/home/core/backup",
            "/home/core/assets/backup",
            f"{updates}/upgrade-backup-4.14.1-{stamp}",
        )
        for directory in directories:
            fake_host.write(f"{directory}/snapshot_{stamp}.db", b"x" * 544)
            fake_host.write(f"{directory}/static_kuberesources_{stamp}.tar.gz", b"y")
        facts, resolve = self.run_full_probe(fake_host), fake_host.layout.resolve
        assert facts.searched_directories == tuple(map(resolve, (*directories[:2], updates)))
        found = {file_set.directory for file_set in group_files_into_sets(facts.backups)}
        assert found == set(map(resolve, directories))
        assert Layout(backups=directories[1]).backup_search_paths == (directories[1], updates)

    @parametrize_by_tier(
        ("tracking", "unit", "ptp", "is_unsynchronized", "without_chrony"),
        [
            ("506 Cannot talk to daemon", "disabled", True, False, True),
            ("506 Cannot talk to daemon", "masked", False, True, True),
            ("506 Cannot talk to daemon", "enabled", False, True, False),
            ("Reference ID : 7F7F0101 ()\nLeap status : Normal", "enabled", False, False, False),
            ("Reference ID : 00000000 ()\nLeap status : Not synchronised", "enabled", False, True, False),
        ],
        quick=[0, 3, 4],
    )
    def test_clock_using_ptp_or_a_local_reference_counts_as_synchronized(
        self, fake_host, tracking, unit, ptp, is_unsynchronized, without_chrony
    ):
        fake_host.add_stub("chronyc", f"echo '{tracking}'")
        fake_host.add_stub("systemctl", f"echo {unit}")
        fake_host.add_stub("pgrep", '[ "$2" = phc2sys ]' if ptp else "false")
        full_facts = self.run_full_probe(fake_host)
        assert (full_facts.time_source.is_unsynchronized, full_facts.time_source.must_not_run_chrony) == (
            is_unsynchronized,
            without_chrony,
        )
        quick_output = fake_host.run(
            quick_probe.build_quick_probe_script(fake_host.layout, full_facts)
        ).stdout
        assert (
            host_output.parse_quick_probe(quick_output, RequestTimes(0, 0), full_facts).time_source
            == full_facts.time_source
        )

    def test_quick_probe_updates_the_clock_jobs_lock_and_disk_space(self, fake_host):
        fake_host.write(f"{fake_host.layout.jobs}/backup-1/start", "1789999999\n")
        fake_host.write(f"{fake_host.layout.jobs}/backup-1/rc", "0 1\n")
        fake_host.add_stub("date", '/bin/date -d @1790000000 "$@"')
        fake_host.add_stub("chronyc", "echo '506 Cannot talk to daemon'; exit 1")
        full_facts = self.run_full_probe(fake_host, 1_790_000_000.0)
        assert (
            full_facts.running_jobs == ()
            and full_facts.time_source is not None
            and full_facts.time_source.is_unsynchronized
        )
        last_sync = datetime.fromtimestamp(1_789_999_900, UTC).strftime("%a %b %d %H:%M:%S %Y")
        fake_host.add_stub(
            "chronyc", f"echo 'Reference ID : C0A83201 (ntp1)'; echo 'Ref time (UTC) : {last_sync}'"
        )

        def run_quick_probe(now: float) -> Any:
            result = fake_host.run(quick_probe.build_quick_probe_script(fake_host.layout, full_facts))
            return host_output.parse_quick_probe(
                result.stdout, RequestTimes(now, now), full_facts, "master-1"
            )

        os.unlink(fake_host.layout.resolve(f"{fake_host.layout.jobs}/backup-1/rc"))
        fake_host.write(f"{fake_host.layout.jobs}/lock", '{"run": "r", "since": 1}')
        later = run_quick_probe(1_789_999_990.0)
        assert later.clock_offset == pytest.approx(10.0)
        assert later.time_source.server == "ntp1" and later.time_source.seconds_since_sync == pytest.approx(
            100, abs=1
        )
        assert not later.time_source.is_unsynchronized
        assert later.running_jobs == ("backup-1",) and later.writing_since == 1_789_999_999
        assert later.lock is not None and later.lock.run == "r"
        assert later.data_disk.path == full_facts.data_disk.path and later.data_disk.free > 0
        assert (later.manifests, later.certificates) == (full_facts.manifests, full_facts.certificates)

    @parametrize_by_tier(
        "changed",
        ["{manifests}/new.yaml", "{backups}/snapshot_x.db", "{other_backups}/day/x", "{backup_script}"],
        quick=[0, 2],
    )
    def test_quick_probe_requests_a_full_probe_when_files_change(self, fake_host, changed):
        fake_host.write(f"{fake_host.layout.other_backups}/day/snapshot_x.db", "x")
        full_facts = self.run_full_probe(fake_host)
        fields = {name: getattr(fake_host.layout, name) for name in Layout.__dataclass_fields__}
        fake_host.write(changed.format(**fields), "more")
        result = fake_host.run(quick_probe.build_quick_probe_script(fake_host.layout, full_facts))
        assert (
            host_output.parse_quick_probe(result.stdout, RequestTimes(0, 0), full_facts, "master-1") is None
        )

    def test_quick_probe_requests_a_full_probe_when_stat_fails(self, fake_host):
        fake_host.add_stub("stat", "exit 1")
        full_facts = self.run_full_probe(fake_host)
        result = fake_host.run(quick_probe.build_quick_probe_script(fake_host.layout, full_facts))
        assert (
            host_output.parse_quick_probe(result.stdout, RequestTimes(0, 0), full_facts, "master-1") is None
        )

    def test_unexpected_files_in_the_data_directory_are_reported_as_leftovers(self, fake_host):
        data = fake_host.layout.data
        etcd_files = ("member/wal/0.wal", "revision.json", "revision.json.tmp", "etcd_perf_1")
        for name in (*etcd_files, "member-replaced-1/x", ".hidden", "a\nmember"):
            fake_host.write(f"{data}/{name}", "x")
        facts = self.run_full_probe(fake_host)
        assert set(facts.leftover_files) == {"member-replaced-1", ".hidden", "a?member"}
        assert not facts.data_is_mount_point

    @pytest.mark.skipif(not os.path.ismount("/dev/shm"), reason="there is no second mount")
    def test_data_directory_on_its_own_filesystem_is_reported_as_a_mount_point(self, fake_host):
        fake_host.write("/var/lib/x")
        with tempfile.TemporaryDirectory(dir="/dev/shm") as elsewhere:
            os.symlink(elsewhere, fake_host.layout.resolve(fake_host.layout.data))
            assert self.run_full_probe(fake_host).data_is_mount_point

    def test_copies_of_manifests_are_recognized_by_their_contents(self, fake_host):
        as_json = '{"kind":"Pod","metadata":{"name":"%s","namespace":"openshift-%s"}}'
        files = {
            "etcd-pod.yaml": as_json % ("etcd", "etcd"),
            ".etcd-pod.yaml.swp": as_json % ("etcd", "etcd"),
            "etcd-pod.yaml.bak": as_json % ("etcd", "etcd"),
            "old one": "metadata:\n  name: etcd\n  namespace: 'openshift-etcd'\n",
            "disabled.yaml": "# name: etcd\n# namespace: openshift-etcd\n",
            "scheduler": as_json % ("openshift-kube-scheduler", "kube-scheduler"),
            "monitor.yaml": as_json % ("kube-apiserver-startup-monitor", "kube-apiserver"),
        }
        for name, content in files.items():
            fake_host.write(f"{fake_host.layout.manifests}/{name}", content)
        copies = self.run_full_probe(fake_host).manifest_copies
        assert [(copy.pod, os.path.basename(copy.path)) for copy in copies] == [
            ("etcd", "etcd-pod.yaml.bak"),
            ("etcd", "old one"),
            ("kube-scheduler", "scheduler"),
        ]

    def test_static_pod_is_reported_if_its_revision_directory_is_missing_or_empty(self, fake_host):
        layout = fake_host.layout
        for pod in ("etcd", "kube-apiserver", "kube-scheduler"):
            fake_host.write(
                f"{layout.manifests}/{pod}-pod.yaml", f"path: {layout.resources}/{pod}-pod-12\n" * 2
            )
        fake_host.write(f"{layout.resources}/kube-apiserver-pod-12/kube-apiserver-pod.yaml")
        os.makedirs(layout.resolve(f"{layout.resources}/etcd-pod-12"))
        assert self.run_full_probe(fake_host).pods_without_resources == ("etcd", "kube-scheduler")

    def test_file_names_cannot_inject_lines_into_the_probe_output(self, fake_host):
        backups = Path(fake_host.layout.resolve(fake_host.layout.backups))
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
        facts = self.run_full_probe(fake_host)
        assert not facts.has_backup_script
        assert not any("\n" in file.name for file in facts.backups)
        assert len(facts.backups) == 5 and group_files_into_sets(facts.backups) == ()

    def test_missing_directories_give_empty_results(self, tmp_path):
        facts = self.run_full_probe(FakeHost(tmp_path / "empty"))
        assert facts.data_disk is not None and facts.backups == () and facts.manifests == ()
        assert facts.certificates == () and facts.running_jobs == ()

    def test_only_jobs_with_a_live_process_count_as_running(self, fake_host):
        jobs = Path(fake_host.layout.resolve(fake_host.layout.jobs))
        local = LocalRunner("master-1")
        live = [Job(name, str(jobs), ("sleep", f"60{name[-1]}")) for name in ("backup-3", "other-1")]
        try:
            for job in live:
                assert start_job(local, job, 10) == "started"
            # Left behind by a reboot: a start time and the PID of a process from the earlier boot.
            fake_host.write(f"{fake_host.layout.jobs}/backup-1/start", "1700000000")
            fake_host.write(f"{fake_host.layout.jobs}/backup-1/pid", f"{os.getpid()} earlier.1234\n")
            facts = self.run_full_probe(fake_host)
            assert facts.running_jobs == ("backup-3", "other-1")
            started = poll_job(local, live[0]).started
            assert facts.writing_since == started and started is not None
        finally:
            for job in live:
                cancel_job(local, job, 10)
            local.close()
        facts = self.run_full_probe(fake_host)
        assert facts.running_jobs == () and facts.writing_since is None

    @pytest.mark.parametrize("shell", ["bash", "dash"])
    def test_content_of_job_files_is_never_executed(self, fake_host, tmp_path, shell):
        marker = tmp_path / "ran"
        (fake_host.bin / "sh").symlink_to(shutil.which(shell) or pytest.skip(f"no {shell}"))
        payloads = [f"a[$(touch {marker})]", f"$(touch {marker})", "08", "9" * 30, "-1", ""]
        for number, payload in enumerate(payloads):
            for name in ("start", "pid"):
                fake_host.write(f"{fake_host.layout.jobs}/backup-{number}/{name}", f"{payload} x.1\n")
        os.mkfifo(Path(fake_host.layout.resolve(fake_host.layout.jobs)) / "start")
        facts = self.run_full_probe(fake_host)
        assert not marker.exists() and facts.running_jobs == () and facts.etcdctl is not None

    def test_clock_offset_is_measured_when_date_has_no_fractions(self, fake_host):
        fake_host.add_stub("date", '/bin/date -d @1790000000 "$@" | sed s/000000000$/N/')
        assert self.run_full_probe(fake_host, 1_790_000_000.0).clock_offset == 0.5

    def test_newest_backups_of_the_main_directory_are_listed_when_there_are_too_many_files(
        self, fake_host, monkeypatch
    ):
        monkeypatch.setattr("etcdtui.openshift.host.host_scripts.MAX_BACKUP_FILES", 3)
        for day in (1, 2, 3, 4):
            fake_host.write(f"{fake_host.layout.backups}/snapshot_2026-11-0{day}_000000.db")
            fake_host.write(f"{fake_host.layout.backups}/old/snapshot_2026-10-0{day}_000000.db")
        fake_host.write(f"{fake_host.layout.backups}/static_kuberesources_2026-11-04_000000.tar.gz")
        facts = self.run_full_probe(fake_host)
        assert [file.name for file in facts.backups][:3] == [
            f"snapshot_2026-11-0{day}_000000.db" for day in (2, 3, 4)
        ]
        assert facts.omitted_backup_files == 5 and len(facts.backups) == 4

    def test_backup_in_a_directory_with_glob_characters_is_listed(self, fake_host):
        fake_host.write(f"{fake_host.layout.backups}/my old * [1]/snapshot_2026-10-01_000000.db")
        facts = self.run_full_probe(fake_host)
        assert facts.omitted_backup_files == 0
        assert [Path(file.directory).name for file in facts.backups] == ["my old * [1]"]

    def test_only_this_nodes_certificates_are_reported(self, fake_host):
        certs = Path(fake_host.layout.resolve(fake_host.layout.host_certificates)) / "secrets/etcd-all-certs"
        for name in ("peer-master-1", "serving-master-0"):
            (certs / f"etcd-{name}.example.com.crt").write_bytes(make_certificate_pem(30))
        now = time.time()
        (certificate,) = self.run_full_probe(fake_host, now).certificates
        assert certificate.path == str(certs / "etcd-peer-master-1.example.com.crt")
        assert certificate.not_after == pytest.approx(now + 30 * 86400, abs=60)

    def test_certificate_is_read_again_only_after_its_file_has_changed(self, fake_host):
        certs = f"{fake_host.layout.host_certificates}/secrets/etcd-all-certs"
        path = fake_host.write(
            f"{certs}/etcd-peer-master-1.example.com.crt", make_certificate_pem(30).ljust(4000)
        )
        first, old = self.run_full_probe(fake_host), path.stat()
        fake_host.add_stub("openssl", "exit 1")
        assert self.run_full_probe(fake_host, last_facts=first).certificates == first.certificates != ()

        # Like cp -p: the same inode, size and modification time.
        path.write_bytes(make_certificate_pem(-3).ljust(4000))
        os.utime(path, ns=(old.st_atime_ns, old.st_mtime_ns))
        unread = self.run_full_probe(fake_host, last_facts=first)
        assert unread.certificates == ()
        (fake_host.bin / "openssl").unlink()
        (certificate,) = self.run_full_probe(fake_host, last_facts=unread).certificates
        assert certificate.not_after < time.time()

    @pytest.mark.parametrize("argument_count", [3, 5], ids=["bundle", "member"])
    def test_certificate_is_read_again_after_openssl_was_killed(self, fake_host, argument_count):
        for name in (
            "secrets/etcd-all-certs/etcd-peer-master-1.example.com.crt",
            "configmaps/etcd-all-bundles/server-ca-bundle.crt",
        ):
            fake_host.write(f"{fake_host.layout.host_certificates}/{name}", make_certificate_pem(30))
        openssl = shutil.which("openssl")
        fake_host.add_stub("openssl", f'[ $# != {argument_count} ] || kill -9 $$; exec {openssl} "$@"')
        partial_facts = self.run_full_probe(fake_host)
        assert len(partial_facts.certificates) == 1
        (fake_host.bin / "openssl").unlink()
        assert len(self.run_full_probe(fake_host, last_facts=partial_facts).certificates) == 2

    @parametrize_by_tier("days", [(-3, 300), (300, -3), (20, 300), (300,), (-3, -1)], quick=[0, 1])
    def test_ca_bundle_expires_with_its_longest_lived_certificate(self, fake_host, days):
        bundle = b"# etcd-signer\n" + b"# the next one\n".join(make_certificate_pem(n) for n in days)
        path = f"{fake_host.layout.host_certificates}/configmaps/etcd-all-bundles/server-ca-bundle.crt"
        file_path = fake_host.write(path, bundle + b"-----BEGIN NONSENSE-----\nx\n-----END NONSENSE-----\n")
        now = time.time()
        (certificate,) = self.run_full_probe(fake_host, now).certificates
        assert certificate.path == str(file_path)
        assert certificate.not_after == pytest.approx(now + max(days) * 86400, abs=60)

    @pytest.mark.parametrize(
        "bundle", ["etcd-all-bundles/metrics-ca-bundle.crt", "etcd-metrics-proxy-serving-ca/ca-bundle.crt"]
    )
    def test_bundle_expires_with_the_old_signer_while_a_certificate_depends_on_it(self, fake_host, bundle):
        directory, old = fake_host.layout.host_certificates, make_certificate_pem(100)
        shutil.rmtree(
            fake_host.layout.resolve(f"{directory}/configmaps/etcd-all-bundles"), ignore_errors=True
        )
        fake_host.write(f"{directory}/configmaps/{bundle}", old + make_certificate_pem(1800))
        fake_host.write(
            f"{directory}/secrets/etcd-all-certs/etcd-serving-metrics-master-1.example.com.crt", old
        )
        (signer,) = (
            certificate
            for certificate in self.run_full_probe(fake_host).certificates
            if certificate.is_ca_bundle
        )
        assert signer.signer_secret == "etcd-metric-signer"
        assert signer.not_after == pytest.approx(time.time() + 100 * 86400, abs=60)

    def test_corrupt_certificate_in_a_bundle_does_not_hide_the_others(self, fake_host):
        corrupt = b"-----BEGIN CERTIFICATE-----\nMIIB\n-----END CERTIFICATE-----\n"
        path = f"{fake_host.layout.host_certificates}/configmaps/etcd-all-bundles/server-ca-bundle.crt"
        fake_host.write(path, make_certificate_pem(20) + corrupt + make_certificate_pem(300))
        now = time.time()
        (certificate,) = self.run_full_probe(fake_host, now).certificates
        assert certificate.not_after == pytest.approx(now + 300 * 86400, abs=60)
        fake_host.write(path, corrupt)
        assert self.run_full_probe(fake_host).certificates == ()


class TestDocumentedHealthCommand:
    def test_health_command_uses_the_hosts_certificates(self, fake_host):
        fake_host.add_stub("etcdctl", 'env | grep ETCDCTL_ | sort; echo "$@"')
        output = fake_host.run(host_scripts.build_documented_health_command(fake_host.layout)).stdout.decode()
        host = fake_host.layout.resolve(fake_host.layout.host_certificates)
        assert f"ETCDCTL_CERT={host}/secrets/" in output and output.endswith("endpoint health\n")

    def test_health_command_runs_etcdctl_directly_inside_the_etcd_pod(self):
        inside = etcd_pod.build_pod_layout("etcd-masternode1")
        assert host_scripts.build_documented_health_command(inside)[-4:] == (
            "--",
            "etcdctl",
            "endpoint",
            "health",
        )
        typed = ("oc rsh -n openshift-etcd -c etcdctl etcd-masternode1", "etcdctl endpoint health")
        assert host_scripts.format_documented_health_commands(inside) == typed

    def test_health_command_uses_the_container_when_the_host_has_no_etcdctl(self, fake_host):
        fake_host.path = f"{fake_host.bin}:/nowhere"
        for name in ("bash", "head", "sed"):
            program = next(p for p in (Path(f"/usr/bin/{name}"), Path(f"/bin/{name}")) if p.exists())
            (fake_host.bin / name).symlink_to(program)
        without_etcdctl = fake_host.run(host_scripts.build_documented_health_command(fake_host.layout))
        assert without_etcdctl.returncode == 127 and b"no etcdctl" in without_etcdctl.stderr
        fake_host.add_stub("crictl", 'case "$1" in ps) echo 4f2a;; *) echo "$@";; esac')
        output = fake_host.run(host_scripts.build_documented_health_command(fake_host.layout)).stdout
        assert output == b"exec 4f2a etcdctl endpoint health\n"

    def test_health_command_fails_on_a_host_without_etcd_env(self, tmp_path):
        result = FakeHost(tmp_path / "x").run(
            host_scripts.build_documented_health_command(Layout(root=str(tmp_path), sudo=()))
        )
        assert result.returncode == 1 and b"cannot be read" in result.stderr


LINE_PREFIXES = st.sampled_from(
    ["env ", "date ", "df-data ", "di-data ", "file ", "certificate ", "manifest ", "ca ", "http ", "status "]
)


@given(st.lists(LINE_PREFIXES | st.just(""), max_size=6), st.text(max_size=60))
def test_host_output_parsers_raise_only_etcdtui_errors(prefixes, text):
    body = "\n".join(prefix + text for prefix in prefixes)
    for title in ("", "etcdtui access\n", "etcdtui look\n"):
        for parse in (
            lambda output: host_output.parse_access(output, "h"),
            lambda output: host_output.parse_full_probe(output, RequestTimes(1.0, 1.0), "h"),
        ):
            try:
                parse(title + body)
            except EtcdTuiError as exc:
                assert str(exc)


@pytest.mark.parametrize(
    "output", [b"", b"\xff\xfe", b"Welcome to masternode1\n", *(n.encode() for n in HOSTILE_STRINGS)]
)
def test_output_without_the_script_header_is_rejected(output):
    with pytest.raises(UnexpectedOutput, match=r"did not run etcdtui.s script"):
        host_output.parse_full_probe(output, RequestTimes(1.0, 1.0), "h")
    with pytest.raises(UnexpectedOutput):
        host_output.parse_access(output, "h")


def test_login_banner_before_the_script_output_is_ignored():
    facts = host_output.parse_full_probe(
        b"Red Hat CoreOS\n[systemd]\netcdtui look\nhostname m1\nend\n", RequestTimes(1.0, 1.0)
    )
    assert facts.hostname == "m1" and facts.clock_offset is None and facts.data_disk is None


def test_malformed_probe_values_are_ignored():
    output = (
        "etcdtui look\ndate x\ndf-data nonsense\nfile 12 x 600 /a\nfile 1 2 3 relative\n"
        "certificate notAfter= /a.crt\ncertificate notAfter=Foo 1 00:00:00 2027 GMT /b.crt\n"
        "certificate notAfter=Feb  3 04:05:06 2027 GMT /c d.crt\n"
        "df-backups server:/a b  1000 400 -5 101% /mnt/with space\ndi-backups x 0 0 0 - /mnt\n"
    )
    facts = host_output.parse_full_probe(output, RequestTimes(1.0, 1.0))
    assert facts.data_disk is None and facts.backups == ()
    assert [(c.path, c.not_after) for c in facts.certificates] == [("/c d.crt", 1801627506.0)]
    assert facts.backup_disk is not None
    assert (facts.backup_disk.path, facts.backup_disk.free) == ("/mnt/with space", 0)
    assert facts.backup_disk.inodes_free is None


# API objects


def make_condition(kind: str, status: str, message: str = "", reason: str = "R") -> dict[str, Any]:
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
def test_member_counts_are_parsed_from_the_operator_message(message, available, members):
    resource = {
        "status": {"conditions": [make_condition("EtcdMembersAvailable", "True", message, "EtcdQuorate")]}
    }
    report = api_objects.parse_member_availability(api_objects.parse_conditions(resource))
    assert report is not None
    assert (report.available, report.members, report.message) == (available, members, message)
    assert report.changed_at == 1_789_984_800.0


@pytest.mark.parametrize("message", ["", "unknown members", "all well", *HOSTILE_STRINGS])
def test_operator_message_without_counts_gives_no_member_report(message):
    conditions = api_objects.parse_conditions(
        {"status": {"conditions": [make_condition("EtcdMembersAvailable", "True", message)]}}
    )
    assert api_objects.parse_member_availability(conditions) is None


def make_node(name: str, *, ready: str | None = "True", label: str = "master", **spec: Any) -> dict[str, Any]:
    conditions = [make_condition("Ready", ready, "", "KubeletReady")] if ready else []
    addresses = [{"type": "Hostname", "address": name}, {"type": "InternalIP", "address": "10.0.0.1"}]
    return {
        "metadata": {"name": name, "labels": {f"node-role.kubernetes.io/{label}": ""}},
        "spec": spec,
        "status": {"conditions": conditions, "addresses": addresses},
    }


def test_parse_nodes_returns_control_plane_nodes_with_their_readiness():
    unreachable = {"taints": [{"key": "node.kubernetes.io/unreachable", "effect": "NoExecute"}]}
    items = [
        make_node("m2", ready="Unknown", **unreachable),
        make_node("m1"),
        make_node("w1", label="worker"),
        make_node("m3", ready=None, label="control-plane"),
        make_node("a1", label="arbiter"),
    ]
    nodes = api_objects.parse_nodes(items)
    assert [(n.name, n.ready, n.reason) for n in nodes] == [
        ("a1", True, ""),
        ("m1", True, ""),
        ("m2", False, "unreachable"),
        ("m3", False, "not reported"),
    ]
    assert nodes[1].address == "10.0.0.1"


_CONFIG = "machineconfiguration.openshift.io"


@pytest.mark.parametrize(
    ("annotations", "update"),
    [
        ({}, NodeUpdate.NONE),
        ({"currentConfig": "a", "desiredConfig": "a", "state": "Done"}, NodeUpdate.NONE),
        ({"currentConfig": "a", "desiredConfig": "a", "state": "Degraded"}, NodeUpdate.NONE),
        ({"currentConfig": "a", "desiredConfig": "b", "state": "Done"}, NodeUpdate.RUNNING),
        ({"currentImage": "a", "desiredImage": "a", "state": "Done"}, NodeUpdate.NONE),
        ({"desiredImage": "b", "state": "Done"}, NodeUpdate.RUNNING),
        ({"state": "Working"}, NodeUpdate.RUNNING),
        ({"state": "Rebooting"}, NodeUpdate.RUNNING),
        ({"desiredDrain": "drain-b", "lastAppliedDrain": "uncordon-a"}, NodeUpdate.RUNNING),
        ({"desiredDrain": "uncordon-b", "lastAppliedDrain": "uncordon-b"}, NodeUpdate.NONE),
        ({"currentConfig": "a", "desiredConfig": "b", "state": "Degraded"}, NodeUpdate.FAILED),
        ({"currentConfig": "a", "desiredConfig": "b", "state": "Unreconcilable"}, NodeUpdate.FAILED),
        ({"state": 7, "desiredConfig": None}, NodeUpdate.NONE),
    ],
)
def test_node_update_state_is_read_from_machine_config_annotations(annotations, update):
    document = make_node("m1")
    document["metadata"]["annotations"] = {f"{_CONFIG}/{key}": value for key, value in annotations.items()}
    (parsed,) = api_objects.parse_nodes([document])
    assert parsed.update is update


def test_parse_nodes_detects_cordoned_and_deleting_nodes():
    deleting = make_node("m2")
    deleting["metadata"]["deletionTimestamp"] = "2026-11-24T00:00:00Z"
    nodes = api_objects.parse_nodes(
        [make_node("m1", unschedulable=True), deleting, make_node("m3", unschedulable="no")]
    )
    assert [(n.cordoned, n.deleting) for n in nodes] == [(True, False), (False, True), (False, False)]


def make_pool(name: str, nodes: int, updated: int, **condition_statuses: str) -> dict[str, Any]:
    conditions = [make_condition(kind, status) for kind, status in condition_statuses.items()]
    status = {"machineCount": nodes, "updatedMachineCount": updated, "conditions": conditions}
    return {"metadata": {"name": name}, "spec": {"paused": name == "arbiter"}, "status": status}


def test_parse_pools_returns_only_control_plane_pools():
    items = [
        make_pool("worker", 9, 1, Updating="True"),
        make_pool("master", 3, 1, Updating="True", Degraded="False"),
        make_pool("arbiter", 1, 0, Updating="False", Degraded="True"),
        {"metadata": {"name": "master"}, "spec": None, "status": None},
    ]
    assert api_objects.parse_pools(items) == (
        PoolFacts("arbiter", 1, 0, paused=True, degraded=True),
        PoolFacts("master", 3, 1, updating=True),
        PoolFacts("master", 0, 0),
    )


def make_pod(name: str, ready: Sequence[bool], *, waiting: str = "", app: str = "etcd") -> dict[str, Any]:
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


def test_parse_pods_returns_only_etcd_member_pods():
    items = [
        make_pod("etcd-m2", [False, True, True, True], waiting="CrashLoopBackOff"),
        make_pod("etcd-m1", [True] * 5),
        make_pod("etcd-quorum-guard-6f8-abc", [True], app="etcd-quorum-guard"),
        make_pod("etcd-guard-m1", [True], app="guard"),
        make_pod("installer-7-m1", [False]),
        make_pod("revision-pruner-7-m1", [False]),
        {"metadata": {"name": "etcd-m3", "labels": None}, "spec": None, "status": None},
    ]
    pods = api_objects.parse_pods(items)
    assert [(p.name, p.node, p.ready, p.containers) for p in pods] == [
        ("etcd-m1", "m1", 5, 5),
        ("etcd-m2", "m2", 3, 4),
        ("etcd-m3", "m3", 0, 0),
    ]
    assert pods[1].waiting == "CrashLoopBackOff" and pods[0].restarts == 10


def test_operator_conditions_and_cluster_version_are_parsed():
    items = [
        {
            "metadata": {"name": "etcd"},
            "status": {
                "conditions": [
                    make_condition("Available", "True", "fine"),
                    make_condition("Progressing", "True", "rolling out"),
                    make_condition("Degraded", "False"),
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
def test_cluster_is_updating_when_the_latest_history_entry_is_partial(states, updating):
    assert api_objects.parse_updating({"status": {"history": [{"state": s} for s in states]}}) is updating


class FakeApi:
    def __init__(self, **failures: EtcdTuiError) -> None:
        self.failures = failures
        self.requested_paths: list[str] = []

    def get(self, path: str) -> Any:
        self._record_request(path)
        if path == api_objects.CLUSTER_VERSION_PATH:
            return {"status": {"desired": {"version": "4.16.3"}}}
        return {
            "status": {
                "conditions": [make_condition("EtcdMembersAvailable", "True", "3 members are available")]
            }
        }

    def get_list(self, path: str, query: Sequence[tuple[str, str]] = ()) -> list[Any]:
        self._record_request(path)
        if path == machine_api.MACHINES_PATH:
            assert dict(query)["labelSelector"].endswith("machine-role in (master,arbiter)")
            meta = {"name": "prod-master-0", "deletionTimestamp": "2026-11-24T00:00:00Z"}
            return [{"metadata": meta, "status": {"nodeRef": {"name": "m1"}}}]
        return [make_node("m1"), make_node("m2")] if path == api_objects.NODES_PATH else []

    def _record_request(self, path: str) -> None:
        self.requested_paths.append(path)
        last = path.rsplit("/", 1)[-1]
        if error := self.failures.get(last) or self.failures.get("all"):
            raise error


def list_gaps(facts):
    return {part: unknown.reason for part, unknown in facts.iter_unknown_parts()}


def test_api_that_answers_in_full_shows_members_version_and_nodes():
    api = FakeApi()
    facts = read_platform_facts(api.get_list, api.get)
    assert facts.etcd_operator.member_report.members == 3
    assert facts.version.version == "4.16.3" and facts.nodes[0].name == "m1" and not list_gaps(facts)


def test_unreadable_resources_are_unknown_and_the_rest_is_collected():
    api = FakeApi(nodes=Forbidden("no"), clusteroperators=TimedOut("It gave no answer."))
    facts = read_platform_facts(api.get_list, api.get)
    assert facts.etcd_operator.member_report is not None
    assert list_gaps(facts) == {
        ApiPart.NODES: UnknownReason.FORBIDDEN,
        ApiPart.OPERATORS: UnknownReason.FAILED,
    }
    assert facts.operators.explanation == "It gave no answer"


def test_node_counts_as_deleting_when_its_machine_is_being_deleted():
    api = FakeApi()
    assert [n.deleting for n in read_platform_facts(api.get_list, api.get).nodes] == [True, False]


def test_forbidden_pools_are_unknown_but_a_missing_pool_api_has_none():
    api = FakeApi(machineconfigpools=Forbidden("no"))
    assert list_gaps(read_platform_facts(api.get_list, api.get)) == {ApiPart.POOLS: UnknownReason.FORBIDDEN}
    api = FakeApi(machineconfigpools=NotFound("no such kind"), machines=NotFound("no such kind"))
    facts = read_platform_facts(api.get_list, api.get)
    assert facts.pools == () and not list_gaps(facts) and not facts.nodes[0].deleting


@pytest.mark.parametrize("error", [Unreachable("gone"), Forbidden("no")])
def test_api_that_answers_no_request_shows_nothing_to_be_absent(error):
    api = FakeApi(all=error)
    facts = read_platform_facts(api.get_list, api.get)
    assert set(list_gaps(facts)) == set(ApiPart) - {
        ApiPart.ENDPOINTS
    }  # which is named only when it is needed
    assert isinstance(facts.has_etcd_operator, Unknown) and isinstance(facts.endpoints, Unknown)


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
def test_api_object_parsers_raise_no_error_other_than_unexpected_output(value):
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
def test_invalid_timestamp_is_parsed_without_raising(text):
    value = parse_timestamp(text)
    assert value is None or value < 0


def test_version_shows_when_its_update_started_and_whether_it_fails():
    status = {
        "history": [{"state": "Partial", "startedTime": "1970-01-01T01:00:00Z"}],
        "conditions": [{"type": "Failing", "status": "True"}],
    }
    version = api_objects.parse_version_facts({"status": status})
    assert (version.is_failing, version.update_started_at) == (True, 3600)
