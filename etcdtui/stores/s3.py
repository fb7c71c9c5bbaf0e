"""A store in an S3 bucket, on Amazon or a compatible server: MinIO, Ceph, OpenShift Data Foundation."""

from __future__ import annotations

import base64
import contextlib
import functools
import hashlib
import importlib
import importlib.util
import io
import threading
from collections.abc import Callable, Iterator, Mapping
from dataclasses import dataclass
from pathlib import Path
from typing import Any
from urllib.parse import urlsplit

from etcdtui.errors import Cancelled, ConfigError, EtcdTuiError, NotFound, UnexpectedOutput, advise_extra
from etcdtui.local_files import BLOCK, Cancel, Meter, Progress, faults
from etcdtui.stores.base import SILENCE, FilePath, Stored, check_count, check_name, digest_of, stopped, taken
from etcdtui.stores.server_address import check_address, trusting

PART_SIZE = 8 * 1024 * 1024
"""The size of the parts that are held in memory and uploaded. Smaller files need only one request."""

_MOST_PARTS = 10_000
_CONNECT = 20.0  # seconds, also the timeout for each uploaded block
_TRIES = 3  # for each request, with backoff
_WRONG_CONTENT = ("BadDigest", "XAmzContentChecksumMismatch")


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
        silence: float = SILENCE,
    ) -> None:
        if importlib.util.find_spec("boto3") is None:
            raise ConfigError(
                f"{name} is a store of kind s3, but boto3 is not installed.", advise_extra("s3")
            )
        if not bucket or "/" in bucket:
            raise ConfigError(
                f"{name}: {bucket!r} is not a valid bucket name.", "Give only the name, without s3://."
            )
        if endpoint is not None:
            check_address(name, endpoint, "endpoint", "https://s3.example.com", plain=plain)
        trusting(name, ca)
        self._name, self._bucket, self._silence = name, bucket, silence
        self._prefix = check_name(prefix.strip("/")) + "/" if prefix.strip("/") else ""
        self._endpoint, self._region, self._profile, self._ca = endpoint, region, profile, ca
        self._made: Any = None
        self._sending: _Part | None = None
        self._new_checksums = True  # until the server rejects them, as some compatible ones do

    @property
    def name(self) -> str:
        return self._name

    def put(
        self,
        file: Path,
        name: str,
        digest: str,
        progress: Progress | None = None,
        cancelled: Cancel | None = None,
    ) -> None:
        """Upload a file, in parts if it is large. An existing object with the same content is kept."""
        size = file.stat().st_size
        place = self._place(name)
        if self.stat(name) is not None:
            return self._must_be(name, size, digest, progress, cancelled)
        flow = _Flow(Meter(name, size, progress), cancelled or threading.Event())
        try:
            with (
                faults(f"{file} cannot be read"),
                self._faults(f"{name} cannot be uploaded to {self._name}"),
                file.open("rb") as source,
            ):
                for left in reversed(range(_TRIES)):
                    source.seek(0)
                    try:
                        if size <= PART_SIZE:
                            self._put_whole(place, source.read(), digest, flow)
                        else:
                            self._put_parts(place, source, size, flow)
                        break
                    except self._client.exceptions.ClientError as exc:
                        # Another client changed the object meanwhile: S3 requires a complete new upload.
                        if not left or _code(exc) != "ConditionalRequestConflict":
                            raise
        except _Exists:
            self._must_be(name, size, digest, progress, cancelled)
        except EtcdTuiError as exc:
            if flow.cancelled.is_set() and not isinstance(exc, Cancelled):
                raise stopped(name, self._name) from exc
            raise
        except _Stop as exc:
            raise stopped(name, self._name) from exc

    def list(self, under: str = "") -> list[Stored]:
        files: list[Stored] = []
        what = f"The backups in {self._name} cannot be listed"
        more: dict[str, str] = {}
        prefix = f"{self._prefix}{under}/" if under else self._prefix
        while True:
            with self._faults(what):
                answer = self._client.list_objects_v2(Bucket=self._bucket, Prefix=prefix, **more)
            if "IsTruncated" not in answer:
                raise UnexpectedOutput(f"{what}: it does not respond like S3.", "Check the endpoint.")
            for entry in answer.get("Contents", ()):
                name = str(entry["Key"]).removeprefix(self._prefix)
                with contextlib.suppress(ConfigError):  # not a name that etcdtui creates
                    files.append(Stored(check_name(name), entry["Size"], entry["LastModified"].timestamp()))
            check_count(self._name, len(files))
            token = answer.get("NextContinuationToken")
            if not answer["IsTruncated"] or not token:
                return files
            more = {"ContinuationToken": token}

    def stat(self, name: str) -> Stored | None:
        """Return the metadata of one object, or None if it does not exist.

        The digest is known only for objects uploaded in one request, and only if the server keeps it.
        """
        place = self._place(name)
        try:
            with self._faults(f"{name} cannot be looked up in {self._name}"):
                answer = self._head(place)
        except NotFound:
            return None
        return Stored(name, answer["ContentLength"], answer["LastModified"].timestamp(), _full_digest(answer))

    def _head(self, place: dict[str, str]) -> Any:
        if self._new_checksums:
            try:
                return self._client.head_object(**place, ChecksumMode="ENABLED")
            except self._client.exceptions.ClientError as exc:
                if exc.response.get("ResponseMetadata", {}).get("HTTPStatusCode") not in (400, 501):
                    raise  # responses to HEAD have no body that explains the error
        return self._client.head_object(**place)

    @contextlib.contextmanager
    def read_back(self, name: str) -> Iterator[Iterator[bytes]]:
        with self.read_on(name, 0) as (_, blocks):
            yield blocks

    @contextlib.contextmanager
    def read_on(self, name: str, begin: int) -> Iterator[tuple[int, Iterator[bytes]]]:
        """Open an object at ``start``. S3 supports range requests, but compatible servers may not."""
        only = {"Range": f"bytes={begin}-"} if begin else {}
        with self._faults(f"{name} cannot be read from {self._name}"):
            answer = self._client.get_object(**self._place(name), **only)
            body = answer["Body"]
            try:
                part = str(answer.get("ContentRange") or "").startswith(f"bytes {begin}-")
                yield begin if part else 0, body.iter_chunks(BLOCK)
            finally:
                body.close()

    def delete(self, name: str) -> None:
        with contextlib.suppress(NotFound), self._faults(f"{name} cannot be deleted from {self._name}"):
            self._client.delete_object(**self._place(name))

    def _place(self, name: str) -> dict[str, str]:
        return {"Bucket": self._bucket, "Key": self._prefix + check_name(name)}

    def _must_be(
        self, name: str, size: int, digest: str, progress: Progress | None, cancelled: Cancel | None
    ) -> None:
        """Raise NotAllowed if the stored object has different content, or NotFound if there is none."""
        found = self.stat(name)
        if found is None:
            raise NotFound(
                f"{name} was uploaded to {self._name}, but the object is not there.",
                "Upload it again. If this happens again, check the store's own log. The local copy is kept.",
            )
        if found.size != size:
            raise taken(self._name, name)
        if (found.digest or digest_of(self, name, size, progress, cancelled)) != digest:
            raise taken(self._name, name)

    def _put_whole(self, place: dict[str, str], content: bytes, digest: str, flow: _Flow) -> None:
        def put(**only: str) -> None:
            call = functools.partial(self._client.put_object, **place, **only)
            self._send(flow.part(content, 0), call)

        if self._new_checksums:
            # The server verifies this checksum before it stores the object, and reports it later.
            sha256 = base64.b64encode(bytes.fromhex(digest)).decode()
            try:
                self._once(functools.partial(put, ChecksumAlgorithm="SHA256", ChecksumSHA256=sha256))
                return
            except self._client.exceptions.ClientError as exc:
                if not _unknown_checksum(exc):
                    raise
                self._new_checksums = False  # the object is read back and compared instead
        self._once(functools.partial(put, ContentMD5=_md5(content)))

    def _put_parts(self, place: dict[str, str], source: io.BufferedReader, size: int, flow: _Flow) -> None:
        length = max(PART_SIZE, -(-size // _MOST_PARTS))
        upload = {**place, "UploadId": self._client.create_multipart_upload(**place)["UploadId"]}
        try:
            parts: list[dict[str, Any]] = []
            done = 0
            while content := source.read(length):
                number = len(parts) + 1
                # Buckets with Object Lock require a checksum for each part; every server supports this one.
                upload_part = functools.partial(
                    self._client.upload_part, **upload, PartNumber=number, ContentMD5=_md5(content)
                )
                answer = self._send(flow.part(content, done), upload_part)
                parts.append({"PartNumber": number, "ETag": answer["ETag"]})
                done += len(content)
            whole = {"Parts": parts}
            self._once(
                lambda **only: self._client.complete_multipart_upload(
                    **upload, MultipartUpload=whole, **only
                ),
                exists=(404, 409, 412),  # 404: an earlier attempt completed it, and its response was lost
            )
        except BaseException:
            with contextlib.suppress(Exception):  # the original error is reported
                self._client.abort_multipart_upload(**upload)
            raise

    def _send(self, part: _Part, call: Callable[..., Any]) -> Any:
        self._sending = part
        try:
            return call(Body=part)
        finally:
            self._sending = None

    def _once(self, call: Callable[..., Any], exists: tuple[int, ...] = (409, 412)) -> None:
        """Make ``call`` conditional on the object not existing. ``exists_statuses`` mean that it does.

        If the server does not support the condition, call without it and rely on the earlier check.
        """
        for only in ({"IfNoneMatch": "*"}, {}):
            try:
                call(**only)
                return
            except self._client.exceptions.ClientError as exc:
                status = exc.response.get("ResponseMetadata", {}).get("HTTPStatusCode")
                if status in exists and _code(exc) != "ConditionalRequestConflict":
                    raise _Exists from exc
                if status != 501 or not only:
                    raise

    def _before_send(self, **_: Any) -> None:
        """Tell the current part that further reads are for sending, no longer for computing its signature."""
        if self._sending is not None:
            self._sending.begin()

    @property
    def _client(self) -> Any:
        if self._made is None:
            where = urlsplit(self._endpoint or "https://s3.amazonaws.com")
            from etcdtui.stores.http import proxy_of  # late, because it imports urllib3

            # Validate the proxy first. boto reads it too, and its errors would reveal the proxy's address.
            proxy_of(where.scheme, where.hostname or "")
            boto3 = importlib.import_module("boto3")
            config = importlib.import_module("botocore.config").Config(
                connect_timeout=min(_CONNECT, self._silence),
                read_timeout=self._silence,
                retries={"mode": "standard", "total_max_attempts": _TRIES},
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
            self._made = session.client("s3", endpoint_url=self._endpoint, verify=self._ca, config=config)
            self._made.meta.events.register("before-send.s3", self._before_send)
        return self._made

    def _faults(self, what: str) -> contextlib.AbstractContextManager[None]:
        from etcdtui.stores.s3_errors import s3_faults  # late, because it imports botocore

        host = urlsplit(self._endpoint or "").hostname or "S3"
        return s3_faults(self._name, host, what)


class _Stop(Exception):
    """Cancelled by the user in the middle of a request."""


class _Exists(Exception):
    """An object with this name exists, created by another client or by an attempt whose response was lost."""


class _Flow:
    """Progress and cancellation of one upload."""

    def __init__(self, meter: Meter, cancelled: Cancel) -> None:
        self.meter, self.cancelled = meter, cancelled

    def part(self, content: bytes, offset: int) -> _Part:
        return _Part(content, offset, self)


class _Part(io.BytesIO):
    """The body of one request, which reports progress as it is sent."""

    def __init__(self, content: bytes, offset: int, flow: _Flow) -> None:
        super().__init__(content)
        self._offset, self._flow, self._goes = offset, flow, False

    def begin(self) -> None:
        self._goes = True
        self._stop()

    def seek(self, offset: int, whence: int = io.SEEK_SET, /) -> int:
        if offset == 0 and whence == io.SEEK_SET:
            self._goes = False
        return super().seek(offset, whence)

    def read(self, size: int | None = -1, /) -> bytes:
        block = super().read(size)
        if self._goes:
            self._stop()
            self._flow.meter.at(self._offset + self.tell())
        return block

    def _stop(self) -> None:
        if self._flow.cancelled.is_set():
            raise _Stop


def _code(exc: Any) -> str:
    return str(exc.response.get("Error", {}).get("Code", ""))


def _unknown_checksum(exc: Any) -> bool:
    """Return whether the server rejected the checksum header rather than the content."""
    error, meta = exc.response.get("Error", {}), exc.response.get("ResponseMetadata", {})
    named = "checksum" in str(error.get("Message", "")).lower() or _code(exc) == "NotImplemented"
    return meta.get("HTTPStatusCode") in (400, 501) and named and _code(exc) not in _WRONG_CONTENT


def _md5(content: bytes) -> str:
    return base64.b64encode(hashlib.md5(content, usedforsecurity=False).digest()).decode()


def _full_digest(answer: dict[str, Any]) -> str | None:
    """Return the object's SHA-256 in hex, or None for a multipart upload or if the server keeps none."""
    told = answer.get("ChecksumSHA256") or ""
    if "-" in told or answer.get("ChecksumType", "FULL_OBJECT") != "FULL_OBJECT":
        return None
    with contextlib.suppress(ValueError):
        raw = base64.b64decode(told, validate=True)
        return raw.hex() if len(raw) == 32 else None
    return None
