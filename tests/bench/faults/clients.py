"""Clients of etcd that generate ordinary or excessive load."""

from __future__ import annotations

import itertools
import random
import subprocess
import threading
import time
from collections.abc import Callable, Iterator
from contextlib import ExitStack, closing, contextmanager, suppress
from functools import partial

from etcdtui.lab import sample_keys
from etcdtui.lab.members import MemberGateway, encode_base64
from etcdtui.lab.paths import LabNode
from etcdtui.lab.up import DEFAULT_KEY_COUNT
from tests.bench.faults.hosts import ControlPlane

SECRETS_PREFIX = "/kubernetes.io/secrets/"
COMPACTION_INTERVAL = 300.0  # seconds, as in kube-apiserver


@contextmanager
def repeat_in_thread(work: Callable[[], object], interval: float) -> Iterator[None]:
    """Call ``work`` in a thread, at most once in ``interval`` seconds. Like a controller, it just retries."""
    stopped = threading.Event()

    def loop() -> None:
        due = time.monotonic() + interval
        while not stopped.wait(due - time.monotonic()):
            due = time.monotonic() + interval
            with suppress(OSError):
                work()

    thread = threading.Thread(target=loop, daemon=True)
    thread.start()
    try:
        yield
    finally:
        stopped.set()
        thread.join()


def store_secrets(node: LabNode, count: int = 20_000, size: int = 3000) -> None:
    """Store many secrets. They cause no load until a client lists them."""
    rng = random.Random(1)
    with closing(MemberGateway(node, 30)) as gateway:
        for first in range(0, count, 100):
            keys = (
                f"{SECRETS_PREFIX}shop-staging/release-{number:05d}" for number in range(first, first + 100)
            )
            puts = [{"requestPut": _build_put(key, rng.randbytes(size))} for key in keys]
            gateway.post("/v3/kv/txn", {"success": puts})


@contextmanager
def run_ordinary_load(plane: ControlPlane) -> Iterator[None]:
    """About 25 writes, 50 reads and 5 small lists a second, of all kinds and through all members."""
    objects = list(sample_keys.generate_entries(DEFAULT_KEY_COUNT - 1))
    rng = random.Random(2)

    def send_random_request(gateway: MemberGateway) -> None:
        (key, value), chance = rng.choice(objects), rng.random()
        request = {"key": encode_base64(key.encode())}
        if chance < 0.3:
            gateway.post("/v3/kv/put", _build_put(key, value))
        elif chance < 0.94:
            gateway.post("/v3/kv/range", request)
        else:
            end = encode_base64(f"{key.rpartition('/')[0]}0".encode())
            gateway.post("/v3/kv/range", {**request, "range_end": end, "limit": 50})

    with ExitStack() as stack:
        for host in plane.hosts * 2:
            gateway = stack.enter_context(closing(MemberGateway(host.node, 5)))
            stack.enter_context(repeat_in_thread(partial(send_random_request, gateway), 0.075))
        stack.enter_context(repeat_in_thread(lambda: compact_history(plane), COMPACTION_INTERVAL))
        yield


def compact_history(plane: ControlPlane) -> None:
    revision = plane.lab.post_to_etcd("/v3/maintenance/status", {})["header"]["revision"]
    plane.lab.post_to_etcd("/v3/kv/compaction", {"revision": revision})


def list_secrets(plane: ControlPlane, node: LabNode) -> None:
    """Over gRPC, as kube-apiserver does."""
    certificate, key = node.get_certificate_paths("peer")
    access = [
        f"--endpoints={node.client_url}",
        f"--cacert={node.ca_file}",
        f"--cert={certificate}",
        f"--key={key}",
    ]
    argv = [str(plane.lab.layout.image_dir / "etcdctl"), *access, "--command-timeout=20s"]
    devnull = subprocess.DEVNULL
    subprocess.run(
        [*argv, "get", "--prefix", SECRETS_PREFIX, "-w", "protobuf"], stdout=devnull, stderr=devnull
    )


@contextmanager
def rewrite_configmaps(node: LabNode, size: int, interval: float) -> Iterator[None]:
    value = random.Random(3).randbytes(size)
    keys = (f"/kubernetes.io/configmaps/shop-staging/sync-state-{number}" for number in range(5))
    puts = itertools.cycle([_build_put(key, value) for key in keys])
    with (
        closing(MemberGateway(node, 5)) as gateway,
        repeat_in_thread(lambda: gateway.post("/v3/kv/put", next(puts)), interval),
    ):
        yield


def _build_put(key: str, value: bytes) -> dict[str, str]:
    return {"key": encode_base64(key.encode()), "value": encode_base64(value)}
