"""A FIDO security key simulated in software, behind an ssh-agent. It needs no touch."""

import base64
import hashlib
import os
import socketserver
import struct
import threading
from pathlib import Path

from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PrivateKey

KIND, APPLICATION = b"sk-ssh-ed25519@openssh.com", b"ssh:"
SIGNATURE_TRAILER = b"\x01" + struct.pack(">I", 7)  # flags and signature counter
_IDENTITIES, _SIGN = 11, 13  # requests of the agent's protocol


def _encode_string(data: bytes) -> bytes:
    return struct.pack(">I", len(data)) + data


def _encode_public_key(key: Ed25519PrivateKey) -> bytes:
    return (
        _encode_string(KIND)
        + _encode_string(key.public_key().public_bytes_raw())
        + _encode_string(APPLICATION)
    )


class SecurityKeyAgent:
    """An ssh-agent at ``path`` that holds one such key."""

    def __init__(self, path: Path) -> None:
        self.key = Ed25519PrivateKey.generate()
        self.blob = _encode_public_key(self.key)
        self.public = f"{KIND.decode()} {base64.b64encode(self.blob).decode()} security key\n"
        agent = self

        class AgentHandler(socketserver.StreamRequestHandler):
            def handle(self) -> None:
                while head := self.rfile.read(4):
                    request = self.rfile.read(struct.unpack(">I", head)[0])
                    self.wfile.write(_encode_string(agent.answer(request)))

        self._server = socketserver.ThreadingUnixStreamServer(str(path), AgentHandler)

    def __enter__(self) -> SecurityKeyAgent:
        threading.Thread(target=self._server.serve_forever, args=(0.02,), daemon=True).start()
        return self

    def __exit__(self, *_: object) -> None:
        self._server.shutdown()
        self._server.server_close()

    def answer(self, request: bytes) -> bytes:
        if request[0] == _IDENTITIES:
            return (
                b"\x0c" + struct.pack(">I", 1) + _encode_string(self.blob) + _encode_string(b"security key")
            )
        if request[0] != _SIGN:
            return b"\x05"
        data = request[5 + len(_encode_string(self.blob)) : -4]
        signed = hashlib.sha256(APPLICATION).digest() + SIGNATURE_TRAILER + hashlib.sha256(data).digest()
        return b"\x0e" + _encode_string(
            _encode_string(KIND) + _encode_string(self.key.sign(signed)) + SIGNATURE_TRAILER
        )


def make_security_key_file() -> str:
    """Return the file that ssh-keygen writes for a security key. It cannot sign without the device."""
    blob = _encode_public_key(Ed25519PrivateKey.generate())
    secret = (
        os.urandom(4) * 2
        + blob
        + b"\x01"
        + _encode_string(b"handle")
        + _encode_string(b"")
        + _encode_string(b"me")
    )
    secret += bytes(range(1, 1 + -len(secret) % 8))
    data = b"openssh-key-v1\0" + _encode_string(b"none") * 2 + _encode_string(b"") + struct.pack(">I", 1)
    text = base64.encodebytes(data + _encode_string(blob) + _encode_string(secret)).decode()
    return f"-----BEGIN OPENSSH PRIVATE KEY-----\n{text}-----END OPENSSH PRIVATE KEY-----\n"
