"""The etcdctl and openssl command lines: unquoted argument tuples that do not depend on the environment."""

import subprocess

import pytest

from etcdtui.etcd import commands
from etcdtui.etcd.commands import ClientAccess
from tests.support.containers import format_stub

ACCESS = ClientAccess("/ca.crt", "/c.crt", "/c.key", ("https://10.0.0.1:2379", "https://10.0.0.2:2379"))


def test_etcdctl_on_the_host_uses_flags_and_unsets_conflicting_variables():
    argv = commands.make_member_list_command(ACCESS)
    assert argv[:2] == ("sudo", "-n") and argv[-4:] == ("-w", "json", "member", "list")
    assert "--endpoints=https://10.0.0.1:2379,https://10.0.0.2:2379" in argv
    assert {"--cacert=/ca.crt", "--cert=/c.crt", "--key=/c.key"} <= set(argv)
    # etcdctl exits with a fatal error if both the variable and the flag are set.
    for name in ("ETCDCTL_ENDPOINTS", "ETCDCTL_CACERT", "ETCDCTL_CERT", "ETCDCTL_KEY"):
        assert argv[argv.index(name) - 1] == "-u"
    assert argv.index("ETCDCTL_API=3") < argv.index("etcdctl")


def test_etcdctl_in_the_container_uses_the_certificates_of_the_container():
    inside = ClientAccess(endpoints=("https://10.0.0.1:2379",), container="4f2a")
    argv = commands.make_endpoint_health_command(inside)
    assert argv[:6] == ("sudo", "-n", "crictl", "--timeout=10s", "exec", "4f2a")
    assert not [arg for arg in argv if arg.startswith(("--cert", "--key", "--cacert"))]
    assert "ETCDCTL_CERT" not in argv and "ETCDCTL_ENDPOINTS" in argv


def test_etcdctl_command_can_look_up_its_container_at_run_time_instead_of_using_a_fixed_id():
    argv = commands.make_member_remove_command(
        ClientAccess(container="4f2a").with_container_lookup, 5, ["https://10.0.0.1:2379"]
    )
    assert "4f2a" not in argv and argv[2:4] == ("sh", "-c") and "for name in etcdctl etcd" in argv[4]
    assert argv[5:9] == ("crictl", "env", "-u", "ETCDCTL_ENDPOINTS") and argv[-3:] == (
        "member",
        "remove",
        "5",
    )
    assert commands.make_member_remove_command(
        ACCESS.with_container_lookup, 5
    ) == commands.make_member_remove_command(ACCESS, 5)
    argv = commands.make_move_leader_command(
        ClientAccess(container="4f2a").with_container_lookup, 5, "https://10.0.0.1:2379"
    )
    assert (
        "4f2a" not in argv
        and argv[:4] == ("sudo", "-n", "sh", "-c")
        and "for name in etcdctl etcd" in argv[4]
    )
    assert argv[5:8] == ("crictl", "sh", "-c") and argv[-2:] == ("move-leader", "5")


@pytest.mark.parametrize(
    ("running", "expected", "status"),
    [
        ("etcdctl=4f2a etcd=77aa", "in 4f2a: env -u ETCDCTL_ENDPOINTS", 0),
        ("etcd=77aa", "in 77aa: env -u ETCDCTL_ENDPOINTS", 0),
        ("", "no container of etcd runs here", 1),
    ],
)
def test_container_lookup_prefers_etcdctl_then_etcd_and_fails_without_either(
    tmp_path, running, expected, status
):
    crictl = tmp_path / "crictl"
    crictl.write_text(
        '#!/bin/sh\nshift\nif [ "$1" = exec ]; then shift; id=$1; shift; echo "in $id: $*"; exit 0; fi\n'
        f'for one in {running}; do case "$6" in *"name=${{one%=*}}") echo "${{one#*=}}";; esac; done\n'
    )
    crictl.chmod(0o755)
    access = ClientAccess(container="old", crictl=str(crictl), sudo=()).with_container_lookup
    result = subprocess.run(
        commands.make_member_remove_command(access, 5), capture_output=True, text=True, check=False
    )
    assert (result.returncode, expected in result.stdout + result.stderr) == (status, True), result


@pytest.mark.parametrize(
    ("listing", "expected"),
    [("echo 4f2a", "in 4f2a"), (":", "/ca /crt /key"), ("echo refused >&2; exit 1", "/ca /crt /key")],
    ids=["container", "stopped", "runtime-down"],
)
def test_hosts_etcdctl_runs_only_if_no_container_does(tmp_path, listing, expected):
    for name, text in {
        "crictl": f'[ "$1" = ps ] || exec echo "in $2"; {listing}',
        "etcdctl": 'echo "$ETCDCTL_CACERT $ETCDCTL_CERT $ETCDCTL_KEY"',
    }.items():
        (tmp_path / name).write_text(format_stub(name, text))
        (tmp_path / name).chmod(0o755)
    crictl, tools = str(tmp_path / "crictl"), str(tmp_path)
    access = ClientAccess(
        "/ca", "/crt", "/key", container="old", crictl=crictl, sudo=(), fallback_directory=tools
    )
    result = subprocess.run(
        commands.make_member_list_command(access), capture_output=True, text=True, check=True
    )
    assert (result.stdout.strip(), result.stderr) == (expected, "")


def test_member_ids_are_passed_in_hexadecimal():
    assert commands.make_member_remove_command(ACCESS, 0xFFFFFFFFFFFFFFFF)[-1] == "f" * 16
    assert commands.make_move_leader_command(ACCESS, 5, "https://10.0.0.9:2379")[-1] == "5"
    assert "--endpoints=https://10.0.0.9:2379" in commands.make_move_leader_command(
        ACCESS, 5, "https://10.0.0.9:2379"
    )


def test_member_promote_command_names_the_member_in_hexadecimal():
    assert commands.make_member_promote_command(ACCESS, 0xABC)[-3:] == ("member", "promote", "abc")


def test_defrag_command_targets_a_single_endpoint_with_a_long_timeout():
    argv = commands.make_defrag_command(ACCESS, "https://10.0.0.1:2379")
    assert "--endpoints=https://10.0.0.1:2379" in argv and "--command-timeout=120s" in argv


@pytest.mark.parametrize(
    "argv",
    [
        commands.make_endpoint_status_command(ACCESS),
        commands.make_endpoint_hashkv_command(ACCESS, 7),
        commands.make_alarm_list_command(ACCESS),
        commands.make_alarm_disarm_command(ACCESS),
        commands.make_etcdctl_command(ACCESS, "get", "a key with spaces; and $more"),
    ],
)
def test_commands_are_tuples_of_non_empty_strings(argv):
    assert isinstance(argv, tuple) and all(isinstance(arg, str) and arg for arg in argv)


@pytest.mark.parametrize(
    ("address", "connect", "check"),
    [
        ("10.0.0.1", "10.0.0.1:2379", ("-verify_ip", "10.0.0.1")),
        ("fd00::10", "[fd00::10]:2379", ("-verify_ip", "fd00::10")),
        ("[fd00::10]", "[fd00::10]:2379", ("-verify_ip", "fd00::10")),
        ("etcd-0.example.com", "etcd-0.example.com:2379", ("-verify_hostname", "etcd-0.example.com")),
    ],
)
def test_openssl_pipe_verifies_the_address_of_the_server(address, connect, check):
    argv = commands.make_openssl_pipe_command(address, 2379, certificate="/c", key="/k", ca="/ca")
    assert argv[:4] == ("sudo", "-n", "openssl", "s_client")
    assert argv[argv.index("-connect") + 1] == connect
    index = argv.index(check[0])
    assert argv[index : index + 2] == check
    assert "-verify_return_error" in argv and "-no-CApath" in argv
    # The order matters, because -quiet on its own ignores the end of input.
    assert argv.index("-quiet") < argv.index("-no_ign_eof") and "-nocommands" in argv


def test_openssl_pipe_to_a_host_name_verifies_that_name():
    argv = commands.make_openssl_pipe_command("m1", 2381, certificate="/c", key="/k", ca="/ca", sudo=())
    assert argv[0] == "openssl"
    assert argv[argv.index("-verify_hostname") + 1] == "m1" and argv[argv.index("-servername") + 1] == "m1"
