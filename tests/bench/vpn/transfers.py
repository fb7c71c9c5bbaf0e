"""By SSH alone: a backup of 200 MB over a VPN, and a backup and a restore of 2 GB."""

from __future__ import annotations

import json
import subprocess
import time
import tomllib
from collections.abc import Iterator
from pathlib import Path

from etcdtui.lab.demo import Lab
from etcdtui.procedures.backup.second_node import SECOND_NODE_STEP_KEY as UPLOAD
from tests.bench.report import Result, median
from tests.bench.vpn.jobs import JobRecord, run_job
from tests.bench.vpn.link import LOOPBACK, SlowLink
from tests.bench.vpn.sample_data import fill_database
from tests.live.lab_client import LabClient

DOWNLOAD, MB = "bring", 10**6
NODES = ("masternode1", "masternode2", "masternode3")
FAST_LINK = (80, 80, 0.02)
LAB_PACE = 0.3


def measure_backups(directory: Path, quick: bool) -> Iterator[Result]:
    with Lab(keys=500) as lab, SlowLink() as link:
        fill_database(lab, 200 * MB)
        snapshot = _run_cron_job(lab)
        ssh_seconds, packed_bytes = _time_ssh_with_gzip(lab, link, directory, snapshot)
        ours = run_job("backup", lab, directory, link)
        raw = [
            f"ssh: {ssh_seconds:.1f} s, {packed_bytes / MB:.0f} of {snapshot.stat().st_size / MB:.0f} MB",
            _describe_step("etcdtui", ours, DOWNLOAD),
        ]
        copy_seconds = ours.measure("seconds", DOWNLOAD)
        yield Result.from_ratio("a backup's copy", copy_seconds / ssh_seconds, "ssh HOST gzip -1", 1.2, raw)
        total = ours.measure("seconds", last="answer")
        rest = total - copy_seconds - ours.measure("seconds", "take")
        text = f"{total:.0f} s, of which {rest:.0f} s beside the script and the copy"
        yield Result("b until the answer", text, "≤ 20 s beside them", rest <= 20)
        for step in (DOWNLOAD, UPLOAD):
            estimate, actual = ours.events["plan", "done"]["estimates"][step], ours.measure("seconds", step)
            text = f"{estimate:.0f} s for {actual:.0f} s"
            yield Result(f"the estimate of “{step}”", text, "off by ≤ 2 ×", 0.5 <= estimate / actual <= 2)
        yield _time_copy_on_loopback(lab, directory, 1 if quick else 3)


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
        yield Result("a large restore over the VPN", f"{size:.1f} MB", "≤ 20 MB", size <= 20)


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


def _run_cron_job(lab: Lab) -> Path:
    """Return the snapshot, which is on the last host."""
    root = lab.nodes_directory / NODES[-1]
    LabClient(lab).ssh(NODES[-1], f"sudo -n {root}/usr/local/bin/cluster-backup.sh {root}/home/core/backup")
    return next(root.glob("home/core/backup/*.db"))


def _time_ssh_with_gzip(lab: Lab, link: SlowLink, directory: Path, snapshot: Path) -> tuple[float, int]:
    config = tomllib.loads(link.write_config(lab.config, directory / "ssh").read_text())["clusters"]["lab"]
    login = ["-i", config["ssh"]["identity"], "-o", f"UserKnownHostsFile={config['ssh']['known_hosts']}"]
    argv = ["ssh", "-nF", "none", *login, "-p", str(config["hosts"][-1]["port"]), LOOPBACK]
    started_at = time.monotonic()
    packed = subprocess.check_output([*argv, f"gzip -1 <{snapshot}"])
    return time.monotonic() - started_at, len(packed)


def _time_copy_on_loopback(lab: Lab, directory: Path, rounds: int) -> Result:
    times = [run_job("backup-once", lab, directory, None).measure("seconds", DOWNLOAD) for _ in range(rounds)]
    return Result.from_times("the copy on loopback", times, median)


def _describe_step(label: str, record: JobRecord, step: str) -> str:
    return f"{label}: {record.measure('seconds', step):.1f} s, {record.measure('bytes', step) / MB:.1f} MB"
