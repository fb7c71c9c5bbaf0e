"""Parses bbolt pages: leaf elements, branch children, bucket headers.

Leaf elements have flags (1: a bucket), position, key size and value size, 4 bytes each. Branch elements have
position and key size, 4 bytes each, and the child's page number in 8. Positions are relative to the element.
Keys and values follow the elements without gaps.
"""

import struct
import sys
from collections.abc import Iterator, Sequence
from functools import lru_cache
from itertools import pairwise
from operator import add, lt
from typing import Final

from etcdtui.etcd.snapshot.bbolt import (
    HEADER_BYTES,
    LEAF,
    PAGE_FORMAT,
    DamagedDatabase,
    PageHeader,
    PageReader,
)

VALUE_PREFIX_BYTES: Final = 512  # bytes of a value that are read with its key
_BUCKET_FORMAT = struct.Struct("<QQ")


class Leaf:
    """Elements of a leaf page.

    ``data`` contains them at ``starts``. For a very large page it has only the keys and the beginnings of the
    values, and ``whole`` is False. ``value_sizes`` are always the full ones, and ``stored_starts`` are the
    positions in the complete page.
    """

    __slots__ = (
        "data", "edges", "ends", "flags", "key_sizes", "keys", "page_numbers", "starts", "stored_starts",
        "value_sizes", "whole",
    )  # fmt: skip

    def __init__(
        self, data: bytes, flags: Sequence[int], starts: list[int], key_sizes: Sequence[int]
    ) -> None:
        self.data, self.flags, self.starts, self.key_sizes = data, flags, starts, key_sizes
        self.value_sizes: Sequence[int] = ()
        self.ends: list[int] = []
        self.edges: list[int] = []  # for joined pages: the end of each page in ``keys``
        self.stored_starts = starts
        self.page_numbers: Sequence[int] = ()  # several for joined pages, and none for an inline page
        self.whole = True
        self.keys: list[bytes] = []

    @property
    def value_offsets(self) -> list[int]:
        """Positions of the values in ``data``."""
        return list(map(add, self.starts, self.key_sizes))

    def locate_value(self, index: int, page_size: int) -> int | None:
        """Return the offset of an element's value in the file, or None for an inline page."""
        if not self.page_numbers:
            return None
        page_index, start = 0, self.stored_starts[index]
        if len(self.page_numbers) > 1:
            page_index, start = divmod(start, page_size)
        return self.page_numbers[page_index] * page_size + start + self.key_sizes[index]


@lru_cache(maxsize=4096)
def _build_element_layout(count: int) -> tuple[struct.Struct, range]:
    """Return the format of a leaf's table of ``count`` elements, and each element's offset in the page.

    An element has four fields: flags, position, key size and value size.
    """
    table_format = struct.Struct(f"<{4 * count}I")
    element_offsets = range(HEADER_BYTES, HEADER_BYTES + HEADER_BYTES * count, HEADER_BYTES)
    return table_format, element_offsets


def _find_first_out_of_bounds(first: int, limit: int, starts: list[int], ends: list[int]) -> int | None:
    for index, (start, end) in enumerate(zip(starts, ends, strict=True)):
        if start < first or end > limit:
            return index
    return None


def parse_leaf(file: PageReader | None, header: PageHeader, data: bytes, number: int = 0) -> Leaf:
    """Parse a leaf page that starts in ``data``; ``file`` is None for an inline page."""
    count = header.elements
    if file is None:
        label = "an inline bucket"
        page_size = total = len(data)
    else:
        label = f"page {number}"
        page_size = file.page_size
        total = (header.overflow + 1) * page_size
    table_end = HEADER_BYTES + HEADER_BYTES * count
    if table_end > total:
        raise DamagedDatabase(f"{label} claims {count} elements, more than fit into it.")
    if table_end > len(data) and file is not None:
        data = file.read(number * page_size, table_end)
    if count == 0:
        return Leaf(data, (), [], ())
    table_format, element_offsets = _build_element_layout(count)
    fields = table_format.unpack_from(data, HEADER_BYTES)
    flags, positions, key_sizes, value_sizes = fields[0::4], fields[1::4], fields[2::4], fields[3::4]
    starts = list(map(add, positions, element_offsets))
    ends = list(map(add, map(add, starts, key_sizes), value_sizes))
    # Elements written at once have no gaps; the slower check is only for other pages.
    is_contiguous = starts[0] == table_end and starts[1:] == ends[:-1]
    if not is_contiguous or ends[-1] > total:
        bad_index = _find_first_out_of_bounds(table_end, total, starts, ends)
        if bad_index is not None:
            raise DamagedDatabase(f"element {bad_index} of {label} lies outside the page.")
    if file is None or len(data) >= total:
        page = Leaf(data, flags, starts, key_sizes)
        page.ends = ends
        page.keys = [
            data[start : start + key_size] for start, key_size in zip(starts, key_sizes, strict=True)
        ]
    else:
        page = _read_partial_leaf(file, number * page_size, data, flags, starts, key_sizes, value_sizes)
    page.value_sizes = value_sizes
    page.page_numbers = () if file is None else (number,)
    return page


def parse_joined_leaves(pages: Sequence[tuple[int, bytes]], page_size: int) -> Leaf | None:
    """Parse several plain leaf pages as one. Each page is given as (number of elements, bytes).

    A page has only about a dozen elements, so the overhead per page would otherwise take most of the time.
    Returns None for unusual pages, which have to be parsed one by one.
    """
    fields: list[int] = []
    element_offsets: list[int] = []
    table_ends: list[int] = []
    edges: list[int] = []
    for index, (count, data) in enumerate(pages):
        if HEADER_BYTES + HEADER_BYTES * count > page_size:
            return None
        table_format, _ = _build_element_layout(count)
        fields += table_format.unpack_from(data, HEADER_BYTES)
        table_start = index * page_size + HEADER_BYTES
        table_end = table_start + HEADER_BYTES * count
        table_ends.append(table_end)
        element_offsets += range(table_start, table_end, HEADER_BYTES)
        edges.append(len(element_offsets))
    flags, positions, key_sizes, value_sizes = fields[0::4], fields[1::4], fields[2::4], fields[3::4]
    starts = list(map(add, positions, element_offsets))
    ends = list(map(add, map(add, starts, key_sizes), value_sizes))
    # An element starts where the previous one ends, except that the first of a page follows its table.
    expected_starts = [0, *ends]
    for first_index, table_end in zip([0, *edges], table_ends, strict=False):
        expected_starts[first_index] = table_end
    expected_starts.pop()
    if starts != expected_starts:
        return None
    page_ends = range(page_size, sys.maxsize, page_size)
    if any(ends[edge - 1] > page_end for edge, page_end in zip(edges, page_ends, strict=False)):
        return None
    data = b"".join([page for _, page in pages])
    combined = Leaf(data, flags, starts, key_sizes)
    combined.value_sizes, combined.ends, combined.edges = value_sizes, ends, edges
    combined.keys = [
        data[start : start + key_size] for start, key_size in zip(starts, key_sizes, strict=True)
    ]
    return combined


def _read_partial_leaf(
    file: PageReader,
    page_offset: int,
    data: bytes,
    flags: Sequence[int],
    starts: list[int],
    key_sizes: Sequence[int],
    value_sizes: Sequence[int],
) -> Leaf:
    """Read only the keys and the start of each value from a page that is too large to read completely."""
    pieces, offsets, offset = [], [], 0
    for start, key_size, value_size in zip(starts, key_sizes, value_sizes, strict=True):
        length = key_size + min(value_size, VALUE_PREFIX_BYTES)
        end = start + length
        piece = data[start:end] if end <= len(data) else file.read(page_offset + start, length)
        if value_size > VALUE_PREFIX_BYTES:
            user_key_end = find_user_key_end(piece, key_size)
            if user_key_end > length:  # the user key is longer than the part of the value that was read
                piece = file.read(page_offset + start, key_size + min(value_size, user_key_end - key_size))
        pieces.append(piece)
        offsets.append(offset)
        offset += len(piece)
    page = Leaf(b"".join(pieces), flags, offsets, key_sizes)
    page.whole, page.stored_starts = False, starts
    page.keys = [piece[:key_size] for piece, key_size in zip(pieces, key_sizes, strict=True)]
    return page


def iter_data_spans(file: PageReader, number: int) -> Iterator[tuple[int, int]]:
    """Yield the file offset and length of a leaf page's keys and values, in order."""
    base = number * file.page_size
    header = file.read_header(number)
    if header.flags != LEAF or not header.elements:
        return
    table_format, element_offsets = _build_element_layout(header.elements)
    fields = table_format.unpack(file.read(base + HEADER_BYTES, table_format.size))
    positions, key_sizes, value_sizes = fields[1::4], fields[2::4], fields[3::4]
    starts = list(map(add, positions, element_offsets))
    ends = list(map(add, map(add, starts, key_sizes), value_sizes))
    if starts[1:] == ends[:-1]:  # no gaps, so one span covers all elements
        yield base + starts[0], ends[-1] - starts[0]
        return
    for start, end in zip(starts, ends, strict=True):
        yield base + start, end - start


def parse_varint(data: bytes, offset: int) -> tuple[int, int]:
    """Parse a protobuf varint. Return its value and the offset after it."""
    value = shift = 0
    while True:
        if offset >= len(data) or shift > 63:
            raise DamagedDatabase("a stored value ends in the middle of a number.")
        byte = data[offset]
        value |= (byte & 0x7F) << shift
        offset, shift = offset + 1, shift + 7
        if byte < 0x80:
            return value, offset


def find_user_key_end(data: bytes, offset: int) -> int:
    """Return the end of the user key (protobuf field 1) in the stored KeyValue that starts at ``offset``."""
    if offset >= len(data) or data[offset] != 0x0A:  # the tag of field 1
        return offset
    length, offset = parse_varint(data, offset + 1)
    return offset + length


def parse_branch(
    file: PageReader, header: PageHeader, data: bytes, number: int
) -> tuple[list[bytes], list[int]]:
    """Return the separator keys and the child page numbers of a branch page."""
    count, total = header.elements, (header.overflow + 1) * file.page_size
    table_end = HEADER_BYTES + HEADER_BYTES * count
    if count == 0:
        raise DamagedDatabase(f"page {number} is a branch without children.")
    if table_end > total:
        raise DamagedDatabase(f"page {number} claims {count} elements, more than fit into it.")
    if len(data) < total:
        data = file.read(number * file.page_size, total)
    positions, sizes, children = [], [], []
    for position, size, child in struct.iter_unpack("<IIQ", data[HEADER_BYTES:table_end]):
        positions.append(position)
        sizes.append(size)
        children.append(child)
    starts = list(map(add, positions, range(HEADER_BYTES, table_end, HEADER_BYTES)))
    ends = list(map(add, starts, sizes))
    bad_index = _find_first_out_of_bounds(table_end, total, starts, ends)
    if bad_index is not None:
        raise DamagedDatabase(f"element {bad_index} of page {number} lies outside the page.")
    return [data[start:end] for start, end in zip(starts, ends, strict=True)], children


def is_ascending(keys: Sequence[bytes]) -> bool:
    """Return whether each key is greater than the previous one."""
    return all(map(lt, keys, keys[1:]))


def find_first_out_of_order(keys: Sequence[bytes]) -> int:
    """Return the index of the first key that is not greater than the previous one."""
    return next(index for index, (previous, key) in enumerate(pairwise(keys), 1) if key <= previous)


def parse_bucket_header(value: bytes) -> tuple[int, int]:
    """Return the root page (0 for an inline bucket) and the sequence number of a bucket."""
    if len(value) < HEADER_BYTES:
        raise DamagedDatabase("the header of a bucket is cut off.")
    root, sequence = _BUCKET_FORMAT.unpack_from(value)
    return root, sequence


def parse_inline_leaf(value: bytes) -> Leaf:
    """Parse the page of an inline bucket, which follows the header in the bucket's value."""
    page = value[HEADER_BYTES:]
    if len(page) < HEADER_BYTES:
        raise DamagedDatabase("an inline bucket is cut off.")
    header = PageHeader._make(PAGE_FORMAT.unpack_from(page))
    if header.flags != LEAF or header.overflow:
        raise DamagedDatabase(f"an inline bucket is {header.kind}, not a leaf page.")
    return parse_leaf(None, header, page)
