"""Protobuf's wire format: numbered fields, each a number or bytes.

The protobuf library is not used, because it needs a descriptor for every kind.
"""

from typing import Final

from etcdtui.errors import EtcdTuiError

Raw = int | bytes
_VARINT, _LENGTH_DELIMITED = 0, 2  # wire types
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
        # Most tags, lengths and numbers have one byte, and are read without a call for speed.
        tag = data[offset]
        offset += 1
        if tag >= 0x80:
            tag, offset = read_varint(data, offset - 1)
        number, wire_type = tag >> 3, tag & 7
        value: Raw
        if wire_type in (_LENGTH_DELIMITED, _VARINT):
            if offset < end and (varint := data[offset]) < 0x80:
                offset += 1
            else:
                varint, offset = read_varint(data, offset)
            if wire_type == _VARINT:
                value = varint
            else:
                value, offset = data[offset : offset + varint], offset + varint
        else:  # an unknown wire type gets a length that fails the check below
            length = _FIXED_BYTES_BY_WIRE_TYPE.get(wire_type, end + 1)
            value, offset = data[offset : offset + length], offset + length
        if offset > end or number == 0:
            raise Undecodable("It is damaged: a field does not fit into its message.")
        if number in fields:
            fields[number].append(value)
        else:
            fields[number] = [value]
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
    return raw - (1 << 64) if raw >= 1 << 63 else raw  # a signed 64-bit number


def write_field(number: int, value: Raw) -> bytes:
    if isinstance(value, int):
        return _write_varint(number << 3 | _VARINT) + _write_varint(value & _UINT64_MASK)
    return _write_varint(number << 3 | _LENGTH_DELIMITED) + _write_varint(len(value)) + value


def _write_varint(number: int) -> bytes:
    if number < 0x80:
        return bytes([number])
    # The lowest seven bits come first, and the top bit says that more follow.
    return bytes([number & 0x7F | 0x80]) + _write_varint(number >> 7)
