"""The store of kind s3, against moto's S3 server: over HTTP, over TLS, and behind servers that fail."""

import base64
import contextlib
import hashlib
import importlib.util
import json
import logging
import os
import select
import socket
import ssl
import subprocess
import sys
import threading
import time
from urllib.parse import urlsplit

import pytest

from etcdtui.advice_text import list_commands
from etcdtui.errors import (
    AuthFailed,
    Cancelled,
    ConfigError,
    ConnectionDropped,
    ConnectionRefused,
    Forbidden,
    NameNotResolved,
    NotAllowed,
    NotFound,
    TimedOut,
    TlsFailed,
    UnexpectedOutput,
)
from etcdtui.local_files import BLOCK_BYTES, TransferProgress
from etcdtui.model.backups.listing import build_backup_copies
from etcdtui.model.backups.locations import Location, LocationKind
from etcdtui.stores.base import DigestMismatch, StoreFault, StoreFull, UploadItem, upload_and_verify
from etcdtui.stores.cluster_listing import ClusterLister
from etcdtui.stores.download import download_from_store
from etcdtui.stores.public_access import require_private
from etcdtui.stores.s3 import PART_BYTES, S3Store
from tests.live.store_servers import make_certificate, serve_moto
from tests.support.aws import isolate_aws_environment
from tests.support.ports import find_free_port
from tests.support.waiting import WAIT_TIMEOUT

LACKS_S3_LIBRARIES = not all(map(importlib.util.find_spec, ("boto3", "moto", "flask")))
pytestmark = [
    pytest.mark.live,
    pytest.mark.tier("ci"),
    pytest.mark.skipif(LACKS_S3_LIBRARIES, reason="boto3, moto or flask is not installed"),
    pytest.mark.usefixtures("shared_boto_loader"),
]

SMALL = os.urandom(BLOCK_BYTES + 7)
LARGE = os.urandom(2 * PART_BYTES + 4321)
S3 = "http://s3.amazonaws.com/doc/2006-03-01/"


def compute_sha256(data: bytes) -> str:
    return hashlib.sha256(data).hexdigest()


@pytest.fixture(autouse=True)
def aws_environment(monkeypatch):
    isolate_aws_environment(monkeypatch)


@pytest.fixture(scope="module")
def server():
    logging.getLogger("werkzeug").setLevel(logging.ERROR)
    with serve_moto() as running:
        yield running


@pytest.fixture
def moto(server):
    injector, url = server
    injector.faults.clear()
    injector.requests.clear()
    import boto3

    fields = {"aws_access_key_id": "a", "aws_secret_access_key": "b", "region_name": "us-east-1"}
    client = boto3.client("s3", endpoint_url=url, **fields)
    client.create_bucket(Bucket="etcd")
    while objects := client.list_objects_v2(Bucket="etcd").get("Contents"):
        client.delete_objects(Bucket="etcd", Delete={"Objects": [{"Key": item["Key"]} for item in objects]})
    injector.requests.clear()
    yield injector, url, client
    client.close()


def make_store(url, **changes):
    fields = {
        "bucket": "etcd",
        "prefix": "prod",
        "endpoint": url,
        "plain": True,
        "stall_timeout": WAIT_TIMEOUT,
    } | changes
    return S3Store("minio", **fields)


@pytest.fixture
def small(tmp_path):
    path = tmp_path / "small"
    path.write_bytes(SMALL)
    return UploadItem(path, "a/small", compute_sha256(SMALL))


@pytest.fixture
def large(tmp_path):
    path = tmp_path / "large"
    path.write_bytes(LARGE)
    return UploadItem(path, "a/large", compute_sha256(LARGE))


# --- uploads and downloads --------------------------------------------------------------------------------


def test_small_file_is_uploaded_once_and_verified_by_the_digest_that_s3_reports(moto, small):
    injector, url, client = moto
    store, reports = make_store(url), []
    (result,) = upload_and_verify(store, [small], reports.append)
    assert (result.sha256, result.verified_by) == (small.sha256, "the store's SHA-256")
    assert client.get_object(Bucket="etcd", Key="prod/a/small")["Body"].read() == SMALL
    assert isinstance(reports[-1], TransferProgress) and reports[-1].done == len(SMALL)
    info = store.stat("a/small")
    assert info and (info.size, info.digest) == (len(SMALL), small.sha256)
    assert abs((info.modified or 0) - time.time()) < 60
    injector.requests.clear()
    assert upload_and_verify(store, [small])[0].sha256 == small.sha256
    assert {method for method, *_ in injector.requests} == {"HEAD"}  # nothing is sent again
    store.delete("a/small")
    store.delete("a/small")
    assert store.stat("a/small") is None and store.list() == []


def test_large_file_is_uploaded_in_parts_and_verified_by_reading_back(moto, large):
    injector, url, client = moto
    store, reports = make_store(url), []
    assert upload_and_verify(store, [large], reports.append)[0].verified_by == "read back"
    parts = [request for request in injector.requests if "partNumber" in request[1]]
    assert len(parts) == 3 and all(int(request[2]["CONTENT_LENGTH"]) <= PART_BYTES for request in parts)
    assert client.get_object(Bucket="etcd", Key="prod/a/large")["Body"].read() == LARGE
    sent = [report.done for report in reports if report.name == "a/large"]
    assert sent == sorted(sent) and sent[-1] == len(LARGE)
    with store.open_object("a/large") as blocks:
        assert compute_sha256(b"".join(blocks)) == large.sha256
    with (
        pytest.raises(NotFound, match=r"nothing cannot be read from minio.*NoSuchKey"),
        store.open_object("nothing"),
    ):
        pass


def test_download_resumes_with_a_range_request(moto, large, tmp_path):
    injector, url, _ = moto
    upload_and_verify(make_store(url), [large])
    (tmp_path / "here.part").write_bytes(LARGE[: BLOCK_BYTES + 9])
    injector.requests.clear()
    downloaded = download_from_store(
        make_store(url), "a/large", tmp_path / "here", size=len(LARGE), sha256=compute_sha256(LARGE)
    )
    assert downloaded.sha256 == compute_sha256(LARGE) and (tmp_path / "here").read_bytes() == LARGE
    assert [request[2].get("HTTP_RANGE") for request in injector.requests][-1] == f"bytes={BLOCK_BYTES + 9}-"


def test_empty_file_can_be_uploaded(moto, tmp_path):
    (tmp_path / "empty").write_bytes(b"")
    upload_and_verify(make_store(moto[1]), [UploadItem(tmp_path / "empty", "empty", compute_sha256(b""))])
    assert make_store(moto[1]).stat("empty").size == 0


def test_listing_covers_all_pages_and_only_the_prefix(moto, monkeypatch):
    injector, url, client = moto
    monkeypatch.setenv("MOTO_S3_DEFAULT_MAX_KEYS", "7")
    keys = [f"prod/x/{i:04}" for i in range(20)] + ["test/y", "prod/.hidden", "prod2", "prod/xy/z"]
    for key in keys:
        client.put_object(Bucket="etcd", Key=key, Body=b"12")
    injector.requests.clear()
    listed = make_store(url).list("x")
    assert len(injector.requests) > 2  # in pages
    assert [(s.name, s.size) for s in listed] == [(f"x/{i:04}", 2) for i in range(20)]
    assert make_store(url).list() == [*listed, make_store(url).stat("xy/z")]
    assert make_store(url, prefix="").stat("test/y") is not None


@pytest.mark.parametrize("file", ["small", "large"])
def test_upload_never_overwrites_a_different_object(moto, file, request, monkeypatch):
    item, (_, url, client) = request.getfixturevalue(file), moto
    store = make_store(url)
    client.put_object(Bucket="etcd", Key=f"prod/{item.name}", Body=b"mine")
    with pytest.raises(
        NotAllowed, match=f"minio already has a different object called {item.name}; it was not overwritten"
    ):
        upload_and_verify(store, [item])
    with pytest.raises(NotAllowed, match="not overwritten"):
        store.put(item.path, item.name, item.sha256)
    # The object appears between the check and the upload, so the server itself refuses.
    stat, stat_calls = store.stat, []
    monkeypatch.setattr(store, "stat", lambda name: stat(name) if stat_calls else stat_calls.append(name))
    with pytest.raises(NotAllowed, match="not overwritten"):
        store.put(item.path, item.name, item.sha256)
    assert client.get_object(Bucket="etcd", Key=f"prod/{item.name}")["Body"].read() == b"mine"
    assert "Uploads" not in client.list_multipart_uploads(Bucket="etcd")


@pytest.mark.parametrize("file", ["small", "large"])
def test_upload_is_skipped_when_the_same_content_exists(moto, file, request):
    item, (injector, url, _) = request.getfixturevalue(file), moto
    store = make_store(url)
    store.put(item.path, item.name, item.sha256)
    injector.requests.clear()
    store.put(item.path, item.name, item.sha256)
    assert "PUT" not in {method for method, *_ in injector.requests}


@pytest.mark.parametrize("file", ["small", "large"])
def test_upload_works_on_a_server_without_conditional_writes(moto, file, request):
    item, (injector, url, _) = request.getfixturevalue(file), moto
    injector.faults["unconditional"] = True
    assert upload_and_verify(make_store(url), [item])[0].sha256 == item.sha256


@pytest.mark.parametrize("file", ["small", "large"])
def test_cancelled_upload_leaves_no_object_or_parts(moto, file, request):
    item, (_, url, client) = request.getfixturevalue(file), moto
    stop = threading.Event()
    with pytest.raises(Cancelled, match=f"The upload of {item.name} to minio was stopped"):
        make_store(url).put(item.path, item.name, item.sha256, lambda _: stop.set(), stop)
    assert "Contents" not in client.list_objects_v2(Bucket="etcd")
    assert "Uploads" not in client.list_multipart_uploads(Bucket="etcd")


# --- stores that return wrong data or fail ----------------------------------------------------------------


def test_object_that_reads_back_differently_is_rejected_and_deleted(moto, large):
    injector, url, client = moto
    injector.faults["lie"] = True
    with pytest.raises(DigestMismatch, match=r"a/large is not the same in minio.*read back"):
        upload_and_verify(make_store(url), [large])
    assert "Contents" not in client.list_objects_v2(Bucket="etcd")


def test_object_with_a_wrong_reported_digest_is_rejected_and_deleted(moto, small):
    injector, url, client = moto
    injector.faults["claim"] = base64.b64encode(bytes(32)).decode()
    with pytest.raises(DigestMismatch, match=r"is 0000000000000000… there .*the store's SHA-256"):
        upload_and_verify(make_store(url), [small])
    assert "Contents" not in client.list_objects_v2(Bucket="etcd")


@pytest.mark.parametrize("claim", ["nonsense", "AAAA", base64.b64encode(bytes(32)).decode() + "-3"])
def test_upload_is_verified_by_reading_back_when_s3_reports_a_malformed_or_multipart_digest(
    moto, small, claim
):
    injector, url, _ = moto
    injector.faults["claim"] = claim
    assert upload_and_verify(make_store(url), [small])[0].verified_by == "read back"


@pytest.mark.parametrize(
    ("status", "code", "kind", "message"),
    [
        (403, "AccessDenied", Forbidden, "answers 403 (AccessDenied: no more)"),
        (403, "InvalidAccessKeyId", AuthFailed, "access key is unknown"),
        (403, "SignatureDoesNotMatch", AuthFailed, "secret key does not match"),
        (403, "RequestTimeTooSkewed", AuthFailed, "clock of this machine is wrong"),
        (400, "ExpiredToken", AuthFailed, "Log in again"),
        (401, "Unauthorized", AuthFailed, "answers 401"),
        (404, "NoSuchBucket", NotFound, "etcdtui does not create buckets"),
        (400, "EntityTooLarge", StoreFull, "object is too large"),
        (413, "TooMuch", StoreFull, "object is too large"),
        (403, "QuotaExceeded", StoreFull, "The store is full"),
        (507, "XMinioStorageFull", StoreFull, "The store is full"),
        (507, "", StoreFull, "The store is full"),
        (301, "PermanentRedirect", ConfigError, "Check the region and the endpoint"),
        (400, "AuthorizationHeaderMalformed", ConfigError, "Check the region and the endpoint"),
        (400, "BadDigest", DigestMismatch, "corrupted in transit"),
        (500, "InternalError", StoreFault, "answers 500"),
        (503, "SlowDown", StoreFault, "answers 503 (SlowDown"),
        (404, "", NotFound, "Check the endpoint and the bucket"),
        (502, "", StoreFault, "Start the store"),
    ],
)
def test_s3_error_response_maps_to_an_error_type_and_hint(moto, small, status, code, kind, message):
    injector, url, _ = moto
    injector.faults["PUT"] = (status, code)
    with pytest.raises(kind) as refused:
        make_store(url).put(small.path, small.name, small.sha256)
    assert message in str(refused.value) and "<html>" not in str(refused.value)
    assert str(refused.value).startswith("a/small cannot be uploaded to minio: ")
    assert small.path.read_bytes() == SMALL


def test_region_error_suggests_the_region_that_s3_reports():
    from etcdtui.stores.s3_errors import make_client_error

    error = make_client_error(
        "minio",
        "x cannot be uploaded",
        {
            "Error": {
                "Code": "AuthorizationHeaderMalformed",
                "Message": "the region\x1b[2J is wrong",
                "Region": "eu",
            },
            "ResponseMetadata": {"HTTPStatusCode": 400},
        },
    )
    assert "Set region = 'eu'." in str(error) and "\x1b" not in str(error)
    head = {"Error": {"Code": "301"}, "ResponseMetadata": {"HTTPStatusCode": 301}}
    head["ResponseMetadata"]["HTTPHeaders"] = {"x-amz-bucket-region": "us-west-2"}
    assert make_client_error("minio", "x", head).hint == "Set region = 'us-west-2'."


def test_rejected_part_aborts_the_multipart_upload(moto, large):
    injector, url, client = moto
    injector.faults["PUT"] = (403, "QuotaExceeded")
    with pytest.raises(StoreFull, match="QuotaExceeded"):
        make_store(url).put(large.path, large.name, large.sha256)
    assert "Uploads" not in client.list_multipart_uploads(Bucket="etcd")


def test_missing_bucket_and_missing_list_permission_are_explained(moto, small):
    injector, url, _ = moto
    with pytest.raises(NotFound, match=r"NoSuchBucket.*etcdtui does not create buckets"):
        make_store(url, bucket="nothing").put(small.path, small.name, small.sha256)
    with pytest.raises(NotFound, match="The backups in minio cannot be listed: minio answers 404"):
        make_store(url, bucket="nothing").list()
    injector.faults["HEAD"] = (403, "AccessDenied")
    with pytest.raises(Forbidden, match="Without s3:ListBucket, S3 answers 403"):
        make_store(url).stat("x")


def test_html_response_is_not_mistaken_for_an_empty_bucket(moto):
    injector, url, _ = moto
    injector.faults["GET"] = (200, "")
    with pytest.raises(UnexpectedOutput, match="does not respond like S3"):
        make_store(url).list()


# --- credentials, TLS and the network ---------------------------------------------------------------------


def test_credentials_come_from_the_environment_or_a_boto_profile(moto, monkeypatch, tmp_path):
    injector, url, _ = moto
    monkeypatch.delenv("AWS_ACCESS_KEY_ID")
    monkeypatch.delenv("AWS_SECRET_ACCESS_KEY")
    with pytest.raises(AuthFailed, match="no credentials were found for minio"):
        make_store(url).list()
    with pytest.raises(ConfigError, match="backups"):
        make_store(url, profile="backups").list()
    (tmp_path / "shared").write_text("[backups]\naws_access_key_id = FROMFILE\naws_secret_access_key = y\n")
    monkeypatch.setenv("AWS_SHARED_CREDENTIALS_FILE", str(tmp_path / "shared"))
    make_store(url, profile="backups", region="eu-central-1").list()
    assert "FROMFILE" in injector.requests[-1][2]["HTTP_AUTHORIZATION"]
    assert "eu-central-1" in injector.requests[-1][2]["HTTP_AUTHORIZATION"]


def test_tls_requires_the_configured_ca_and_a_matching_host_name(small, large, tmp_path):
    make_certificate(tmp_path)
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(tmp_path / "crt", tmp_path / "key")
    with serve_moto(context) as (_, url):
        store = make_store(url, plain=False, ca=str(tmp_path / "crt"))
        store._client.create_bucket(Bucket="etcd")
        assert [result.sha256 for result in upload_and_verify(store, [small, large])] == [
            small.sha256,
            large.sha256,
        ]
        with pytest.raises(TlsFailed, match=r"certificate of 127\.0\.0\.1 was rejected: self-signed"):
            make_store(url).stat("x")
        with pytest.raises(TlsFailed, match=r"localhost"):
            make_store(url.replace("127.0.0.1", "localhost"), ca=str(tmp_path / "crt")).stat("x")
        with pytest.raises((ConnectionDropped, UnexpectedOutput)):
            make_store(url.replace("https", "http")).stat("x")


def test_closed_port_and_unknown_host_name_raise_specific_errors():
    with pytest.raises(ConnectionRefused, match=r"connection to 127\.0\.0\.1 failed: Connection refused"):
        make_store(f"http://127.0.0.1:{find_free_port()}").stat("x")
    with pytest.raises(NameNotResolved, match=r"no-such-host\.invalid does not resolve"):
        make_store("http://no-such-host.invalid").stat("x")


class FailingProxy:
    """A proxy to moto that fails a connection after ``limit`` bytes, up to ``times`` times."""

    def __init__(self, url: str, how: str, limit: int, times: int = 99) -> None:
        self.to, self.how, self.limit, self.times = urlsplit(url), how, limit, times
        self.listener = socket.create_server(("127.0.0.1", 0))
        self.url = f"http://127.0.0.1:{self.listener.getsockname()[1]}"
        self.closed = threading.Event()
        self.threads = [threading.Thread(target=self.accept)]
        self.threads[0].start()

    def accept(self) -> None:
        while not self.closed.is_set():
            if select.select([self.listener], [], [], 0.02)[0]:
                near, _ = self.listener.accept()
                self.threads.append(threading.Thread(target=self.carry, args=(near,)))
                self.threads[-1].start()

    def carry(self, client: socket.socket) -> None:
        with client, socket.create_connection((self.to.hostname, self.to.port)) as upstream:
            sent_bytes, pairs = 0, {client: upstream, upstream: client}
            while not self.closed.is_set():
                for ready in select.select(list(pairs), [], [], 0.02)[0]:
                    with contextlib.suppress(OSError):
                        if block := ready.recv(65536):
                            pairs[ready].sendall(block)
                            sent_bytes += len(block) if ready is client else 0
                            continue
                    return
                if sent_bytes > self.limit and self.times > 0:
                    self.times -= 1
                    if self.how == "stall":
                        self.closed.wait()
                    return

    def close(self) -> None:
        self.closed.set()
        for thread in self.threads:
            thread.join()
        self.listener.close()


@pytest.fixture
def make_failing_proxy(moto):
    proxies: list[FailingProxy] = []

    def make(how: str, limit: int, times: int = 99) -> str:
        proxies.append(FailingProxy(moto[1], how, limit, times))
        return proxies[-1].url

    yield make
    for proxy in proxies:
        proxy.close()


def test_upload_fails_when_the_store_closes_the_connection_early(make_failing_proxy, large):
    with pytest.raises(ConnectionDropped, match="closed the connection early"):
        make_store(make_failing_proxy("close", BLOCK_BYTES)).put(large.path, large.name, large.sha256)


def test_upload_times_out_when_the_store_stalls(make_failing_proxy, large):
    with pytest.raises(TimedOut, match=r"127\.0\.0\.1 (does not answer|stopped accepting data)"):
        make_store(make_failing_proxy("stall", 3 * BLOCK_BYTES), stall_timeout=0.4).put(
            large.path, large.name, large.sha256
        )


def test_part_that_fails_once_is_sent_again(moto, make_failing_proxy, large):
    reports: list[TransferProgress] = []
    store = make_store(make_failing_proxy("close", 3 * BLOCK_BYTES, times=1))
    store.put(large.path, large.name, large.sha256, reports.append)
    assert upload_and_verify(make_store(moto[1]), [large])[0].sha256 == large.sha256
    assert max(report.done for report in reports) == len(LARGE)


def test_upload_memory_does_not_grow_with_the_file_size(moto, tmp_path):
    """The upload runs in a separate process, so that the server's memory does not count."""
    code = """
import resource, sys
from pathlib import Path
from etcdtui.stores.public_access import require_private
from etcdtui.stores.s3 import S3Store
store, peaks = S3Store("m", "etcd", endpoint=sys.argv[1], plain=True), []
for name in ("small", "large"):
    path = Path(sys.argv[2], name)
    store.put(path, name, '0' * 64)
    peaks.append(resource.getrusage(resource.RUSAGE_SELF).ru_maxrss)
print(peaks[1] - peaks[0])
"""
    for name, times in (("small", 2), ("large", 8)):
        with (tmp_path / name).open("wb") as file:
            file.truncate(times * PART_BYTES)
    result = subprocess.run(
        [sys.executable, "-c", code, moto[1], tmp_path], check=True, capture_output=True, text=True
    )
    assert int(result.stdout) < 3 * PART_BYTES / 1024


def test_bucket_is_refused_only_while_its_policy_lets_everybody_read(moto):
    _, url, client = moto
    store = make_store(url)
    require_private(store, "a")
    rule = {"Effect": "Allow", "Principal": "*", "Action": "s3:*", "Resource": "arn:aws:s3:::etcd/*"}
    client.put_bucket_policy(Bucket="etcd", Policy=json.dumps({"Version": "2012-10-17", "Statement": [rule]}))
    try:
        with pytest.raises(NotAllowed, match="Everybody can read minio"):
            require_private(store, "a")
    finally:
        client.delete_bucket_policy(Bucket="etcd")
    assert store.list() == []


# --- versions and archives --------------------------------------------------------------------------------

EXPIRY = {"Status": "Enabled", "Filter": {"Prefix": ""}, "NoncurrentVersionExpiration": {"NoncurrentDays": 7}}


@pytest.mark.parametrize(
    ("is_versioned", "rule", "is_reported"),
    [
        (False, None, False),
        (True, None, True),
        (True, EXPIRY, False),
        (True, EXPIRY | {"Status": "Disabled"}, True),
        (True, EXPIRY | {"Filter": {"Prefix": "logs/"}}, True),
    ],
)
def test_versions_are_reported_unless_a_rule_expires_them(moto, small, is_versioned, rule, is_reported):
    _, url, client = moto
    bucket = f"etcd-{os.urandom(4).hex()}"
    client.create_bucket(Bucket=bucket)
    if is_versioned:
        client.put_bucket_versioning(Bucket=bucket, VersioningConfiguration={"Status": "Enabled"})
    if rule:
        client.put_bucket_lifecycle_configuration(Bucket=bucket, LifecycleConfiguration={"Rules": [rule]})
    store = make_store(url, bucket=bucket)
    upload_and_verify(store, [small])
    assert bool(store.describe_kept_versions(small.name)) is is_reported


def test_archived_backup_is_not_usable_and_its_error_names_the_command_that_restores_it(moto):
    _, url, client = moto
    store, snapshot = make_store(url), "snapshot_2026-09-21_020000.db"
    client.put_object(Bucket="etcd", Key=f"prod/{snapshot}", Body=bytes(544), StorageClass="GLACIER")
    client.put_object(Bucket="etcd", Key="prod/static_kuberesources_2026-09-21_020000.tar.gz", Body=b"x")
    listing = ClusterLister("prod").list_files(store, "minio")
    location = Location(LocationKind.STORE, "minio")
    (copy,) = listing.mark_archived(build_backup_copies(location, listing.files, {}, 0.0))
    assert copy.is_complete and not copy.is_usable and "GLACIER" in copy.known_fault
    with pytest.raises(StoreFault) as caught, store.open_object(f"./{snapshot}"):
        pass
    (command,) = list_commands(caught.value.hint)
    assert not caught.value.retryable and f"--key prod/{snapshot} --restore-request Days=7" in command
    client.restore_object(Bucket="etcd", Key=f"prod/{snapshot}", RestoreRequest={"Days": 7})
    with store.open_object(snapshot) as blocks:
        assert b"".join(blocks) == bytes(544)


def test_object_is_archived_until_its_restore_has_finished(moto):
    _, url, client = moto
    client.put_object(Bucket="etcd", Key="prod/x", Body=b"x", StorageClass="DEEP_ARCHIVE")
    store, status = make_store(url), {"IsRestoreInProgress": True}
    # moto does not know this attribute.
    store._client.meta.events.register(
        "after-call.s3.ListObjectsV2", lambda parsed, **_: parsed["Contents"][0].update(RestoreStatus=status)
    )
    assert store.list()[0].archived_as == "DEEP_ARCHIVE"
    status = {"IsRestoreInProgress": False, "RestoreExpiryDate": "2030-01-01"}
    assert store.list()[0].archived_as == ""
