"""Manifest of a verified backup: its cluster, the verification results, and its copies.

One JSON object, schema 1; all sizes in bytes, all times ISO 8601 with a zone, all digests sha256 in hex::

    {
      "schema": 1,
      "etcdtui": "0.3.0",                       version of etcdtui that wrote it
      "taken": "2026-11-23T02:00:04+00:00",     when the backup was taken
      "proven": "2026-11-23T02:01:10+00:00",    when it was verified
      "snapshot": {"name": "snapshot_….db", "size": 96468992, "sha256": "…"},
      "resources": {"name": "static_kuberesources_….tar.gz", "size": 71680, "sha256": "…"},   or null
      "cluster": {
        "name": "prod",                         name in the configuration
        "cluster_id": "ead669ce1fbfb346",       etcd's, hex; "" if unknown
        "openshift_id": "8c1f…",                ClusterVersion's clusterID in the snapshot; "" if unknown
        "members": [{"id": "6fc1e7c9db35841d", "name": "masternode1", "peer_urls": ["https://…"],
                     "client_urls": ["https://…"], "learner": false}]
      },
      "versions": {"openshift": "4.16.3", "etcd": "3.5.14", "storage": ""},
      "taken_on": {"member": "masternode1", "host": "core@masternode1"},
      "revision": 18442107,                     of the last key
      "keys": {"live": 7312, "entries": 9120, "revisions": 9001},
      "resource_revisions": {"etcd": 9, "kube-apiserver": 12},
      "checks": [{"name": "digest", "outcome": "ok", "sentence": "The sha256 …"}],
      "copies": [{"place": "nexus", "location": "https://…", "time": "2026-…", "verified": "sha256 …",
                  "encrypted": [{"name": "snapshot_….db.age", "size": 96492744, "sha256": "…"}]}]
    }

``encrypted`` lists the encrypted files in that location, if any. ``snapshot`` and ``resources`` describe the
originals.

The check ``restored`` is the result of a rehearsal, with its time and etcd version in ``details``.

``entries`` is the key count of etcdctl up to 3.5, and ``live`` is that of 3.6 and newer. A manifest decides
what is restored, so it is parsed strictly and unknown keys are errors.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Mapping
from dataclasses import dataclass
from datetime import datetime
from typing import Any, Final, TypeVar

from etcdtui.errors import EtcdTuiError
from etcdtui.model.backups.verification import (
    EXTERNAL_CHECK,
    IDENTITY_CHECK,
    OPENSHIFT_CHECK,
    Check,
    CheckOutcome,
)
from etcdtui.model.membership.cluster_version import ClusterVersion
from etcdtui.model.membership.members import Member
from etcdtui.text import sanitize

SCHEMA_VERSION: Final = 1
MANIFEST_SUFFIX: Final = ".manifest.json"
_T = TypeVar("_T")
_SHA256_PATTERN = re.compile(r"[0-9a-f]{64}\Z")
_HEX_ID_PATTERN = re.compile(r"[0-9a-f]{1,16}\Z")


class BadManifest(EtcdTuiError):
    """A manifest is invalid. The message names the offending field."""


@dataclass(frozen=True, slots=True)
class ManifestFile:
    """One file of the backup. ``size`` in bytes, ``sha256`` in hex."""

    name: str
    size: int
    sha256: str


@dataclass(frozen=True, slots=True)
class RecordedCopy:
    """A copy of the backup, as recorded in the manifest.

    ``verified`` says how it was compared with the original, and is empty if it was not. ``encrypted`` lists
    the encrypted files in that location, if any.
    """

    location_name: str
    location: str
    time: datetime
    verified: str = ""
    encrypted: tuple[ManifestFile, ...] = ()


@dataclass(frozen=True, slots=True)
class Manifest:
    """Manifest of a backup. All times have a zone."""

    etcdtui_version: str
    taken_at: datetime
    verified_at: datetime
    snapshot: ManifestFile
    resources: ManifestFile | None
    cluster: str
    members: tuple[Member, ...]
    revision: int
    live_keys: int
    entries: int
    revisions: int
    checks: tuple[Check, ...]
    cluster_id: str = ""
    openshift_id: str = ""
    openshift_version: str = ""
    etcd_version: str = ""
    storage_version: str = ""
    member: str = ""
    host: str = ""
    resource_revisions: tuple[tuple[str, int], ...] = ()
    copies: tuple[RecordedCopy, ...] = ()

    @property
    def files(self) -> tuple[ManifestFile, ...]:
        """The files of the backup."""
        return (self.snapshot, self.resources) if self.resources is not None else (self.snapshot,)

    @property
    def is_good(self) -> bool:
        """Whether all checks passed when it was written. The backup's cluster may be unknown."""
        return bool(self.checks) and all(check.ok or check.is_origin_unknown for check in self.checks)

    @property
    def is_identified(self) -> bool:
        """Whether the backup's cluster was confirmed at its verification."""
        return all(check.ok for check in self.checks if check.name == IDENTITY_CHECK)

    @property
    def is_external(self) -> bool:
        """Whether it is the record of a verification of files that have no manifest beside them."""
        return any(check.name == EXTERNAL_CHECK for check in self.checks)

    @property
    def is_taken_by_etcdtui(self) -> bool:
        """Only the run that takes a backup knows etcd's version. One that is merely copied has none."""
        return bool(self.etcd_version)

    @property
    def openshift(self) -> ClusterVersion:
        return ClusterVersion(self.openshift_id, self.openshift_version)

    @property
    def has_identity_from_snapshot(self) -> bool:
        """Whether the cluster ID and release were read from the snapshot.

        Otherwise they may be those of the cluster that was connected during the verification.
        """
        return any(check.name == OPENSHIFT_CHECK for check in self.checks)

    @property
    def z_stream(self) -> str:
        """Full OpenShift version, for example 4.16.3. A restore requires the same one."""
        return self.openshift_version


def manifest_to_json(manifest: Manifest) -> dict[str, Any]:
    """Return the JSON object that the module docstring documents."""
    return {
        "schema": SCHEMA_VERSION,
        "etcdtui": manifest.etcdtui_version,
        "taken": manifest.taken_at.isoformat(),
        "proven": manifest.verified_at.isoformat(),
        "snapshot": _file_to_json(manifest.snapshot),
        "resources": _file_to_json(manifest.resources) if manifest.resources is not None else None,
        "cluster": {
            "name": manifest.cluster,
            "cluster_id": manifest.cluster_id,
            "openshift_id": manifest.openshift_id,
            "members": [_member_to_json(member) for member in manifest.members],
        },
        "versions": {
            "openshift": manifest.openshift_version,
            "etcd": manifest.etcd_version,
            "storage": manifest.storage_version,
        },
        "taken_on": {"member": manifest.member, "host": manifest.host},
        "revision": manifest.revision,
        "keys": {"live": manifest.live_keys, "entries": manifest.entries, "revisions": manifest.revisions},
        "resource_revisions": dict(manifest.resource_revisions),
        "checks": [_check_to_json(check) for check in manifest.checks],
        "copies": [_copy_to_json(copy) for copy in manifest.copies],
    }


def _check_to_json(check: Check) -> dict[str, Any]:
    fields: dict[str, Any] = {"name": check.name, "outcome": check.outcome.value, "sentence": check.message}
    if check.details:
        fields["details"] = list(check.details)
    return fields


def _copy_to_json(copy: RecordedCopy) -> dict[str, Any]:
    fields: dict[str, Any] = {
        "place": copy.location_name,
        "location": copy.location,
        "time": copy.time.isoformat(),
        "verified": copy.verified,
    }
    if copy.encrypted:
        fields["encrypted"] = [_file_to_json(file) for file in copy.encrypted]
    return fields


def _file_to_json(file: ManifestFile) -> dict[str, Any]:
    return {"name": file.name, "size": file.size, "sha256": file.sha256}


def _member_to_json(member: Member) -> dict[str, Any]:
    return {
        "id": member.hex_id,
        "name": member.name,
        "peer_urls": list(member.peer_urls),
        "client_urls": list(member.client_urls),
        "learner": member.learner,
    }


def manifest_from_json(data: object) -> Manifest:
    """Parse a manifest strictly. Raises ``BadManifest`` with a message that names the offending field."""
    if isinstance(data, dict) and type(data.get("schema")) is int and data["schema"] != SCHEMA_VERSION:
        raise BadManifest(
            f"The manifest has schema {data['schema']}, "
            f"but this etcdtui only supports schema {SCHEMA_VERSION}.",
            "Read it with the etcdtui that wrote it, or a newer one.",
        )
    root = _StrictObject(data, "")
    root.read("schema", _parse_number)
    cluster = root.read("cluster", _StrictObject)
    versions = root.read("versions", _StrictObject)
    taken_on = root.read("taken_on", _StrictObject)
    keys = root.read("keys", _StrictObject)
    manifest = Manifest(
        etcdtui_version=root.read("etcdtui", _parse_string),
        taken_at=root.read("taken", _parse_time),
        verified_at=root.read("proven", _parse_time),
        snapshot=root.read("snapshot", _parse_file),
        resources=root.read("resources", _parse_optional_file),
        cluster=cluster.read("name", _parse_string),
        members=cluster.read("members", _make_list_parser(_parse_member)),
        cluster_id=cluster.read("cluster_id", _parse_hex_id),
        openshift_id=cluster.read("openshift_id", _parse_string),
        openshift_version=versions.read("openshift", _parse_string),
        etcd_version=versions.read("etcd", _parse_string),
        storage_version=versions.read("storage", _parse_string),
        member=taken_on.read("member", _parse_string),
        host=taken_on.read("host", _parse_string),
        revision=root.read("revision", _parse_number),
        live_keys=keys.read("live", _parse_number),
        entries=keys.read("entries", _parse_number),
        revisions=keys.read("revisions", _parse_number),
        resource_revisions=root.read("resource_revisions", _parse_number_map),
        checks=root.read("checks", _make_list_parser(_parse_check)),
        copies=root.read("copies", _make_list_parser(_parse_copy)),
    )
    for fields in (root, cluster, versions, taken_on, keys):
        fields.reject_unread_keys()
    return manifest


class _StrictObject:
    """A JSON object in which every key must be read."""

    def __init__(self, value: object, path: str) -> None:
        if not isinstance(value, dict) or not all(isinstance(key, str) for key in value):
            raise _make_field_error(path, "must be an object")
        self._value: Mapping[str, object] = value
        self._path = path
        self._unread_keys = set(value)

    def read(self, key: str, parse: Callable[[object, str], _T]) -> _T:
        path = f"{self._path}.{key}" if self._path else key
        if key not in self._value:
            raise _make_field_error(path, "is missing")
        self._unread_keys.discard(key)
        return parse(self._value[key], path)

    def read_optional(self, key: str, parse: Callable[[object, str], _T], default: _T) -> _T:
        return self.read(key, parse) if key in self._value else default

    def reject_unread_keys(self) -> None:
        if self._unread_keys:
            key = sanitize(sorted(self._unread_keys)[0], 40)
            raise _make_field_error(f"{self._path}.{key}" if self._path else key, "is not a known field")


def _make_field_error(path: str, problem: str) -> BadManifest:
    return BadManifest(f"The manifest is not valid: {path or 'it'} {problem}.")


def _parse_string(value: object, path: str) -> str:
    if not isinstance(value, str):
        raise _make_field_error(path, "must be a string")
    return value


def _parse_hex_id(value: object, path: str) -> str:
    if value != "" and (not isinstance(value, str) or not _HEX_ID_PATTERN.match(value)):
        raise _make_field_error(path, "must be up to 16 hexadecimal digits")
    return str(value)


def _parse_number(value: object, path: str) -> int:
    if type(value) is not int or value < 0:
        raise _make_field_error(path, "must be a whole number, zero or more")
    return value


def _parse_time(value: object, path: str) -> datetime:
    try:
        time = datetime.fromisoformat(_parse_string(value, path))
    except ValueError as exc:
        raise _make_field_error(path, "must be a time like 2026-11-23T02:00:04+00:00") from exc
    if time.tzinfo is None:
        raise _make_field_error(path, "must include a time zone")
    return time


def _make_list_parser(parse: Callable[[object, str], _T]) -> Callable[[object, str], tuple[_T, ...]]:
    def parse_list(value: object, path: str) -> tuple[_T, ...]:
        if not isinstance(value, list):
            raise _make_field_error(path, "must be a list")
        return tuple(parse(item, f"{path}[{index}]") for index, item in enumerate(value))

    return parse_list


def _parse_number_map(value: object, path: str) -> tuple[tuple[str, int], ...]:
    if not isinstance(value, dict):
        raise _make_field_error(path, "must be an object")
    return tuple(
        (_parse_string(key, path), _parse_number(number, f"{path}.{key}")) for key, number in value.items()
    )


def _parse_file(value: object, path: str) -> ManifestFile:
    fields = _StrictObject(value, path)
    name = fields.read("name", _parse_string)
    sha256 = fields.read("sha256", _parse_string)
    if not name or "/" in name or "\\" in name or "\0" in name or name in (".", ".."):
        raise _make_field_error(f"{path}.name", "must be a file name without a directory")
    if not _SHA256_PATTERN.match(sha256):
        raise _make_field_error(f"{path}.sha256", "must be 64 hexadecimal digits")
    file = ManifestFile(name, fields.read("size", _parse_number), sha256)
    fields.reject_unread_keys()
    return file


def _parse_optional_file(value: object, path: str) -> ManifestFile | None:
    return None if value is None else _parse_file(value, path)


def _parse_member(value: object, path: str) -> Member:
    fields = _StrictObject(value, path)
    member_id = fields.read("id", _parse_hex_id)
    if not member_id:
        raise _make_field_error(f"{path}.id", "is empty")
    name = fields.read("name", _parse_string)
    peer_urls = fields.read("peer_urls", _make_list_parser(_parse_string))
    client_urls = fields.read("client_urls", _make_list_parser(_parse_string))
    learner = fields.read("learner", _parse_bool)
    fields.reject_unread_keys()
    return Member(int(member_id, 16), name, peer_urls, client_urls, learner)


def _parse_bool(value: object, path: str) -> bool:
    if not isinstance(value, bool):
        raise _make_field_error(path, "must be true or false")
    return value


def _parse_check(value: object, path: str) -> Check:
    fields = _StrictObject(value, path)
    name = fields.read("name", _parse_string)
    outcome_text = fields.read("outcome", _parse_string)
    try:
        outcome = CheckOutcome(outcome_text)
    except ValueError as exc:
        raise _make_field_error(f"{path}.outcome", f"must be one of {', '.join(CheckOutcome)}") from exc
    message = fields.read("sentence", _parse_string)
    empty: tuple[str, ...] = ()
    details = fields.read_optional("details", _make_list_parser(_parse_string), empty)
    fields.reject_unread_keys()
    return Check(name, outcome, message, details)


def _parse_copy(value: object, path: str) -> RecordedCopy:
    fields = _StrictObject(value, path)
    location_name = fields.read("place", _parse_string)
    location = fields.read("location", _parse_string)
    time = fields.read("time", _parse_time)
    verified = fields.read("verified", _parse_string)
    empty: tuple[ManifestFile, ...] = ()
    encrypted = fields.read_optional("encrypted", _make_list_parser(_parse_file), empty)
    fields.reject_unread_keys()
    return RecordedCopy(location_name, location, time, verified, encrypted)
