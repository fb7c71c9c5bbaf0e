"""The limits of reading archives, and the reports of damage."""

import io
import lzma
import random
import tarfile
import zipfile

import pytest

from etcdtui.errors import EtcdTuiError
from etcdtui.monitoring.saved import archives
from etcdtui.monitoring.saved.search import search_paths
from etcdtui.packing import streams
from etcdtui.packing.streams import UnreadableContent
from tests.support.must_gather import add_to_archive


def iter_tar_files(content):
    return archives.Unpacker().iter_tar_files(iter([content]))


def pack(files, tar_format=tarfile.PAX_FORMAT):
    output = io.BytesIO()
    with tarfile.open(fileobj=output, mode="w", format=tar_format, pax_headers={"comment": "x"}) as archive:
        link = tarfile.TarInfo("link")
        link.type, link.linkname = tarfile.SYMTYPE, "t" * (50 if tar_format == tarfile.USTAR_FORMAT else 300)
        archive.addfile(link)
        for name, content in files.items():
            add_to_archive(archive, name, content)
    return output.getvalue()


@pytest.mark.parametrize("tar_format", [tarfile.USTAR_FORMAT, tarfile.GNU_FORMAT, tarfile.PAX_FORMAT])
def test_files_are_read_or_skipped_in_every_format(tar_format):
    generator = random.Random(tar_format)
    files = {
        f"{'d' * generator.randint(1, 150)}/é{number}": generator.randbytes(
            generator.choice((0, 1, 512, 700))
        )
        for number in range(40)
    }
    read = {
        name: b"".join(content) if name.endswith("1") else None
        for name, content in iter_tar_files(pack(files, tar_format))
    }
    assert read == {name: content if name.endswith("1") else None for name, content in files.items()}


@pytest.mark.parametrize("damage", ["cut header", "cut content", "flipped bit", "zeroed header"])
def test_damage_is_never_taken_for_the_end(damage):
    content = pack({"a": b"1" * 600, "b": b"2" * 600}, tarfile.GNU_FORMAT)
    start = content.index(b"2" * 600) - 512
    damaged = {
        "cut header": content[:start],
        "cut content": content[: start + 700],
        "flipped bit": content[:start] + b"c" + content[start + 1 :],
        "zeroed header": content[:start] + bytes(512) + content[start + 512 :],
    }
    with pytest.raises(UnreadableContent):
        list(iter_tar_files(damaged[damage]))


@pytest.mark.parametrize("kind", [tarfile.GNUTYPE_LONGNAME, tarfile.XHDTYPE, tarfile.XGLTYPE])
def test_huge_extended_header_is_refused_unread(kind):
    header = tarfile.TarInfo("header")
    header.type, header.size = kind, 4 * 1024**3
    blocks = iter([header.tobuf(tarfile.GNU_FORMAT), b"content"])
    with pytest.raises(UnreadableContent):
        list(archives.Unpacker().iter_tar_files(blocks))
    assert list(blocks) == [b"content"]


def test_xz_that_needs_too_much_memory_is_refused(monkeypatch):
    monkeypatch.setattr(streams, "MAX_XZ_MEMORY_BYTES", 100_000)
    with pytest.raises(streams.UnsupportedContent):
        list(streams.decompress(iter([lzma.compress(b"text", preset=0)])))


@pytest.mark.parametrize(
    "limit", ["monitoring.saved.archives.MAX_ENTRIES", "packing.archives.MAX_ZIP_ENTRIES"]
)
def test_nested_archives_share_their_limits(limit, tmp_path, monkeypatch):
    monkeypatch.setattr(f"etcdtui.{limit}", 15)
    with zipfile.ZipFile(inner := io.BytesIO(), "w") as archive:
        for number in range(10):
            archive.writestr(f"namespaces/{number}", "")
    (path := tmp_path / "outer").write_bytes(pack({"a": inner.getvalue(), "b": inner.getvalue()}))
    with pytest.raises(EtcdTuiError, match="15 files"):
        search_paths([path])
