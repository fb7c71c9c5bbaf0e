"""The login in the lab's kubeconfig. Like a token from ``oc login``, a renewed one is stored in etcd."""

import hashlib
import secrets
from collections.abc import Callable

from etcdtui.lab.members import encode_base64
from etcdtui.lab.metadata import Document

_KEY_PREFIX = "/openshift.io/oauth/accesstokens/"


class LabLogin:
    """The first token is older than any backup, so it needs no key. ``post`` sends a request to etcd."""

    def __init__(self, token: str, post: Callable[[str, Document], Document]) -> None:
        self._first_token, self._post = token, post
        self._expired_tokens: set[str] = set()
        self._latest_token = token

    def log_in(self) -> str:
        """Store a new token and return it."""
        token = f"sha256~{secrets.token_urlsafe(32)}"
        self._post("/v3/kv/put", {"key": _encode_key(token), "value": encode_base64(b'{"userName":"admin"}')})
        self._latest_token = token
        return token

    def expire(self) -> None:
        self._expired_tokens.add(self._latest_token)

    def is_valid(self, token: str) -> bool:
        if token in self._expired_tokens:
            return False
        if not token.startswith("sha256~"):
            return token == self._first_token
        try:
            return bool(self._post("/v3/kv/range", {"key": _encode_key(token)}).get("kvs"))
        except OSError:  # the real server also answers 401 if it cannot look up a token
            return False


def _encode_key(token: str) -> str:
    return encode_base64(f"{_KEY_PREFIX}sha256~{hashlib.sha256(token.encode()).hexdigest()}".encode())
