"""Files of keys that OpenSSH 9.2 reads are read, whatever surrounds the key."""

import base64

import pytest
from cryptography.hazmat.primitives.asymmetric import ec, ed25519
from cryptography.hazmat.primitives.serialization import Encoding, NoEncryption, PrivateFormat, PublicFormat

from etcdtui.errors import HostKeyChanged
from etcdtui.remote.ssh.key_files import find_public_key, load_private_key
from etcdtui.remote.ssh.revoked_keys import check_revoked_host_keys

EC_KEY, ED_KEY = ec.generate_private_key(ec.SECP256R1()), ed25519.Ed25519PrivateKey.generate()
EC_PARAMETERS = b"-----BEGIN EC PARAMETERS-----\nBggqhkjOPQMBBw==\n-----END EC PARAMETERS-----\n"


def format_public_key(key):
    return key.public_key().public_bytes(Encoding.OpenSSH, PublicFormat.OpenSSH)


def get_blob(key):
    return base64.b64decode(format_public_key(key).split()[1])


@pytest.mark.parametrize(
    ("key", "key_format", "before", "after"),
    [
        (EC_KEY, PrivateFormat.TraditionalOpenSSL, EC_PARAMETERS, b""),
        (EC_KEY, PrivateFormat.TraditionalOpenSSL, b"\xef\xbb\xbf", b""),
        (EC_KEY, PrivateFormat.PKCS8, b"Bag Attributes\n    friendlyName: Ren\xe9\n", b""),
        (ED_KEY, PrivateFormat.OpenSSH, b"", b"Ren\xe9\n"),
    ],
    ids=["ecparam", "byte-order mark", "pkcs12", "note"],
)
def test_private_key_is_found_among_other_text(tmp_path, key, key_format, before, after):
    (tmp_path / "key").write_bytes(
        before + key.private_bytes(Encoding.PEM, key_format, NoEncryption()) + after
    )
    (tmp_path / "key-cert.pub").touch()  # as a failed renewal leaves it
    assert load_private_key(str(tmp_path / "key")).asbytes() == get_blob(key)


def test_public_key_is_found_among_comments_in_any_encoding(tmp_path):
    (tmp_path / "key.pub").write_bytes(b"# mine\n\n " + format_public_key(ED_KEY) + b" Ren\xe9\r\n")
    assert find_public_key(str(tmp_path / "key")) == get_blob(ED_KEY)


def test_revocation_list_with_a_comment_in_another_encoding_revokes_only_its_keys(tmp_path):
    path = tmp_path / "revoked"
    path.write_bytes(b"# Ren\xe9\x0c lost it\n" + format_public_key(ED_KEY))
    check_revoked_host_keys(str(path), "m1", ("ecdsa", get_blob(EC_KEY)), [get_blob(EC_KEY)])
    with pytest.raises(HostKeyChanged, match="that is revoked"):
        check_revoked_host_keys(str(path), "m1", ("ed25519", get_blob(ED_KEY)), [get_blob(ED_KEY)])
