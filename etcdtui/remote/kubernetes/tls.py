"""Configure TLS to the API so that every version of Python accepts the same certificates."""

from __future__ import annotations

import ssl
from typing import Any

from urllib3 import PoolManager
from urllib3.util import create_urllib3_context, resolve_cert_reqs


def configure_tls_like_oc(manager: PoolManager) -> None:
    """Make ``manager`` verify the chain and host name, but not the finer points of RFC 5280.

    Python 3.13 started to enforce those, and so rejects many private CAs that ``oc`` accepts.
    """
    pools: dict[str, Any] = manager.pool_classes_by_scheme
    pool_class = pools["https"]

    def connect(self: Any) -> None:
        # A context for each connection: urllib3 loads certificates into it, which is not thread-safe.
        self.ssl_context = _make_ssl_context(self)
        if self.proxy is not None and self.proxy.scheme == "https":
            self.proxy_config = self.proxy_config._replace(ssl_context=_make_ssl_context(self))
        pool_class.ConnectionCls.connect(self)

    # Subclass the manager's own classes, which depend on the kind of proxy.
    base_connection = pool_class.ConnectionCls
    patched_connection = type(base_connection.__name__, (base_connection,), {"connect": connect})
    patched_pool = type(pool_class.__name__, (pool_class,), {"ConnectionCls": patched_connection})
    pools = {**pools, "https": patched_pool}
    manager.pool_classes_by_scheme = pools


def _make_ssl_context(connection: Any) -> ssl.SSLContext:
    context = create_urllib3_context(cert_reqs=resolve_cert_reqs(connection.cert_reqs))
    context.verify_flags &= ~ssl.VERIFY_X509_STRICT
    if connection.ca_certs or connection.ca_cert_data:
        context.load_verify_locations(connection.ca_certs, cadata=connection.ca_cert_data)
    else:
        context.load_default_certs()
    return context
