"""SeaweedFS, a real S3 server, on the loopback."""

import contextlib
import os
import socket
import subprocess
import time

import pytest

WEED = os.environ.get("ETCDTUI_TEST_WEED", "")
START_TIMEOUT = 120
needs_seaweedfs = pytest.mark.skipif(
    not WEED, reason="ETCDTUI_TEST_WEED does not name the weed program of SeaweedFS"
)


@contextlib.contextmanager
def run_seaweedfs(directory):
    """Yield the endpoint once it listens. The server's login is the one in the environment."""
    with contextlib.ExitStack() as sockets:  # held together, so that the ports differ
        ports = {
            f"{part}.{kind}": sockets.enter_context(socket.create_server(("127.0.0.1", 0))).getsockname()[1]
            for part in ("master", "volume", "filer", "s3")
            for kind in ("port", "port.grpc")
        }
    options = (
        "-dir=. -ip=127.0.0.1 -ip.bind=127.0.0.1 -master.telemetry=false -master.peers=none "
        "-master.volumeSizeLimitMB=64 -volume.max=30 -volume.minFreeSpace=0 -filer.localSocket=filer.sock "
        "-s3 -s3.ip.bind=127.0.0.1 -s3.port.iceberg=0 -s3.localSocket=s3.sock"
    )
    argv = [
        WEED,
        "-logtostderr",
        "server",
        *options.split(),
        *(f"-{name}={port}" for name, port in ports.items()),
    ]
    with subprocess.Popen(argv, cwd=directory, env={**os.environ, "WEED_S3_SSE_KEY": "test"}) as server:
        try:
            deadline = time.monotonic() + START_TIMEOUT
            while not is_listening(ports["s3.port"]):
                assert server.poll() is None and time.monotonic() < deadline, "SeaweedFS did not start"
                time.sleep(0.1)
            yield f"http://127.0.0.1:{ports['s3.port']}"
        finally:
            server.kill()


def is_listening(port):
    with socket.socket() as sock:
        return sock.connect_ex(("127.0.0.1", port)) == 0
