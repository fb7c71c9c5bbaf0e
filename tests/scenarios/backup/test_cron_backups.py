"""A backup without a manifest counts like one that etcdtui took: on a host, on this machine or in a store."""

import gzip
import os
import shutil
import time
from dataclasses import replace
from functools import partial
from pathlib import Path

import pytest

from etcdtui.errors import EtcdTuiError, NotAllowed
from etcdtui.etcd.cluster_version import CLUSTER_VERSION_KEY
from etcdtui.guidance.refusals import Refusal
from etcdtui.model.backups.retention import RetentionRule
from etcdtui.model.backups.revision_bump import format_revision_count
from etcdtui.model.cluster.storage.backup_inventory import (
    find_latest_verified_backup,
    find_pending_uploads,
    is_from_other_cluster,
)
from etcdtui.model.planning.backup_proposal import find_proposed_backup, list_restore_choices
from etcdtui.monitoring.state_directory.verification_records import list_local_file, remove_record
from etcdtui.procedures.backup.downloads import host_files
from etcdtui.procedures.backup.downloads.fetch_plan import FetchRequest
from etcdtui.procedures.backup.verification import verify_backup
from etcdtui.procedures.engine.events import UserAnswer
from etcdtui.procedures.replace.replace_plan import ReplaceRequest, build
from etcdtui.procedures.replace.sole_backup import BackupRisk, list_backup_risks
from etcdtui.procedures.restore.change_report import NO_CHANGES_MESSAGE
from etcdtui.procedures.states import Ending, StepState, UserChoice
from etcdtui.remote import upload
from etcdtui.stores.backup_locations import ConfiguredStore
from etcdtui.stores.directory import DirectoryStore
from tests.search.statements import format_gate, read_loss
from tests.sim.cluster import NODE_1, NODE_2, NODE_3, OPENSHIFT_ID
from tests.sim.cron_backups import take_cron_backup
from tests.sim.faults import inject
from tests.sim.files import LAYOUT
from tests.sim.user import User
from tests.support.backups.listed_copies import list_removable_backups
from tests.support.procedures import bare_metal
from tests.support.procedures.replacements import lose_host_in_rollout
from tests.support.restore.simulated import expect_restore, leave_after, list_host_changes

CI = pytest.mark.tier("ci")
OTHER_ID = "99999999-2222-3333-4444-555555555555"
PLACES = ("host", "here", "store")


@pytest.fixture
def start(simulate, tmp_path):
    """Return the cluster, etcdtui, and a function that leaves a cron job's backup in one place."""

    def start(identity=None, **options):
        (tmp_path / "nas").mkdir()
        store = ConfiguredStore("nas", partial(DirectoryStore, "nas", tmp_path / "nas"), identity=identity)
        cluster, etcdtui = simulate(stores=(store,), **options)
        targets = {"host": None, "here": etcdtui.directory / "backups", "store": tmp_path / "nas/prod"}

        def take(place, host=NODE_2, **options):
            cluster.advance(120)
            target = targets[place]
            return take_cron_backup(cluster, host, copy_to=target, keep_on_host=not target, **options)

        return cluster, etcdtui, take

    return start


def survey(etcdtui):
    etcdtui.wait(60)
    return etcdtui.operations.survey_for_restore()


def overwrite_on_host(cluster, stamp, offset, length):
    files, path = cluster.hosts[NODE_2].files, f"{LAYOUT.backups}/snapshot_{stamp}.db"
    content = files[path].content
    files[path] = replace(files[path], content=content[:offset] + b"x" * length + content[offset + length :])


@pytest.mark.parametrize("place", PLACES)
def test_survey_reads_revision_and_members_and_proposes_the_newer_cron_backup(start, place):
    cluster, etcdtui, take = start()
    etcdtui.take_backup()
    cluster.put("/wanted/newer")
    revision, stamp = cluster.state.revision, take(place)
    view = survey(etcdtui).view
    backup = find_proposed_backup(view)
    assert (backup.stamp, backup.is_verified) == (stamp, False)
    assert revision <= backup.revision <= cluster.state.revision
    assert set(backup.member_ids) == {0xA1, 0xA2, 0xA3}
    assert is_from_other_cluster(view, backup) is False


def test_backup_with_an_unreadable_tree_is_not_proposed(start):
    cluster, etcdtui, take = start()
    older, newer = take("host"), take("host")
    overwrite_on_host(cluster, newer, 2 * 4096, 16)
    view = survey(etcdtui).view
    assert find_proposed_backup(view).stamp == older
    assert view.known_backups[0].is_damaged and view.known_backups[0].revision is None


def test_backup_on_a_host_that_is_off_is_not_proposed(start):
    cluster, etcdtui, take = start()
    older, _ = take("host", NODE_1), take("host", NODE_3)
    etcdtui.wait(60)
    cluster.hosts[NODE_3].power_off()
    view = survey(etcdtui).view
    assert len(view.known_backups) == 2 and find_proposed_backup(view).stamp == older


def test_later_backup_of_a_member_that_was_cut_off_is_not_proposed(start):
    cluster, etcdtui, take = start()
    cluster.hosts[NODE_3].is_partitioned = True
    cluster.put("/wanted/newer")
    complete, stale = take("host", NODE_1, force=True), take("host", NODE_3, force=True)
    view = survey(etcdtui).view
    assert stale > complete and find_proposed_backup(view).stamp == complete


def lose_all_data(cluster, etcdtui):
    """masternode3 is off, and the others have damaged databases."""
    cluster.put("/wanted/later")
    cluster.hosts[NODE_3].power_off()
    inject(cluster, "db", NODE_1, NODE_2)
    etcdtui.wait(60)
    cluster.changes.clear()


def read_local_files(*directories):
    files = (path for directory in directories for path in directory.glob("**/cron-*/*"))
    return {path: (path.read_bytes(), path.stat().st_mode, path.stat().st_mtime) for path in files}


def run_until_delivered(etcdtui, plan):
    user = leave_after("deliver")
    etcdtui.run(plan, user)
    assert ("deliver", StepState.DONE) in user.states
    return user


def fail_and_abandon(etcdtui, plan):
    finished = etcdtui.run(plan)
    assert finished.ending is Ending.FAILED and NO_CHANGES_MESSAGE in finished.message
    etcdtui.operations.abandon(etcdtui.operations.get_interruption(plan.id), "Another backup is needed.")
    etcdtui.wait(60)
    return finished


def encrypt_store(directory):
    """Encrypt the files as a job would with age, and save the identity beside the store."""
    pyrage = pytest.importorskip("pyrage")
    identity = pyrage.x25519.Identity.generate()
    for path in list(directory.glob("nas/prod/*/*")):
        Path(f"{path}.age").write_bytes(pyrage.encrypt(path.read_bytes(), [identity.to_public()]))
        path.unlink()
    (directory / "identity").touch(0o600)
    (directory / "identity").write_text(f"{identity}\n")


@pytest.mark.parametrize("place", ["host", *(pytest.param(p, marks=CI) for p in ("here", "store"))])
def test_restore_verifies_a_cron_backup_and_leaves_its_files_as_they_are(start, tmp_path, place):
    cluster, etcdtui, take = start(release="4.19")
    cluster.put("/wanted/saved")
    stamp = take(place)
    lose_all_data(cluster, etcdtui)

    def read_files():
        host_files = cluster.hosts[NODE_2].files.items()
        return read_local_files(tmp_path, etcdtui.directory), {
            path: file for path, file in host_files if stamp in path and "/restore-" not in path
        }

    files, plan, user = read_files(), etcdtui.plan_restore(), leave_after("restore")
    assert plan.decision.backup.stamp == stamp and not plan.decision.accept
    with expect_restore(cluster, {"/wanted/saved"}):
        etcdtui.run(plan, user)
    assert [question.step for question in user.questions if question.step.startswith("accept")] == []
    assert read_files() == files
    assert etcdtui.monitor.refresh_backup_listings().known_backups[0].is_verified


def test_backup_on_the_recovery_host_is_not_uploaded_again(start):
    cluster, etcdtui, take = start()
    take("host")
    lose_all_data(cluster, etcdtui)
    cluster.command_failures[upload._APPEND_SCRIPT] = "the backup crossed the network twice"
    for expected_source in (NODE_2, ""):  # the second run has the first one's download
        plan = etcdtui.plan_restore(host=NODE_2)
        assert plan.decision.backup.source == expected_source
        run_until_delivered(etcdtui, plan)
        etcdtui.operations.abandon(etcdtui.operations.get_interruption(plan.id), "Once more.")
        etcdtui.wait(60)


@pytest.mark.parametrize("place", ["host", *(pytest.param(p, marks=CI) for p in ("here", "store"))])
def test_damage_that_only_the_verification_finds_stops_the_run_and_names_the_next_backup(
    start, tmp_path, place
):
    cluster, etcdtui, take = start()
    older, newer = take(place), take(place)
    if place == "host":
        overwrite_on_host(cluster, newer, 10 * 4096, 16)
    for path in read_local_files(tmp_path, etcdtui.directory):
        if path.name == f"snapshot_{newer}.db":
            path.write_bytes(path.read_bytes()[:-32] + bytes(32))
    lose_all_data(cluster, etcdtui)
    plan = etcdtui.plan_restore()
    assert plan.decision.backup.stamp == newer
    assert older in fail_and_abandon(etcdtui, plan).message
    assert list_host_changes(cluster) == []
    with pytest.raises(NotAllowed) as refusal:
        etcdtui.plan_restore(backup=newer)
    assert refusal.value.code is Refusal.BAD_BACKUP
    assert etcdtui.plan_restore().decision.backup.stamp == older


def rewrite_cluster_version(cluster, old, new):
    cluster.put(
        CLUSTER_VERSION_KEY.decode(), cluster.state.keys[CLUSTER_VERSION_KEY.decode()].replace(old, new)
    )


def take_with_other_version(cluster, take, place, old, new):
    rewrite_cluster_version(cluster, old, new)
    stamp = take(place)
    rewrite_cluster_version(cluster, new, old)
    return stamp


@pytest.mark.parametrize("place", ["host", "here"])
def test_backup_of_an_earlier_installation_is_refused(start, place):
    cluster, etcdtui, take = start()
    own, foreign = take(place), take_with_other_version(cluster, take, place, OPENSHIFT_ID, OTHER_ID)
    lose_all_data(cluster, etcdtui)
    assert etcdtui.plan_restore().decision.backup.stamp == own
    with pytest.raises(NotAllowed) as refusal:
        etcdtui.plan_restore(backup=foreign)
    assert refusal.value.code is Refusal.OTHER_CLUSTER


def test_other_cluster_that_only_the_verification_shows_stops_the_run(start, tmp_path):
    cluster, etcdtui, take = start()
    own, foreign = take("store"), take_with_other_version(cluster, take, "store", OPENSHIFT_ID, OTHER_ID)
    directory = next(tmp_path.glob(f"nas/prod/*/snapshot_{foreign}.db")).parent
    shutil.copytree(directory, directory.with_name("second-copy"))
    lose_all_data(cluster, etcdtui)
    plan = etcdtui.plan_restore()
    assert plan.decision.backup.stamp == foreign and plan.decision.backup.next_choice
    assert own in fail_and_abandon(etcdtui, plan).message
    assert etcdtui.plan_restore().decision.backup.stamp == own


def test_release_that_only_the_verification_shows_must_be_accepted(start):
    cluster, etcdtui, take = start()
    version = cluster.release.openshift_version
    take_with_other_version(cluster, take, "store", version, "4.9.1")
    lose_all_data(cluster, etcdtui)
    user = run_until_delivered(etcdtui, etcdtui.plan_restore())
    assert [question.gate.phrase for question in user.questions] == [f"accept 4.9.1 on {version}"]


def test_question_counts_the_loss_of_an_encrypted_backup_after_its_verification(start, tmp_path):
    cluster, etcdtui, take = start(identity=tmp_path / "identity")
    take("store")
    backup_revision = find_proposed_backup(survey(etcdtui).view).revision
    encrypt_store(tmp_path)
    cluster.put("/wanted/later")
    inject(cluster, "off", NODE_2, NODE_3)
    etcdtui.wait(60)
    plan, user = etcdtui.plan_restore(), leave_after("begin")
    assert plan.decision.backup.revision == 0
    etcdtui.run(plan, user)
    lost = cluster.hosts[NODE_1].data.state.revision - backup_revision
    gate = next(question.gate for question in user.questions if question.step == "begin")
    assert f"at least {format_revision_count(lost)}:" in gate.prompt


def test_encrypted_backup_without_an_identity_is_not_proposed(start, tmp_path):
    _, etcdtui, take = start()
    plain, _ = take("host"), take("store")
    encrypt_store(tmp_path)
    assert find_proposed_backup(survey(etcdtui).view).stamp == plain
    assert "age_identity" in dict(etcdtui.plan_restore().summary)["Skipped"]


def test_unread_backup_is_not_preferred_to_newer_ones_of_unknown_origin(start):
    cluster, etcdtui, take = start()
    stamps = [take("host") for _ in range(5)]
    inject(cluster, "wiped", NODE_1, NODE_2, NODE_3)
    etcdtui.kill()
    etcdtui.start()
    view = survey(etcdtui).view
    view = replace(view, members=replace(view.members, value=None))
    assert is_from_other_cluster(view, view.known_backups[0]) is None
    assert view.known_backups[-1].revision is None
    assert find_proposed_backup(view).stamp == stamps[-1]


def test_question_names_the_newer_backup_on_a_host_that_is_off(start):
    cluster, etcdtui, take = start()
    older, newer = take("host", NODE_1), take("host", NODE_3)
    etcdtui.wait(60)
    lose_all_data(cluster, etcdtui)
    plan = etcdtui.plan_restore()
    gate = next(step.gate for step in plan.steps if step.key == "begin")
    assert plan.decision.backup.stamp == older and read_loss(gate)
    assert dict(gate.facts)["Skipped"] == f"the newer backup {newer} on {NODE_3}, which cannot be read now"


def verify_directory(directory):
    snapshot, archive = (next(directory.glob(pattern)) for pattern in ("*.db", "*.tar.gz"))
    return verify_backup(snapshot, archive, lambda done, total: None, lambda: False)


def test_backup_with_new_file_times_keeps_the_date_of_its_data_when_verified(start):
    cluster, etcdtui, take = start()
    stamp = take("here")
    cluster.scheduler.skip(3 * 86400)
    (directory,) = etcdtui.directory.glob("backups/*")
    new_stamp = time.strftime("%Y-%m-%d_%H%M%S", time.gmtime(cluster.now))
    for path in list(directory.iterdir()):
        os.utime(path.rename(path.with_name(path.name.replace(stamp, new_stamp))), (cluster.now, cluster.now))
    assert verify_directory(directory).is_good
    etcdtui.wait(60)
    (backup,) = etcdtui.monitor.refresh_backup_listings().known_backups
    assert backup.is_verified and backup.age(cluster.now) > 3 * 86400


def damage_digest(path):
    status = path.stat()
    path.write_bytes(path.read_bytes()[:-32] + bytes(32))
    os.utime(path, ns=(status.st_atime_ns, status.st_mtime_ns))


def test_damage_renames_the_manifest_in_etcdtuis_directory_but_not_in_the_users_copy(start, tmp_path):
    _, etcdtui, _ = start()
    etcdtui.take_backup()
    (snapshot,) = etcdtui.directory.glob("backups/*/*.db")
    damage_digest(snapshot)
    users_copy = shutil.copytree(snapshot.parent, tmp_path / "copy")
    assert verify_directory(users_copy).damage and list(users_copy.glob("*.manifest.json"))
    assert verify_directory(snapshot.parent).damage
    remove_record(tuple(map(list_local_file, (snapshot, *snapshot.parent.glob("*.tar.gz")))))
    copies = etcdtui.monitor.refresh_backup_listings().known_backups[0].copies
    (local_copy,) = (copy for copy in copies if copy.file_set.directory == str(snapshot.parent))
    assert not local_copy.damage and not local_copy.is_verified


def test_fetch_downloads_again_after_a_damaged_download(start, tmp_path):
    _, etcdtui, take = start()
    stamp = take("store")
    (snapshot,) = tmp_path.glob("nas/prod/*/*.db")
    intact = shutil.copy2(snapshot, tmp_path / "intact")
    damage_digest(snapshot)
    plan = etcdtui.plan(FetchRequest(stamp))
    assert etcdtui.run(plan).ending is Ending.FAILED
    etcdtui.operations.abandon(etcdtui.operations.get_interruption(plan.id), "Once more.")
    shutil.copy2(intact, snapshot)
    etcdtui.complete(etcdtui.plan(FetchRequest(stamp)))
    copies = etcdtui.monitor.refresh_backup_listings().known_backups[0].copies
    assert [copy.is_verified for copy in copies] == [True, True]


@pytest.mark.parametrize("state", [StepState.RUNNING, pytest.param(StepState.DONE, marks=CI)])
def test_restore_killed_at_its_first_verification_is_resumed(start, state):
    cluster, etcdtui, take = start(release="4.19")
    cluster.put("/wanted/saved")
    take("host")
    lose_all_data(cluster, etcdtui)
    plan = etcdtui.plan_restore()
    etcdtui.run(plan, User().kill_at("prove", state))
    with expect_restore(cluster, {"/wanted/saved"}):
        etcdtui.resume(plan, leave_after("restore"))


def test_job_on_every_host_gives_one_stamp_and_the_newest_data_is_restored(start):
    cluster, etcdtui, take = start()
    cluster.hosts[NODE_1].is_partitioned = True
    cluster.put("/wanted/newer")
    stale, stamp = take("host", NODE_1, force=True), take("host", NODE_2, force=True)
    files = cluster.hosts[NODE_1].files
    for path in [path for path in files if stale in path]:
        files[path.replace(stale, stamp)] = replace(files.pop(path), modified=cluster.now)
    etcdtui.wait(60)
    assert etcdtui.plan_restore(backup=stamp, host=NODE_1).decision.backup.host == NODE_2


def test_fetched_cron_backup_counts_as_verified_but_is_never_pruned_or_uploaded(start):
    cluster, etcdtui, take = start(rule=RetentionRule(count=1))
    stamp = take("store")
    etcdtui.complete(etcdtui.plan(FetchRequest(stamp)))
    view = etcdtui.monitor.refresh_backup_listings()
    assert find_latest_verified_backup(view, off_cluster=True).stamp == stamp
    assert find_pending_uploads(view, ["nas"]) == ()
    cluster.advance(120)
    etcdtui.take_backup()
    view = etcdtui.monitor.refresh_backup_listings()
    assert list_removable_backups(view, etcdtui.monitor.backup_locations, cluster.now) == ()
    assert len(view.known_backups[1].copies) == 2


@CI
def test_damaged_backup_stays_excluded_while_this_machine_cannot_be_listed(start):
    cluster, etcdtui, take = start()
    older, newer = take("host"), take("host")
    overwrite_on_host(cluster, newer, 10 * 4096, 16)
    lose_all_data(cluster, etcdtui)
    fail_and_abandon(etcdtui, etcdtui.plan_restore())
    (etcdtui.directory / "backups").rmdir()
    (etcdtui.directory / "backups").touch()
    etcdtui.kill()
    etcdtui.start()
    assert find_proposed_backup(survey(etcdtui).view).stamp == older


@CI
@pytest.mark.parametrize(("host", "is_named"), [(NODE_3, True), (NODE_2, False)])
def test_replacement_names_the_newest_backup_if_only_the_replaced_host_has_it(simulate, host, is_named):
    cluster, etcdtui = bare_metal.start(simulate, prepare=None)
    stamp = take_cron_backup(cluster, host)
    etcdtui.monitor.refresh_backup_listings()
    inject(cluster, "off", NODE_3)
    etcdtui.wait(400)
    plan, user = bare_metal.plan_replacement(etcdtui), bare_metal.make_user(cluster)
    assert (f"is only on {NODE_3}." in plan.warning) is is_named
    etcdtui.complete(plan, user)
    questions = " ".join(format_gate(question.gate) for question in user.questions if question.gate)
    assert (f"the newest, {stamp}, is only on {NODE_3}" in questions) is is_named
    offer = user.questions[0]
    assert (UserChoice.NO not in offer.choices) is is_named


@CI
def test_forced_backup_of_a_replacement_does_not_make_it_ask_again_about_the_only_clean_one(simulate):
    cluster, etcdtui = simulate()
    stamp, user = take_cron_backup(cluster, NODE_3), User()
    etcdtui.monitor.refresh_backup_listings()
    etcdtui.complete(lose_host_in_rollout(cluster, etcdtui), user)
    assert ("prove", StepState.DONE) in user.states
    warned = [question.step for question in user.questions if stamp in format_gate(question.gate)]
    assert warned == ["remove", "machine old"]


@CI
def test_only_backup_is_protected_on_a_host_whose_configured_name_is_not_that_of_its_member(
    simulate, monkeypatch
):
    cluster, etcdtui = simulate()
    stamp, monitor = take_cron_backup(cluster, NODE_3), etcdtui.monitor
    monitor.refresh_backup_listings()
    inject(cluster, "machine gone", NODE_3)
    etcdtui.wait(400)
    read_view, get_runner, run_probe = monitor.view, monitor.runner, monitor._run_probe

    def read_renamed_view():
        view = read_view()
        *others, host = view.hosts
        files = tuple(replace(file, host="third") for file in host.facts.value.backups)
        facts = replace(host.facts, value=replace(host.facts.value, backups=files))
        return replace(view, hosts=(*others, replace(host, name="third", facts=facts)))

    monkeypatch.setattr(monitor, "view", read_renamed_view)
    monkeypatch.setattr(monitor, "_run_probe", lambda _, *args: run_probe(read_view(), *args))
    monkeypatch.setattr(monitor, "runner", lambda name: get_runner(NODE_3 if name == "third" else name))
    plan = etcdtui.plan(ReplaceRequest(0xA3))
    clause = f"the newest, {stamp}, is only on third"
    assert clause in plan.warning
    assert dict(plan.summary)["Backup"] == f"required, because {clause}"
    assert list_backup_risks(monitor.view(), NODE_3) == [BackupRisk(clause)]
    on_target = replace(plan.decision, backup=replace(plan.decision.backup, host="third"))
    assert not build(plan.id, plan.cluster, on_target).get_step("bring").is_optional
    cluster.script_failures[""] = "the script is broken"
    offers, removal = run_until_removal(etcdtui, plan, UserChoice.PROCEED, UserChoice.SKIP)
    assert UserChoice.NO not in offers[0].choices
    assert f"the newest, {stamp}, is only on third" in removal


def lose_host_before_start(cluster, etcdtui):
    inject(cluster, "machine gone", NODE_3)
    etcdtui.kill()
    etcdtui.start()
    etcdtui.wait(400)


def run_until_removal(etcdtui, plan, *answers):
    """Return the questions about taking a backup, and the text of the removal's question."""
    user = User(takes_backup=False).answers("take", *answers).leave_at("remove", StepState.DONE)
    etcdtui.run(plan, user)
    offers = [question for question in user.questions if question.step == "take"]
    removals = [q.gate for q in user.questions if q.gate and q.gate.phrase == NODE_3]
    return offers, format_gate(removals[-1])


@CI
def test_backup_cannot_be_declined_if_the_replaced_host_was_never_searched(simulate):
    _, etcdtui = simulate(lose_host_before_start)
    plan = etcdtui.plan(ReplaceRequest(0xA3))
    assert (
        dict(plan.summary)["Backup"]
        == f"required, because {NODE_3} could not be searched, and may have the only one"
    )
    (offer,), removal = run_until_removal(etcdtui, plan)
    assert offer.choices == (UserChoice.PROCEED, UserChoice.STOP)
    assert f"{NODE_3} could not be searched" in removal and "a new backup is taken" in removal
    assert find_latest_verified_backup(etcdtui.wait(1), off_cluster=True)


@CI
@pytest.mark.parametrize("then", [[UserChoice.SKIP], [UserChoice.RETRY, UserChoice.NO]], ids=str)
def test_removal_after_a_failed_backup_says_that_the_unreachable_host_may_have_one(simulate, then):
    cluster, etcdtui = simulate(lose_host_before_start)
    cluster.script_failures[""] = "the script is broken"
    offers, removal = run_until_removal(
        etcdtui, etcdtui.plan(ReplaceRequest(0xA3)), UserChoice.PROCEED, *then
    )
    assert then[-1] in offers[-1].choices and f"{NODE_3} could not be searched" in removal


@CI
def test_required_backup_can_be_declined_once_it_is_impossible(simulate):
    _, etcdtui = simulate(lose_host_before_start)
    plan = etcdtui.plan(ReplaceRequest(0xA3))
    backup = replace(plan.decision.backup, host=NODE_3)
    plan = build(plan.id, plan.cluster, replace(plan.decision, backup=backup))
    (offer,), removal = run_until_removal(etcdtui, plan)
    assert "A backup is not possible now" in offer.message and UserChoice.NO in offer.choices
    assert f"{NODE_3} could not be searched" in removal


@CI
def test_slow_download_of_a_required_backup_can_be_skipped(simulate, monkeypatch):
    cluster, etcdtui = simulate(lose_host_before_start)
    plan, user = etcdtui.plan(ReplaceRequest(0xA3)), User(takes_backup=False)

    def download_until_skipped(*args, cancelled, **options):
        user.run.answer(UserAnswer(UserChoice.NO, step="bring"))
        assert cancelled.wait(60)
        return ()

    monkeypatch.setattr(host_files, "download_from_host", download_until_skipped)
    etcdtui.complete(plan, user)
    assert [question.step for question in user.questions][2:3] == ["backup"]
    (backup,) = etcdtui.wait(30).known_backups
    assert list(backup.location_labels) == [plan.decision.backup.host] and len(cluster.voting_hosts) == 3


@CI
def test_download_from_the_replaced_host_is_not_optional(simulate):
    _, etcdtui = simulate(lose_host_before_start)
    plan = etcdtui.plan(ReplaceRequest(0xA3))
    on_target = replace(plan.decision, backup=replace(plan.decision.backup, host=NODE_3))
    assert plan.get_step("bring").is_optional
    assert not build(plan.id, plan.cluster, on_target).get_step("bring").is_optional


@CI
def test_backup_is_not_verified_after_its_failed_download_was_skipped(simulate, monkeypatch):
    _, etcdtui = simulate(lose_host_before_start)
    plan, user = etcdtui.plan(ReplaceRequest(0xA3)), User(takes_backup=False)

    def fail(*args, **options):
        raise EtcdTuiError("The disk is full.")

    monkeypatch.setattr(host_files, "download_from_host", fail)
    etcdtui.complete(plan, user.answers("bring", UserAnswer(UserChoice.SKIP, "no space", "bring")))
    assert [question.step for question in user.questions][2:4] == ["bring", "backup"]


@pytest.mark.parametrize("directory", [".", "night 1"])
def test_backup_outside_the_clusters_directory_is_fetched_and_never_pruned(start, tmp_path, directory):
    cluster, etcdtui, take = start()
    stamp = take("store")
    (tmp_path / "nas" / directory).mkdir(exist_ok=True)
    for file in list((tmp_path / "nas/prod").rglob(f"*{stamp}.*")):
        file.rename(tmp_path / "nas" / directory / file.name)
    etcdtui.monitor.refresh_backup_listings(30)
    assert etcdtui.run(etcdtui.plan(FetchRequest(stamp))).ending is Ending.DONE
    etcdtui.take_backup()
    view, locations = etcdtui.monitor.refresh_backup_listings(30), etcdtui.monitor.backup_locations
    stores = tuple(replace(store, rule=RetentionRule(count=1)) for store in locations.stores)
    assert any(backup.stamp == stamp and "nas" in backup.location_labels for backup in view.known_backups)
    assert not list_removable_backups(view, replace(locations, stores=stores), cluster.now)


@pytest.mark.parametrize("has_older", [True, False])
@pytest.mark.parametrize("form", ["packed", "encrypted"])
def test_restore_lists_and_names_a_jobs_newer_backup_that_it_has_not_read(start, tmp_path, form, has_older):
    _, etcdtui, take = start(identity=tmp_path / "identity")
    older = take("host") if has_older else None
    newer = take("store")
    if form == "encrypted":
        encrypt_store(tmp_path)
    else:
        snapshot = next((tmp_path / "nas").rglob("*.db"))
        snapshot.with_suffix(".db.gz").write_bytes(gzip.compress(snapshot.read_bytes()))
        snapshot.unlink()
    (tmp_path / "nas/prod").rename(tmp_path / "nas/nightly")
    assert list_restore_choices(survey(etcdtui).view)[0].stamp == newer
    if has_older:
        plan = etcdtui.plan_restore()
        assert plan.decision.backup.stamp == older and newer in dict(plan.summary)["Skipped"]
    else:
        with pytest.raises(NotAllowed) as refusal:
            etcdtui.plan_restore()
        assert f"--backup {newer}" in str(refusal.value)
