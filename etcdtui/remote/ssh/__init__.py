"""SSH with paramiko: configuration, host keys, login, connection pool."""

import sys

# paramiko loads invoke only for "Match exec", which ssh evaluates for etcdtui. This entry makes that
# optional import fail, which saves more than a third of the time that paramiko takes to load.
sys.modules.setdefault("invoke", None)  # type: ignore[arg-type]
