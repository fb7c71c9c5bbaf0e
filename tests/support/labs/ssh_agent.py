"""A running ssh-agent as a fixture, and a helper that adds keys to it."""

import os
import subprocess
from pathlib import Path

import pytest

from tests.support.waiting import poll_until


@pytest.fixture
def agent(tmp_path):
    path = str(tmp_path / "agent")
    process = subprocess.Popen(["ssh-agent", "-D", "-a", path], stdout=subprocess.DEVNULL)
    poll_until(lambda: os.path.exists(path))
    yield path
    process.terminate()
    process.wait()


def add_key_to_agent(agent: str, key: Path) -> None:
    environment = os.environ | {"SSH_AUTH_SOCK": agent}
    subprocess.run(["ssh-add", "-q", str(key)], env=environment, check=True, capture_output=True)
