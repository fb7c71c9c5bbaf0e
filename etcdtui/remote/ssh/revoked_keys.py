"""Check host keys against RevokedHostKeys in ssh_config: a list of keys, or a KRL made by ssh-keygen."""

import base64
import binascii
import subprocess
from collections.abc import Sequence
from pathlib import Path

from etcdtui.config.text_files import decode_key_file, read_bytes
from etcdtui.errors import HostKeyChanged
from etcdtui.remote.ssh.known_hosts import MAX_FILE_BYTES
from etcdtui.text import describe_exception, sanitize

KRL_MAGIC = b"SSHKRL\n\0"


def check_revoked_host_keys(
    file: str, host: str, presented: tuple[str, bytes], keys: Sequence[bytes]
) -> None:
    """Raise HostKeyChanged if ``file`` revokes any of the keys that ``host`` presented.

    ``presented`` is the type and the bytes of the key or certificate. ``keys`` holds the host's own key and
    the one that signed it. As in ssh, an unreadable file rejects every host, because it might revoke this
    one.
    """
    try:
        data = read_bytes(Path(file), MAX_FILE_BYTES)
        if data.startswith(KRL_MAGIC):
            revoked = _is_in_krl(file, presented)
        else:
            revoked = _is_in_key_list(decode_key_file(data), keys)
    except (OSError, ValueError, subprocess.TimeoutExpired) as exc:
        raise HostKeyChanged(
            f"Cannot check whether the SSH host key of {host} is revoked: RevokedHostKeys {file} cannot be "
            f"read ({describe_exception(exc)}).",
            "Correct that file or its line in ssh_config. Until then, ssh also rejects every host.",
        ) from exc
    if revoked:
        key_type, _ = presented
        raise HostKeyChanged(
            f"{host} presented an SSH host key that is revoked by {file}: {key_type}.",
            "Do not connect: that key may be stolen. Ask the owner of this host.",
        )


def _is_in_key_list(text: str, keys: Sequence[bytes]) -> bool:
    """Return whether any of ``keys`` is listed. Raises ValueError for an invalid line, even after a match."""
    revoked = False
    for line_number, line in enumerate(text.split("\n"), 1):
        fields = line.split()
        if not fields or fields[0].startswith("#"):
            continue
        try:
            listed_key = base64.b64decode(fields[1], validate=True)  # the fields are TYPE BASE64 COMMENT
        except (IndexError, binascii.Error) as exc:
            raise ValueError(f"line {line_number} is not a public key") from exc
        if listed_key in keys:
            revoked = True
    return revoked


def _is_in_krl(file: str, presented: tuple[str, bytes]) -> bool:
    """Ask ssh-keygen whether the revocation list ``file`` has this key. Raises ValueError if it fails."""
    key_type, key_bytes = presented
    result = subprocess.run(
        ["ssh-keygen", "-Q", "-f", file, "/dev/stdin"],
        capture_output=True,
        input=f"{key_type} {base64.b64encode(key_bytes).decode()}\n".encode(),
        timeout=5.0,
    )
    if result.returncode == 0:
        return False
    if b"REVOKED" in result.stdout:
        return True
    raise ValueError(sanitize(result.stderr.decode("utf-8", "replace").strip(), 200) or "ssh-keygen failed")
