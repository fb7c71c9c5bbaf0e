"""S3 uploads with Object Lock, servers without the newer checksums, concurrent writers and lost responses."""

import hashlib
from email.utils import formatdate
from urllib.parse import parse_qs, unquote, urlsplit

import pytest

from etcdtui.config.stores import parse_stores
from etcdtui.errors import AuthFailed, EtcdTuiError, NotFound
from etcdtui.stores import s3
from tests.support.aws import isolate_aws_environment
from tests.support.http_servers import QuietHandler, serve
from tests.support.tiers import parametrize_by_tier

pytest.importorskip("boto3")
pytestmark = pytest.mark.usefixtures("shared_boto_loader")


LOST_RESPONSE = (0, "", "")


class S3RequestHandler(QuietHandler):
    """A minimal S3 server.

    The server's ``rule(method, query, headers)`` returns the status, code and message of a refusal, or None
    to accept. If it returns LOST_RESPONSE, the request is carried out but gets no response.
    """

    protocol_version = "HTTP/1.1"

    def respond(self, status, body=b"", **headers):
        if self.lost:
            self.close_connection = True
            return
        self.send_response(status)
        for name, value in {"Content_Length": len(body), **headers}.items():
            self.send_header(name.replace("_", "-"), str(value))
        self.end_headers()
        if self.command != "HEAD":
            self.wfile.write(body)

    def handle_s3_request(self):
        body = self.rfile.read(int(self.headers.get("Content-Length") or 0))
        url = urlsplit(self.path)
        key, query = unquote(url.path), parse_qs(url.query, keep_blank_values=True)
        server = self.server
        refusal = server.rule(self.command, query, self.headers)
        self.lost = refusal == LOST_RESPONSE
        if refusal and not self.lost:
            status, code, text = refusal
            error_xml = f"<Error><Code>{code}</Code><Message>{text}</Message></Error>".encode()
            return self.respond(status, error_xml, Content_Type="application/xml")
        if self.command == "POST" and "uploads" in query:
            return self.respond(200, b"<R><UploadId>u</UploadId></R>")
        if self.command == "POST" and not server.parts:
            return self.respond(404, b"<Error><Code>NoSuchUpload</Code></Error>")
        if self.command == "POST":
            server.objects[key] = b"".join(part for _, part in sorted(server.parts.items()))
            server.parts.clear()
            return self.respond(200, b"<R><ETag>x</ETag></R>")
        if self.command == "PUT" and "partNumber" in query:
            server.parts[int(query["partNumber"][0])] = body
            return self.respond(200, ETag='"x"')
        if self.command == "PUT":
            server.objects[key] = body
            return self.respond(200, ETag='"x"')
        if self.command == "DELETE":
            return self.respond(204)
        if key not in server.objects:
            return self.respond(404, b"<Error><Code>NoSuchKey</Code></Error>")
        return self.respond(200, server.objects[key], Last_Modified=formatdate(usegmt=True), ETag='"x"')

    do_GET = do_HEAD = do_PUT = do_POST = do_DELETE = handle_s3_request


@pytest.fixture
def upload(tmp_path, monkeypatch):
    isolate_aws_environment(monkeypatch)
    monkeypatch.setattr(s3, "PART_BYTES", 1000)
    monkeypatch.setattr(s3, "_MAX_PARTS", 10)

    def upload_twice(rule, size, **options):
        (tmp_path / "file").write_bytes(b"x" * size)
        digest = hashlib.sha256(b"x" * size).hexdigest()
        with serve(S3RequestHandler) as bucket:
            bucket.rule, bucket.objects, bucket.parts = rule, {}, {}
            table = {"kind": "s3", "name": "s", "bucket": "etcd", "plain": True, "region": "eu", **options}
            table["endpoint"] = f"http://{bucket.address}"
            store = parse_stores([table], tmp_path, "[[stores]]")[0].open()
            store.put(tmp_path / "file", "prod/file", digest)
            store.put(tmp_path / "file", "prod/file", digest)  # already exists: read back and compared
            return bucket

    return upload_twice


def require_checksum(method, query, headers):
    """Object Lock: each upload needs a checksum."""
    names = {name.lower() for name in headers}
    if method == "PUT" and "content-md5" not in names and not any("x-amz-checksum-" in n for n in names):
        return 400, "InvalidRequest", "Content-MD5 OR x-amz-checksum- HTTP header is required"
    return None


def reject_checksum_headers(method, query, headers):
    """Reject the newer checksum headers, as Backblaze B2 does."""
    for name in headers:
        if name.lower().startswith(("x-amz-checksum", "x-amz-sdk-checksum")):
            return 400, "InvalidArgument", f"Unsupported header '{name}' received for this API call."
    return None


@parametrize_by_tier("rule", [require_checksum, reject_checksum_headers], quick=[0])
@pytest.mark.parametrize("size", [500, 2500])
def test_upload_succeeds_whether_the_server_requires_or_rejects_checksums(upload, rule, size):
    assert list(upload(rule, size).objects.values()) == [b"x" * size]


@parametrize_by_tier("size", [500, 2500], quick=[0])
def test_upload_is_retried_after_a_conditional_write_conflict(upload, size):
    """S3 asks for a retry, and no object with that name exists yet."""
    refused = []

    def rule(method, query, headers):
        if headers.get("If-None-Match") and not refused:
            refused.append(method)
            return 409, "ConditionalRequestConflict", "A conflicting operation occurred."
        return None

    assert list(upload(rule, size).objects.values()) == [b"x" * size]
    assert refused


@parametrize_by_tier("supports_conditional_writes", [True, False], quick=[0])
def test_multipart_upload_succeeds_when_the_completion_response_is_lost(
    upload, monkeypatch, supports_conditional_writes
):
    """boto retries, and S3 no longer knows the upload because it is already complete."""
    monkeypatch.setattr("botocore.retries.standard.ExponentialBackoff.delay_amount", lambda *_: 0.0)
    lost = []

    def rule(method, query, headers):
        if headers.get("If-None-Match") and not supports_conditional_writes:
            return 501, "NotImplemented", "A header is not implemented."
        if method == "POST" and "uploadId" in query and not lost:
            lost.append(method)
            return LOST_RESPONSE
        return None

    assert list(upload(rule, 2500).objects.values()) == [b"x" * 2500]
    assert lost


def test_multipart_upload_aborted_by_the_server_raises_not_found(upload):
    def rule(method, query, headers):
        if method == "POST" and "uploadId" in query:
            return 404, "NoSuchUpload", "It may have been aborted."
        return None

    with pytest.raises(NotFound, match="prod/file was uploaded to s, but the object is not there"):
        upload(rule, 2500)


@pytest.mark.tier("ci")
@pytest.mark.parametrize(
    ("status", "code"), [(403, "SignatureDoesNotMatch"), (403, "RequestTimeTooSkewed"), (400, "ExpiredToken")]
)
def test_upload_names_the_cause_although_the_refusal_of_head_has_no_body(upload, status, code):
    with pytest.raises(AuthFailed, match=code):
        upload(lambda *_: (status, code, ""), 500)


@pytest.mark.tier("ci")
@pytest.mark.parametrize("size", [500, 2500])
def test_kms_key_is_sent_only_with_the_request_that_creates_the_object(upload, size):
    def require_key(method, query, headers):
        sent = [headers[f"x-amz-server-side-encryption{suffix}"] for suffix in ("", "-aws-kms-key-id")]
        is_creation = method in ("PUT", "POST") and "uploadId" not in query
        expected = ["aws:kms", "key"] if is_creation else [None, None]
        return None if sent == expected else (403, "AccessDenied", "")

    assert upload(require_key, size, sse="aws:kms", sse_kms_key_id="key").objects


@pytest.mark.tier("ci")
@pytest.mark.parametrize("size", [500, 2500])
@pytest.mark.parametrize(
    ("sse", "refusal", "hint"),
    [
        (None, (403, "AccessDenied", ""), "policy demands encryption"),
        ("AES256", (403, "AccessDenied", ""), "policy accepts sse"),
        (None, (403, "AccessDenied", "not authorized to perform: kms:Decrypt"), "The KMS key"),
        ("aws:kms", (400, "KMS.NotFoundException", ""), "Check sse_kms_key_id"),
        ("AES256", (501, "NotImplemented", ""), "server is set up for sse"),
    ],
)
def test_refused_upload_names_the_policy_or_the_encryption(upload, size, sse, refusal, hint):
    with pytest.raises(EtcdTuiError, match=hint):
        upload(lambda method, *_: refusal if method in ("PUT", "POST") else None, size, sse=sse)
