"""The commands about backups after years of nightly backups, by processor time and peak memory.

One real backup and its run are repeated for each earlier night. The snapshots are hard links.
"""

import os
import re
import shutil
import statistics
import time
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path

from etcdtui.lab.demo import Lab
from tests.bench.extract import Usage, measure_command
from tests.bench.launch import make_measuring_environment
from tests.bench.report import Result, describe_load

TWO_YEARS_NIGHTS = 730
PRUNED_BACKUPS = 3  # in each round
MAX_CPU_RATIO, MAX_MEMORY_MB = 1.5, 150
DAY_SECONDS = 86400
COMMANDS = ("backups", "journal", "status", "prune", "backup")  # last the one that changes the shared hosts


@dataclass(frozen=True, slots=True)
class Installation:
    """The configuration, the state and the local backups of one user of a lab."""

    directory: Path

    @classmethod
    def create(cls, lab_config: Path, directory: Path) -> Installation:
        """It has no store, which all installations would share."""
        text = lab_config.read_text().replace(f"{lab_config.parent}/backups", f"{directory}/backups")
        directory.mkdir(parents=True)
        tables = (table for table in text.split("\n\n") if ".stores]]" not in table)
        (directory / "clusters.toml").write_text("\n\n".join(tables))
        return cls(directory)

    @property
    def backups(self) -> list[Path]:
        return sorted(self.directory.glob("backups/2*"))

    @property
    def journal(self) -> Path:
        return self.directory / "etcdtui" / "journal"

    def measure(self, command: str) -> Usage:
        options = {
            "backup": ("--yes",),
            "prune": ("--yes", "--keep", str(max(1, len(self.backups) - PRUNED_BACKUPS))),
        }.get(command, ())
        env = make_measuring_environment(self.directory.parent) | {"XDG_STATE_HOME": str(self.directory)}
        return measure_command(command, *options, "--config", f"{self.directory}/clusters.toml", env=env)

    def add_nights(self, template: Installation, count: int) -> None:
        """Repeat the template's backup and its run for each of the last ``count`` nights."""
        backup, record = template.backups[0], next(template.journal.glob("*.jsonl"))
        shutil.copytree(template.directory / "etcdtui", self.directory / "etcdtui")
        for nights in range(count + 1):
            copy = self.directory / "backups" / _backdate(backup.name, record, nights)
            copy.mkdir(parents=True)
            for file in backup.iterdir():
                target = copy / _backdate(file.name, record, nights)
                if file.suffix == ".json":
                    target.write_text(_vary(_backdate(file.read_text(), record, nights), nights))
                else:
                    os.link(file, target)
            text = _backdate(record.read_text(), record, nights)
            (self.journal / _backdate(record.name, record, nights)).write_text(text)


def _backdate(text: str, record: Path, nights: int) -> str:
    """Move the dates and epoch times of the day on which ``record`` was written."""
    now, seconds = record.stat().st_mtime, nights * DAY_SECONDS
    for date_format in ("%Y-%m-%d", "%Y%m%d"):
        today, earlier = (time.strftime(date_format, time.gmtime(at)) for at in (now, now - seconds))
        text = re.sub(rf"(?<![0-9a-f]){today}(?![0-9a-f])", earlier, text)
    return re.sub(r"\b\d{10}\b", lambda at: str(int(at[0]) - seconds * (abs(int(at[0]) - now) < 3600)), text)


def _vary(manifest: str, nights: int) -> str:
    """Change what differs between real manifests, because equal values share their memory."""
    manifest = re.sub(r"\b[0-9a-f]{64}\b", lambda digest: f"{int(digest[0], 16) ^ nights:064x}", manifest)
    counts = r"(?<=transaction )\d+|(?<=, revision )\d+|\d+(?= pages)"
    return re.sub(counts, lambda count: str(int(count[0]) + nights), manifest)


def run_benchmark(directory: Path, quick: bool) -> Iterator[Result]:
    rounds = 1 if quick else 3
    with Lab(keys=500) as lab:
        template, new, old, oldest = (
            Installation.create(lab.config, directory / "history" / name)
            for name in ("template", "new", "old", "oldest")
        )
        template.measure("backup")
        new.add_nights(template, PRUNED_BACKUPS * rounds)
        old.add_nights(template, TWO_YEARS_NIGHTS)
        oldest.add_nights(template, 10 * TWO_YEARS_NIGHTS)
        for command in COMMANDS:
            template.measure(command)  # which compiles its modules
            pairs = [(old.measure(command).seconds, new.measure(command).seconds) for _ in range(rounds)]
            yield Result.from_ratio(
                f"CPU of {command} after two years",
                statistics.median(aged / fresh for aged, fresh in pairs),
                "a new installation",
                MAX_CPU_RATIO,
                [", ".join(f"{aged:.2f} s against {fresh:.2f} s" for aged, fresh in pairs)],
            )
        usages = {command: oldest.measure(command) for command in COMMANDS}
    peak = max(usage.megabytes for usage in usages.values())
    raw = [
        f"{name}: {usage.megabytes:.0f} MB, {usage.seconds:.1f} s of CPU" for name, usage in usages.items()
    ]
    yield Result(
        "memory with ten times that history",
        f"{peak:.0f} MB",
        f"≤ {MAX_MEMORY_MB} MB",
        peak <= MAX_MEMORY_MB,
        [*raw, describe_load()],
    )
