"""The store of kind s3 against SeaweedFS, which checks signatures and enforces bucket policies."""

from __future__ import annotations

import contextlib
import hashlib
import json
import os
import socket
import subprocess
import time

import pytest

from etcdtui.errors import AuthFailed, Forbidden
from etcdtui.stores.base import UploadItem, upload_and_verify
from etcdtui.stores.s3 import PART_BYTES, S3Store
from tests.support.aws import isolate_aws_environment

WEED = os.environ.get("ETCDTUI_TEST_WEED", "")
START_TIMEOUT = 120
pytestmark = [
    pytest.mark.live,
    pytest.mark.tier("all"),
    pytest.mark.skipif(not WEED, reason="ETCDTUI_TEST_WEED does not name the weed program of SeaweedFS"),
]

DENY_UNENCRYPTED = {
    "Effect": "Deny",
    "Principal": "*",
    "Action": ["s3:PutObject", "s3:CreateMultipartUpload"],  # on Amazon, the first includes the second
    "Resource": "arn:aws:s3:::etcd/*",
    "Condition": {"Null": {"s3:x-amz-server-side-encryption": "true"}},
}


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


@pytest.fixture(scope="module")
def client(tmp_path_factory):
    """A boto client for a server whose bucket "etcd" demands encryption."""
    boto3 = pytest.importorskip("boto3")
    with pytest.MonkeyPatch.context() as patch:
        isolate_aws_environment(patch)
        with run_seaweedfs(tmp_path_factory.mktemp("weed")) as endpoint:
            client = boto3.Session().client("s3", endpoint_url=endpoint)
            client.create_bucket(Bucket="etcd")
            policy = {"Version": "2012-10-17", "Statement": [DENY_UNENCRYPTED]}
            client.put_bucket_policy(Bucket="etcd", Policy=json.dumps(policy))
            deadline = time.monotonic() + START_TIMEOUT
            while not is_policy_enforced(client):
                assert time.monotonic() < deadline, "The policy is not enforced"
                time.sleep(0.1)
            yield client


def is_policy_enforced(client):
    """Return whether the server stores an encrypted object, and refuses another."""
    try:
        client.put_object(Bucket="etcd", Key="probe", Body=b"x", ServerSideEncryption="AES256")
        client.put_object(Bucket="etcd", Key="probe", Body=b"x")
    except client.exceptions.ClientError as error:
        return error.response["Error"]["Code"] == "AccessDenied"
    return False


def make_store(client, **options):
    return S3Store("weed", "etcd", endpoint=client.meta.endpoint_url, plain=True, **options)


def make_item(directory, size):
    content = os.urandom(size)
    (directory / "file").write_bytes(content)
    return UploadItem(directory / "file", f"prod/{size}", hashlib.sha256(content).hexdigest())


@pytest.mark.parametrize(
    ("variable", "hint"), [("AWS_SECRET_ACCESS_KEY", "secret key"), ("AWS_ACCESS_KEY_ID", "key is unknown")]
)
def test_upload_and_listing_name_the_same_wrong_key(client, tmp_path, monkeypatch, variable, hint):
    monkeypatch.setenv(variable, "wrong")
    with pytest.raises(AuthFailed, match=hint):
        upload_and_verify(make_store(client), [make_item(tmp_path, 1)])
    with pytest.raises(AuthFailed, match=hint):
        make_store(client).list()


@pytest.mark.parametrize("size", [PART_BYTES, PART_BYTES + 1000])
def test_bucket_that_demands_encryption_accepts_uploads_only_with_sse(client, tmp_path, size):
    item = make_item(tmp_path, size)
    with pytest.raises(Forbidden, match="policy demands encryption"):
        upload_and_verify(make_store(client), [item])
    upload_and_verify(make_store(client, sse="AES256"), [item])
    stored = client.get_object(Bucket="etcd", Key=item.name)
    assert hashlib.sha256(stored["Body"].read()).hexdigest() == item.sha256
    assert stored["ServerSideEncryption"] == "AES256"
