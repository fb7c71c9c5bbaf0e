"""S3 store settings that are rejected before any request. tests/live/backup/test_s3.py tests real servers."""

import importlib.util
import subprocess
import sys

import pytest

from etcdtui.errors import ConfigError
from etcdtui.stores.s3 import S3Store
from tests.support.aws import isolate_aws_environment


@pytest.fixture(autouse=True)
def pretend_boto3_is_installed(monkeypatch):
    monkeypatch.setattr(importlib.util, "find_spec", lambda name: object())


def test_missing_boto3_error_names_the_extra_to_install(monkeypatch):
    monkeypatch.setattr(importlib.util, "find_spec", lambda name: None)
    with pytest.raises(ConfigError, match=r"boto3 is not installed\. .* \[s3\] extra"):
        S3Store("minio", "etcd")


@pytest.mark.parametrize("bucket", ["", "s3://etcd", "etcd/prod"])
def test_invalid_bucket_name_is_refused(bucket):
    with pytest.raises(ConfigError, match=r"minio: .* is not a valid bucket name"):
        S3Store("minio", bucket)


@pytest.mark.parametrize(
    "endpoint",
    [
        "",
        "minio",
        "ftp://minio",
        "https://",
        "https://me:word@minio",
        "https://me:word@[min",
        "https://me:word@m:x",
    ],
)
def test_invalid_endpoint_is_refused_without_showing_the_password(endpoint):
    with pytest.raises(ConfigError, match="is not a valid endpoint") as caught:
        S3Store("minio", "etcd", endpoint=endpoint)
    assert "word" not in str(caught.value).replace("without a user or password", "")


def test_plain_http_is_refused_unless_explicitly_allowed():
    with pytest.raises(ConfigError, match="is not encrypted, and a backup holds every secret"):
        S3Store("minio", "etcd", endpoint="http://minio")
    assert S3Store("minio", "etcd", endpoint="http://minio", plain=True).name == "minio"


def test_missing_or_invalid_ca_file_raises_a_readable_error(tmp_path):
    (tmp_path / "ca").write_text("nonsense")
    expected_errors = {
        "none": "cannot be read: No such file or directory.",
        "ca": "cannot be used: it contains no",
    }
    for name, expected in expected_errors.items():
        with pytest.raises(ConfigError) as caught:
            S3Store("minio", "etcd", ca=str(tmp_path / name))
        assert f"The CA file {tmp_path / name} of minio {expected}" in caught.value.message
        assert "_ssl.c" not in str(caught.value) and "Errno" not in str(caught.value)


def test_creating_an_s3_store_does_not_import_boto3():
    code = (
        "import sys\nfrom etcdtui.stores.s3 import S3Store\n"
        "try:\n    S3Store('minio', 'etcd')\nexcept Exception:\n    pass\n"
        "print([name for name in ('boto3', 'botocore') if name in sys.modules])"
    )
    result = subprocess.run([sys.executable, "-c", code], capture_output=True, text=True, check=True)
    assert result.stdout.strip() == "[]"


@pytest.mark.parametrize("proxy", ["socks4://sesame", "http://me:sesame#open@proxy:3128"])
def test_invalid_proxy_is_reported_without_showing_its_url(monkeypatch, proxy):
    pytest.importorskip("boto3")
    isolate_aws_environment(monkeypatch)
    monkeypatch.setenv("https_proxy", proxy)
    with pytest.raises(ConfigError, match="The proxy in https_proxy") as caught:
        S3Store("minio", "etcd", endpoint="https://minio").list()
    assert "sesame" not in str(caught.value)


@pytest.mark.parametrize(
    ("sse", "key"), [("", None), ("yes", None), (None, "k"), ("AES256", "k"), ("aws:kms", "")]
)
def test_invalid_server_side_encryption_is_refused(sse, key):
    with pytest.raises(ConfigError, match="sse"):
        S3Store("minio", "etcd", sse=sse, sse_kms_key_id=key)
