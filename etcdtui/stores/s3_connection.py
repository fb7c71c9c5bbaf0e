"""Give boto etcdtui's rules for trust and proxies. It has no option for them, so this uses private names.

Its options ``verify`` and ``proxies`` would lose SOCKS, and address ranges in NO_PROXY.
"""

from typing import Any

from botocore.awsrequest import AWSConnection
from botocore.httpsession import ProxyConfiguration

from etcdtui.network.proxies import Proxy, find_store_proxy, make_pool_manager
from etcdtui.stores.server_address import make_ssl_context


def create_s3_client(
    session: Any, store_name: str, endpoint: str | None, ca: str | None, config: Any
) -> tuple[Any, Proxy | None]:
    """Return a client of the boto3 ``session``, and the proxy that it uses. Raises ConfigError."""
    # boto may fetch credentials through the proxy, and would show the password of an invalid one.
    find_store_proxy(endpoint or "https://s3.amazonaws.com")
    client = session.client("s3", endpoint_url=endpoint, verify=ca, config=config)
    proxy = find_store_proxy(client.meta.endpoint_url)  # the profile may name an endpoint too
    http = client._endpoint.http_session
    # This is ca, or a setting such as AWS_CA_BUNDLE. As in the AWS CLI, it replaces all other CAs.
    named_ca = http._verify if isinstance(http._verify, str) else None
    context = make_ssl_context(store_name, named_ca, add_system_cas=not named_ca)
    manager: Any = make_pool_manager(proxy, **http._get_pool_manager_kwargs(ssl_context=context))
    manager.pool_classes_by_scheme = {
        scheme: _add_expect_continue(pool) for scheme, pool in manager.pool_classes_by_scheme.items()
    }
    http._manager, http._proxy_config = manager, ProxyConfiguration()
    if proxy and not proxy.is_socks:  # boto must know, because such a proxy needs absolute URLs
        http._proxy_config = ProxyConfiguration({"http": proxy.url, "https": proxy.url})
        http._proxy_managers[proxy.url] = manager
    return client, proxy


def _add_expect_continue(pool_class: Any) -> type:
    """Return a pool class whose connections, like boto's own, let the server refuse an upload early."""
    connection_class = type("Connection", (AWSConnection, pool_class.ConnectionCls), {})
    return type(pool_class.__name__, (pool_class,), {"ConnectionCls": connection_class})
