"""A store in an S3 bucket, on Amazon or a compatible server: MinIO, Ceph, OpenShift Data Foundation."""

from __future__ import annotations

import base64
import contextlib
import functools
import hashlib
import importlib
import importlib.util
import io
import shlex
import threading
from collections.abc import Callable, Iterator, Mapping
from dataclasses import dataclass
from pathlib import Path
from typing import TYPE_CHECKING, Any
from urllib.parse import urlsplit

from etcdtui.advice_text import Advice, ShellCommand
from etcdtui.errors import (
    Cancelled,
    ConfigError,
    EtcdTuiError,
    NotFound,
    UnexpectedOutput,
    suggest_installing_extra,
)
from etcdtui.local_files import BLOCK_BYTES, CancelEvent, ProgressMeter, TransferCallback, translate_os_errors
from etcdtui.stores.base import (
    STALL_TIMEOUT,
    FilePath,
    StoreFault,
    StoreObjectInfo,
    check_file_count,
    check_object_name,
    compute_object_digest,
    is_readable_name,
    make_name_taken_error,
    make_upload_cancelled_error,
    resolve_object_name,
)
from etcdtui.stores.server_address import check_server_url, make_ssl_context
from etcdtui.text import sanitize

if TYPE_CHECKING:
    from etcdtui.network.proxies import Proxy

PART_BYTES = 8 * 1024 * 1024
"""The size of the parts that are held in memory and uploaded. Smaller files need only one request."""

_MAX_PARTS = 10_000
_CONNECT_TIMEOUT = 20.0  # seconds, also the timeout for each uploaded block
_MAX_ATTEMPTS = 3  # for each request, with backoff
_KMS_ALGORITHMS = ("aws:kms", "aws:kms:dsse")
_ARCHIVE_CLASSES = ("GLACIER", "DEEP_ARCHIVE")
_CONTENT_MISMATCH_CODES = ("BadDigest", "XAmzContentChecksumMismatch")


@dataclass(frozen=True, slots=True)
class S3Settings:
    """A bucket."""

    bucket: str  # it must exist
    prefix: str = ""
    endpoint: str | None = None  # default: Amazon's
    region: str | None = None
    profile: str | None = None  # in ~/.aws; credentials come from boto's usual sources
    ca: FilePath | None = None
    plain: bool = False
    sse: str | None = None  # server-side encryption; both are named as in `aws s3 cp`
    sse_kms_key_id: str | None = None

    def open(self, name: str, environ: Mapping[str, str]) -> S3Store:
        return S3Store(
            name,
            self.bucket,
            prefix=self.prefix,
            endpoint=self.endpoint,
            region=self.region,
            profile=self.profile,
            ca=self.ca,
            plain=self.plain,
            sse=self.sse,
            sse_kms_key_id=self.sse_kms_key_id,
        )


class S3Store:
    """Stores objects as ``prefix/name`` in ``bucket``, which must exist.

    ``endpoint`` is the address of a server other than Amazon's. With it, the bucket is part of the path
    instead of the host name. ``ca`` is a file with the server's CA. Credentials come from boto's sources: the
    environment, ``~/.aws``, the ``profile`` and the machine's role. Unencrypted HTTP is refused unless
    ``plain`` is set.

    A stalled transfer fails after three times ``stall_timeout`` seconds. S3 does not list the parts of an
    interrupted upload; a lifecycle rule for incomplete uploads removes them.

    Raises ConfigError. Wrong credentials are reported only on first use.
    """

    privacy_advice = "Remove anonymous access from the bucket's policy"

    def __init__(
        self,
        name: str,
        bucket: str,
        *,
        prefix: str = "",
        endpoint: str | None = None,
        region: str | None = None,
        profile: str | None = None,
        ca: str | None = None,
        plain: bool = False,
        sse: str | None = None,
        sse_kms_key_id: str | None = None,
        stall_timeout: float = STALL_TIMEOUT,
    ) -> None:
        if importlib.util.find_spec("boto3") is None:
            raise ConfigError(
                f"{name} is a store of kind s3, but boto3 is not installed.", suggest_installing_extra("s3")
            )
        if not bucket or "/" in bucket:
            raise ConfigError(
                f"{name}: {bucket!r} is not a valid bucket name.", "Give only the name, without s3://."
            )
        if endpoint is not None:
            check_server_url(name, endpoint, "endpoint", "https://s3.example.com", plain=plain)
        if ca:
            make_ssl_context(name, ca, add_system_cas=False)  # only to check the file
        self._name, self._bucket, self._stall_timeout = name, bucket, stall_timeout
        directory = prefix.strip("/")
        self._prefix = f"{check_object_name(directory)}/" if directory else ""
        self._endpoint, self._region, self._profile, self._ca = endpoint, region, profile, ca
        self._encryption_args = _make_encryption_args(name, sse, sse_kms_key_id)
        self._cached_client: Any = None
        self._proxy: Proxy | None = None  # known once the client exists
        self._current_part: _PartBody | None = None
        # until the server rejects SHA-256 checksums, as some compatible ones do
        self._supports_sha256 = True

    @property
    def name(self) -> str:
        return self._name

    def is_public(self, name: str) -> bool | None:
        """Send an unsigned request. Its refusal says nothing about an object that does not exist."""
        with self._convert_errors(f"Could not check who can read {self._name}"):
            events = self._client.meta.events
            unsigned = (
                "choose-signer.s3.GetObject",
                importlib.import_module("botocore.handlers").disable_signing,
            )
            events.register_first(*unsigned)
            try:
                self._client.get_object(**self._make_object_args(name), Range="bytes=0-0")["Body"].close()
            except self._client.exceptions.ClientError as exc:
                if _get_http_status(exc) not in (400, 401, 403, 404):
                    raise
                return None
            finally:
                events.unregister(*unsigned)
        return True

    def put(
        self,
        file: Path,
        name: str,
        digest: str,
        progress: TransferCallback | None = None,
        cancelled: CancelEvent | None = None,
    ) -> None:
        """Upload a file, in parts if it is large. An existing object with the same content is kept."""
        size = file.stat().st_size
        object_args = self._make_object_args(check_object_name(name))
        if self.stat(name) is not None:
            return self._require_same_content(name, size, digest, progress, cancelled)
        tracker = _UploadTracker(ProgressMeter(name, size, progress), cancelled or threading.Event())
        try:
            with (
                translate_os_errors(f"{file} cannot be read"),
                self._convert_errors(f"{name} cannot be uploaded to {self._name}"),
                file.open("rb") as source,
            ):
                for attempts_left in reversed(range(_MAX_ATTEMPTS)):
                    source.seek(0)
                    try:
                        if size <= PART_BYTES:
                            self._upload_in_one_request(object_args, source.read(), digest, tracker)
                        else:
                            self._upload_in_parts(object_args, source, size, tracker)
                        break
                    except self._client.exceptions.ClientError as exc:
                        # Another client changed the object meanwhile: S3 requires a complete new upload.
                        if not attempts_left or _get_error_code(exc) != "ConditionalRequestConflict":
                            raise
        except _ObjectExists:
            self._require_same_content(name, size, digest, progress, cancelled)
        except EtcdTuiError as exc:
            if tracker.cancelled.is_set() and not isinstance(exc, Cancelled):
                raise make_upload_cancelled_error(name, self._name) from exc
            raise
        except _UploadCancelled as exc:
            raise make_upload_cancelled_error(name, self._name) from exc

    def list(
        self, under: str = "", limit: int | None = None, on_unreadable: Callable[[str], None] | None = None
    ) -> list[StoreObjectInfo]:
        files: list[StoreObjectInfo] = []
        error_prefix = f"The backups in {self._name} cannot be listed"
        paging: dict[str, str] = {}
        prefix = f"{self._prefix}{under}/" if under else self._prefix
        while True:
            with self._convert_errors(error_prefix):
                list_page = functools.partial(
                    self._client.list_objects_v2, Bucket=self._bucket, Prefix=prefix, **paging
                )
                response = list_page()
                # A restored object keeps its storage class. Few compatible servers know this attribute.
                if any(map(_get_archive_class, response.get("Contents", ()))):
                    response = list_page(OptionalObjectAttributes=["RestoreStatus"])
            if "IsTruncated" not in response:
                raise UnexpectedOutput(f"{error_prefix}: it does not respond like S3.", "Check the endpoint.")
            for entry in response.get("Contents", ()):
                name = str(entry["Key"]).removeprefix(self._prefix)
                if is_readable_name(name):
                    files.append(
                        StoreObjectInfo(
                            name,
                            entry["Size"],
                            entry["LastModified"].timestamp(),
                            archived_as=_get_archive_class(entry),
                        )
                    )
            check_file_count(self._name, len(files), limit)
            token = response.get("NextContinuationToken")
            if not response["IsTruncated"] or not token:
                return files
            paging = {"ContinuationToken": token}

    def stat(self, name: str) -> StoreObjectInfo | None:
        """Return the metadata of one object, or None if it does not exist.

        The digest is known only for objects uploaded in one request, and only if the server keeps it.
        """
        object_args = self._make_object_args(name)
        try:
            with self._convert_errors(f"{name} cannot be looked up in {self._name}"):
                response = self._look_up_object(object_args)
        except NotFound:
            return None
        return StoreObjectInfo(
            name,
            response["ContentLength"],
            response["LastModified"].timestamp(),
            _parse_object_digest(response),
        )

    def _look_up_object(self, object_args: dict[str, str]) -> Any:
        """Send a HEAD request. Its refusal has no body, so the reason is asked for with a GET."""
        try:
            return self._head_object(object_args)
        except self._client.exceptions.ClientError as head_error:
            if _get_http_status(head_error) != 404:
                try:
                    self._client.get_object(**object_args, Range="bytes=0-0")["Body"].close()
                except self._client.exceptions.ClientError as get_error:
                    if _get_http_status(get_error) == _get_http_status(head_error):
                        raise
            raise

    def _head_object(self, object_args: dict[str, str]) -> Any:
        """Send a HEAD request that asks for the checksum, or a plain one if the server rejects that."""
        if self._supports_sha256:
            try:
                return self._client.head_object(**object_args, ChecksumMode="ENABLED")
            except self._client.exceptions.ClientError as exc:
                # The status has to decide, because a response to HEAD has no body that explains the error.
                if _get_http_status(exc) not in (400, 501):
                    raise
        return self._client.head_object(**object_args)

    @contextlib.contextmanager
    def open_object(self, name: str) -> Iterator[Iterator[bytes]]:
        with self.open_object_at(name, 0) as (_, blocks):
            yield blocks

    @contextlib.contextmanager
    def open_object_at(self, name: str, start: int) -> Iterator[tuple[int, Iterator[bytes]]]:
        """Open an object at ``start``. S3 supports range requests, but compatible servers may not."""
        range_args = {"Range": f"bytes={start}-"} if start else {}
        object_args, error_prefix = self._make_object_args(name), f"{name} cannot be read from {self._name}"
        with self._convert_errors(error_prefix):
            try:
                response = self._client.get_object(**object_args, **range_args)
            except self._client.exceptions.ClientError as exc:
                if _get_error_code(exc) != "InvalidObjectState":
                    raise
                raise self._make_archived_error(error_prefix, object_args, exc.response["Error"]) from exc
            body = response["Body"]
            try:
                is_requested_range = str(response.get("ContentRange") or "").startswith(f"bytes {start}-")
                offset = start if is_requested_range else 0
                yield offset, body.iter_chunks(BLOCK_BYTES)
            finally:
                body.close()

    def _make_archived_error(
        self, error_prefix: str, object_args: dict[str, str], error: Mapping[str, Any]
    ) -> StoreFault:
        storage_class = sanitize(str(error.get("StorageClass") or ""), 40)
        options = {
            "--endpoint-url": self._endpoint,
            "--profile": self._profile,
            "--region": self._region,
            "--bucket": self._bucket,
            "--key": object_args["Key"],
            # S3 rejects a duration for this class, because the object stays restored.
            "--restore-request": "{}" if storage_class == "INTELLIGENT_TIERING" else "Days=7",
        }
        arguments = (word for option, value in options.items() if value for word in (option, value))
        return StoreFault(
            f"{error_prefix}: it is archived{f' as {storage_class}' if storage_class else ''}.",
            Advice(
                "Use another backup, or restore each file of this one in S3, which can take hours:",
                ShellCommand(shlex.join(("aws", "s3api", "restore-object", *arguments))),
            ),
            retryable=False,
        )

    def delete(self, name: str) -> None:
        with (
            contextlib.suppress(NotFound),
            self._convert_errors(f"{name} cannot be deleted from {self._name}"),
        ):
            self._client.delete_object(**self._make_object_args(name))

    def describe_kept_versions(self, name: str) -> str:
        """Say why deleting the existing object ``name`` would leave its data in the bucket, or return "".

        Versions are never deleted from here: they are the owner's protection against a wrong deletion.
        """
        object_args = self._make_object_args(name)
        with self._convert_errors(f"{name} cannot be looked up in {self._name}"):
            if self._look_up_object(object_args).get("VersionId", "null") == "null":
                return ""
            cure = "Give the bucket a lifecycle rule that expires noncurrent versions."
            try:
                rules = self._client.get_bucket_lifecycle_configuration(Bucket=self._bucket).get("Rules", ())
            except self._client.exceptions.ClientError as exc:
                rules = ()
                if _get_http_status(exc) != 404:
                    cure += " If it has one, allow s3:GetLifecycleConfiguration, so that etcdtui sees it."
        if any(_expires_versions(rule, object_args["Key"]) for rule in rules):
            return ""
        return f"“{self._name}” keeps pruned backups as versions, with all of their secrets. {cure}"

    def _make_object_args(self, name: str) -> dict[str, str]:
        return {"Bucket": self._bucket, "Key": self._prefix + resolve_object_name(name)}

    def _require_same_content(
        self,
        name: str,
        size: int,
        digest: str,
        progress: TransferCallback | None,
        cancelled: CancelEvent | None,
    ) -> None:
        """Raise NotAllowed if the stored object has different content, or NotFound if there is none."""
        stored = self.stat(name)
        if stored is None:
            raise NotFound(
                f"{name} was uploaded to {self._name}, but the object is not there.",
                "Upload it again. If this happens again, check the store's own log.",
            )
        if stored.size != size:
            raise make_name_taken_error(self._name, name)
        stored_digest = stored.digest or compute_object_digest(self, name, size, progress, cancelled)
        if stored_digest != digest:
            raise make_name_taken_error(self._name, name)

    def _upload_in_one_request(
        self, object_args: dict[str, str], content: bytes, digest: str, tracker: _UploadTracker
    ) -> None:
        """Upload a small file with a SHA-256 checksum, or with MD5 if the server does not support that."""

        def put(**extra_args: str) -> None:
            call = functools.partial(
                self._client.put_object, **object_args, **self._encryption_args, **extra_args
            )
            self._send_part(tracker.make_part(content, 0), call)

        if self._supports_sha256:
            # The server verifies this checksum before it stores the object, and reports it later.
            sha256 = base64.b64encode(bytes.fromhex(digest)).decode()
            try:
                self._create_if_absent(
                    functools.partial(put, ChecksumAlgorithm="SHA256", ChecksumSHA256=sha256)
                )
                return
            except self._client.exceptions.ClientError as exc:
                if not _is_checksum_unsupported(exc):
                    raise
                self._supports_sha256 = False  # the object is read back and compared instead
        self._create_if_absent(functools.partial(put, ContentMD5=_compute_md5_base64(content)))

    def _upload_in_parts(
        self, object_args: dict[str, str], source: io.BufferedReader, size: int, tracker: _UploadTracker
    ) -> None:
        """Upload a large file as a multipart upload, which is aborted if anything fails."""
        min_part_bytes = (size + _MAX_PARTS - 1) // _MAX_PARTS  # rounded up
        part_bytes = max(PART_BYTES, min_part_bytes)
        # The parts inherit the encryption, and S3 rejects these headers on them.
        upload_id = self._client.create_multipart_upload(**object_args, **self._encryption_args)["UploadId"]
        upload = {**object_args, "UploadId": upload_id}
        try:
            parts: list[dict[str, Any]] = []
            sent_bytes = 0
            while content := source.read(part_bytes):
                number = len(parts) + 1
                # Buckets with Object Lock require a checksum for each part; every server supports this one.
                upload_part = functools.partial(
                    self._client.upload_part,
                    **upload,
                    PartNumber=number,
                    ContentMD5=_compute_md5_base64(content),
                )
                response = self._send_part(tracker.make_part(content, sent_bytes), upload_part)
                parts.append({"PartNumber": number, "ETag": response["ETag"]})
                sent_bytes += len(content)
            complete_upload = functools.partial(
                self._client.complete_multipart_upload, **upload, MultipartUpload={"Parts": parts}
            )
            # 404 means that an earlier attempt completed the upload, and its response was lost.
            self._create_if_absent(complete_upload, exists_statuses=(404, 409, 412))
        except BaseException:
            with contextlib.suppress(Exception):  # the original error is reported
                self._client.abort_multipart_upload(**upload)
            raise

    def _send_part(self, part: _PartBody, call: Callable[..., Any]) -> Any:
        self._current_part = part
        try:
            return call(Body=part)
        finally:
            self._current_part = None

    def _create_if_absent(
        self, call: Callable[..., Any], exists_statuses: tuple[int, ...] = (409, 412)
    ) -> None:
        """Make ``call`` conditional on the object not existing. ``exists_statuses`` mean that it does.

        If the server does not support the condition, call without it and rely on the earlier check.
        """
        for condition in ({"IfNoneMatch": "*"}, {}):
            try:
                call(**condition)
                return
            except self._client.exceptions.ClientError as exc:
                status = _get_http_status(exc)
                if status in exists_statuses and _get_error_code(exc) != "ConditionalRequestConflict":
                    raise _ObjectExists from exc
                if status != 501 or not condition:  # 501 means that the condition is not implemented
                    raise

    def _before_send(self, **_: Any) -> None:
        """Tell the current part that further reads are for sending, no longer for computing its signature."""
        if self._current_part is not None:
            self._current_part.start_sending()

    @property
    def _client(self) -> Any:
        """The boto3 client, which is created on first use."""
        if self._cached_client is None:
            from etcdtui.stores.s3_connection import create_s3_client  # late, because it imports botocore

            boto3 = importlib.import_module("boto3")
            config = importlib.import_module("botocore.config").Config(
                connect_timeout=min(_CONNECT_TIMEOUT, self._stall_timeout),
                read_timeout=self._stall_timeout,
                retries={"mode": "standard", "total_max_attempts": _MAX_ATTEMPTS},
                tcp_keepalive=True,
                max_pool_connections=1,
                user_agent_extra="etcdtui",
                # Many compatible servers do not support the newer checksums, and
                # the whole object is compared anyway.
                request_checksum_calculation="when_required",
                response_checksum_validation="when_required",
                s3={"addressing_style": "path" if self._endpoint else "auto"},
            )
            session = boto3.session.Session(profile_name=self._profile, region_name=self._region)
            self._cached_client, self._proxy = create_s3_client(
                session, self._name, self._endpoint, self._ca, config
            )
            self._cached_client.meta.events.register("before-send.s3", self._before_send)
        return self._cached_client

    def _convert_errors(self, error_prefix: str) -> contextlib.AbstractContextManager[None]:
        from etcdtui.stores.s3_errors import convert_s3_errors  # late, because it imports botocore

        host = urlsplit(self._endpoint or "").hostname or "S3"
        return convert_s3_errors(
            self._name,
            host,
            error_prefix,
            lambda: self._proxy,
            self._encryption_args.get("ServerSideEncryption"),
        )


class _UploadCancelled(Exception):
    """Cancelled by the user in the middle of a request."""


class _ObjectExists(Exception):
    """An object with this name exists, created by another client or by an attempt whose response was lost."""


class _UploadTracker:
    """Progress and cancellation of one upload."""

    def __init__(self, meter: ProgressMeter, cancelled: CancelEvent) -> None:
        self.meter, self.cancelled = meter, cancelled

    def make_part(self, content: bytes, offset: int) -> _PartBody:
        return _PartBody(content, offset, self)


class _PartBody(io.BytesIO):
    """The body of one request, which reports progress as it is sent."""

    def __init__(self, content: bytes, offset: int, tracker: _UploadTracker) -> None:
        super().__init__(content)
        self._offset, self._tracker, self._is_sending = offset, tracker, False

    def start_sending(self) -> None:
        self._is_sending = True
        self._check_cancelled()

    def seek(self, offset: int, whence: int = io.SEEK_SET, /) -> int:
        if offset == 0 and whence == io.SEEK_SET:  # a rewind; progress resumes at ``start_sending``
            self._is_sending = False
        return super().seek(offset, whence)

    def read(self, size: int | None = -1, /) -> bytes:
        block = super().read(size)
        if self._is_sending:
            self._check_cancelled()
            self._tracker.meter.update(self._offset + self.tell())
        return block

    def _check_cancelled(self) -> None:
        if self._tracker.cancelled.is_set():
            raise _UploadCancelled


def _make_encryption_args(store_name: str, sse: str | None, kms_key_id: str | None) -> dict[str, str]:
    """Return boto's arguments for server-side encryption. Raises ConfigError."""
    if sse not in (None, "AES256", *_KMS_ALGORITHMS):
        raise ConfigError(
            f"{store_name}: {sse!r} is not a valid value for sse.",
            'Use "AES256" for keys that S3 manages, or "aws:kms" for a KMS key.',
        )
    if kms_key_id is None:
        return {"ServerSideEncryption": sse} if sse else {}
    if not kms_key_id or sse is None or sse not in _KMS_ALGORITHMS:
        raise ConfigError(
            f'{store_name}: sse_kms_key_id must name a key, and needs sse = "aws:kms".',
            "Set both, or remove sse_kms_key_id.",
        )
    return {"ServerSideEncryption": sse, "SSEKMSKeyId": kms_key_id}


def _get_archive_class(entry: Mapping[str, Any]) -> str:
    """Return the storage class of a listed object if it has to be restored, or else ""."""
    is_restored = "RestoreExpiryDate" in entry.get("RestoreStatus", {})
    storage_class = str(entry.get("StorageClass"))
    return storage_class if storage_class in _ARCHIVE_CLASSES and not is_restored else ""


def _expires_versions(rule: Mapping[str, Any], key: str) -> bool:
    """Return whether a lifecycle rule removes the only version of a deleted object."""
    conditions = rule.get("Filter", {}).get("And") or rule.get("Filter", {})
    expiration = rule.get("NoncurrentVersionExpiration", {})
    return (
        rule.get("Status") == "Enabled"
        and bool(expiration.get("NoncurrentDays"))
        and not expiration.get("NewerNoncurrentVersions")
        and not (conditions.get("Tag") or conditions.get("Tags"))
        and key.startswith(conditions.get("Prefix") or rule.get("Prefix") or "")
    )


def _get_error_code(exc: Any) -> str:
    return str(exc.response.get("Error", {}).get("Code", ""))


def _get_http_status(exc: Any) -> Any:
    return exc.response.get("ResponseMetadata", {}).get("HTTPStatusCode")


def _is_checksum_unsupported(exc: Any) -> bool:
    """Return whether the server rejected the checksum header rather than the content."""
    code = _get_error_code(exc)
    message = str(exc.response.get("Error", {}).get("Message", ""))
    is_about_checksum = "checksum" in message.lower() or code == "NotImplemented"
    return _get_http_status(exc) in (400, 501) and is_about_checksum and code not in _CONTENT_MISMATCH_CODES


def _compute_md5_base64(content: bytes) -> str:
    return base64.b64encode(hashlib.md5(content, usedforsecurity=False).digest()).decode()


def _parse_object_digest(response: dict[str, Any]) -> str | None:
    """Return the object's SHA-256 in hex, or None for a multipart upload or if the server keeps none."""
    checksum = response.get("ChecksumSHA256") or ""
    # The checksum of a multipart upload ends with "-" and the number of parts.
    if "-" in checksum or response.get("ChecksumType", "FULL_OBJECT") != "FULL_OBJECT":
        return None
    with contextlib.suppress(ValueError):
        raw = base64.b64decode(checksum, validate=True)
        return raw.hex() if len(raw) == 32 else None
    return None
