"""``status --from`` on a large packed must-gather: its memory, and how its CPU time grows."""

import random
import tarfile
from collections.abc import Iterator
from itertools import islice
from pathlib import Path

from tests.bench.extract import measure_command
from tests.bench.report import Result, format_milliseconds, median
from tests.support.logs.sample_lines import add_runtime_time, generate_busy_log
from tests.support.must_gather import NAMES, NOW, ROOT, MustGather, add_to_archive

FILE_COUNT, FILE_BYTES = 50_000, 10_000  # 500 MB before packing
ETCD_LOG_LINES = 5_000  # of each member, nearly all of them warnings; real healthy members had 200 to 1,000
MAX_MEMORY_MB = 300


def run_benchmark(directory: Path, quick: bool) -> Iterator[Result]:
    large_count, rounds = (FILE_COUNT // 10, 1) if quick else (FILE_COUNT, 5)
    large, small = (_pack(directory / f"{count}.tar.gz", count) for count in (large_count, large_count // 10))
    paths = {"large": str(large), "small": str(small)}
    runs = [
        {name: measure_command("status", "--from", path) for name, path in paths.items()}
        for _ in range(rounds)
    ]
    times = {name: [run[name].seconds for run in runs] for name in paths}
    raw = [format_milliseconds(name, seconds) for name, seconds in times.items()]
    name = f"status --from, {large_count:,} files, {large.stat().st_size / 1e6:.0f} MB packed"
    ratio = median(times["large"]) / median(times["small"])
    yield Result.from_ratio(name, ratio, "a tenth of the files", 10, raw)
    peak = max(run["large"].megabytes for run in runs)
    yield Result("its memory", f"{peak:.0f} MB", f"< {MAX_MEMORY_MB} MB", peak < MAX_MEMORY_MB)


def _pack(path: Path, file_count: int) -> Path:
    gather = MustGather()
    for seed, name in enumerate(NAMES):
        lines = islice(generate_busy_log(seed, NOW - 7200, 1), ETCD_LOG_LINES)
        gather.logs[name, "current"] = [add_runtime_time(NOW, line) for line in lines]
    text = "\n".join(islice(generate_busy_log(9, NOW, 1), 20_000)).encode()
    generator = random.Random(1)
    with tarfile.open(path, "w:gz", format=tarfile.GNU_FORMAT, compresslevel=6) as archive:
        for number in range(file_count):
            name = f"{ROOT}/namespaces/project-{number // 100}/pods/web-{number}/web/web/logs/current.log"
            start = generator.randrange(len(text) - FILE_BYTES)
            add_to_archive(archive, name, text[start : start + FILE_BYTES])
        for name, content in gather.render().items():
            add_to_archive(archive, f"{ROOT}/{name}", content.encode())
    return path
