"""The address of a store is checked before anything is sent to it."""

import pytest

from etcdtui.errors import ConfigError
from etcdtui.stores.server_address import check_server_url


@pytest.mark.parametrize("port", ["abc", "0", "70000", "-1"])
def test_address_with_an_invalid_port_is_refused(port):
    with pytest.raises(ConfigError, match="is not a valid endpoint"):
        check_server_url("minio", f"https://minio:{port}/x", "endpoint", "https://HOST", plain=False)
