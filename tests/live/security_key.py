"""A FIDO security key simulated in software, behind an ssh-agent. It needs no touch."""

from __future__ import annotations

import base64
import hashlib
import os
import socketserver
import struct
import threading
from pathlib import Path

from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PrivateKey

KIND, APPLICATION = b"sk-ssh-ed25519@openssh.com", b"ssh:"
TOUCHED = b"\x01" + struct.pack(">I", 7)  # flags and signature counter
_IDENTITIES, _SIGN = 11, 13  # requests of the agent's protocol


def _string(data: bytes) -> bytes:
    return struct.pack(">I", len(data)) + data


def _public(key: Ed25519PrivateKey) -> bytes:
    return _string(KIND) + _string(key.public_key().public_bytes_raw()) + _string(APPLICATION)


class SecurityKeyAgent:
    """An ssh-agent at ``path`` that holds one such key."""

    def __init__(self, path: Path) -> None:
        self.key = Ed25519PrivateKey.generate()
        self.blob = _public(self.key)
        self.public = f"{KIND.decode()} {base64.b64encode(self.blob).decode()} security key\n"
        agent = self

        class Talk(socketserver.StreamRequestHandler):
            def handle(self) -> None:
                while head := self.rfile.read(4):
                    asked = self.rfile.read(struct.unpack(">I", head)[0])
                    self.wfile.write(_string(agent.answer(asked)))

        self._server = socketserver.ThreadingUnixStreamServer(str(path), Talk)

    def __enter__(self) -> SecurityKeyAgent:
        threading.Thread(target=self._server.serve_forever, args=(0.02,), daemon=True).start()
        return self

    def __exit__(self, *_: object) -> None:
        self._server.shutdown()
        self._server.server_close()

    def answer(self, asked: bytes) -> bytes:
        if asked[0] == _IDENTITIES:
            return b"\x0c" + struct.pack(">I", 1) + _string(self.blob) + _string(b"security key")
        if asked[0] != _SIGN:
            return b"\x05"
        data = asked[5 + len(_string(self.blob)) : -4]
        signed = hashlib.sha256(APPLICATION).digest() + TOUCHED + hashlib.sha256(data).digest()
        return b"\x0e" + _string(_string(KIND) + _string(self.key.sign(signed)) + TOUCHED)


def security_key_file() -> str:
    """Return the file that ssh-keygen writes for a security key. It cannot sign without the device."""
    blob = _public(Ed25519PrivateKey.generate())
    secret = os.urandom(4) * 2 + blob + b"\x01" + _string(b"handle") + _string(b"") + _string(b"me")
    secret += bytes(range(1, 1 + -len(secret) % 8))
    data = b"openssh-key-v1\0" + _string(b"none") * 2 + _string(b"") + struct.pack(">I", 1)
    text = base64.encodebytes(data + _string(blob) + _string(secret)).decode()
    return f"-----BEGIN OPENSSH PRIVATE KEY-----\n{text}-----END OPENSSH PRIVATE KEY-----\n"
