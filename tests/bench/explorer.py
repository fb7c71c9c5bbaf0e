"""The space explorer: the time from a key to the screen, with 100,000 keys in one namespace of a lab."""

import json
import random
import re
import time
from collections.abc import Iterator
from contextlib import closing
from pathlib import Path

from etcdtui.lab.demo import Lab
from etcdtui.lab.members import MemberGateway, encode_base64
from etcdtui.lab.paths import make_numbered_node
from tests.bench.launch import SETTLE_SECONDS, start_dashboard
from tests.bench.report import Result, p95
from tests.support.terminal import TerminalProgram

KEY_COUNT = 100_000
PUTS_PER_TRANSACTION = 125
PAUSE_SECONDS = 0.1  # between two keys
TIMEOUT = 60.0  # seconds
ENTER, LEFT, BACKSPACE, HOME, END = "\r", "\x1b[D", "\x7f", "g", "G"
LARGEST_NAME, SMALLEST_NAME = "zlargest", "asmallest"

# One round: what is measured, the key, and a text that only the screen after this key has.
ROUND = (
    ("opening and leaving", ENTER, f"-n flat {LARGEST_NAME}"),
    ("moving", END, f"-n flat {SMALLEST_NAME}"),
    ("moving", HOME, f"-n flat {LARGEST_NAME}"),
    *(("sorting", "s", f"↓{title}") for title in ("OBJECTS", "HISTORY", "REWRITES")),
    ("sorting", "s", "↑NAME"),
    ("sorting", "S", "↓NAME"),
    ("sorting", "s", "↓SIZE"),
    ("opening the filter", "/", "filter by part"),
    ("filtering", "o", "/o 99,998 of"),
    ("filtering", "b", "/ob 99,998 of"),
    ("filtering", "7", r"/ob7 [\d,]+ of"),
    ("filtering", BACKSPACE, "/ob 99,998 of"),
    ("filtering", BACKSPACE, "/o 99,998 of"),
    ("filtering", BACKSPACE, "in 100,000 objects"),
    ("opening the filter", ENTER, "Sort"),
    ("opening and leaving", LEFT, "flat ›"),
)


def run_benchmark(directory: Path, quick: bool) -> Iterator[Result]:
    times: dict[str, list[float]] = {}
    with Lab(keys=100) as lab:
        _write_flat_namespace(lab)
        with start_dashboard(lab.config, directory) as program:
            assert program.wait_for_text("masternode3", "leader", timeout=TIMEOUT), program.get_output_tail()
            time.sleep(SETTLE_SECONDS)
            _time_key(program, ":", ":")
            _time_key(program, f"space{ENTER}", "All kinds")
            _time_key(program, ENTER, "flat ›")
            for _ in range(2 if quick else 10):
                for activity, key, expected in ROUND:
                    times.setdefault(activity, []).append(_time_key(program, key, expected))
    for activity, seconds in times.items():
        yield Result.from_times(f"{activity} in the explorer with 100,000 keys", seconds, p95)


def _time_key(program: TerminalProgram, key: str, expected_pattern: str) -> float:
    time.sleep(PAUSE_SECONDS)
    return program.time_key(key, re.compile(expected_pattern))


def _write_flat_namespace(lab: Lab) -> None:
    """Write keys of random sizes, whose names form no families."""
    rng = random.Random(0)
    sizes = {f"ob{rng.getrandbits(96):024x}": rng.randrange(50, 400) for _ in range(KEY_COUNT - 2)}
    sizes |= {LARGEST_NAME: 1000, SMALLEST_NAME: 1}
    puts = [
        {
            "requestPut": {
                "key": encode_base64(f"/kubernetes.io/configmaps/flat/{name}".encode()),
                "value": encode_base64(bytes(size)),
            }
        }
        for name, size in sizes.items()
    ]
    client_port = json.loads(lab.run_action("status"))["nodes"]["masternode1"]["client_port"]
    node = make_numbered_node(lab.directory, 1, (client_port, 0, 0, 0))
    with closing(MemberGateway(node, TIMEOUT)) as gateway:
        for start in range(0, len(puts), PUTS_PER_TRANSACTION):
            gateway.post("/v3/kv/txn", {"success": puts[start : start + PUTS_PER_TRANSACTION]})
