"""Compute the SHA-256 of a file during its transfer, and check the digest at the end of a snapshot."""

from __future__ import annotations

import hashlib
from concurrent.futures import Future, ThreadPoolExecutor
from typing import Final

TRAILER_BYTES: Final = 32  # a snapshot ends with the SHA-256 of everything before


class RunningDigest:
    """The SHA-256 of a file of ``size`` bytes, computed while it is transferred.

    ``digest`` already covers the first ``offset`` bytes. Hashing runs in its own thread, one block behind,
    while the next block is received and written.
    """

    def __init__(self, digest: hashlib._Hash, offset: int, size: int) -> None:
        self._digest, self._offset = digest, offset
        self._trailer_offset = size - TRAILER_BYTES
        self._body_digest, self._trailer = b"", b""
        self._executor = ThreadPoolExecutor(1, "sha256")
        self._pending: Future[None] | None = None

    def __enter__(self) -> RunningDigest:
        return self

    def __exit__(self, *_: object) -> None:
        self._executor.shutdown()

    def update(self, block: bytes) -> None:
        self._wait_for_pending()
        self._pending = self._executor.submit(self._hash_block, block)

    def _wait_for_pending(self) -> None:
        if self._pending is not None:
            self._pending.result()

    def _hash_block(self, block: bytes) -> None:
        """Add a block to the digest. Where the trailer starts, also save the digest of everything before."""
        block_start = self._offset
        self._offset += len(block)
        if self._offset <= self._trailer_offset:
            self._digest.update(block)
            return
        body_length = max(0, self._trailer_offset - block_start)
        body_part, trailer_part = block[:body_length], block[body_length:]
        self._digest.update(body_part)
        if block_start <= self._trailer_offset:  # the trailer starts in this block
            self._body_digest = self._digest.digest()
        self._trailer += trailer_part
        self._digest.update(trailer_part)

    def hexdigest(self) -> str:
        self._wait_for_pending()
        return self._digest.hexdigest()

    @property
    def has_valid_trailer(self) -> bool:
        """Whether the file ends with the digest of everything before. False if that part was not hashed."""
        self._wait_for_pending()
        return len(self._body_digest) == TRAILER_BYTES and self._body_digest == self._trailer
