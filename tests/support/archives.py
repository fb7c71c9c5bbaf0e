"""Reads the archive of etcdtui gather."""

import tarfile


def read_archive(path):
    """Return the text of each file, by its path below the only top directory."""
    with tarfile.open(path) as archive:
        assert len({member.name.partition("/")[0] for member in archive}) == 1
        return {
            member.name.partition("/")[2]: archive.extractfile(member).read().decode()
            for member in archive
            if member.isfile()
        }
