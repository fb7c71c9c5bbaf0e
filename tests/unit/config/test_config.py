"""clusters.toml: errors name the file, the key and the closest valid spelling."""

import os
import threading
from pathlib import Path

import pytest
from hypothesis import given
from hypothesis import strategies as st

from etcdtui.config import clusters
from etcdtui.config.user import get_config_path, get_state_directory
from etcdtui.errors import ConfigError
from etcdtui.model.backups.retention import RetentionRule
from etcdtui.stores.directory import DirectorySettings
from etcdtui.stores.factory import BackupsConfig, Encryption, StoreConfig
from etcdtui.stores.nexus import NexusSettings
from etcdtui.stores.s3 import S3Settings
from tests.support.tiers import parametrize_by_tier, scale_examples

FULL_CONFIG = """
[clusters.prod]
kubeconfig = "~/kube"
context = "admin"
colour = "red"
read_only = true
hosts = ["m1", {name = "m2", address = "10.0.0.2", port = 2222, user = "root", layout = {data = "/d2"}}]

[clusters.prod.ssh]
user = "core"
port = 22
identity = "~/.ssh/id"
config = "none"

[clusters.prod.layout]
data = "/data"
sudo = []

[clusters.test]
"""


def load_text(tmp_path: Path, text: str) -> clusters.Config:
    path = tmp_path / "clusters.toml"
    path.write_text(text)
    return clusters.load_config(path)


def test_full_configuration_is_loaded_with_defaults_and_overrides(tmp_path, monkeypatch):
    monkeypatch.setenv("HOME", "/home/me")
    loaded = load_text(tmp_path, FULL_CONFIG)
    prod, test = loaded.clusters
    assert loaded.get_cluster("prod") is prod and loaded.get_cluster("test") is test
    assert (prod.kubeconfig, prod.context, prod.colour, prod.read_only) == (
        "/home/me/kube",
        "admin",
        "red",
        True,
    )
    assert (prod.ssh.user, prod.ssh.port, prod.ssh.identity) == ("core", 22, "/home/me/.ssh/id")
    first, second = prod.hosts
    assert (first.name, first.address, first.port, first.layout.data) == ("m1", "m1", None, "/data")
    assert (second.address, second.port, second.user, second.layout.data) == ("10.0.0.2", 2222, "root", "/d2")
    assert first.layout.sudo == () == second.layout.sudo
    assert test.hosts == () and not test.read_only
    assert test.stores == () and test.backups.keep.is_empty and test.backups.max_age == 24


def test_hosts_accept_ssh_style_user_and_port(tmp_path):
    hosts = (
        load_text(tmp_path, "[clusters.a]\nhosts = ['core@m1', 'm2:2222', 'core@[fd00::1]']")
        .clusters[0]
        .hosts
    )
    parsed = [(host.name, host.address, host.port, host.user) for host in hosts]
    assert parsed == [
        ("m1", "m1", None, "core"),
        ("m2", "m2", 2222, None),
        ("fd00::1", "fd00::1", None, "core"),
    ]


@pytest.mark.parametrize(
    ("text", "expected"),
    [
        ("", "defines no cluster"),
        ("clusters = 3", "defines no cluster"),
        ("[cluster.a]", "unknown key 'cluster' in the file. Did you mean 'clusters'?"),
        ("[clusters.a]\nhost = []", "unknown key 'host' in [clusters.a]. Did you mean 'hosts'?"),
        ("[clusters.a]\ncolor = 'red'", "Did you mean 'colour'?"),
        ("[clusters.a]\ncolour = 'rad'", "Did you mean 'red'?"),
        ("[clusters.a]\ncolour = 'zzz'", "not one of red, orange"),
        ("[clusters.a]\nzzzzzz = 1", "Choose from: backups, colour"),
        ("[clusters.a.ssh]\nidentiy = 'x'", "[clusters.a.ssh]. Did you mean 'identity'?"),
        ("[clusters.a.ssh]\nport = 70000", "70000 is not a valid port"),
        ("[clusters.a.ssh]\nport = true", "True is not a valid port"),
        ("[clusters.a]\nread_only = 'yes'", "must be true or false"),
        ("[clusters.a]\nhosts = 'm1'", "must be"),
        ("[clusters.a]\nhosts = [5]", "must be a table"),
        ("[clusters.a]\nhosts = [{port = 22}]", "neither a name nor an address"),
        ("[clusters.a]\nhosts = [{name = 5}]", "must be a quoted string"),
        ("[clusters.a]\nhosts = [{name = 'm', port = 'x'}]", "'x' is not a valid port"),
        ("[clusters.a.layout]\nbackup = '/b'", "Did you mean 'backups'?"),
        ("[clusters.a.layout]\ndata = 'var/lib'", "must be an absolute path"),
        ("[clusters.a.layout]\nsudo = 'sudo -n'", "must be a list of strings"),
        ('[clusters.a]\nkubeconfig = "/a\\u0000b"', "a NUL character in clusters.a.kubeconfig of"),
        ('[[clusters.a.stores]]\nkind = "directory"\npath = "/\\u0000"', "in clusters.a.stores.path of"),
        ('[clusters.a]\nhosts = ["m\\u00001"]', "in clusters.a.hosts of"),
        ('[clusters.a]\nhosts = [{name = "m", user = "\\u0000"}]', "in clusters.a.hosts.user of"),
        ('[clusters.a.layout]\nsudo = ["sudo\\u0000"]', "in clusters.a.layout.sudo of"),
        ('[clusters."a\\u0000"]', "in a name in clusters of"),
        ("[clusters]\na = 5", "must be a table"),
        ("[clusters.a", "not valid TOML"),
        ("[clusters.a]\ncolour\u00a0= 'red'", "Line 2 contains a no-break space"),
        ("[clusters.a]\ncolour = \u201cred\u201d", "Line 2 contains a curly quotation mark"),
        ("```toml\n[clusters.a]", "Line 1 contains a Markdown code fence"),
        ("[clusters.a]\nhosts = ['core@m1:ssh']", "'ssh' is not a valid port"),
    ],
)
def test_invalid_configuration_error_names_the_file_and_the_problem(tmp_path, text, expected):
    with pytest.raises(ConfigError) as caught:
        load_text(tmp_path, text)
    assert expected in str(caught.value) and "clusters.toml" in str(caught.value)


@pytest.mark.parametrize("written", ["SSH", "Ssh", "API"])
def test_choice_values_are_case_insensitive(tmp_path, written):
    text = f"[clusters.a]\nkubeconfig = '/k'\nreach = '{written}'\ncolour = 'Red'\nhosts = ['m1']"
    (cluster,) = load_text(tmp_path, text).clusters
    assert (cluster.reach, cluster.colour) == (written.lower(), "red")


STORES = """
[clusters.prod.backups]
directory = "~/backups"
keep = {last = 7, days = 1.5}
keep_on_hosts = {daily = 2}
max_age = 12

[[clusters.prod.stores]]
kind = "directory"
name = "nas"
path = "~/nas"
mounted = true
keep = {last = 7, days = 30, daily = 7, weekly = 4, monthly = 6}
age_recipients = ["age1xyz"]
age_recipients_file = "~/team"
age_identity = "~/mine"

[[clusters.prod.stores]]
kind = "nexus"
name = "nexus"
url = "https://nexus/repository/etcd"
prefix = "prod"
ca = "~/ca"
user = "me"
user_env = "U"
password_env = "P"
netrc = "~/netrc"

[[clusters.prod.stores]]
kind = "s3"
name = "minio"
bucket = "etcd"
prefix = "prod"
endpoint = "http://minio"
region = "eu"
profile = "backup"
ca = "~/ca"
plain = true
"""


def test_store_and_backup_settings_are_loaded(tmp_path, monkeypatch):
    monkeypatch.setenv("HOME", "/home/me")
    (prod,) = load_text(tmp_path, STORES).clusters
    assert prod.backups == BackupsConfig(
        Path("/home/me/backups"), RetentionRule(count=7, days=1.5), RetentionRule(daily=2), max_age=12.0
    )
    nas, nexus, minio = prod.stores
    assert nas == StoreConfig(
        "nas",
        DirectorySettings(Path("/home/me/nas"), mounted=Path("/home/me/nas")),
        RetentionRule(7, 30, 7, 4, 6),
        Encryption(("age1xyz",), "/home/me/team", "/home/me/mine"),
    )
    assert nexus == StoreConfig(
        "nexus",
        NexusSettings(
            "https://nexus/repository/etcd", "prod", "/home/me/ca", "me", "U", "P", "/home/me/netrc", False
        ),
    )
    assert minio == StoreConfig(
        "minio", S3Settings("etcd", "prod", "http://minio", "eu", "backup", "/home/me/ca", True)
    )


def test_mounted_setting_of_a_store_accepts_a_path_or_a_boolean(tmp_path):
    for value, point in (("'/mnt'", Path("/mnt")), ("true", Path("/nas")), ("false", None)):
        (cluster,) = load_text(tmp_path, f"{NAS}mounted = {value}\n").clusters
        assert cluster.stores[0].settings == DirectorySettings(Path("/nas"), mounted=point)


NAS = "[[clusters.a.stores]]\nname = 'nas'\nkind = 'directory'\npath = '/nas'\n"


@pytest.mark.parametrize(
    ("text", "expected"),
    [
        ("[clusters.a.backups]\ndirektory = '/b'", "[clusters.a.backups]. Did you mean 'directory'?"),
        ("[clusters.a.backups]\ndirectory = 'b'", "must be an absolute path"),
        ("[clusters.a.backups]\nkeep = 7", "keep in [clusters.a.backups] in"),
        ("[clusters.a.backups]\nkeep = {count = 7}", "unknown key 'count' in keep in [clusters.a.backups]"),
        ("[clusters.a.backups]\nkeep = {week = 7}", "Did you mean 'weekly'?"),
        ("[clusters.a.backups]\nkeep = {last = 1.5}", "last = 1.5 in keep in [clusters.a.backups]"),
        ("[clusters.a.backups]\nkeep = {last = true}", "must be a whole number from 0 to"),
        ("[clusters.a.backups]\nkeep_on_hosts = {days = -1}", "must be a number from 0 to"),
        ("[clusters.a.ssh]\nport = 22.7", "22.7 is not a valid port"),
        ("[clusters.a.backups]\nkeep = {days = inf}", "must be a number from 0 to"),
        ("[clusters.a.backups]\nmax_age = 0", "must be more than 0 hours"),
        ("[clusters.a.backups]\nmax_age = '24h'", "must be a number"),
        ("[clusters.a]\nstores = {nas = 1}", "must be [[clusters.a.stores]] tables"),
        ("[clusters.a]\nstores = [1]", "must be a table"),
        ("[[clusters.a.stores]]\nkind = 's3'", "has no name"),
        ("[[clusters.a.stores]]\nname = '../x'", "is not a valid store name"),
        ("[[clusters.a.stores]]\nname = 'here'", "is not a valid store name"),
        ("[[clusters.a.stores]]\nname = 'nas'", "[[clusters.a.stores]] nas of"),
        ("[[clusters.a.stores]]\nname = 'nas'\nkind = 'direktory'", "Did you mean 'directory'?"),
        ("[[clusters.a.stores]]\nname = 'nas'\nkind = 'directory'", "has no path. A store of kind directory"),
        ("[[clusters.a.stores]]\nname = 'n'\nkind = 'nexus'", "has no url"),
        ("[[clusters.a.stores]]\nname = 'n'\nkind = 's3'", "has no bucket"),
        (NAS.replace("/nas'", "nas'"), "must be an absolute path"),
        (NAS + "bucket = 'x'", "unknown key 'bucket' in [[clusters.a.stores]] nas"),
        (NAS + "mountd = true", "Did you mean 'mounted'?"),
        (NAS + "mounted = 'yes'", "must be an absolute path"),
        (NAS + "mounted = 1", "must be true, false or the directory where the share is mounted"),
        (NAS + "mounted = '/'", "cannot be /"),
        (NAS + "password = 'x'", "do not belong in this file. Set password_env"),
        (NAS + "secret_key = 'x'", "Use AWS_SECRET_ACCESS_KEY"),
        (NAS + "keep = {lst = 1}", "Did you mean 'last'?"),
        (NAS + "age_recipients = 'age1x'", "must be a list of strings"),
        (NAS + "age_recipients = []", "but no recipient"),
        (NAS + "age_identity = 'x'", "but no recipient"),
        (NAS + NAS, "are called 'nas'"),
    ],
)
def test_error_for_an_invalid_store_or_backup_setting_names_the_problem(tmp_path, text, expected):
    test_invalid_configuration_error_names_the_file_and_the_problem(tmp_path, text, expected)


NUMBERS = {
    "ssh port": "[clusters.a.ssh]\nport = {}",
    "host port": "[clusters.a]\nhosts = [{{name = 'm', port = {}}}]",
    "max_age": "[clusters.a.backups]\nmax_age = {}",
    **{
        f"{key}.{part}": f"[clusters.a.backups]\n{key} = {{{{{part} = {{}}}}}}"
        for key in ("keep", "keep_on_hosts")
        for part in ("last", "days", "daily", "weekly", "monthly")
    },
    **{f"a store's {part}": NAS + f"keep = {{{{{part} = {{}}}}}}" for part in ("last", "days", "monthly")},
}
INVALID_NUMBERS = st.one_of(
    st.sampled_from(
        ["inf", "-inf", "+inf", "nan", "-nan", "1e308", "-1e308", "1e400", "-1", "1000001", "true"]
    ),
    st.integers(300, 6000).map(lambda digits: "9" * digits),
    st.integers(300, 6000).map(lambda digits: "-1" + "0" * digits),
    st.integers(260, 6000).map(lambda digits: "0x" + "f" * digits),
    st.integers(min_value=1_000_001).map(str),
    st.integers(max_value=-1).map(str),
    st.floats(min_value=1_000_001).map(repr),
    st.floats(max_value=-0.5).map(repr),
)


@parametrize_by_tier("text", NUMBERS.values(), ids=NUMBERS.keys(), quick=[0, 2])
@scale_examples(0.3)  # all settings share the code that checks a number
@given(INVALID_NUMBERS)
def test_out_of_range_number_gives_a_short_error(tmp_path_factory, text, number):
    test_invalid_configuration_error_names_the_file_and_the_problem(
        tmp_path_factory.getbasetemp(), text.format(number), "number"
    )
    with pytest.raises(ConfigError) as caught:
        load_text(tmp_path_factory.getbasetemp(), text.format(number))
    assert len(str(caught.value)) < 400, "a long number is shortened"


@given(st.integers(1, 65535), st.integers(1, 1_000_000), st.floats(0.001, 1_000_000))
def test_every_number_in_range_is_accepted(tmp_path_factory, port, count, days):
    text = f"[clusters.a.ssh]\nport = {port}\n[clusters.a.backups]\nmax_age = {days!r}\n"
    text += f"keep = {{last = {count}, days = {days!r}, monthly = {count}}}"
    (cluster,) = load_text(tmp_path_factory.getbasetemp(), text).clusters
    assert cluster.ssh.port == port
    assert cluster.backups.max_age == days and cluster.backups.keep == RetentionRule(
        count, days, monthly=count
    )


@pytest.mark.parametrize(
    ("name", "directory"), [("prod", "prod"), ("a/b", "a_b"), ("..", "_."), (".x", "_x"), ("", "_")]
)
def test_default_backup_directory_uses_the_sanitized_cluster_name(name, directory, tmp_path, monkeypatch):
    monkeypatch.setenv("XDG_DATA_HOME", str(tmp_path))
    assert clusters.ClusterConfig(name).backups.directory == tmp_path / "etcdtui/backups" / directory


def test_missing_or_unreadable_file_raises_a_config_error(tmp_path):
    with pytest.raises(ConfigError, match="There is no configuration file"):
        clusters.load_config(tmp_path / "none.toml")
    (tmp_path / "bin.toml").write_bytes(b"\xff\xff")
    with pytest.raises(ConfigError, match="cannot be read"):
        clusters.load_config(tmp_path / "bin.toml")
    with pytest.raises(ConfigError, match="cannot be read: Is a directory"):
        clusters.load_config(tmp_path)


def test_unknown_cluster_name_gets_a_suggestion(tmp_path):
    with pytest.raises(ConfigError, match="Did you mean 'prod'"):
        load_text(tmp_path, FULL_CONFIG).get_cluster("prd")


@pytest.mark.parametrize(
    ("target", "user", "address", "port"),
    [
        ("masternode1", None, "masternode1", None),
        ("core@masternode1", "core", "masternode1", None),
        ("core@masternode1:2222", "core", "masternode1", 2222),
        ("core@[fd00::1]:2222", "core", "fd00::1", 2222),
        ("core@[fd00::1]", "core", "fd00::1", None),
        ("fd00::1", None, "fd00::1", None),
        ("a@b@host", "a@b", "host", None),
        ("ssh://core@masternode1:2222", "core", "masternode1", 2222),
    ],
)
def test_ssh_target_is_parsed_into_user_address_and_port(target, user, address, port):
    config = clusters.make_config_from_ssh(target, read_only=True)
    (host,) = config.clusters[0].hosts
    assert (host.user, host.address, host.port) == (user, address, port)
    assert config.clusters[0].read_only


@pytest.mark.parametrize(
    "target",
    ["", "core@", "a b", "core@-oProxyCommand=x", "h:0", "h:abc", "[fd00::1]:99999", "[]", "[fd00::1"],
)
def test_invalid_ssh_target_is_refused(target):
    with pytest.raises(ConfigError):
        clusters.make_config_from_ssh(target)


@given(st.text(max_size=40))
def test_arbitrary_ssh_target_raises_only_config_errors(target):
    try:
        clusters.make_config_from_ssh(target)
    except ConfigError as exc:
        assert str(exc)


def test_xdg_directories_are_used_only_when_absolute(monkeypatch):
    monkeypatch.setenv("XDG_CONFIG_HOME", "/etc/mine")
    monkeypatch.setenv("XDG_STATE_HOME", "relative/is/ignored")
    assert get_config_path() == Path("/etc/mine/etcdtui/clusters.toml")
    assert get_state_directory() == Path.home() / ".local/state/etcdtui"


@pytest.mark.parametrize("encoding", ["utf-8", "utf-8-sig", "utf-16"])
def test_file_is_read_with_crlf_a_bom_or_utf16(tmp_path, encoding):
    path = tmp_path / "clusters.toml"
    path.write_bytes(("\r\n" + FULL_CONFIG.replace("\n", "\r\n").replace('"red"', '"Red"')).encode(encoding))
    assert clusters.load_config(path).clusters == load_text(tmp_path, FULL_CONFIG).clusters


def test_configuration_from_a_pipe_is_read_to_its_end():
    """As in --config <(command)."""
    reader, writer = os.pipe()
    os.write(writer, b"[clusters.prod]\n")

    def write_rest() -> None:
        os.write(writer, b"[clusters.test]\n")
        os.close(writer)

    later = threading.Timer(0.1, write_rest)
    later.start()
    try:
        assert [cluster.name for cluster in clusters.load_config(Path(f"/dev/fd/{reader}")).clusters] == [
            "prod",
            "test",
        ]
    finally:
        later.join()
        os.close(reader)


def test_encoding_error_names_the_line(tmp_path):
    path = tmp_path / "clusters.toml"
    path.write_bytes(b"[clusters.prod]\n# J\xfcrgen\n")
    with pytest.raises(ConfigError, match="line 2 is not UTF-8"):
        clusters.load_config(path)


def test_huge_file_is_refused_without_reading_all_of_it(tmp_path):
    with (tmp_path / "snapshot.db").open("wb") as large:
        large.truncate(8 << 30)
    with pytest.raises(ConfigError, match="larger than 4 MiB"):
        clusters.load_config(tmp_path / "snapshot.db")


@pytest.mark.parametrize(
    "text",
    [
        "x = " + "[" * 5000 + "]" * 5000,
        "x = " + "{a = " * 5000 + "1" + "}" * 5000,
        "x = " + ("{" + "a." * 50 + "a = ") * 50 + "1" + "}" * 50,
        "a." * 30_000 + "a = 1",
        "[" + "'a' . \"b\"." * 30_000 + "a]",
    ],
    ids=["arrays", "inline tables", "dotted keys in inline tables", "dotted key", "quoted header"],
)
def test_deep_nesting_is_refused_with_the_name_of_the_file(tmp_path, text):
    (tmp_path / "deep.toml").write_text(text)
    with pytest.raises(ConfigError, match=r"deep\.toml is nested too deeply"):
        clusters.load_config(tmp_path / "deep.toml")
