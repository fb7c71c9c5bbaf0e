"""The store of kind s3 against SeaweedFS, which checks signatures and enforces bucket policies."""

import hashlib
import json
import os
import time

import pytest

from etcdtui.errors import AuthFailed, Forbidden
from etcdtui.stores.base import UploadItem, upload_and_verify
from etcdtui.stores.s3 import PART_BYTES, S3Store
from tests.live.seaweedfs import START_TIMEOUT, needs_seaweedfs, run_seaweedfs
from tests.support.aws import isolate_aws_environment

pytestmark = [pytest.mark.live, needs_seaweedfs]

DENY_UNENCRYPTED = {
    "Effect": "Deny",
    "Principal": "*",
    "Action": ["s3:PutObject", "s3:CreateMultipartUpload"],  # on Amazon, the first includes the second
    "Resource": "arn:aws:s3:::etcd/*",
    "Condition": {"Null": {"s3:x-amz-server-side-encryption": "true"}},
}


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
