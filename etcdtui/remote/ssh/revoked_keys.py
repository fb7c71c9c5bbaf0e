"""Check host keys against RevokedHostKeys in ssh_config: a list of keys, or a KRL made by ssh-keygen."""

from __future__ import annotations

import base64
import binascii
import subprocess
import tempfile
from collections.abc import Sequence
from pathlib import Path

from etcdtui.config.text_files import decoded, read_bytes
from etcdtui.errors import HostKeyChanged
from etcdtui.remote.ssh.known_hosts import LARGEST
from etcdtui.text import clean, reason

KRL = b"SSHKRL\n\0"


def refuse_revoked(file: str, host: str, shown: tuple[str, bytes], keys: Sequence[bytes]) -> None:
    """Raise HostKeyChanged if ``file`` revokes any of the keys that ``host`` presented.

    ``presented`` is the type and the bytes of the key or certificate. ``keys`` holds the host's own key and
    the one that signed it. As in ssh, an unreadable file rejects every host, because it might revoke this
    one.
    """
    try:
        data = read_bytes(Path(file), LARGEST)
        revoked = _in_krl(file, shown) if data.startswith(KRL) else _in_list(decoded(data), keys)
    except (OSError, ValueError, subprocess.TimeoutExpired) as exc:
        raise HostKeyChanged(
            f"Cannot check whether the SSH host key of {host} is revoked: RevokedHostKeys {file} cannot be "
            f"read ({reason(exc)}).",
            "Correct that file or its line in ssh_config. Until then, ssh also rejects every host.",
        ) from exc
    if revoked:
        raise HostKeyChanged(
            f"{host} presented an SSH host key that is revoked by {file}: {shown[0]}.",
            "Do not connect: that key may be stolen. Ask the owner of this host.",
        )


def _in_list(text: str, keys: Sequence[bytes]) -> bool:
    revoked = False
    for number, line in enumerate(text.splitlines(), 1):
        words = line.split()
        if not words or words[0].startswith("#"):
            continue
        try:
            revoked = base64.b64decode(words[1], validate=True) in keys or revoked
        except (IndexError, binascii.Error) as exc:
            raise ValueError(f"line {number} is not a public key") from exc
    return revoked


def _in_krl(file: str, shown: tuple[str, bytes]) -> bool:
    with tempfile.NamedTemporaryFile("w", prefix="etcdtui-", suffix=".pub") as key:
        key.write(f"{shown[0]} {base64.b64encode(shown[1]).decode()}\n")
        key.flush()
        done = subprocess.run(
            ["ssh-keygen", "-Q", "-f", file, key.name],
            capture_output=True,
            stdin=subprocess.DEVNULL,
            timeout=5.0,
        )
    if done.returncode == 0:
        return False
    if b"REVOKED" in done.stdout:
        return True
    raise ValueError(clean(done.stderr.decode("utf-8", "replace").strip(), 200) or "ssh-keygen failed")
