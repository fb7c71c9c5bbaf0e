"""The name under which etcdtui appears to the API server."""

from typing import Final

from etcdtui import __version__

FIELD_MANAGER: Final = "etcdtui"
# The server records a write under the first part of the user agent, and the audit log has all of it.
USER_AGENT: Final = f"{FIELD_MANAGER}/{__version__}"
