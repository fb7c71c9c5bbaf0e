"""A store in a raw repository of Nexus, or on another server that supports HTTP PUT."""

import contextlib
import json
import os
import time
from collections.abc import Callable, Iterator, Mapping
from dataclasses import dataclass
from datetime import datetime
from email.utils import parsedate_to_datetime
from pathlib import Path
from typing import Any
from urllib.parse import quote, urlencode

from etcdtui.errors import ConfigError, EtcdTuiError, NotFound, UnexpectedOutput
from etcdtui.local_files import BLOCK_BYTES, CancelEvent, ProgressMeter, TransferCallback
from etcdtui.stores.base import (
    STALL_TIMEOUT,
    FilePath,
    StoreFault,
    StoreObjectInfo,
    check_file_count,
    check_object_name,
    is_readable_name,
    make_name_taken_error,
    make_upload_cancelled_error,
    read_file_blocks,
    resolve_object_name,
)
from etcdtui.stores.server_address import check_server_url

_REST_API_PATH = "service/rest/v1"
_INDEXING_DELAYS = (0.3, 0.7, 1.5)
"""Seconds to wait for an upload to appear in the Nexus search before reading the object back instead."""


@dataclass(frozen=True, slots=True)
class NexusSettings:
    """A raw repository, or another server that supports HTTP PUT."""

    url: str
    prefix: str = ""  # a directory in the repository
    ca: FilePath | None = None  # CA of the server
    # The password is looked up in this order: environment variable, keyring entry "etcdtui NAME", netrc.
    user: str | None = None
    user_env: str | None = None  # names of environment variables
    password_env: str | None = None
    netrc: FilePath | None = None  # default $NETRC, then ~/.netrc
    plain: bool = False  # allows http without TLS

    def open(self, name: str, environ: Mapping[str, str]) -> NexusStore:
        from etcdtui.stores.http import find_login

        if self.netrc:
            if not os.path.isfile(self.netrc):
                raise ConfigError(
                    f"{name}: there is no netrc file {self.netrc}.", "Check the store's netrc setting."
                )
            environ = {**environ, "NETRC": self.netrc}
        login = find_login(name, self.url, environ, self.user, (self.user_env, self.password_env))
        return NexusStore(name, self.url, prefix=self.prefix, login=login, ca=self.ca, plain=self.plain)


class NexusStore:
    """A repository at ``url``, such as ``https://nexus.example.com/repository/etcd``.

    ``prefix`` is a directory in it. ``login`` is a user and password (see ``http.find_login``), and ``ca`` is
    a file with the server's CA. Unencrypted HTTP is refused unless ``plain`` is set, because a backup
    contains every secret of the cluster.
    """

    privacy_advice = "Turn off anonymous access, or take this repository out of the anonymous role"

    def __init__(
        self,
        name: str,
        url: str,
        *,
        prefix: str = "",
        login: tuple[str, str] | None = None,
        ca: str | None = None,
        plain: bool = False,
        stall_timeout: float = STALL_TIMEOUT,
    ) -> None:
        check_server_url(name, url, "repository", "https://nexus.example.com/repository/NAME", plain=plain)
        self._name = name
        self._base_url = url.rstrip("/")
        directory = prefix.strip("/")
        self._prefix = f"{check_object_name(directory)}/" if directory else ""
        server, separator, repository = self._base_url.partition("/repository/")
        self._rest_url = f"{server}/{_REST_API_PATH}" if separator else ""
        self._repository = repository
        # Imported late, because parsing the configuration must not import urllib3.
        from etcdtui.stores.http import StoreHttpClient

        self._http = StoreHttpClient(name, url, login=login, ca=ca, stall_timeout=stall_timeout)
        self._uploaded_names: set[str] = set()

    @property
    def name(self) -> str:
        return self._name

    def is_public(self, name: str) -> bool | None:
        status = self._http.request_without_login(
            self._get_object_url(name), f"Could not check who can read {self._name}"
        )
        if 200 <= status <= 299:
            return True
        # A gateway may hide a private file behind 404.
        return False if status == 401 else None

    def put(
        self,
        file: Path,
        name: str,
        digest: str,
        progress: TransferCallback | None = None,
        cancelled: CancelEvent | None = None,
    ) -> None:
        """Upload a file in one streamed PUT. The server discards interrupted uploads."""
        check_object_name(name)
        error_prefix = f"{name} cannot be uploaded to {self._name}"
        size = file.stat().st_size
        body = read_file_blocks(
            file,
            ProgressMeter(name, size, progress),
            make_upload_cancelled_error(name, self._name),
            cancelled,
        )
        headers = {
            "Content-Length": str(size),
            "Content-Type": "application/octet-stream",
            # prevents overwriting on servers that support it; Nexus has a setting for that
            "If-None-Match": "*",
        }
        with contextlib.closing(body):
            status, _, response_body = self._http.request(
                "PUT",
                self._get_object_url(name),
                error_prefix=error_prefix,
                body=body,
                headers=headers,
                allowed_statuses=(409, 412),
            )
        if status in (409, 412):
            from etcdtui.stores.http import make_status_error

            response_text = response_body.decode("utf-8", "replace")
            cause = make_status_error(self._name, error_prefix, status, "", response_text)
            if status == 409 and self.stat(name) is None:
                hint = (
                    "Check that the repository accepts uploads. A WebDAV server must create missing "
                    "directories itself; otherwise, mount it and use a directory store."
                )
                raise StoreFault(cause.message, hint, retryable=False)
            raise make_name_taken_error(self._name, name) from cause
        self._uploaded_names.add(name)

    def list(
        self, under: str = "", limit: int | None = None, on_unreadable: Callable[[str], None] | None = None
    ) -> list[StoreObjectInfo]:
        """List the objects. This needs Nexus, because plain HTTP servers cannot list their contents."""
        error_prefix = f"The backups in {self._name} cannot be listed"
        files: list[StoreObjectInfo] = []
        prefix = f"{self._prefix}{under}/" if under else self._prefix
        token: str | None = ""  # empty for the first page, and None after the last
        asset_count = 0  # includes files of other users, which have to be read too
        while token is not None:
            check_file_count(self._name, asset_count, limit)
            query = {"repository": self._repository}
            if token:
                query["continuationToken"] = token
            response = self._query_rest_api("assets", query, error_prefix)
            if response is None:
                raise StoreFault(
                    f"{error_prefix}: it does not respond like Nexus.",
                    "Check that its url has the form https://HOST/repository/NAME. Another kind of server "
                    "only takes uploads, so mount it and use a directory store.",
                    retryable=False,
                )
            asset_count += len(response.get("items") or ())
            for asset in response.get("items") or ():
                path = str(asset.get("path") or "").lstrip("/")
                if not path.startswith(prefix):
                    continue
                info = self._parse_asset(path.removeprefix(self._prefix), asset)
                if info is not None:
                    files.append(info)
            token = response.get("continuationToken") or None
        return sorted(files, key=lambda stored: stored.name)

    def stat(self, name: str) -> StoreObjectInfo | None:
        error_prefix = f"{name} cannot be looked up in {self._name}"
        status, headers, _ = self._http.request(
            "HEAD", self._get_object_url(name), error_prefix=error_prefix, allowed_statuses=(404,)
        )
        if status == 404:
            return None
        length = headers.get("Content-Length", "")
        if not length.isdigit():
            raise UnexpectedOutput(
                f"{error_prefix}: the response has no Content-Length.",
                "Check the proxy in front of the store.",
            )
        return StoreObjectInfo(
            name, int(length), _parse_http_date(headers.get("Last-Modified")), self._search_digest(name)
        )

    @contextlib.contextmanager
    def open_object(self, name: str) -> Iterator[Iterator[bytes]]:
        error_prefix = f"{name} cannot be read from {self._name}"
        with self._http.open_response(
            "GET",
            self._get_object_url(name),
            error_prefix=error_prefix,
            headers={"Cache-Control": "no-cache"},
        ) as response:
            yield response.stream(BLOCK_BYTES)

    @contextlib.contextmanager
    def open_object_at(self, name: str, start: int) -> Iterator[tuple[int, Iterator[bytes]]]:
        """Open an object at ``start``. Not every server supports range requests."""
        if not start:
            with self.open_object(name) as blocks:
                yield 0, blocks
            return
        error_prefix = f"{name} cannot be read from {self._name}"
        headers = {"Cache-Control": "no-cache", "Range": f"bytes={start}-"}
        with self._http.open_response(
            "GET", self._get_object_url(name), error_prefix=error_prefix, headers=headers
        ) as response:
            is_requested_range = response.headers.get("Content-Range", "").startswith(f"bytes {start}-")
            if response.status == 206 and not is_requested_range:
                raise UnexpectedOutput(
                    f"{error_prefix}: it sent a different range than requested.",
                    "Check the proxy in front of it.",
                )
            offset = start if is_requested_range else 0
            yield offset, response.stream(BLOCK_BYTES)

    def delete(self, name: str) -> None:
        error_prefix = f"{name} cannot be deleted from {self._name}"
        self._http.request(
            "DELETE", self._get_object_url(name), error_prefix=error_prefix, allowed_statuses=(404,)
        )

    def _get_object_url(self, name: str) -> str:
        return f"{self._base_url}/{quote(self._prefix + resolve_object_name(name))}"

    def _search_digest(self, name: str) -> str | None:
        """Return the SHA-256 from the Nexus search, or None without Nexus or if it is not indexed yet."""
        path = self._prefix + resolve_object_name(name)
        # Only an object that was just uploaded is worth waiting for. No delay follows the last attempt.
        delays = _INDEXING_DELAYS if name in self._uploaded_names else ()
        for delay in (*delays, None):
            for search_term in (path, f"/{path}"):  # older and newer versions differ in the leading slash
                try:
                    response = self._query_rest_api(
                        "search/assets", {"repository": self._repository, "q": search_term}, ""
                    )
                except EtcdTuiError:
                    return None  # the object is read back instead
                if response is None:
                    return None
                for asset in response.get("items") or ():
                    checksums = asset.get("checksum") or {}
                    if str(asset.get("path") or "").lstrip("/") == path and checksums.get("sha256"):
                        return str(checksums["sha256"]).lower()
            if delay is not None:
                time.sleep(delay)
        return None

    def _query_rest_api(
        self, endpoint: str, query: dict[str, str], error_prefix: str
    ) -> dict[str, Any] | None:
        """Return one page of results from the REST API, or None if the server does not respond like Nexus."""
        if not self._rest_url:
            return None
        url = f"{self._rest_url}/{endpoint}?{urlencode(query)}"
        try:
            _, _, body = self._http.request(
                "GET", url, error_prefix=error_prefix, headers={"Accept": "application/json"}
            )
            response = json.loads(body)
        except NotFound, ValueError:
            return None
        return response if isinstance(response, dict) and isinstance(response.get("items"), list) else None

    def _parse_asset(self, name: str, asset: dict[str, Any]) -> StoreObjectInfo | None:
        """Return the metadata of a listed asset, or None if its name is invalid or it no longer exists."""
        size = asset.get("fileSize")  # missing in older versions
        if not is_readable_name(name):
            return None
        if not isinstance(size, int):
            return self.stat(name)
        checksum = (asset.get("checksum") or {}).get("sha256")
        modified = asset.get("lastModified")
        modified_at = None
        with contextlib.suppress(TypeError, ValueError):
            modified_at = datetime.fromisoformat(modified).timestamp()  # type: ignore[arg-type]
        digest = str(checksum).lower() if checksum else None
        return StoreObjectInfo(name, size, modified_at, digest)


def _parse_http_date(text: str | None) -> float | None:
    try:
        return parsedate_to_datetime(text).timestamp() if text else None
    except ValueError:
        return None
