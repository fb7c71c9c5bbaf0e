"""Finds an entry of the bucket ``key`` by its revision, and parses its KeyValue."""

from bisect import bisect_right
from collections.abc import Sequence
from typing import Final

from etcdtui.etcd.snapshot.bbolt import DamagedDatabase, PageReader
from etcdtui.etcd.snapshot.bbolt_pages import Leaf, iter_data_spans, parse_leaf, parse_varint

MAX_VALUE_BYTES: Final = 1 << 30
KEY_FIELD: Final = 1
VALUE_FIELD: Final = 5  # the field of a KeyValue that holds what the client wrote


def read_stored_value(file: PageReader, pages: Sequence[int], name: bytes) -> bytes:
    """Return the complete stored value of the revision ``name``, whatever its size.

    ``pages`` are the leaves of the bucket in the order of revisions. Raises ``DamagedDatabase`` and
    ``UnreadableDatabase``.
    """

    def read_leaf(number: int) -> Leaf:
        return parse_leaf(file, *file.read_page(number), number)

    # The revision is in the last page whose first key is not greater.
    position = bisect_right(pages, name, key=lambda page: read_leaf(page).keys[0]) - 1
    number = pages[max(0, position)]
    leaf_page = read_leaf(number)
    index = find_revision_index(leaf_page, name)
    data_spans = list(iter_data_spans(file, number))
    if len(data_spans) > 1:  # one span for each entry
        offset, _ = data_spans[index]
    else:  # a single span, because the entries have no gaps
        offset, _ = data_spans[0]
        offset += sum(leaf_page.key_sizes[:index]) + sum(leaf_page.value_sizes[:index])
    return file.read(offset + len(name), leaf_page.value_sizes[index])


def read_inline_value(page: Leaf, name: bytes) -> bytes:
    """Return the stored value of the revision ``name`` from an inline bucket. Raises ``DamagedDatabase``."""
    index = find_revision_index(page, name)
    return page.data[page.starts[index] + page.key_sizes[index] : page.ends[index]]


def find_revision_index(page: Leaf, name: bytes) -> int:
    try:
        return page.keys.index(name)
    except ValueError as exc:
        raise DamagedDatabase("A revision is not where it was a moment ago.") from exc


def parse_key_value(value: bytes) -> tuple[dict[int, int], dict[int, bytes]]:
    """Return the numbers and the strings of a KeyValue, each by field number.

    The fields are 1 key, 2 create revision, 3 mod revision, 4 version, 5 value and 6 lease. Raises
    ``DamagedDatabase``.
    """
    numbers = {2: 0, 3: 0, 4: 0, 6: 0}
    strings = {KEY_FIELD: b"", VALUE_FIELD: b""}
    offset = 0
    while offset < len(value):
        tag, offset = parse_varint(value, offset)
        field, wire_type = tag >> 3, tag & 7
        if wire_type == 0:  # a varint
            numbers[field], offset = parse_varint(value, offset)
        elif wire_type == 2:  # a length, then that many bytes
            length, offset = parse_varint(value, offset)
            if length > min(MAX_VALUE_BYTES, len(value) - offset):
                raise DamagedDatabase("a value extends beyond the end of its entry.")
            strings[field] = value[offset : offset + length]
            offset += length
        else:
            raise DamagedDatabase("an entry in the key bucket is not readable.")
    return numbers, strings


def locate_value_after_key(data: bytes) -> tuple[int, int, int] | None:
    """Return the mod revision of a KeyValue, and the offset and length of its value in ``data``.

    ``data`` starts right after the key. The result is None unless the fields of a KeyValue follow.
    """
    offset, numbers = 0, []
    for tag in (0x10, 0x18, 0x20, 0x2A):  # create revision, mod revision, version, the value's length
        if data[offset : offset + 1] != bytes([tag]):
            return None
        try:
            number, offset = parse_varint(data, offset + 1)
        except DamagedDatabase:
            return None
        numbers.append(number)
    _, mod_revision, _, length = numbers
    return mod_revision, offset, length
