"""A store in a raw repository of Nexus, or on another server that supports HTTP PUT."""

from __future__ import annotations

import contextlib
import json
import os
import time
from collections.abc import Iterator, Mapping
from dataclasses import dataclass
from datetime import datetime
from email.utils import parsedate_to_datetime
from pathlib import Path
from typing import Any
from urllib.parse import quote, urlencode

from etcdtui.errors import ConfigError, EtcdTuiError, NotFound, UnexpectedOutput
from etcdtui.local_files import BLOCK, Cancel, Meter, Progress
from etcdtui.stores.base import (
    SILENCE,
    FilePath,
    Stored,
    StoreFault,
    blocks_of,
    check_count,
    check_name,
    stopped,
    taken,
)
from etcdtui.stores.server_address import check_address

_REST = "service/rest/v1"
_SETTLING = (0.3, 0.7, 1.5)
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

    def __init__(
        self,
        name: str,
        url: str,
        *,
        prefix: str = "",
        login: tuple[str, str] | None = None,
        ca: str | None = None,
        plain: bool = False,
        silence: float = SILENCE,
    ) -> None:
        check_address(name, url, "repository", "https://nexus.example.com/repository/NAME", plain=plain)
        self._name = name
        self._base = url.rstrip("/")
        self._prefix = check_name(prefix.strip("/")) + "/" if prefix.strip("/") else ""
        server, mark, repository = self._base.partition("/repository/")
        self._rest = f"{server}/{_REST}" if mark else ""
        self._repository = repository
        from etcdtui.stores.http import Http  # late: parsing the configuration must not import urllib3

        self._http = Http(name, url, login=login, ca=ca, silence=silence)
        self._new: set[str] = set()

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
        """Upload a file in one streamed PUT. The server discards interrupted uploads."""
        what, size = f"{name} cannot be uploaded to {self._name}", file.stat().st_size
        body = blocks_of(file, Meter(name, size, progress), stopped(name, self._name), cancelled)
        headers = {
            "Content-Length": str(size),
            "Content-Type": "application/octet-stream",
            # prevents overwriting on servers that support it; Nexus has a setting for that
            "If-None-Match": "*",
        }
        with contextlib.closing(body):
            status, _, answer_body = self._http.ask(
                "PUT", self._url(name), what=what, body=body, headers=headers, fine=(409, 412)
            )
        if status in (409, 412):
            from etcdtui.stores.http import fault

            raise taken(self._name, name) from fault(
                self._name, what, status, "", answer_body.decode("utf-8", "replace")
            )
        self._new.add(name)

    def list(self, under: str = "") -> list[Stored]:
        """List the objects. This needs Nexus, because plain HTTP servers cannot list their contents."""
        what = f"The backups in {self._name} cannot be listed"
        files: list[Stored] = []
        prefix = f"{self._prefix}{under}/" if under else self._prefix
        token: str | None = ""
        seen = 0  # includes files of other users, which have to be read too
        while token is not None:
            check_count(self._name, seen)
            query = {"repository": self._repository} | ({"continuationToken": token} if token else {})
            answer = self._ask_rest("assets", query, what)
            if answer is None:
                raise StoreFault(
                    f"{what}: it does not respond like Nexus.", "It can only be written to.", again=False
                )
            seen += len(answer.get("items") or ())
            for asset in answer.get("items") or ():
                path = str(asset.get("path") or "").lstrip("/")
                if path.startswith(prefix):
                    files += self._stored(path.removeprefix(self._prefix), asset)
            token = answer.get("continuationToken") or None
        return sorted(files, key=lambda stored: stored.name)

    def stat(self, name: str) -> Stored | None:
        what = f"{name} cannot be looked up in {self._name}"
        status, headers, _ = self._http.ask("HEAD", self._url(name), what=what, fine=(404,))
        if status == 404:
            return None
        length = headers.get("Content-Length", "")
        if not length.isdigit():
            raise UnexpectedOutput(
                f"{what}: the response has no Content-Length.", "Check the proxy in front of the store."
            )
        return Stored(name, int(length), _http_date(headers.get("Last-Modified")), self._digest(name))

    @contextlib.contextmanager
    def read_back(self, name: str) -> Iterator[Iterator[bytes]]:
        what = f"{name} cannot be read from {self._name}"
        with self._http.open(
            "GET", self._url(name), what=what, headers={"Cache-Control": "no-cache"}
        ) as answer:
            yield answer.stream(BLOCK)

    @contextlib.contextmanager
    def read_on(self, name: str, begin: int) -> Iterator[tuple[int, Iterator[bytes]]]:
        """Open an object at ``start``. Not every server supports range requests."""
        if not begin:
            with self.read_back(name) as blocks:
                yield 0, blocks
            return
        what = f"{name} cannot be read from {self._name}"
        headers = {"Cache-Control": "no-cache", "Range": f"bytes={begin}-"}
        with self._http.open("GET", self._url(name), what=what, headers=headers) as answer:
            part = answer.headers.get("Content-Range", "").startswith(f"bytes {begin}-")
            if answer.status == 206 and not part:
                raise UnexpectedOutput(
                    f"{what}: it sent a different range than requested.", "Check the proxy in front of it."
                )
            yield begin if part else 0, answer.stream(BLOCK)

    def delete(self, name: str) -> None:
        what = f"{name} cannot be deleted from {self._name}"
        self._http.ask("DELETE", self._url(name), what=what, fine=(404,))

    def _url(self, name: str) -> str:
        return f"{self._base}/{quote(self._prefix + check_name(name))}"

    def _digest(self, name: str) -> str | None:
        """Return the SHA-256 from the Nexus search, or None without Nexus or if it is not indexed yet."""
        path = self._prefix + name
        for pause in (*(_SETTLING if name in self._new else ()), None):
            for asked in (path, f"/{path}"):  # older and newer versions differ in the leading slash
                try:
                    answer = self._ask_rest("search/assets", {"repository": self._repository, "q": asked}, "")
                except EtcdTuiError:
                    return None  # the object is read back instead
                if answer is None:
                    return None
                for asset in answer.get("items") or ():
                    checksums = asset.get("checksum") or {}
                    if str(asset.get("path") or "").lstrip("/") == path and checksums.get("sha256"):
                        return str(checksums["sha256"]).lower()
            if pause is not None:
                time.sleep(pause)
        return None

    def _ask_rest(self, what: str, query: dict[str, str], sentence: str) -> dict[str, Any] | None:
        if not self._rest:
            return None
        url = f"{self._rest}/{what}?{urlencode(query)}"
        try:
            _, _, said = self._http.ask("GET", url, what=sentence, headers={"Accept": "application/json"})
            answer = json.loads(said)
        except (NotFound, ValueError):
            return None
        return answer if isinstance(answer, dict) and isinstance(answer.get("items"), list) else None

    def _stored(self, name: str, asset: dict[str, Any]) -> tuple[Stored, ...]:
        size = asset.get("fileSize")  # missing in older versions
        try:
            check_name(name)
        except ConfigError:
            return ()  # not a name that etcdtui creates
        if not isinstance(size, int):
            known = self.stat(name)
            return (known,) if known else ()
        checksum = (asset.get("checksum") or {}).get("sha256")
        modified = asset.get("lastModified")
        when = None
        with contextlib.suppress(TypeError, ValueError):
            when = datetime.fromisoformat(modified).timestamp()  # type: ignore[arg-type]
        return (Stored(name, size, when, str(checksum).lower() if checksum else None),)


def _http_date(text: str | None) -> float | None:
    try:
        return parsedate_to_datetime(text).timestamp() if text else None
    except ValueError:
        return None
