"""Journal headers that released versions wrote."""

import json

from etcdtui.procedures.journal.writer import Journal
from tests.support.records import read_released_headers

RELEASED_HEADERS = [*read_released_headers("0.1.0a"), *read_released_headers("0.1.0b")]


def read_run_from_header(header, directory):
    (directory / f"{header['id']}.jsonl").write_text(json.dumps(header) + "\n", "utf-8")
    return Journal(directory).read_run(header["id"])
