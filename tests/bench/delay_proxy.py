"""Proxy on the loopback that delays every byte by a fixed time.

``python -m tests.bench.delay_proxy PORT SECONDS`` prints its own port and runs until its input ends. It is a
separate process, so that it does not share the interpreter lock with the measured program.
"""

import asyncio
import contextlib
import os
import socket
import subprocess
import sys
from collections.abc import Callable, Iterator

LOOPBACK = "127.0.0.1"


@contextlib.contextmanager
def run_delay_proxy(port: int, seconds: float) -> Iterator[int]:
    """Yield a port that forwards to ``port`` with a delay of ``seconds`` in each direction."""
    argv = [sys.executable, "-m", "tests.bench.delay_proxy", str(port), str(seconds)]
    with subprocess.Popen(argv, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as process:
        assert process.stdin is not None and process.stdout is not None
        try:
            yield int(process.stdout.readline())
        finally:
            process.stdin.close()


async def relay_connection(
    reader: asyncio.StreamReader, writer: asyncio.StreamWriter, port: int, seconds: Callable[[], float]
) -> None:
    """Join an accepted connection with a new one to ``port``."""
    upstream_reader, upstream_writer = await asyncio.open_connection(LOOPBACK, port)
    for stream in (writer, upstream_writer):
        stream.get_extra_info("socket").setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
    await asyncio.gather(
        _forward_with_delay(reader, upstream_writer, seconds),
        _forward_with_delay(upstream_reader, writer, seconds),
    )


async def _forward_with_delay(
    reader: asyncio.StreamReader, writer: asyncio.StreamWriter, seconds: Callable[[], float]
) -> None:
    loop = asyncio.get_running_loop()
    queue: asyncio.Queue[tuple[float, bytes]] = asyncio.Queue()

    async def write() -> None:
        while True:
            due, data = await queue.get()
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
        queue.put_nowait((loop.time() + seconds(), data))
    await task


async def _serve(port: int, seconds: float) -> None:
    server = await asyncio.start_server(
        lambda reader, writer: relay_connection(reader, writer, port, lambda: seconds), LOOPBACK, 0
    )
    print(server.sockets[0].getsockname()[1], flush=True)
    await asyncio.get_running_loop().run_in_executor(None, sys.stdin.read)
    os._exit(0)  # data in transit may be lost


if __name__ == "__main__":
    asyncio.run(_serve(int(sys.argv[1]), float(sys.argv[2])))
