"""Proxy on the loopback that delays every byte by a fixed time.

``python -m tests.bench.delay PORT SECONDS`` prints its own port and runs until its input ends. It is a
separate process, so that it does not share the interpreter lock with the measured program.
"""

from __future__ import annotations

import asyncio
import contextlib
import os
import socket
import subprocess
import sys
from collections.abc import Callable, Iterator

LOOPBACK = "127.0.0.1"


@contextlib.contextmanager
def delayed(port: int, seconds: float) -> Iterator[int]:
    """Yield a port that forwards to ``port`` with a delay of ``seconds`` in each direction."""
    words = [sys.executable, "-m", "tests.bench.delay", str(port), str(seconds)]
    with subprocess.Popen(words, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as process:
        assert process.stdin is not None and process.stdout is not None
        try:
            yield int(process.stdout.readline())
        finally:
            process.stdin.close()


async def relay(
    reader: asyncio.StreamReader, writer: asyncio.StreamWriter, port: int, seconds: Callable[[], float]
) -> None:
    """Join an accepted connection with a new one to ``port``."""
    there, back = await asyncio.open_connection(LOOPBACK, port)
    for end in (writer, back):
        end.get_extra_info("socket").setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
    await asyncio.gather(_hand_on(reader, back, seconds), _hand_on(there, writer, seconds))


async def _hand_on(
    reader: asyncio.StreamReader, writer: asyncio.StreamWriter, seconds: Callable[[], float]
) -> None:
    loop = asyncio.get_running_loop()
    waiting: asyncio.Queue[tuple[float, bytes]] = asyncio.Queue()

    async def write() -> None:
        while True:
            due, data = await waiting.get()
            await asyncio.sleep(due - loop.time())
            if not data or writer.is_closing():
                writer.close()
                return
            writer.write(data)

    task = loop.create_task(write())
    data = b"-"
    while data:
        try:
            data = await reader.read(65536)
        except OSError:
            data = b""
        waiting.put_nowait((loop.time() + seconds(), data))
    await task


async def _serve(port: int, seconds: float) -> None:
    server = await asyncio.start_server(
        lambda reader, writer: relay(reader, writer, port, lambda: seconds), LOOPBACK, 0
    )
    print(server.sockets[0].getsockname()[1], flush=True)
    await asyncio.get_running_loop().run_in_executor(None, sys.stdin.read)
    os._exit(0)  # data in transit may be lost


if __name__ == "__main__":
    asyncio.run(_serve(int(sys.argv[1]), float(sys.argv[2])))
