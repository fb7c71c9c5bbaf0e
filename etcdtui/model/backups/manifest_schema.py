"""The fields of a stored manifest, which ``manifest.py`` documents."""

from datetime import datetime
from typing import Annotated

from msgspec import Meta, Struct

from etcdtui.model.backups.verification import CheckOutcome

_Count = Annotated[int, Meta(ge=0)]
_Time = Annotated[datetime, Meta(tz=True)]


class _Strict(Struct, forbid_unknown_fields=True):
    pass


class StoredFile(_Strict):
    name: Annotated[str, Meta(pattern=r"^(?!\.\.?\Z)[^/\\\x00]+\Z")]  # without a directory
    size: _Count
    sha256: Annotated[str, Meta(pattern=r"^[0-9a-f]{64}\Z")]


class _Member(_Strict):
    id: Annotated[str, Meta(pattern=r"^[0-9a-f]{1,16}\Z")]
    name: str
    peer_urls: tuple[str, ...]
    client_urls: tuple[str, ...]
    learner: bool


class _Cluster(_Strict):
    name: str
    cluster_id: Annotated[str, Meta(pattern=r"^[0-9a-f]{0,16}\Z")]
    openshift_id: str
    members: list[_Member]


class _Versions(_Strict):
    openshift: str
    etcd: str
    storage: str


class _Origin(_Strict):
    member: str
    host: str


class _Keys(_Strict):
    live: _Count
    entries: _Count
    revisions: _Count


class _Check(_Strict):
    name: str
    outcome: CheckOutcome
    sentence: str
    details: tuple[str, ...] = ()


class _Copy(_Strict):
    place: str
    location: str
    time: _Time
    verified: str
    encrypted: tuple[StoredFile, ...] = ()


class StoredManifest(_Strict):
    schema: int
    etcdtui: str
    taken: _Time
    proven: _Time
    snapshot: StoredFile
    resources: StoredFile | None
    cluster: _Cluster
    versions: _Versions
    taken_on: _Origin
    revision: _Count
    keys: _Keys
    resource_revisions: dict[str, _Count]
    checks: list[_Check]
    copies: list[_Copy]
