"""Manifest of a verified backup: its cluster, the verification results, and its copies.

One JSON object, schema 1; all sizes in bytes, all times ISO 8601 with a zone, all digests sha256 in hex::

    {
      "schema": 1,
      "etcdtui": "X.Y.Z",                       version of etcdtui that wrote it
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

from dataclasses import dataclass
from datetime import datetime
from functools import lru_cache
from typing import TYPE_CHECKING, Any, Final

from etcdtui.errors import EtcdTuiError
from etcdtui.model.backups.verification import (
    EXTERNAL_CHECK,
    IDENTITY_CHECK,
    OPENSHIFT_CHECK,
    Check,
)
from etcdtui.model.membership.cluster_version import ClusterVersion
from etcdtui.model.membership.members import Member
from etcdtui.text import sanitize

if TYPE_CHECKING:
    from etcdtui.model.backups.manifest_schema import StoredFile

SCHEMA_VERSION: Final = 1
MANIFEST_SUFFIX: Final = ".manifest.json"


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
    import msgspec  # slow to import, and not needed at start-up

    from etcdtui.model.backups.manifest_schema import StoredManifest

    if isinstance(data, dict) and type(data.get("schema")) is int and data["schema"] != SCHEMA_VERSION:
        raise BadManifest(
            f"The manifest has schema {data['schema']}, "
            f"but this etcdtui only supports schema {SCHEMA_VERSION}.",
            "Read it with the etcdtui that wrote it, or a newer one.",
        )
    try:
        stored = msgspec.convert(data, StoredManifest)
    except msgspec.ValidationError as error:
        raise BadManifest(f"The manifest is not valid: {sanitize(str(error), 200)}.") from error
    members = tuple(
        Member(int(member.id, 16), member.name, member.peer_urls, member.client_urls, member.learner)
        for member in stored.cluster.members
    )
    return Manifest(
        etcdtui_version=_share(stored.etcdtui),
        taken_at=stored.taken,
        verified_at=stored.proven,
        snapshot=_convert_file(stored.snapshot),
        resources=_convert_file(stored.resources) if stored.resources else None,
        cluster=_share(stored.cluster.name),
        members=_share(members),
        cluster_id=_share(stored.cluster.cluster_id),
        openshift_id=_share(stored.cluster.openshift_id),
        openshift_version=_share(stored.versions.openshift),
        etcd_version=_share(stored.versions.etcd),
        storage_version=stored.versions.storage,
        member=_share(stored.taken_on.member),
        host=_share(stored.taken_on.host),
        revision=stored.revision,
        live_keys=stored.keys.live,
        entries=stored.keys.entries,
        revisions=stored.keys.revisions,
        resource_revisions=_share(tuple(stored.resource_revisions.items())),
        checks=tuple(
            _make_shared_check(_share(check.name), check.outcome, check.sentence, check.details)
            for check in stored.checks
        ),
        copies=tuple(
            RecordedCopy(
                _share(copy.place),
                _share(copy.location),
                copy.time,
                _share(copy.verified),
                tuple(map(_convert_file, copy.encrypted)),
            )
            for copy in stored.copies
        ),
    )


# Years of manifests are in memory at once, and most of what they say is the same.
_make_shared_check = lru_cache(maxsize=256)(Check)
_find_equal_value = lru_cache(maxsize=256)(lambda value: value)


def _share[T](value: T) -> T:
    shared: T = _find_equal_value(value)
    return shared


def _convert_file(file: StoredFile) -> ManifestFile:
    return ManifestFile(file.name, file.size, file.sha256)
