"""The doctor's checks of hosts, permissions, directories, stores and backups."""

import argparse
import os
import re
import threading
from dataclasses import replace
from datetime import UTC, datetime

import pytest
from pyrage import encrypt, x25519

from etcdtui import errors
from etcdtui.cli.doctor import _add_cluster_options, format_results
from etcdtui.config.clusters import ClusterConfig, ConfiguredHost, SshOptions
from etcdtui.errors import ConnectionRefused
from etcdtui.manual.pages import find_page
from etcdtui.model.backups.locations import LOCAL_MACHINE, BackupCopy, Location, LocationKind, LocationView
from etcdtui.model.backups.verification import REHEARSAL_CHECK, Check, CheckOutcome
from etcdtui.model.cluster.access_method import AccessMethod
from etcdtui.model.cluster.api_route import ApiRoute
from etcdtui.model.planning.rehearsals import RehearsalState, assess_rehearsals
from etcdtui.model.sources.failures import Fault, SourceFailure
from etcdtui.model.sources.readings import Reading
from etcdtui.openshift.paths import Layout
from etcdtui.openshift.restore_scripts import parse_report
from etcdtui.procedures.doctor import hosts
from etcdtui.procedures.doctor.api import check_api, check_host_api, check_permissions
from etcdtui.procedures.doctor.backups import check_backups
from etcdtui.procedures.doctor.checkup import CheckTask, are_hosts_known
from etcdtui.procedures.doctor.results import (
    DoctorCode,
    DoctorResult,
    Topic,
    assign_subject,
    choose_exit_code,
    fold_into_api_failure,
    merge_results,
)
from etcdtui.procedures.doctor.storage import check_directory, check_encryption_key, check_store
from etcdtui.remote.local import LocalRunner
from etcdtui.remote.runner import CommandResult
from etcdtui.stores.directory import DirectorySettings
from etcdtui.stores.factory import Encryption, StoreConfig
from etcdtui.stores.nexus import NexusSettings
from tests.support.backups.local_backups import write_local_copy
from tests.support.clusters.views import make_healthy_view, make_host_view
from tests.support.http_servers import QuietHandler, serve

CONFIG = ClusterConfig("prod", kubeconfig="", ssh=SshOptions(user="core"))
NAS = Location(LocationKind.STORE, "nas")
MAY, JULY = "2026-05-01_020000", "2026-07-01_020000"
NIGHT = datetime(2026, 7, 1, 3, tzinfo=UTC).timestamp()


def list_codes(results):
    return [result.code for result in results]


class ScriptedRunner:
    """A host that returns or raises these responses in order."""

    host = "masternode1"

    def __init__(self, *answers):
        self._answers = iter(answers)

    def run(self, argv, *, timeout):
        answer = next(self._answers)
        if isinstance(answer, Exception):
            raise answer
        return CommandResult(tuple(argv), 1 if answer else 0, b"", answer)


def check_host(*answers):
    view = make_healthy_view()
    return hosts.check_host(view, view.hosts[0], Layout(), ScriptedRunner(*answers))


@pytest.mark.parametrize(
    ("error", "code"),
    [
        (errors.TimedOut("late"), DoctorCode.UNREACHABLE),
        (errors.ConnectionRefused("no"), DoctorCode.CONNECTION_REFUSED),
        (errors.AuthFailed("no"), DoctorCode.LOGIN_REFUSED),
        (errors.HostKeyChanged("no"), DoctorCode.HOST_KEY_CHANGED),
        (errors.HostKeyUnknown("host", 22, "ssh-ed25519", "SHA256:x", ""), DoctorCode.HOST_KEY_UNKNOWN),
    ],
)
def test_failed_login_gives_a_single_result_that_lists_the_blocked_checks(error, code):
    (result,) = check_host(error)
    assert (result.code, result.blocked) == (code, (Topic.SUDO, Topic.SCRIPTS, Topic.JOBS, Topic.DISK_SPACE))


@pytest.mark.parametrize(("without_sudo", "expected"), [(b"", "user sudo"), (b"parse error", "login shell")])
def test_unexplained_failure_blames_sudo_only_if_commands_run_without_it(without_sudo, expected):
    _, sudo = check_host(b"", b"parse error", without_sudo)
    assert expected in sudo.remedy


def test_sudo_password_prompt_blocks_the_checks_that_need_root():
    login, sudo = check_host(b"", b"sudo: a password is required")
    assert (login.code, sudo.code, sudo.blocked) == (
        DoctorCode.OK,
        DoctorCode.SUDO_REFUSED,
        hosts.ROOT_TOPICS,
    )


def test_host_timeout_leaves_the_remaining_checks_unchecked():
    results = check_host(b"", b"", errors.TimedOut("late"))
    assert list_codes(results) == [DoctorCode.OK, DoctorCode.OK, DoctorCode.NO_ANSWER]
    assert (results[-1].blocked, choose_exit_code(results)) == ((Topic.JOBS, Topic.DISK_SPACE), 3)


def test_unknown_restore_script_is_distinguished_from_a_missing_script():
    report = replace(parse_report("etcdtui restore\nend"), script="echo restored", tools="A=1")
    assert hosts.evaluate_scripts("host", "node", report, []).code is DoctorCode.SCRIPT_UNKNOWN
    assert (
        hosts.evaluate_scripts("host", "node", report, ["/cluster-backup.sh"]).code
        is DoctorCode.SCRIPT_MISSING
    )


@pytest.mark.parametrize(
    ("changes", "error", "unconfigured"),
    [
        ({}, errors.TimedOut("late"), True),
        ({}, errors.AuthFailed("its key is known"), False),
        ({"reach": "ssh"}, errors.TimedOut("late"), False),
        ({"hosts": (ConfiguredHost("one", "192.0.2.1"),)}, errors.TimedOut("late"), False),
        ({"ssh": SshOptions(identity="key")}, errors.TimedOut("late"), False),
    ],
)
def test_failing_ssh_counts_as_unconfigured_only_if_nothing_was_set_up_for_it(changes, error, unconfigured):
    assert hosts.is_ssh_unconfigured(replace(CONFIG, **changes), {"one": check_host(error)}) is unconfigured


def test_job_directory_is_checked_without_being_created(tmp_path):
    def check(name):
        return hosts.check_job_directory(runner, Layout(jobs=str(tmp_path / name), sudo=())).code

    runner = LocalRunner("here")
    (tmp_path / "open").mkdir()
    (tmp_path / "open").chmod(0o777)
    (tmp_path / "file").touch()
    codes = [check(name) for name in ("new/jobs", "open", "file/jobs")]
    runner.close()
    assert codes == [DoctorCode.OK, DoctorCode.DIRECTORY_UNTRUSTED, DoctorCode.DIRECTORY_UNWRITABLE]
    assert sorted(os.listdir(tmp_path)) == ["file", "open"]


def test_missing_permission_names_the_procedures_that_need_it():
    (result,) = check_permissions(
        CONFIG, "", lambda permission: (permission.verb, permission.resource) != ("delete", "secrets")
    )
    assert (result.code, result.subjects) == (DoctorCode.PERMISSION_MISSING, ("fix", "replace"))
    assert result.details == ("delete secrets -n openshift-etcd",)


@pytest.mark.parametrize(
    ("missing", "procedures"),
    [
        ("delete nodes", ("replace", "restore")),
        ("list controlplanemachinesets -n openshift-machine-api", ("replace",)),
        ("get infrastructures/cluster", ("status",)),
        ("list *", ("recover",)),
        ("patch persistentvolumes", ("recover",)),
        ("get pods --subresource=log -n openshift-etcd", ("diagnose without SSH",)),
        ("get pods -n openshift-etcd", ("diagnose without SSH", "backup without SSH")),
    ],
)
def test_permissions_needed_only_by_later_steps_are_checked(missing, procedures):
    (result,) = check_permissions(CONFIG, "", lambda permission: str(permission) != missing)
    assert (result.details, result.subjects) == ((missing,), procedures)


def test_suggested_login_command_uses_the_configured_kubeconfig():
    (result,) = check_permissions(replace(CONFIG, kubeconfig="/prod"), "", lambda permission: False)
    assert result.commands == (("oc", "login", "--kubeconfig", "/prod"),)


def test_member_without_a_host_is_reported_as_unchecked():
    assert hosts.explain_members_without_host(make_healthy_view()) == []
    results = hosts.explain_members_without_host(
        make_healthy_view(hosts=(make_host_view(1), make_host_view(2)))
    )
    assert ([result.subjects for result in results], choose_exit_code(results)) == ([("masternode3",)], 3)


@pytest.mark.parametrize(("current", "code"), [("mine", DoctorCode.OK), ("", DoctorCode.PERMISSION_MISSING)])
def test_debug_pod_permission_in_a_single_namespace_is_enough(current, code):
    results = check_permissions(
        CONFIG, current, lambda permission: permission.verb != "use" or permission.namespace == "mine"
    )
    assert list_codes(results) == [code]


def test_read_only_cluster_needs_no_write_permissions():
    results = check_permissions(
        replace(CONFIG, read_only=True), "", lambda permission: permission.verb != "patch"
    )
    assert list_codes(results) == [DoctorCode.OK, DoctorCode.NOT_CONFIGURED]


def test_refused_api_login_gives_a_single_result_that_lists_the_blocked_checks():
    def log_in():
        raise errors.AuthFailed("expired")

    (result,) = fold_into_api_failure(
        [*check_api(CONFIG, log_in), hosts.explain_no_host(CONFIG, make_healthy_view())]
    )
    assert (result.code, result.blocked[:2]) == (DoctorCode.LOGIN_REFUSED, (Topic.PERMISSIONS, Topic.SSH))


@pytest.mark.parametrize(
    ("route", "offers_api", "is_down", "codes"),
    [
        (ApiRoute(has_login=False, allows_hosts=True), True, False, [DoctorCode.OK]),
        (ApiRoute(has_login=False, allows_hosts=True), True, True, [DoctorCode.UNREACHABLE]),
        (ApiRoute(has_login=False, allows_hosts=True), False, False, [DoctorCode.NOT_CONFIGURED]),
        (ApiRoute(has_login=False), True, False, [DoctorCode.NOT_CONFIGURED]),
        (ApiRoute(allows_hosts=True), True, True, [DoctorCode.NOT_CONFIGURED]),
        (
            ApiRoute(allows_hosts=True, restriction="it impersonates"),
            True,
            False,
            [DoctorCode.NOT_CONFIGURED],
        ),
        (ApiRoute(), True, False, []),
    ],
)
def test_oc_of_the_hosts_fails_the_checkup_only_if_it_is_the_only_route(route, offers_api, is_down, codes):
    def find_host():
        if is_down:
            raise ConnectionRefused("The API on masternode1 refuses the connection.")
        return "masternode1"

    view = make_healthy_view(api_route=route)
    view = replace(view, hosts=tuple(replace(host, offers_api=offers_api) for host in view.hosts))
    assert list_codes(check_host_api(view, find_host)) == codes


def test_api_that_is_down_without_a_known_host_leads_to_ssh():
    def log_in():
        raise ConnectionRefused("The API refuses the connection.", "Is the API server up?")

    results = [*check_api(CONFIG, log_in), hosts.explain_no_host(CONFIG, make_healthy_view())]
    _, no_host = fold_into_api_failure(results)
    # --config and --ssh exclude each other
    printed = _add_cluster_options(no_host, argparse.Namespace(config="clusters.toml"))
    assert printed.commands == (("etcdtui", "--ssh", "core@NODE"),)


def test_directory_without_enough_space_is_reported_as_full(tmp_path):
    assert check_directory(Topic.LOCAL, tmp_path / "new", 1) is None
    assert check_directory(Topic.LOCAL, tmp_path / "new", 2**62).code is DoctorCode.DISK_FULL


def make_view(*copies, store=None):
    locations = [
        LocationView(LOCAL_MACHINE, Reading(copies, NIGHT)),
        *([LocationView(NAS, store)] if store else []),
    ]
    return make_healthy_view(now=NIGHT, locations=tuple(locations))


def make_local_copy(directory, stamp, rehearsal=None):
    copy = write_local_copy(directory, stamp, "3.5.1", members=make_healthy_view().members.value.members)
    checks = (*copy.manifest.checks, *([Check(REHEARSAL_CHECK, rehearsal, "")] if rehearsal else []))
    return replace(copy, manifest=replace(copy.manifest, checks=checks))


@pytest.mark.parametrize(
    ("rehearsals", "codes"),
    [
        ({}, [DoctorCode.BACKUP_UNVERIFIED]),  # the view has a backup on a host
        ({JULY: None}, [DoctorCode.OK, DoctorCode.REHEARSAL_MISSING]),
        ({JULY: CheckOutcome.OK}, [DoctorCode.OK, DoctorCode.OK]),
        ({MAY: CheckOutcome.OK}, [DoctorCode.BACKUP_OLD, DoctorCode.OK]),
        ({JULY: None, MAY: CheckOutcome.OK}, [DoctorCode.OK, DoctorCode.REHEARSAL_OLD]),
        ({JULY: None, MAY: CheckOutcome.FAILED}, [DoctorCode.OK, DoctorCode.REHEARSAL_FAILED]),
    ],
)
def test_backup_results_depend_on_age_and_rehearsal_outcome(rehearsals, codes, tmp_path):
    copies = (make_local_copy(tmp_path, stamp, rehearsal) for stamp, rehearsal in rehearsals.items())
    view = make_view(*copies)
    assert list_codes(check_backups(view)) == codes
    # The result of a backup asks for a rehearsal unless the state is CURRENT.
    assert (assess_rehearsals(view) is RehearsalState.CURRENT) == (codes[-1] is DoctorCode.OK)


@pytest.mark.parametrize(
    ("rehearsal", "state", "exit_code"),
    [(None, "warning", 0), (CheckOutcome.OK, "warning", 0), (CheckOutcome.FAILED, "failed", 1)],
)
def test_missing_or_old_rehearsal_warns_and_a_failed_one_fails(rehearsal, state, exit_code, tmp_path):
    results = check_backups(
        make_view(make_local_copy(tmp_path, JULY), make_local_copy(tmp_path, MAY, rehearsal))
    )
    assert (results[-1].state, choose_exit_code(results)) == (state, exit_code)


def test_missing_rehearsal_says_why_it_matters_and_how_to_rehearse(tmp_path):
    _backup, result = check_backups(make_view(make_local_copy(tmp_path, JULY)))
    assert "none is known to restore" in result.message and "temporary etcd" in result.remedy
    assert result.commands == (("etcdtui", "rehearse", "last"),)


def test_last_backup_is_unknown_when_a_store_cannot_be_listed(tmp_path):
    view = make_view(store=Reading(problem=SourceFailure(Fault.UNEXPECTED_RESPONSE, "not mounted")))
    assert list_codes(check_backups(view)) == [DoctorCode.NO_ANSWER]
    assert (
        check_store(view, StoreConfig("nas", DirectorySettings(tmp_path)), None)[0].code
        is DoctorCode.LOCATION_UNLISTED
    )


def test_backup_is_not_reported_missing_when_no_host_could_be_read():
    view = replace(
        make_view(), hosts=(make_host_view(1, facts=Reading(problem=SourceFailure(Fault.SILENT, "late"))),)
    )
    assert list_codes(check_backups(view)) == [DoctorCode.NO_ANSWER]


@pytest.mark.parametrize(
    ("location", "first_command"),
    [(LOCAL_MACHINE, "rehearse"), (NAS, "fetch"), (Location(LocationKind.HOST, "masternode1"), "fetch")],
)
def test_suggested_command_for_a_missing_rehearsal_depends_on_the_backup_location(
    location, first_command, tmp_path
):
    copy = replace(make_local_copy(tmp_path, JULY), location=location)
    files = copy.file_set.files if location.is_host else ()
    host_view = make_host_view(1, facts=Reading(replace(make_host_view(1).facts.value, backups=files), NIGHT))
    view = make_healthy_view(
        now=NIGHT, hosts=(host_view,), locations=(LocationView(location, Reading((copy,), NIGHT)),)
    )
    assert check_backups(view)[-1].commands[0][1] == first_command


class AnonymousHandler(QuietHandler):
    def do_GET(self):
        self.respond(self.server.status)


@pytest.fixture
def nexus():
    with serve(AnonymousHandler) as server:
        server.status = 401
        server.store = StoreConfig("nas", NexusSettings(f"http://{server.address}/repository/x", plain=True))
        yield server


def test_store_that_everybody_can_read_is_a_problem_unless_it_is_encrypted(nexus):
    nexus.status, view = 200, make_view(store=Reading((), NIGHT))
    result, _ = check_store(view, nexus.store, None)
    assert result.code is DoctorCode.BAD_CONFIGURATION and "anonymous access" in result.remedy
    encrypted = replace(nexus.store, encryption=Encryption(("age1",)))
    assert check_store(view, encrypted, None)[0].code is DoctorCode.NEEDS_WRITE


def test_remote_store_is_not_reported_writable_without_an_upload(tmp_path, nexus):
    store, empty = nexus.store, Reading((), NIGHT)
    results = check_store(make_view(store=empty), store, None)
    assert (results[0].code, choose_exit_code(results)) == (DoctorCode.NEEDS_WRITE, 0)
    lacking = check_store(make_view(make_local_copy(tmp_path, JULY), store=empty), store, None)[0]
    assert (lacking.code, lacking.commands) == (DoctorCode.UPLOAD_MISSING, (("etcdtui", "backup"),))


@pytest.mark.parametrize(
    ("key_names", "code"),
    [
        ("old new", DoctorCode.OK),
        ("old", DoctorCode.WRONG_KEY),
        ("new", DoctorCode.WRONG_KEY),
        ("", DoctorCode.BAD_CONFIGURATION),
    ],
)
def test_decryption_key_file_must_work_for_both_new_and_stored_backups(key_names, code, tmp_path):
    keys = {name: x25519.Identity.generate() for name in ("old", "new")}
    plain = make_local_copy(tmp_path, JULY).file_set
    directory = os.path.basename(plain.directory)
    for file in plain.files:  # longer than the part that is read
        (tmp_path / directory / f"{file.name}.age").write_bytes(
            encrypt(bytes(200_000), [keys["old"].to_public()])
        )
    files = tuple(replace(file, directory=directory) for file in plain.files)
    stored = BackupCopy(NAS, replace(plain, files=files), encrypted=True)
    store = StoreConfig(
        "nas", DirectorySettings(tmp_path), encryption=Encryption((str(keys["new"].to_public()),))
    )
    (tmp_path / "key").write_text("\n".join(str(keys[name]) for name in key_names.split()))
    assert check_encryption_key(store, tmp_path / "key", (stored,)).code is code
    assert check_encryption_key(store, None, (stored,)).code is DoctorCode.NOT_CONFIGURED


def test_hanging_check_reports_no_answer_after_its_deadline():
    released = threading.Event()
    results = CheckTask(Topic.STORE, released.wait, 0.01).wait()
    released.set()
    assert list_codes(results) == [DoctorCode.NO_ANSWER]


@pytest.mark.parametrize(("reach", "known"), [(AccessMethod.API, False), (AccessMethod.SSH, True)])
def test_doctor_keeps_waiting_for_a_host_after_an_api_timeout_but_not_an_ssh_timeout(reach, known):
    silent = make_host_view(3, access_method=reach, link=Reading(problem=SourceFailure(Fault.SILENT, "late")))
    assert are_hosts_known(make_healthy_view(hosts=(silent,))) is known


def test_same_failure_on_several_hosts_is_merged_and_escape_codes_are_removed():
    results = [
        result
        for name in "ab"
        for result in assign_subject(name, check_host(errors.TimedOut(f"\x1b[2J{name}")))
    ]
    merged = merge_results([DoctorResult(Topic.KEY, DoctorCode.OK, "Fine."), *results])
    assert [(result.topic, result.subjects) for result in merged] == [
        (Topic.SSH, ("a", "b")),
        (Topic.KEY, ()),
    ]
    assert (len(merged[0].details), choose_exit_code(merged)) == (2, 1)
    assert "\x1b" not in "".join(format_results("prod", merged, "abc"))


def test_manual_lists_every_doctor_check():
    assert re.findall(r"^\| `(\w+)`", find_page("doctor").text, re.MULTILINE) == list(Topic)


def test_permissions_for_hosts_are_required_only_on_bare_metal():
    def is_permitted(permission):
        return (permission.verb, permission.resource) != ("patch", "baremetalhosts")

    assert list_codes(check_permissions(CONFIG, "", is_permitted)) == [DoctorCode.OK]
    (result,) = check_permissions(CONFIG, "", is_permitted, is_bare_metal=True)
    assert result.details == ("patch baremetalhosts -n openshift-machine-api",)
    assert result.subjects == ("replace",)
