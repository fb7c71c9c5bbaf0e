"""Clients of etcd that generate ordinary or excessive load."""

import itertools
import multiprocessing
import random
import subprocess
import threading
import time
from collections import deque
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
def run_ordinary_load(plane: ControlPlane) -> Iterator[deque[float]]:
    """About 25 writes, 50 reads and 5 small lists a second, of all kinds and through all members.

    Yield the durations of the latest requests, which show whether a fault really harms clients.
    """
    durations: deque[float] = deque(maxlen=20_000)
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

    def time_random_request(gateway: MemberGateway) -> None:
        started = time.monotonic()
        try:
            send_random_request(gateway)
        finally:
            durations.append(time.monotonic() - started)

    with ExitStack() as stack:
        for host in plane.hosts * 2:
            gateway = stack.enter_context(closing(MemberGateway(host.node, 5)))
            stack.enter_context(repeat_in_thread(partial(time_random_request, gateway), 0.075))
        stack.enter_context(repeat_in_thread(lambda: compact_history(plane), COMPACTION_INTERVAL))
        yield durations


@contextmanager
def run_clients(
    node: LabNode, count: int, send: Callable[[MemberGateway, int], object], interval: float = 0.0
) -> Iterator[None]:
    """Run ``count`` clients. ``send`` gets a connection and a number that is new in each call."""
    numbers = itertools.count(1)

    def send_next(gateway: MemberGateway) -> None:
        send(gateway, next(numbers))

    with ExitStack() as stack:
        for _ in range(count):
            gateway = stack.enter_context(closing(MemberGateway(node, 10)))
            stack.enter_context(repeat_in_thread(partial(send_next, gateway), interval))
        yield


@contextmanager
def run_clients_in_process(
    node: LabNode, count: int, send: Callable[[MemberGateway, int], object]
) -> Iterator[None]:
    """Keep busy clients from delaying the ordinary ones through the interpreter lock."""
    context = multiprocessing.get_context("spawn")
    process = context.Process(target=_run_clients_until_parent_exits, args=(node, count, send), daemon=True)
    process.start()
    try:
        yield
    finally:
        process.kill()
        process.join()


def _run_clients_until_parent_exits(
    node: LabNode, count: int, send: Callable[[MemberGateway, int], object]
) -> None:
    parent = multiprocessing.parent_process()
    assert parent is not None
    with run_clients(node, count, send):
        parent.join()


def build_spread_put(number: int, size: int = 500) -> dict[str, str]:
    """Return a write to one of 4,000 keys, of which no kind and no namespace stands out."""
    kind = ("pods", "events", "configmaps", "replicasets", "endpointslices")[number % 5]
    key = f"/kubernetes.io/{kind}/team-{number // 5 % 40}/object-{number // 200 % 20}"
    return _build_put(key, bytes(size))


def read_secrets_one_by_one(gateway: MemberGateway, number: int) -> None:
    keys = (f"{SECRETS_PREFIX}shop-staging/release-{(number * 100 + n) % 20_000:05d}" for n in range(100))
    reads = [{"requestRange": {"key": encode_base64(key.encode()), "keys_only": True}} for key in keys]
    gateway.post("/v3/kv/txn", {"success": reads})


def search_secrets(gateway: MemberGateway, _number: int) -> None:
    """Make etcd load and sort all secrets for a response of a few bytes."""
    start, end = (encode_base64(f"{SECRETS_PREFIX[:-1]}{last}".encode()) for last in "/0")
    request = {"key": start, "range_end": end, "limit": 1, "keys_only": True, "sort_order": "DESCEND"}
    gateway.post("/v3/kv/range", request)


def write_in_bulk(gateway: MemberGateway, number: int) -> None:
    puts = [{"requestPut": build_spread_put(number * 100 + n)} for n in range(100)]
    gateway.post("/v3/kv/txn", {"success": puts})


def create_and_delete(gateway: MemberGateway, number: int) -> None:
    keys = [build_spread_put(number * 100 + n, 10) for n in range(100)]
    gateway.post("/v3/kv/txn", {"success": [{"requestPut": put} for put in keys]})
    gateway.post("/v3/kv/txn", {"success": [{"requestDeleteRange": {"key": put["key"]}} for put in keys]})


def grant_and_revoke_lease(gateway: MemberGateway, _number: int) -> None:
    gateway.post("/v3/lease/revoke", {"ID": gateway.post("/v3/lease/grant", {"TTL": 60})["ID"]})


@contextmanager
def watch_everything(plane: ControlPlane, node: LabNode, count: int) -> Iterator[None]:
    """Open ``count`` watches on all keys."""
    argv = [*_build_etcdctl_command(plane, node), "watch", "--interactive", "-w", "protobuf"]
    with subprocess.Popen(argv, stdin=subprocess.PIPE, stdout=subprocess.DEVNULL) as process:
        try:
            assert process.stdin is not None
            process.stdin.write(b"watch --prefix /\n" * count)
            process.stdin.flush()
            yield
        finally:
            process.kill()


def send_burst(node: LabNode, seconds: float = 2.0) -> None:
    """Write as a rollout does: many objects, briefly."""
    with run_clients(node, 4, lambda gateway, n: gateway.post("/v3/kv/put", build_spread_put(n, 8000)), 0.01):
        time.sleep(seconds)


def compact_history(plane: ControlPlane) -> None:
    revision = plane.lab.post_to_etcd("/v3/maintenance/status", {})["header"]["revision"]
    plane.lab.post_to_etcd("/v3/kv/compaction", {"revision": revision})


def _build_etcdctl_command(plane: ControlPlane, node: LabNode) -> list[str]:
    certificate, key = node.get_certificate_paths("peer")
    access = [
        f"--endpoints={node.client_url}",
        f"--cacert={node.ca_file}",
        f"--cert={certificate}",
        f"--key={key}",
    ]
    return [str(plane.lab.layout.image_dir / "etcdctl"), *access, "--command-timeout=20s"]


def list_secrets(plane: ControlPlane, node: LabNode) -> None:
    """Over gRPC, as kube-apiserver does."""
    argv = _build_etcdctl_command(plane, node)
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
