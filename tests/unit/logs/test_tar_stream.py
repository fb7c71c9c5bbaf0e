"""The tar reader, beside Python's own."""

from __future__ import annotations

import io
import random
import tarfile

import pytest

from etcdtui.monitoring.logs.saved_file import UnreadableContent
from etcdtui.monitoring.logs.tar_stream import iter_tar_files
from tests.support.must_gather import add_to_archive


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
        name: content.read() if name.endswith("1") else None
        for name, _, content in iter_tar_files(io.BytesIO(pack(files, tar_format)))
        if content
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
        list(iter_tar_files(io.BytesIO(damaged[damage])))
