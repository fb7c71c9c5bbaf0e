"""The slow disk fault is refused on a machine where strace cannot delay flushes."""

import pytest

from etcdtui.errors import ConfigError
from etcdtui.lab.hosts.slow_process import require_strace


def test_slow_disk_is_refused_without_strace(tmp_path, monkeypatch):
    monkeypatch.setenv("PATH", str(tmp_path))
    with pytest.raises(ConfigError, match="strace"):
        require_strace()


def test_slow_disk_is_refused_if_strace_may_not_attach(tmp_path, monkeypatch):
    strace = tmp_path / "strace"
    strace.write_text("#!/bin/sh\necho 'strace: attach: Operation not permitted' >&2\n")
    strace.chmod(0o755)
    monkeypatch.setenv("PATH", str(tmp_path), prepend=":")
    with pytest.raises(ConfigError, match="Operation not permitted"):
        require_strace()
