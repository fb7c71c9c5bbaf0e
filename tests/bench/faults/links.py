"""The network between the hosts: a relay in front of each peer port, with a delay for each pair of hosts.

``python -m tests.bench.faults.links PORT:BEHIND:PID …`` takes, for each host, its advertised peer port, the
port that etcd listens on, and any process of it. Each line of input replaces the delays: JSON, a list of
[port, port, seconds each way]. It runs until its input ends.
"""

import asyncio
import contextlib
import json
import os
import sys
from collections.abc import Mapping
from functools import partial
from pathlib import Path

from tests.bench.delay_proxy import LOOPBACK, relay_connection


def find_caller(source: int, target: int, hosts: Mapping[int, int]) -> int:
    """The peer port of the host that connected from port ``source``; 0 if it is none of ``hosts``."""
    addresses = [f"0100007F:{port:04X}" for port in (source, target)]
    rows = (line.split() for line in Path("/proc/net/tcp").read_text().splitlines())
    sockets = {f"socket:[{row[9]}]" for row in rows if row[1:3] == addresses}
    for port, pid in hosts.items():
        for descriptor in Path(f"/proc/{pid}/root/proc").glob("[0-9]*/fd"):
            with contextlib.suppress(OSError):
                if sockets & {_read_link(path) for path in descriptor.iterdir()}:
                    return port
    return 0


def _read_link(path: Path) -> str:
    try:
        return os.readlink(path)
    except OSError:
        return ""


async def _serve(hosts: list[list[int]]) -> None:
    delays: dict[frozenset[int], float] = {}
    pids = {port: pid for port, _, pid in hosts}

    async def connect(
        port: int, etcd_port: int, reader: asyncio.StreamReader, writer: asyncio.StreamWriter
    ) -> None:
        caller = await asyncio.to_thread(find_caller, writer.get_extra_info("peername")[1], port, pids)
        with contextlib.closing(writer), contextlib.suppress(OSError):
            await relay_connection(
                reader, writer, etcd_port, lambda: delays.get(frozenset((caller, port)), 0.0)
            )

    for port, etcd_port, _ in hosts:
        await asyncio.start_server(partial(connect, port, etcd_port), LOOPBACK, port)
    print("ready", flush=True)
    while line := await asyncio.to_thread(sys.stdin.readline):
        delays = {
            frozenset((first_port, second_port)): seconds
            for first_port, second_port, seconds in json.loads(line)
        }
    os._exit(0)


if __name__ == "__main__":
    asyncio.run(_serve([[int(number) for number in word.split(":")] for word in sys.argv[1:]]))
