"""The types of a Go program, read from what its ELF file keeps for reflection.

The layouts are those of Go's ``internal/abi/type.go``, for 64 bits and little endian.
"""

import struct
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path

KINDS = {1: "bool", 2: "int", 5: "int", 6: "int", 8: "byte", 10: "int", 11: "int"}
KINDS |= {21: "map", 22: "pointer", 23: "slice", 24: "string", 25: "struct"}
EXTRA_BYTES = {"map": 64, "pointer": 8, "slice": 8, "struct": 32}  # bytes between a type and its methods
RELA, RELATIVE = 4, 8


class GoProgram:
    def __init__(self, path: Path) -> None:
        file = path.read_bytes()
        start, size, count, names = struct.unpack_from("<Q10xHHH", file, 0x28)
        headers = [struct.unpack_from("<IIQQQQ", file, start + size * n) for n in range(count)]
        self.memory = bytearray(max(address + length for _, _, _, address, _, length in headers))
        self.sections, relocations = {}, b""
        for name, kind, _, address, offset, length in headers:
            position = headers[names][4] + name
            content = file[offset : offset + length].ljust(length, b"\0")
            self.sections[file[position : file.index(0, position)].decode()] = (address, length)
            if address:
                self.memory[address : address + length] = content
            if kind == RELA:
                relocations += content
        for address, kind, value in struct.iter_unpack("<QQq", relocations):
            if kind == RELATIVE:
                struct.pack_into("<q", self.memory, address, value)
        address, length = next(v for name, v in self.sections.items() if name.endswith(".typelink"))
        links = self.memory[address : address + length]
        self.links = [offset for (offset,) in struct.iter_unpack("<i", links)]
        # The runtime's moduledata has the start of all types 56 bytes before the pointer to these links.
        self.base = self.read("Q", self.memory.rindex(struct.pack("<QQ", address, length // 4)) - 56)

    def read(self, form: str, address: int) -> int:
        return struct.unpack_from(f"<{form}", self.memory, address)[0]

    def read_name(self, address: int) -> tuple[str, str]:
        """A name and its tag."""
        texts, position = [], address + 1
        for _ in range(2 if self.memory[address] & 2 else 1):
            length, position = self.memory[position], position + 1
            if length > 127:
                length, position = length - 128 + 128 * self.memory[position], position + 1
            texts.append(self.memory[position : position + length].decode())
            position += length
        return texts[0], "".join(texts[1:])

    def list_types(self) -> Iterator[GoType]:
        """Return the types that the program has a pointer to."""
        linked = (GoType(self, self.base + offset) for offset in self.links)
        return (go_type.element for go_type in linked if go_type.kind == "pointer")


@dataclass(frozen=True)
class GoType:
    program: GoProgram
    address: int

    def _read(self, form: str, offset: int) -> int:
        return self.program.read(form, self.address + offset)

    def _read_text(self, offset: int) -> str:
        return self.program.read_name(self.program.base + self._read("i", offset))[0]

    @property
    def kind(self) -> str:
        return KINDS.get(self._read("B", 23) & 31, "other")

    @property
    def name(self) -> str:
        return self._read_text(40).rpartition(".")[2]

    @property
    def _uncommon(self) -> int:
        return 48 + EXTRA_BYTES.get(self.kind, 0) if self._read("B", 20) & 1 else 0

    @property
    def package(self) -> str:
        return self._read_text(self._uncommon) if self._uncommon else ""

    @property
    def element(self) -> GoType:
        return GoType(self.program, self._read("Q", 56 if self.kind == "map" else 48))

    @property
    def methods(self) -> set[str]:
        """The methods of the pointer type, which include those of the value."""
        pointer = GoType(self.program, self.program.base + self._read("i", 44))
        if not (self._read("i", 44) and (position := pointer._uncommon)):
            return set()
        first = position + pointer._read("I", position + 8)
        return {pointer._read_text(first + 16 * n) for n in range(pointer._read("H", position + 4))}

    def list_fields(self) -> Iterator[tuple[str, str, GoType]]:
        """Yield the name, tag and type of each field."""
        first = self._read("Q", 56)
        for position in range(first, first + 24 * self._read("Q", 64), 24):
            name, tag = self.program.read_name(self.program.read("Q", position))
            yield name, tag, GoType(self.program, self.program.read("Q", position + 8))
