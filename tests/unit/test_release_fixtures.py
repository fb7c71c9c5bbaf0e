"""Every release has fixtures of all that it stores. See "Making a release" in tests/README.md."""

import gzip
import json
import re

import pytest

from etcdtui import __version__
from etcdtui.model.backups.manifest import manifest_from_json, manifest_to_json
from etcdtui.procedures.journal.reader import read_record
from tests.support.records import RELEASED, read_released_headers
from tests.support.releases import COMMIT_BY_RELEASE, ROOT


def parse_version(name):
    return tuple(map(int, re.findall(r"\d+", name)))


def is_in_table(name):
    return parse_version(name) in map(parse_version, COMMIT_BY_RELEASE)


SECTIONS = re.findall(r"^## (\S+)", (ROOT / "CHANGELOG.md").read_text("utf-8"), re.MULTILINE)
VERSIONS = {name for name in (*SECTIONS, __version__) if re.fullmatch(r"[\d.]+", name)}
RELEASES = sorted({*COMMIT_BY_RELEASE, *(name for name in VERSIONS if not is_in_table(name))})


def with_releases_since(*first):
    return pytest.mark.parametrize("release", [name for name in RELEASES if parse_version(name) >= first])


def test_table_has_every_release_below_the_first_section_of_the_changelog():
    """A release cannot name its own commit."""
    assert [name for name in SECTIONS[1:] if not is_in_table(name)] == []


@with_releases_since(0, 1)
def test_release_has_records_of_the_main_procedures(release):
    kinds = {read_record(path).kind for path in RELEASED.glob(f"runs-{release}/*.jsonl")}
    assert "restore" in kinds
    kinds |= {header["procedure"] for header in read_released_headers(release)}
    assert kinds >= {"backup", "replace", "restore", "restore-undone"}


@with_releases_since(0, 1)
def test_manifest_of_a_release_opens_whole_as_that_of_a_verified_backup(release):
    stored = json.loads(gzip.decompress((RELEASED / f"manifest-{release}.json.gz").read_bytes()))
    manifest = manifest_from_json(stored)
    assert manifest.is_good and manifest.is_identified and manifest.is_taken_by_etcdtui
    assert stored.items() <= manifest_to_json(manifest).items()


@with_releases_since(0, 5)
def test_release_has_its_stored_types_and_views_with_conclusions(release):
    directory = ROOT / "tests/data/gather" / release
    views = {path.name.removesuffix(".json.gz") for path in directory.glob("*.json.gz")}
    assert views >= {"healthy", "database-corrupt", "quorum-lost"}
    assert json.loads((directory / "conclusions.json").read_text()).keys() == views
    assert (directory / "types.json").is_file()


@with_releases_since(0, 6)
def test_release_has_the_lock_of_each_kind_that_can_be_taken_over(release):
    locks = RELEASED.glob(f"runs-{release}/*.lock")
    kinds = {read_record(path.with_suffix(".jsonl")).kind for path in locks}
    assert kinds >= {"replace", "restore", "quorum-restore", "restore-undone"}
