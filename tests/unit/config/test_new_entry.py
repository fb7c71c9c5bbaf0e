"""A new entry opens the cluster that the flags opened, and changes nothing that clusters.toml has."""

import errno
import os
from concurrent.futures import ThreadPoolExecutor

import pytest

from etcdtui.config.clusters import load_config
from etcdtui.config.new_entry import append_entry, make_entry
from etcdtui.config.selection import select_context, select_host
from etcdtui.errors import ConfigError
from etcdtui.local_files import LocalFileError

ENTRY = make_entry(select_host("core@10.0.0.1:2222", None, None, ()), None)
SERVER = "clusters: [{name: c, cluster: {server: 'https://api.prod.example.com:6443'}}]\n"
LOGIN = "current-context: x\ncontexts: [{name: x, context: {cluster: c, user: u}}]\n"


@pytest.fixture
def path(tmp_path):
    return tmp_path / "clusters.toml"


def test_entry_of_a_host_discovers_the_others_and_prunes(tmp_path):
    path = tmp_path / "new" / "clusters.toml"
    append_entry(path, "prod.example.com", ENTRY)
    cluster = load_config(path).get_cluster("prod.example.com")
    assert cluster.given_host == select_host("core@10.0.0.1:2222", None, None, ()).given_host
    assert not cluster.is_named_after_address
    assert cluster.discover and not cluster.backups.keep.is_empty
    assert select_host("core@10.0.0.1:2222", None, None, [cluster]).name == cluster.name


@pytest.mark.parametrize("is_spread", [False, True])
def test_entry_of_a_context_names_its_file_unless_the_login_needs_several(is_spread, path, monkeypatch):
    monkeypatch.chdir(path.parent)
    monkeypatch.setenv("KUBECONFIG", "first:second")
    path.with_name("first").write_text(SERVER if is_spread else "")
    path.with_name("second").write_text(LOGIN + SERVER)
    append_entry(path, "prod", make_entry(select_context(None, None, ()), None))
    cluster = load_config(path).get_cluster("prod")
    assert (cluster.kubeconfig, cluster.context) == ("" if is_spread else str(path.with_name("second")), "x")
    assert select_context(None, None, [cluster]).name == "prod"


def test_path_of_a_store_stays_text(path, tmp_path):
    store = tmp_path / 'a"\n[clusters.b]\\\x7f\x1b😀'
    append_entry(path, "a", make_entry(select_host("h", None, None, ()), store))
    assert load_config(path).get_cluster(None).stores[0].settings.path == store


@pytest.mark.parametrize(
    "old", [b"", b"# only a comment", b"\xef\xbb\xbf[clusters.a] # ours\r\nhosts = [ 'h' ]\r\n"]
)
def test_file_keeps_its_bytes_its_mode_and_its_link(old, path):
    target = path.with_name("shared.toml")
    target.write_bytes(old)
    target.chmod(0o640)
    path.symlink_to(target)
    append_entry(path, "new", ENTRY)
    assert target.read_bytes().startswith(old) and load_config(target).get_cluster("new")
    assert path.is_symlink() and target.stat().st_mode & 0o777 == 0o640


@pytest.mark.parametrize(
    "old",
    [
        b"[clusters.new_one]\n",
        b'[clusters."New one"]\n',
        b"clusters = {a = {}}\n",
        b"[clusters.a\n",
        "[clusters.a]\n".encode("utf-16"),
    ],
)
def test_file_that_cannot_take_the_entry_is_left_alone(old, path):
    path.write_bytes(old)
    with pytest.raises(ConfigError):
        append_entry(path, "new_one", ENTRY)
    assert path.read_bytes() == old


@pytest.mark.parametrize("old", [None, b"[clusters.a]\n"])
def test_failed_write_leaves_no_trace(old, path, monkeypatch):
    def fail(_):
        raise OSError(errno.ENOSPC, "full")

    if old:
        path.write_bytes(old)
    monkeypatch.setattr(os, "fsync", fail)
    with pytest.raises(LocalFileError):
        append_entry(path, "new", ENTRY)
    assert (path.read_bytes() if path.exists() else None) == old


def test_entries_that_are_added_at_the_same_time_are_all_kept(path):
    names = [f"c{number}" for number in range(6)]
    with ThreadPoolExecutor(len(names)) as pool:
        list(pool.map(lambda name: append_entry(path, name, ENTRY), names))
    assert sorted(cluster.name for cluster in load_config(path).clusters) == names
