"""A new lab takes over the directory of a lab that has stopped, but not that of a running one."""

import pytest

from etcdtui.errors import NotAllowed, Unreachable
from etcdtui.lab import control, paths, up


@pytest.fixture
def kubeconfig(tmp_path, monkeypatch):
    """A file of an earlier lab in ``tmp_path``."""
    paths.get_lab_file_path(tmp_path).write_text("{}")
    monkeypatch.setattr(control, "read_lab_file", lambda directory: {"pid": 4711})
    (tmp_path / "kubeconfig").write_text("")
    return tmp_path / "kubeconfig"


def test_directory_of_a_running_lab_is_refused_and_keeps_its_files(kubeconfig, monkeypatch):
    monkeypatch.setattr(control, "send_action", lambda *args, **options: "running")
    with pytest.raises(NotAllowed, match="process 4711"):
        up._claim_directory(kubeconfig.parent)
    assert kubeconfig.exists()


def test_directory_of_a_stopped_lab_is_cleaned_up(kubeconfig, monkeypatch):
    def refuse_connection(*args, **options):
        raise Unreachable("The lab is not responding.")

    monkeypatch.setattr(control, "send_action", refuse_connection)
    up._claim_directory(kubeconfig.parent)
    assert not kubeconfig.exists()
