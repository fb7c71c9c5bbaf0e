"""Snapshot verification compared with what etcd's own tools report and restore.

Run as a program, this file creates the small snapshots in ``tests/data/snapshots``.
"""

import base64
import hashlib
import http.client
import json
import random
import shutil
import ssl
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator
from dataclasses import dataclass, field
from pathlib import Path

import pytest

from etcdtui.child_processes.etcd_binaries import EtcdBinaries
from etcdtui.etcd.snapshot.contents import SnapshotReader
from etcdtui.etcd.snapshot.diff import compare_snapshots
from etcdtui.etcd.snapshot.verify import verify_snapshot
from etcdtui.guidance.hints import DASHBOARD_HINTS
from etcdtui.model.backups.origin import RunningCluster, identify_origin
from etcdtui.model.backups.verification import CheckOutcome, describe_revision_lag
from etcdtui.model.membership.members import Member
from etcdtui.openshift.objects.selectors import find_keys
from etcdtui.procedures.backup.rehearsal import rehearse_restore
from tests.data.record import DATA_DIRECTORY, EtcdCluster, find_etcd_binaries, run_command
from tests.live.versions import VERSIONS
from tests.support.backups.snapshot_files import damage_randomly, recompute_digest
from tests.support.waiting import WAIT_TIMEOUT, poll_until

pytestmark = pytest.mark.live
BINARIES = find_etcd_binaries()
CASES = (
    "empty",
    "few",
    "thousands",
    "large",
    "compacted",
    "defragmented",
    "leases",
    "auth",
    "alarm",
    "learner",
)


@dataclass
class RecordedSnapshots:
    """Snapshots by case, with the state that the cluster reported when each was taken."""

    version: str
    binaries: Path
    snapshots: dict[str, Path] = field(default_factory=dict)
    revisions: dict[str, int] = field(default_factory=dict)
    live_keys: dict[str, int] = field(default_factory=dict)
    members: dict[str, list[Member]] = field(default_factory=dict)


class SnapshotRecorder:
    """Brings a single-member etcd into every situation, and takes a snapshot in each."""

    def __init__(self, version: str, binaries: Path, directory: Path) -> None:
        self.cluster = EtcdCluster(binaries, directory / "etcd", 1)
        self.recorded = RecordedSnapshots(version, binaries)
        self._directory = directory
        self._login_args: tuple[str, ...] = ()
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)  # the default one requires key identifiers
        context.load_verify_locations(self.cluster.authority.ca)
        context.load_cert_chain(*map(str, self.cluster.client))
        self._http = http.client.HTTPSConnection(
            "127.0.0.1", self.cluster.clients["m1"], timeout=WAIT_TIMEOUT, context=context
        )

    def run_etcdctl(self, *args: str) -> str:
        endpoint = self.cluster.endpoints[:1]
        for _ in range(20):
            result = run_command(
                self.cluster.make_etcdctl_command(*self._login_args, *args, endpoints=endpoint)
            )
            if result["status"] == 0:
                return str(result["stdout"])
            time.sleep(0.5)  # a leader is being elected, or a new member not yet settled
        raise RuntimeError(f"{args}: {result}")

    def put_keys(self, count: int, size: int, kind: str = "configmaps", first: int = 0) -> bool:
        """Write keys, and return whether they all fit within the quota."""
        batch = max(1, min(100, (1 << 20) // size))
        for start in range(first, first + count, batch):
            puts = [
                {
                    "requestPut": {
                        "key": _b64(f"/kubernetes.io/{kind}/space-{number % 7}/name-{number:05d}".encode()),
                        "value": _b64(f"{number:08d}".encode() * (size // 8)),
                    }
                }
                for number in range(start, min(start + batch, first + count))
            ]
            self._http.request("POST", "/v3/kv/txn", json.dumps({"success": puts}))
            answer = self._http.getresponse()
            output = answer.read()
            if b"database space exceeded" in output:
                return False
            assert answer.status == 200, output
        return True

    def has_cluster_version(self) -> bool:
        """The leader sets it up to a few seconds after it serves."""
        self._http.request("GET", "/version")
        return json.load(self._http.getresponse())["etcdcluster"].startswith(self.recorded.version[:3])

    def take_snapshot(self, case: str) -> None:
        path = self._directory / f"{case}.db"
        self.run_etcdctl("snapshot", "save", str(path))
        status = json.loads(self.run_etcdctl("endpoint", "status", "-w", "json"))[0]["Status"]
        listed = json.loads(self.run_etcdctl("member", "list", "-w", "json"))["members"]
        keys = json.loads(self.run_etcdctl("get", "", "--prefix", "--keys-only", "--limit=1", "-w", "json"))
        self.recorded.snapshots[case] = path
        self.recorded.revisions[case] = status["header"]["revision"]
        self.recorded.live_keys[case] = keys.get("count", 0)
        self.recorded.members[case] = [
            Member(m["ID"], m.get("name", ""), tuple(m["peerURLs"]), learner=m.get("isLearner", False))
            for m in listed
        ]

    def record_all(self) -> RecordedSnapshots:
        extra = ["--quota-backend-bytes", str(48 << 20)]
        if not self.recorded.version.startswith("3.4"):
            extra.append("--unsafe-no-fsync")  # only makes it faster
        self.cluster.start(extra=extra)
        try:
            self.cluster.wait_ready()
            poll_until(self.has_cluster_version)
            self.take_snapshot("empty")
            self.write_small_dataset()
            self.take_snapshot("few")
            self.put_keys(5000, 200)
            self.take_snapshot("thousands")
            self.put_keys(60, 200_000, "secrets")
            self.take_snapshot("large")
            self.put_keys(2000, 200)
            self.run_etcdctl("del", "--prefix", "/kubernetes.io/configmaps/space-3/")
            revision = json.loads(self.run_etcdctl("endpoint", "status", "-w", "json"))[0]["Status"][
                "header"
            ]["revision"]
            self.run_etcdctl("compact", "--physical", str(revision - 3))
            self.take_snapshot("compacted")
            self.run_etcdctl("defrag")
            self.take_snapshot("defragmented")
            for number in range(5):
                lease = self.run_etcdctl("lease", "grant", "600").split()[1]
                self.run_etcdctl(
                    "put", f"--lease={lease}", f"/kubernetes.io/leases/space-1/lease-{number}", "held"
                )
            self.take_snapshot("leases")
            self.run_etcdctl("user", "add", "root:secret")
            self.run_etcdctl("role", "add", "root")
            self.run_etcdctl("user", "grant-role", "root", "root")
            self.run_etcdctl("auth", "enable")
            self._login_args = ("--user=root:secret",)
            self.take_snapshot("auth")
            self.run_etcdctl("auth", "disable")
            self._login_args = ()
            self.fill_until_alarm()
            self.take_snapshot("alarm")
            self.run_etcdctl("alarm", "disarm")
            peer = f"https://127.0.0.1:{self.cluster.spare_ports[1]}"
            self.run_etcdctl("member", "add", "m2", "--learner", f"--peer-urls={peer}")
            self.take_snapshot("learner")
            return self.recorded
        finally:
            self._http.close()
            self.cluster.close()

    def write_small_dataset(self) -> None:
        """Write what the page-level tests need: several leaves, changed and deleted keys, and a namespace."""
        self.put_keys(70, 96)
        self.put_keys(10, 96, first=5)
        for name in ("prod", "stage"):
            self.run_etcdctl("put", f"/kubernetes.io/namespaces/{name}", "{}")
        self.run_etcdctl("put", "/kubernetes.io/deployments/prod/web", "replicas")
        self.run_etcdctl("put", "/kubernetes.io/config.openshift.io/clusterversions/version", "4.16.3")
        self.run_etcdctl("put", "plain", "of somebody else")
        self.run_etcdctl("del", "/kubernetes.io/configmaps/space-1/name-00008")

    def fill_until_alarm(self) -> None:
        number = 0
        while self.put_keys(4, 240_000, f"fill{number}"):
            number += 1


def _b64(data: bytes) -> str:
    return base64.b64encode(data).decode()


@pytest.fixture(scope="module", params=VERSIONS)
def recorded(
    request: pytest.FixtureRequest, tmp_path_factory: pytest.TempPathFactory
) -> Iterator[RecordedSnapshots]:
    directory = tmp_path_factory.mktemp(f"snapshots-{request.param}")
    yield SnapshotRecorder(request.param, BINARIES[request.param], directory).record_all()
    shutil.rmtree(directory)


def _find_snapshot_tool(recorded: RecordedSnapshots) -> str:
    """Return etcdutl from etcd 3.5 on, and etcdctl before that."""
    program = recorded.binaries / "etcdutl"
    return str(program if program.exists() else recorded.binaries / "etcdctl")


def _can_restore(recorded: RecordedSnapshots, path: Path, directory: Path) -> bool:
    args = [
        _find_snapshot_tool(recorded),
        "snapshot",
        "restore",
        str(path),
        "--data-dir",
        str(directory / "restored"),
    ]
    result = subprocess.run(args, capture_output=True, check=False, cwd=directory)
    shutil.rmtree(directory / "restored", ignore_errors=True)
    return result.returncode == 0


def test_verification_agrees_with_the_snapshot_tools_of_etcd_and_with_the_source_cluster(
    recorded: RecordedSnapshots, tmp_path: Path
) -> None:
    for case in CASES:
        path = recorded.snapshots[case]
        output = run_command([_find_snapshot_tool(recorded), "snapshot", "status", str(path), "-w", "json"])
        status = json.loads(str(output["stdout"]))
        verification = verify_snapshot(path, etcd_hash=True)
        assert verification.is_good, (
            case,
            verification.format_verdict(DASHBOARD_HINTS),
            verification.failed_checks,
        )
        assert verification.facts is not None
        facts = verification.facts
        assert (facts.revision, facts.entries) == (status["revision"], status["totalKey"]), case
        assert (facts.size, facts.etcd_hash) == (status["totalSize"], status["hash"]), case
        assert verification.sha256 == hashlib.sha256(path.read_bytes()).hexdigest()
        assert facts.live_keys == recorded.live_keys[case], case
        # A cluster nobody wrote to is at revision 1, and there is no entry that says so.
        assert max(1, facts.last_revision) == recorded.revisions[case], case
        identity = identify_origin(facts, RunningCluster(members=tuple(recorded.members[case])))
        assert identity.is_foreign is False, identity.evidence
        assert "Nothing has been written" in describe_revision_lag(facts.last_revision, facts.last_revision)
        assert _can_restore(recorded, path, tmp_path), case


def test_snapshot_facts_reflect_compaction_leases_auth_alarms_and_learners(
    recorded: RecordedSnapshots,
) -> None:
    facts = {case: verify_snapshot(path).facts for case, path in recorded.snapshots.items()}
    by_case = {case: fact for case, fact in facts.items() if fact is not None}
    assert by_case["empty"].live_keys == 0 and by_case["empty"].cluster_version.startswith(
        recorded.version[:3]
    )
    assert by_case["compacted"].compacted and by_case["compacted"].compacting is None
    assert by_case["defragmented"].pages < by_case["compacted"].pages
    assert by_case["defragmented"].revision == by_case["compacted"].revision
    assert by_case["leases"].leases == 5
    assert by_case["auth"].auth and (by_case["auth"].users, by_case["auth"].roles) == (1, 1)
    assert not by_case["leases"].auth
    assert [alarm.kind for alarm in by_case["alarm"].alarms] == ["NOSPACE"]
    learner = [member for member in by_case["learner"].members if member.learner]
    assert len(learner) == 1 and not learner[0].started
    if by_case["learner"].term is not None:  # etcd 3.5 and newer
        assert by_case["learner"].learners == (learner[0].id,)
        assert by_case["learner"].voters == (by_case["empty"].members[0].id,)


def test_snapshot_contents_and_diffs_match_the_writes_to_the_cluster(recorded: RecordedSnapshots) -> None:
    with SnapshotReader(recorded.snapshots["defragmented"]) as contents:
        summary = contents.summarize()
        assert summary.keys == recorded.live_keys["defragmented"]
        assert not any(
            entry.key.startswith(b"/kubernetes.io/configmaps/space-3/") for entry in contents.iter_live_keys()
        )
        (match,) = find_keys(contents, None, "deploy prod/web")
        assert match.key == b"/kubernetes.io/deployments/prod/web"
    changes = compare_snapshots(recorded.snapshots["few"], recorded.snapshots["compacted"])
    assert {change.name.kind for change in changes.added} == {"configmaps", "secrets"}
    assert all(change.key.startswith("/kubernetes.io/configmaps/space-3/") for change in changes.removed)
    assert compare_snapshots(recorded.snapshots["compacted"], recorded.snapshots["defragmented"]).is_identical


def test_damaged_snapshots_fail_both_verification_and_etcd_restore(
    recorded: RecordedSnapshots, tmp_path: Path
) -> None:
    good = recorded.snapshots["few"].read_bytes()
    bad = tmp_path / "bad.db"
    for name, data in {
        "flipped": good[:9000] + bytes([good[9000] ^ 1]) + good[9001:],
        "digest cut": good[:-32],
        "cut": good[: len(good) // 2],
        "page zeroed": good[:8192] + bytes(4096) + good[12288:],
        "appended": good + b"more",
        "empty": b"",
    }.items():
        bad.write_bytes(data)
        verification = verify_snapshot(bad)
        assert not verification.is_good and verification.failed_checks, name
        assert not _can_restore(recorded, bad, tmp_path), name


def test_random_damage_that_snapshot_status_rejects_also_fails_verification(
    recorded: RecordedSnapshots, tmp_path: Path
) -> None:
    """The digest is recomputed, so that etcd's tools judge only the structure."""
    good, rng, bad = recorded.snapshots["few"].read_bytes(), random.Random(11), tmp_path / "bad.db"
    refused = 0
    for _ in range(60):
        bad.write_bytes(recompute_digest(damage_randomly(good, rng)))
        # Damaged pages can make etcd's tool loop forever and use up all memory.
        args = ["sh", "-c", 'ulimit -t 5 -v 4000000; exec "$@"', "limited", _find_snapshot_tool(recorded)]
        result = subprocess.run([*args, "snapshot", "status", str(bad), "-w", "json"], capture_output=True)
        status = result.returncode
        if status != 0:
            refused += 1
            assert not verify_snapshot(bad).is_good, bad.read_bytes()
    assert refused > 5


@pytest.mark.parametrize("case", CASES)
def test_every_good_snapshot_passes_the_rehearsal(recorded: RecordedSnapshots, case: str) -> None:
    tool = recorded.binaries / "etcdutl"
    programs = EtcdBinaries(
        recorded.binaries / "etcd",
        recorded.binaries / "etcdctl",
        tool if tool.exists() else None,
        recorded.version,
    )
    result = rehearse_restore(recorded.snapshots[case], lambda _: programs, lambda *_: None, lambda: False)
    assert result.outcome is CheckOutcome.OK, (result.message, result.checks)


def make_fixtures() -> None:
    for version, binaries in BINARIES.items():
        with tempfile.TemporaryDirectory(prefix="etcdtui-snapshots-") as name:
            recorder = SnapshotRecorder(version, binaries, Path(name))
            recorder.cluster.start()
            try:
                recorder.cluster.wait_ready()
                time.sleep(0.5)
                recorder.write_small_dataset()
                recorder.take_snapshot("few")
            finally:
                recorder.cluster.close()
            shutil.copy(Path(name) / "few.db", DATA_DIRECTORY / "snapshots" / f"{version}.db")


if __name__ == "__main__":
    make_fixtures()
    sys.exit(0)
