"""Compresses what a command on a host prints or reads, with a compressor that the host chooses.

Offsets and digests are those of the plain file, so a transfer can resume with another compressor or with
none.
"""

import zlib
from collections.abc import Sequence
from compression import zstd
from dataclasses import dataclass

from etcdtui.errors import UnexpectedOutput
from etcdtui.remote.command_wrapping import split_sudo_prefix
from etcdtui.remote.link import Direction, choose_codecs, record_traffic
from etcdtui.remote.runner import CommandResult, Runner, Stream
from etcdtui.shell import load_script

MAX_BLOCK_BYTES = 1 << 20  # decompressed at once
MAX_WINDOW_BITS = 24  # limits zstd's memory to 16 MiB; level 1 needs 512 KiB
_GZIP_FORMAT = 31
_CODEC_LINES = (b"zstd\n", b"gzip\n", b"cat\n")


def compress_streams(runner: Runner, size: int | None = None) -> Runner:
    """Return a runner whose streams cross the link compressed, or ``runner`` if that would save no time.

    ``size`` is the expected output in bytes. The end of the output arrives only when the command exits.
    """
    codecs = choose_codecs(runner, Direction.DOWN, size)
    return CompressingRunner(runner, codecs) if codecs else runner


def compress_frame(codec: str, data: bytes) -> bytes:
    if codec == "zstd":
        return zstd.compress(data, 1)
    return zlib.compress(data, 1, _GZIP_FORMAT) if codec == "gzip" else data


@dataclass(frozen=True, slots=True)
class CompressingRunner:
    inner: Runner
    codecs: tuple[str, ...]

    @property
    def host(self) -> str:
        return self.inner.host

    def run(self, argv: Sequence[str], *, timeout: float, stdin: bytes = b"") -> CommandResult:
        return self.inner.run(argv, timeout=timeout, stdin=stdin)

    def stream(self, argv: Sequence[str], *, timeout: float, bulk: bool = False) -> Stream:
        sudo, command = split_sudo_prefix(argv)
        wrapper = ("sh", "-c", load_script("transfer/compress"), "etcdtui-compress", " ".join(self.codecs))
        stream = self.inner.stream((*sudo, *wrapper, *command), timeout=timeout, bulk=bulk)
        return _DecompressedStream(stream, self.inner)

    def reconnect(self) -> None:
        self.inner.reconnect()

    def close(self) -> None:
        self.inner.close()


class _DecompressedStream:
    """The output of ``transfer/compress``. If that is cut short, so is this, like a plain stream."""

    def __init__(self, inner: Stream, runner: Runner) -> None:
        self._inner, self._runner = inner, runner
        self._codec = self._unread = b""
        self._gzip = zlib.decompressobj(_GZIP_FORMAT)
        self._zstd = zstd.ZstdDecompressor(
            options={zstd.DecompressionParameter.window_log_max: MAX_WINDOW_BITS}
        )

    def send(self, data: bytes, timeout: float) -> None:
        self._inner.send(data, timeout)

    def receive(self, timeout: float) -> bytes:
        while True:
            try:
                if block := self._decode_block():
                    return block
            except (zlib.error, zstd.ZstdError, ValueError) as error:
                raise UnexpectedOutput(
                    f"The compressed data from {self._runner.host} is damaged: {error}.",
                    "Try again. If this happens again, check zstd and gzip on that host.",
                ) from error
            received = self._inner.receive(timeout)
            if not received:
                return b""
            record_traffic(self._runner)
            self._unread += received

    def stderr(self) -> bytes:
        return self._inner.stderr()

    def status(self) -> int | None:
        return self._inner.status()

    def close(self) -> None:
        self._inner.close()

    def _decode_block(self) -> bytes:
        """Return the next plain bytes, or none if more input is needed."""
        if not self._codec:
            if not self._unread.startswith(_CODEC_LINES):
                if any(line.startswith(self._unread) for line in _CODEC_LINES):
                    return b""
                raise ValueError("it names no compressor")
            self._codec, _, self._unread = self._unread.partition(b"\n")
        data, self._unread = self._unread, b""
        if self._gzip.eof or self._zstd.eof:
            if data:
                raise ValueError("it continues after its end")
        elif self._codec == b"zstd":
            if data or not self._zstd.needs_input:  # zstd fails after 16 calls without progress
                data = self._zstd.decompress(data, MAX_BLOCK_BYTES)
        elif self._codec == b"gzip":
            data = self._gzip.decompress(data, MAX_BLOCK_BYTES)
            self._unread = self._gzip.unconsumed_tail
        return data
