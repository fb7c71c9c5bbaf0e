"""Make the Kubernetes library's connections use etcdtui's rules of trust. It has no option for them."""

import ssl
from typing import Any

from urllib3 import PoolManager
from urllib3.util import resolve_cert_reqs

from etcdtui.network.trust import make_tls_context


def configure_tls_like_oc(manager: PoolManager) -> None:
    """Make ``manager`` verify the server, and an https:// proxy, with the kubeconfig's CA."""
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
    if resolve_cert_reqs(connection.cert_reqs) != ssl.CERT_NONE:
        return make_tls_context(connection.ca_certs)
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)  # insecure-skip-tls-verify needs no CA
    context.check_hostname = False
    context.verify_mode = ssl.CERT_NONE
    context.post_handshake_auth = True
    return context
