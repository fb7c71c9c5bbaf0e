"""Protobuf's wire format: numbered fields, each a number or bytes."""

from __future__ import annotations

from typing import Final

from etcdtui.errors import EtcdTuiError

Raw = int | bytes
_FIXED_BYTES_BY_WIRE_TYPE: Final = {1: 8, 5: 4}
_UINT64_MASK: Final = (1 << 64) - 1


class Undecodable(EtcdTuiError):
    """A stored value cannot be decoded into an object. The message never quotes the value."""


def read_varint(data: bytes, offset: int) -> tuple[int, int]:
    """Return the number and the offset after it."""
    number = 0
    for index, byte in enumerate(data[offset : offset + 10]):
        number |= (byte & 0x7F) << 7 * index
        if byte < 0x80:
            return number & _UINT64_MASK, offset + index + 1
    raise Undecodable("It is damaged: a number is not terminated.")


def split_fields(data: Raw) -> dict[int, list[Raw]]:
    """Return all occurrences of each field of a message, by field number."""
    data = require_bytes(data)
    fields: dict[int, list[Raw]] = {}
    offset, end = 0, len(data)
    while offset < end:
        tag, offset = (data[offset], offset + 1) if data[offset] < 0x80 else read_varint(data, offset)
        value: Raw
        if tag & 7 == 0:
            value, offset = read_varint(data, offset)
        else:
            length, offset = (
                read_varint(data, offset)
                if tag & 7 == 2
                else (_FIXED_BYTES_BY_WIRE_TYPE.get(tag & 7, end + 1), offset)
            )
            value, offset = data[offset : offset + length], offset + length
        if offset > end or tag < 8:
            raise Undecodable("It is damaged: a field does not fit into its message.")
        fields.setdefault(tag >> 3, []).append(value)
    return fields


def require_bytes(raw: Raw) -> bytes:
    if isinstance(raw, int):
        raise Undecodable("It is damaged: there is a number where a string should be.")
    return raw


def read_text(raw: Raw) -> str:
    return require_bytes(raw).decode("utf-8", "replace")  # as Go does for JSON


def read_integer(raw: Raw) -> int:
    if not isinstance(raw, int):
        raise Undecodable("It is damaged: there is a string where a number should be.")
    return raw - (raw >> 63 << 64)


def write_field(number: int, value: Raw) -> bytes:
    if isinstance(value, int):
        return _write_varint(number << 3) + _write_varint(value & _UINT64_MASK)
    return _write_varint(number << 3 | 2) + _write_varint(len(value)) + value


def _write_varint(number: int) -> bytes:
    return bytes([number]) if number < 0x80 else bytes([number & 0x7F | 0x80]) + _write_varint(number >> 7)
