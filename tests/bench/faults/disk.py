"""The backing store of a host's loop device: a file in memory, served through FUSE, one request at a time.

``python -m tests.bench.faults.disk DIR`` mounts it as DIR/disk and runs until its input ends. Each line
of input is the seconds that a flush takes from then on. The delay is below the block layer, so etcd, the
kernel's counters and every other writer meet the same slow device.
"""

import ctypes
import errno
import mmap
import os
import stat
import struct
import sys
import threading
import time

DISK_BYTES = 8 * 1024**3
BYTES_PER_SECOND = 100e6
_MAX_WRITE_BYTES = 128 * 1024
_ROOT, _FILE = 1, 2
# Operations and layouts of linux/fuse.h, protocol 7.22.
_LOOKUP, _GETATTR, _OPEN, _READ, _WRITE, _RELEASE, _FSYNC, _INIT = 1, 3, 14, 15, 16, 18, 20, 26
_UNANSWERED = (2, 36, 42)  # forget, interrupt, batch forget
_BIG_WRITES = 1 << 5
_HEADER_BYTES, _WRITE_HEADER_BYTES = 40, 40


class Disk:
    def __init__(self) -> None:
        self.flush_seconds = 0.0
        self._content = mmap.mmap(-1, DISK_BYTES, flags=mmap.MAP_PRIVATE)

    def serve(self, device: int) -> None:
        while True:
            try:
                request = memoryview(os.read(device, _MAX_WRITE_BYTES + 4096))
            except OSError:  # unmounted
                return
            operation, unique, node = struct.unpack_from("=4xIQQ", request)
            if operation not in _UNANSWERED:
                body = self._answer(operation, node, request[_HEADER_BYTES:])
                error, body = (-errno.ENOSYS, b"") if body is None else (0, body)
                os.write(device, struct.pack("=IiQ", 16 + len(body), error, unique) + body)

    def _answer(self, operation: int, node: int, body: memoryview) -> bytes | None:
        if operation in (_READ, _WRITE):
            offset, size = struct.unpack_from("=8xQI", body)
            if operation == _READ:
                return self._content[offset : offset + size]
            self._content[offset : offset + size] = body[_WRITE_HEADER_BYTES:]
            time.sleep(size / BYTES_PER_SECOND)
            return struct.pack("=I4x", size)
        if operation == _FSYNC:
            time.sleep(self.flush_seconds)
            return b""
        return {
            _INIT: struct.pack("=4I4xI", 7, 22, _MAX_WRITE_BYTES, _BIG_WRITES, _MAX_WRITE_BYTES),
            _LOOKUP: struct.pack("=4Q8x", _FILE, 0, 3600, 3600) + _pack_attributes(_FILE),
            _GETATTR: struct.pack("=Q8x", 3600) + _pack_attributes(node),
            _OPEN: bytes(16),
            _RELEASE: b"",
        }.get(operation)


def _pack_attributes(node: int) -> bytes:
    mode = stat.S_IFDIR | 0o700 if node == _ROOT else stat.S_IFREG | 0o600
    return struct.pack("=3Q36x2I20x", node, DISK_BYTES, DISK_BYTES // 512, mode, 1)


def main(directory: str) -> None:
    device = os.open("/dev/fuse", os.O_RDWR)
    options = f"fd={device},rootmode=40000,user_id=0,group_id=0".encode()
    if ctypes.CDLL(None, use_errno=True).mount(b"disk", os.fsencode(directory), b"fuse", 0, options):
        sys.exit(f"FUSE cannot be mounted on {directory}: {os.strerror(ctypes.get_errno())}.")
    disk = Disk()
    threading.Thread(target=disk.serve, args=(device,), daemon=True).start()
    print("ready", flush=True)
    for line in sys.stdin:
        disk.flush_seconds = float(line)


if __name__ == "__main__":
    main(sys.argv[1])
