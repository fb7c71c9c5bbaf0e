"""Known defects of etcd versions, from etcd's changelogs and issues."""

import re
from dataclasses import dataclass
from functools import lru_cache

from etcdtui.guidance.hints import HintStyle, ReadKey

_VERSION_PATTERN = re.compile(r"v?(\d{1,4})\.(\d{1,4})\.(\d{1,4})(?:[-+].*)?\Z")
Version = tuple[int, int, int]


@dataclass(frozen=True, slots=True)
class KnownDefect:
    """A known defect, with its effect, what to do about it, and its issue numbers."""

    summary: str
    advice: str  # a template; see ``format_advice``
    issue: str = ""

    def format_advice(self, hints: HintStyle, *, is_openshift: bool = False) -> str:
        """Return the advice with the keys or commands filled in. OpenShift's etcd comes with the release."""
        upgrade, etcd = ("Update OpenShift", "get etcd ") if is_openshift else ("Upgrade", "")
        return self.advice.format(upgrade=upgrade, etcd=etcd, hashes=hints.format_key(ReadKey.HASHES))


@dataclass(frozen=True, slots=True)
class _DefectEntry:
    """An entry in the table of defects, which lists the most serious first.

    Each version range includes its first version and excludes the version with the fix.
    """

    version_ranges: tuple[tuple[Version, Version], ...]
    summary: str
    advice: str
    issue: str = ""
    is_spontaneous: bool = False  # it can lose data without anybody doing anything
    affects_defrag: bool = False  # a defragmentation alone can lose data


def _make_ranges_before_fixes(*fixed_versions: str) -> tuple[tuple[Version, Version], ...]:
    """Return, for each fixed version, the range from the start of its minor release up to the fix."""
    fixes = map(_parse_version_literal, fixed_versions)
    return tuple(((major, minor, 0), (major, minor, patch)) for major, minor, patch in fixes)


def _parse_version_literal(text: str) -> Version:
    major, minor, patch = text.split(".")
    return int(major), int(minor), int(patch)


def _make_version_range(first: str, fixed: str) -> tuple[Version, Version]:
    return _parse_version_literal(first), _parse_version_literal(fixed)


_DEFECTS = (
    _DefectEntry(
        _make_ranges_before_fixes("3.5.3"),
        "data inconsistency after a member is killed under load",
        "{upgrade} to {etcd}3.5.6 or newer now, then compare members: {hashes}",
        "#13766",
        is_spontaneous=True,
    ),
    _DefectEntry(
        (_make_version_range("3.5.0", "3.5.6"),),
        "members can diverge, and committed writes can be lost",
        "{upgrade} to {etcd}3.5.6 or newer.",
        "#14139, #14424, #14429",
        is_spontaneous=True,
    ),
    _DefectEntry(
        (_make_version_range("3.4.18", "3.4.19"),),
        "members have been reported to diverge",
        "{upgrade} to {etcd}3.4.19 or newer, then 3.5.",
        "#14211",
        is_spontaneous=True,
    ),
    _DefectEntry(
        _make_ranges_before_fixes("3.5.6"),
        "a crash during defragmentation can corrupt data",
        "Take a backup before defragmenting.",
        "#14733",
        affects_defrag=True,
    ),
    _DefectEntry(
        _make_ranges_before_fixes("3.4.4"),
        "a defrag after an interrupted one can corrupt data",
        "Take a backup before defragmenting.",
        "#11613",
        affects_defrag=True,
    ),
    _DefectEntry(
        _make_ranges_before_fixes("3.4.38", "3.5.23", "3.6.5"),
        "defragmenting a lagging member can corrupt it",
        "Defragment only when all members are in sync (LAG 0).",
        "#20659, #20653, #20650",
    ),
    _DefectEntry(
        (_make_version_range("3.5.1", "3.5.20"),),
        "members can become learners after an upgrade to 3.6",
        "{upgrade} to {etcd}3.5.26 or newer before 3.6.",
        "#19557",
    ),
    _DefectEntry(
        (_make_version_range("3.5.20", "3.5.26"),),
        "removed members can return after an upgrade to 3.6",
        "{upgrade} to {etcd}3.5.26 or newer before 3.6.",
        "#20797, #20967",
    ),
    _DefectEntry(
        (_make_version_range("3.6.0", "3.6.4"),),
        "a member can fail to start after a promotion",
        "{upgrade} to {etcd}3.6.4 or newer.",
        "#20387",
    ),
    _DefectEntry(
        _make_ranges_before_fixes("3.4.24", "3.5.7"),
        "a learner that never started can be promoted",
        "Promote a learner only after it has caught up.",
        "#15096",
    ),
    _DefectEntry(
        _make_ranges_before_fixes("3.5.31", "3.6.12"),
        "`member update` on a learner promotes it",
        "Never update a learner.",
        "#21736",
    ),
    _DefectEntry(
        _make_ranges_before_fixes("3.5.28", "3.6.9"),
        "reads can be stale and authorisation can be bypassed",
        "{upgrade}.",
        "#21387, CVE-2026-33413, CVE-2026-33343",
    ),
    _DefectEntry(
        _make_ranges_before_fixes("3.5.17"),
        "a transaction can be applied partially",
        "{upgrade} to {etcd}3.5.17 or newer.",
        "#18799",
    ),
    _DefectEntry(
        _make_ranges_before_fixes("3.4.32", "3.5.14"),
        "the revision can decrease after a crash",
        "{upgrade} to {etcd}3.4.32, 3.5.14 or newer.",
        "#17864",
    ),
    _DefectEntry(
        _make_ranges_before_fixes("3.5.12"),
        "reads can miss a deletion",
        "{upgrade} to {etcd}3.5.12 or newer.",
        "#17230",
    ),
    _DefectEntry(
        _make_ranges_before_fixes("3.5.13"),
        "watchers can lose events",
        "{upgrade}: the API server watches etcd.",
        "#17612",
    ),
    _DefectEntry(
        _make_ranges_before_fixes("3.4.36", "3.5.18"),
        "watchers can miss a deletion during a compaction",
        "{upgrade}: the API server watches etcd.",
    ),
    _DefectEntry(
        _make_ranges_before_fixes("3.4.25", "3.5.8"),
        "a watch can go back in time after it reconnects",
        "{upgrade}.",
    ),
    _DefectEntry(
        _make_ranges_before_fixes("3.5.32", "3.6.13"),
        "gRPC accepts revoked certificates if HTTP has its own port",
        "{upgrade} if you use revocation lists.",
    ),
    _DefectEntry(
        _make_ranges_before_fixes("3.5.22", "3.6.1"),
        "--force-new-cluster can leave other members in the list",
        "Check the member list after a quorum restore.",
        "#20009",
    ),
    _DefectEntry(
        _make_ranges_before_fixes("3.5.25", "3.6.6"),
        "--force-new-cluster can leave learners in the list",
        "Check the member list after a quorum restore.",
        "#20893",
    ),
    _DefectEntry(
        _make_ranges_before_fixes("3.5.33", "3.6.14"),
        "a restricted user's watch can see other keys",
        "{upgrade} if any user besides the API server logs in.",
        "GHSA-xg4h-6gfc-h4m8",
    ),
    _DefectEntry(
        (_make_version_range("3.6.0", "3.6.6"),),
        "the endpoint status shows the wrong quota",
        "Read the quota from the metrics.",
        "#20790",
    ),
    _DefectEntry(
        (_make_version_range("3.0.0", "3.5.0"),),
        "this minor version is no longer maintained",
        "{upgrade}, one minor version at a time.",
    ),
)


def parse_version(version: str) -> Version | None:
    """Return (major, minor, patch), or None if the version is invalid."""
    match = _VERSION_PATTERN.match(version.strip())
    return (int(match[1]), int(match[2]), int(match[3])) if match else None


# The first version with --bump-revision in each minor release. Later minor releases always have the option,
# and earlier ones never do.
_FIRST_VERSION_WITH_BUMP = {(3, 4): (3, 4, 27), (3, 5): (3, 5, 10)}


def supports_revision_bump(version: str) -> bool | None:
    """Return whether this version's ``snapshot restore`` has --bump-revision and --mark-compacted.

    Return None if the version is invalid.
    """
    parsed_version = parse_version(version)
    return None if parsed_version is None else parsed_version >= _get_min_bump_version(parsed_version)


def format_min_bump_version(version: str) -> str:
    """Return the first version that can bump the revision, for example "3.5.10".

    It is taken from the same minor release as ``version``, or else from the next one that has the option.
    """
    min_version = _get_min_bump_version(parse_version(version) or (0, 0, 0))
    return ".".join(map(str, min_version))


def _get_min_bump_version(version: Version) -> Version:
    major, minor, _ = version
    if (major, minor) in _FIRST_VERSION_WITH_BUMP:
        return _FIRST_VERSION_WITH_BUMP[major, minor]
    # Every release from 3.6 on has the option. Releases before 3.4 must be upgraded to get it.
    return (3, 6, 0) if version > (3, 5, 0) else (3, 4, 27)


@lru_cache(maxsize=16)
def list_known_defects(version: str) -> tuple[KnownDefect, ...]:
    """Return the known defects of ``version``, most serious first. An invalid version has none."""
    return tuple(_make_known_defect(defect) for defect in _DEFECTS if _affects_version(defect, version))


def can_lose_data_spontaneously(version: str) -> bool:
    return any(defect.is_spontaneous and _affects_version(defect, version) for defect in _DEFECTS)


def find_defrag_defect(version: str) -> KnownDefect | None:
    """Return a known defect that can lose data when a member of this version is defragmented, or None."""
    for defect in _DEFECTS:
        if defect.affects_defrag and _affects_version(defect, version):
            return _make_known_defect(defect)
    return None


def _make_known_defect(defect: _DefectEntry) -> KnownDefect:
    return KnownDefect(defect.summary, defect.advice, defect.issue)


def _affects_version(defect: _DefectEntry, version: str) -> bool:
    parsed_version = parse_version(version)
    return parsed_version is not None and any(
        first <= parsed_version < fixed for first, fixed in defect.version_ranges
    )


def reports_wrong_quota(version: str) -> bool:
    """Return whether this version reports the wrong quota in the endpoint status."""
    parsed_version = parse_version(version)
    return parsed_version is not None and (3, 6, 0) <= parsed_version < (3, 6, 6)


def can_delete_over_quota(version: str) -> bool:
    """Return whether this version accepts a Kubernetes delete transaction while the database exceeds its
    quota.
    """
    return (parse_version(version) or (0, 0, 0)) >= (3, 5, 7)
