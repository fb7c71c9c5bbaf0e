"""Compute the SHA-256 of a file during its transfer, and check the digest at the end of a snapshot."""

import hashlib
from collections import deque
from concurrent.futures import Future, ThreadPoolExecutor
from typing import Final

TRAILER_BYTES: Final = 32  # a snapshot ends with the SHA-256 of everything before
MAX_PENDING_BLOCKS: Final = 4


class RunningDigest:
    """The SHA-256 of a file of ``size`` bytes, computed while it is transferred.

    ``digest`` already covers the first ``offset`` bytes. Hashing runs in its own thread, a few blocks behind,
    so that it does not have to wait while the next block is received and written.
    """

    def __init__(self, digest: hashlib._Hash, offset: int, size: int) -> None:
        self._digest, self._offset = digest, offset
        self._trailer_offset = size - TRAILER_BYTES
        self._body_digest, self._trailer = b"", b""
        self._executor = ThreadPoolExecutor(1, "sha256")
        self._pending: deque[Future[None]] = deque()

    def __enter__(self) -> RunningDigest:
        return self

    def __exit__(self, *_: object) -> None:
        self._executor.shutdown()

    def update(self, block: bytes) -> None:
        self._pending.append(self._executor.submit(self._hash_block, block))
        self._wait_for_pending(MAX_PENDING_BLOCKS)

    def _wait_for_pending(self, allowed_blocks: int = 0) -> None:
        while len(self._pending) > allowed_blocks:
            self._pending.popleft().result()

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
