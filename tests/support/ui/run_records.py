"""Journal records for the pages that list runs."""

import json
from pathlib import Path

from etcdtui.procedures.journal.reader import RunRecord, read_record
from tests.support.ui import fakes


def write_run_record(
    directory: Path, number: int, title: str, *lines: dict[str, object], ago: float = 600
) -> RunRecord:
    timestamp = fakes.NOW - ago
    header = {
        "at": timestamp,
        "kind": "header",
        "procedure": "backup",
        "cluster": "prod",
        "title": title,
        "parameters": {},
        "steps": [{"key": "take", "title": "Take the backup", "host": "masternode2", "argv": ["true"]}],
        "user": "alice",
        "host": "bastion",
        "pid": 1,
        "started": "",
        "version": "0.4",
    }
    path = directory / f"backup-{number}.jsonl"
    path.write_text("".join(json.dumps({"at": timestamp, **line}) + "\n" for line in (header, *lines)))
    record = read_record(path)
    assert record is not None
    return record
