"""etcdtui gets in where ssh and curl do, and is refused where they are. All servers are real."""

from pathlib import Path

import pytest

from tests.live.access.setups import Setup
from tests.live.access.ssh_setups import SSH_SETUPS
from tests.live.access.tls_setups import TLS_SETUPS

pytestmark = pytest.mark.tier("ci")

SETUPS = (*SSH_SETUPS, *TLS_SETUPS)


@pytest.mark.parametrize("setup", SETUPS, ids=lambda setup: setup.name)
def test_etcdtui_agrees_with_the_standard_tool(
    setup: Setup, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    tool, etcdtui = setup.run(tmp_path, monkeypatch)
    assert (tool.succeeded, etcdtui.succeeded) == setup.expected.value, (tool.message, etcdtui.message)
    for text in setup.mentions:
        assert text in etcdtui.message
