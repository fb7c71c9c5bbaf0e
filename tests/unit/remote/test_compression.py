"""Compressed transfers, with a real shell and real compressors."""

import hashlib
import os
import shutil
import subprocess
from contextlib import closing, suppress
from unittest.mock import Mock

import pytest

from etcdtui.errors import CommandFailed, ConnectionDropped, TimedOut, UnexpectedOutput
from etcdtui.remote import host_download, upload
from etcdtui.remote.compression import MAX_BLOCK_BYTES, compress_streams
from etcdtui.remote.host_download import HostFileSpec, download_from_host
from etcdtui.remote.link import Link, estimate_download
from etcdtui.remote.local import LocalRunner
from etcdtui.shell import load_script
from tests.support.waiting import WAIT_TIMEOUT

CONTENT = b"".join(os.urandom(256) * 4 for _ in range(4096))
SHA256 = hashlib.sha256(CONTENT).hexdigest()


class DistantHost(LocalRunner):
    """Counts the bytes of its streams, and drops the connection once, after ``drop_at`` of them."""

    def __init__(self, codec):
        super().__init__("masternode1")
        self.link, self.moved, self.drop_at = Link(self, tuple), 0, None
        self.link.choose_codecs = lambda *_: (codec,)
        self.expected_bytes = len(CONTENT) * (1 if codec == "missing" else 0.27)

    def stream(self, argv, **options):
        stream = super().stream(argv, **options)
        send, receive = stream.send, stream.receive
        stream.send = lambda data, timeout: send(self._count(data), timeout)
        stream.receive = lambda timeout: self._count(receive(timeout))
        return stream

    def _count(self, data):
        if self.drop_at and self.moved > self.drop_at:
            self.drop_at = None
            raise ConnectionDropped("The connection broke.")
        self.moved += len(data)
        return data


@pytest.fixture(params=["zstd", "gzip", "missing"])
def host(request, monkeypatch):
    if request.param != "missing" and not shutil.which(request.param):
        pytest.skip(f"{request.param} is not installed")
    for module in (upload, host_download):
        monkeypatch.setattr(module, "RETRY_DELAYS", (0.01,))
    return DistantHost(request.param)


@pytest.fixture
def source(tmp_path):
    (tmp_path / "file").write_bytes(CONTENT)
    return tmp_path / "file"


def test_download_is_compressed_and_resumes_after_a_drop(host, source, tmp_path):
    host.drop_at = 0.6 * host.expected_bytes
    (file,) = download_from_host(host, [HostFileSpec(str(source), len(CONTENT))], tmp_path / "copy")
    assert file.sha256 == SHA256 and file.path.read_bytes() == CONTENT
    assert host.drop_at is None and host.moved < 1.4 * host.expected_bytes


def test_upload_is_compressed_and_resumes_after_a_drop(host, source, tmp_path, monkeypatch):
    monkeypatch.setattr(upload, "_EXIT_STATUS_TIMEOUT", 0.05)
    host.drop_at = 0.6 * host.expected_bytes
    upload.upload_to_host(host, source, str(tmp_path / "copy"), sha256=SHA256)
    assert (tmp_path / "copy").read_bytes() == CONTENT
    assert host.drop_at is None and host.moved < 1.4 * host.expected_bytes


def test_write_error_in_a_compressed_upload_leaves_no_file(host, source, tmp_path):
    limited = ("sh", "-c", 'trap "" XFSZ; ulimit -f 600; exec "$@"', "sudo")
    with pytest.raises(CommandFailed, match="File too large"):
        upload.upload_to_host(host, source, str(tmp_path / "copy"), sha256=SHA256, sudo=limited)
    assert list(tmp_path.iterdir()) == [source]


def test_late_data_of_a_lost_upload_does_not_damage_the_file(tmp_path):
    (tmp_path / "copy.part").write_bytes(b"abcdef")
    command = ("sh", "-c", upload._APPEND_SCRIPT, "sh", tmp_path / "copy", "2", "4", "")
    subprocess.run(command, input=b"cd", check=True)
    assert (tmp_path / "copy.part").read_bytes() == b"abcdef"


def test_highly_compressed_output_comes_in_bounded_blocks_with_its_exit_code(host):
    command = ("sh", "-c", "head -c 20000000 /dev/zero; exit 7")
    with closing(compress_streams(host).stream(command, timeout=WAIT_TIMEOUT)) as stream:
        sizes = list(map(len, iter(lambda: stream.receive(WAIT_TIMEOUT), b"")))
        upload._wait_for_exit(stream)
        assert sum(sizes) == 20_000_000 and max(sizes) <= MAX_BLOCK_BYTES and stream.status() == 7


def test_compressed_output_continues_after_many_timeouts(host):
    command = ("sh", "-c", "head -c 8000000 /dev/urandom; read -r line")
    with closing(compress_streams(host).stream(command, timeout=WAIT_TIMEOUT)) as stream:
        size = len(stream.receive(WAIT_TIMEOUT))
        receive, stream._inner.receive = stream._inner.receive, Mock(side_effect=TimedOut("Silence."))
        for _ in range(50):
            with suppress(TimedOut):
                size += len(stream.receive(0))
        stream._inner.receive = receive
        stream.send(b"\n", WAIT_TIMEOUT)
        assert size + sum(map(len, iter(lambda: stream.receive(WAIT_TIMEOUT), b""))) == 8_000_000


@pytest.mark.parametrize("codec", ["zstd", "gzip"])
def test_output_of_a_broken_compressor_is_an_error(codec, tmp_path, monkeypatch):
    (tmp_path / codec).symlink_to(shutil.which("echo"))
    monkeypatch.setenv("PATH", str(tmp_path), prepend=os.pathsep)
    stream = compress_streams(DistantHost(codec)).stream(("true",), timeout=WAIT_TIMEOUT)
    with closing(stream), pytest.raises(UnexpectedOutput):
        stream.receive(WAIT_TIMEOUT)


def test_probe_samples_the_file_on_the_host_once(source):
    host = DistantHost("gzip")
    seconds, moved = estimate_download(host, 1 << 30, str(source)), host.moved
    assert host.link._ratios[str(source)] == pytest.approx(4, rel=0.15)
    assert seconds and estimate_download(host, 1 << 30, str(source)) == seconds and host.moved == moved


def test_probe_replies_end_in_a_newline():
    command = ("sh", "-c", load_script("transfer/probe"), "sh", "", "")
    output = subprocess.check_output(command, input=b"0 1\n0 100\n").removeprefix(b"cat 0 0\n")
    assert len(output) == 101 and output[::100] == b"\n\n"


def test_probe_that_fails_once_is_repeated():
    host = DistantHost("gzip")
    host.drop_at = 1
    assert estimate_download(host, 1 << 30) and host.drop_at is None
