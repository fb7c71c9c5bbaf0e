"""By SSH alone: a backup of 200 MB over a VPN and over a fast link, and a backup and a restore of 2 GB."""

import json
import subprocess
import time
import tomllib
from collections.abc import Iterator
from itertools import pairwise
from pathlib import Path
from typing import NamedTuple

from etcdtui.lab.demo import Lab
from etcdtui.procedures.backup.second_node import SECOND_NODE_STEP_KEY as UPLOAD
from tests.bench.report import Result, median
from tests.bench.vpn.jobs import JobRecord, run_job
from tests.bench.vpn.link import LOOPBACK, SlowLink
from tests.bench.vpn.sample_data import fill_database
from tests.live.lab_client import LabClient

DOWNLOAD, MB = "bring", 10**6
DATABASE_BYTES = 200 * MB
NODES = ("masternode1", "masternode2", "masternode3")
FAST_LINK = (80, 80, 0.02)
LAB_PACE = 0.3


def measure_backups(directory: Path, quick: bool) -> Iterator[Result]:
    """By hand and with etcdtui, in turns. Only the last round goes on after the answer."""
    with Lab(keys=500) as lab, SlowLink() as link:
        fill_database(lab, DATABASE_BYTES)
        login = _ManualLogin(link.write_config(lab.config, directory / "ssh"))
        jobs = ("backup",) if quick else ("answer", "answer", "backup")
        rounds = [(_back_up_by_hand(lab, login), run_job(job, lab, directory, link)) for job in jobs]
    ratios = [ours.measure("seconds", DOWNLOAD) / by_hand.copy for by_hand, ours in rounds]
    raw = [
        f"ssh: {by_hand.copy:.1f} s, {by_hand.packed_bytes / MB:.0f} MB; "
        + _describe_step("etcdtui", ours, DOWNLOAD)
        for by_hand, ours in rounds
    ]
    yield Result.from_ratio("a backup's copy", median(ratios), "ssh HOST gzip -1", 1.2, raw)
    ratios = [ours.measure("seconds", last="answer") / (hand.script + hand.copy) for hand, ours in rounds]
    raw = [f"by hand: {hand.script:.1f} + {hand.copy:.1f} s; {_list_times(ours)}" for hand, ours in rounds]
    yield Result.from_ratio(
        "b until a node may reboot", median(ratios), "the script and ssh gzip -1", 0.8, raw
    )
    _, ours = rounds[-1]
    for step, name in ((DOWNLOAD, "download"), (UPLOAD, "upload")):
        estimate, actual = ours.events["estimate", "done"][name], ours.measure("seconds", step)
        text = f"{estimate:.0f} s for {actual:.0f} s"
        yield Result(f"the estimate of “{step}”", text, "off by ≤ 2 ×", 0.5 <= estimate / actual <= 2)


def measure_fast_link(directory: Path, quick: bool) -> Result:
    """The step of a whole backup, beside etcdtui's monitoring. The lab has no SFTP, so scp gets -O."""
    with Lab(keys=500) as lab:
        fill_database(lab, DATABASE_BYTES)
        login = _ManualLogin(lab.config)
        snapshot, pairs = login.run_script(lab), []
        for _ in range(1 if quick else 3):
            started_at = time.monotonic()
            login.copy(snapshot, directory / "scp.db")
            scp_seconds = time.monotonic() - started_at
            (directory / "scp.db").unlink()
            pairs.append((run_job("answer", lab, directory, None).measure("seconds", DOWNLOAD), scp_seconds))
    raw = [", ".join(f"{ours:.2f} s against {scp:.2f} s" for ours, scp in pairs)]
    ratio = median([ours / scp for ours, scp in pairs])
    return Result.from_ratio("the copy in a backup of 200 MB, on a fast link", ratio, "scp's time", 1, raw)


def measure_large_database(directory: Path, quick: bool) -> Iterator[Result]:
    with Lab(keys=500, pace=LAB_PACE) as lab:
        fill_database(lab, (400 if quick else 2000) * MB)
        with SlowLink(*FAST_LINK) as link:
            backup = run_job("backup", lab, directory, link, cut_steps=(DOWNLOAD, UPLOAD))
        for step in (DOWNLOAD, UPLOAD):
            before = backup.events[step, "halfway"]["bytes"] - backup.events[step, "running"]["bytes"]
            ratio, raw = backup.measure("bytes", step) / before, [_describe_step("etcdtui", backup, step)]
            yield Result.from_ratio(f"“{step}” with a cut", ratio, "the bytes of its first half", 2.2, raw)
        yield _report_memory("backup", backup)
        with SlowLink() as link:
            restore = _restore(lab, directory, link)
        yield _report_memory("restore", restore)
        size = restore.measure("bytes") / MB
        raw = [_describe_step("of that, the download of its new backup", restore, DOWNLOAD)]
        yield Result("a large restore over the VPN", f"{size:.1f} MB", "≤ 20 MB", size <= 20, raw)


def _report_memory(name: str, record: JobRecord) -> Result:
    memory, raw = (
        record.result["memory"] / MB,
        [_describe_step(name, record, "job"), record.result["message"]],
    )
    return Result(f"memory in a large {name}", f"{memory:.0f} MB", "< 300 MB", memory < 300, raw)


def _restore(lab: Lab, directory: Path, link: SlowLink) -> JobRecord:
    count = _count_config_maps(lab)
    for node in NODES[1:]:
        lab.run_action("damage-data", node)
    record = run_job("restore", lab, directory, link)
    assert _count_config_maps(lab) == count
    return record


def _count_config_maps(lab: Lab) -> int:
    query = "get /kubernetes.io/configmaps/team- --prefix --limit 1 --command-timeout 60s -w json"
    return json.loads(LabClient(lab).etcdctl(NODES[1], query))["count"]


class _ManualLogin:
    """OpenSSH's own programs, for the last host of a configuration."""

    def __init__(self, config: Path) -> None:
        cluster = tomllib.loads(config.read_text())["clusters"]["lab"]
        self._options = ["-F", "none", "-i", cluster["ssh"]["identity"]]
        self._options += ["-o", f"UserKnownHostsFile={cluster['ssh']['known_hosts']}"]
        self._options += ["-o", f"Port={cluster['hosts'][-1]['port']}"]

    def run(self, command: str) -> bytes:
        argv = ["ssh", "-n", *self._options, LOOPBACK, command]
        return subprocess.run(argv, capture_output=True, check=True).stdout

    def copy(self, source: Path, target: Path) -> None:
        argv = ["scp", "-Oq", *self._options, f"{LOOPBACK}:{source}", target]
        subprocess.run(argv, stdin=subprocess.DEVNULL, check=True)

    def run_script(self, lab: Lab) -> Path:
        """Return the snapshot."""
        root = lab.nodes_directory / NODES[-1]
        self.run(f"sudo -n {root}/usr/local/bin/cluster-backup.sh {root}/home/core/backup")
        return max(root.glob("home/core/backup/*.db"))


class _ManualBackup(NamedTuple):
    script: float  # seconds
    copy: float
    packed_bytes: int


def _back_up_by_hand(lab: Lab, login: _ManualLogin) -> _ManualBackup:
    started_at = time.monotonic()
    snapshot = login.run_script(lab)
    taken_at = time.monotonic()
    packed = login.run(f"gzip -1 <{snapshot}")
    return _ManualBackup(taken_at - started_at, time.monotonic() - taken_at, len(packed))


def _list_times(record: JobRecord) -> str:
    """Each step's time includes the checks before it."""
    steps = ("plan", "check", "take", "verify", DOWNLOAD, "prove", "answer")
    ends = [0.0, *(record.measure("seconds", last=step) for step in steps)]
    parts = (f"{step} {end - start:.1f}" for step, (start, end) in zip(steps, pairwise(ends), strict=True))
    return f"etcdtui: {ends[-1]:.1f} s ({', '.join(parts)})"


def _describe_step(label: str, record: JobRecord, step: str) -> str:
    return f"{label}: {record.measure('seconds', step):.1f} s, {record.measure('bytes', step) / MB:.1f} MB"
