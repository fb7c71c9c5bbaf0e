"""Choosing the host for a backup, reasons to refuse, and checks of the files that the script wrote."""

from dataclasses import replace

import pytest

from etcdtui.errors import NotAllowed, Unreachable
from etcdtui.model.backups.locations import Location, LocationKind, LocationView
from etcdtui.model.backups.retention import RetentionRule
from etcdtui.model.cluster.measurements.latency import LatencySeries
from etcdtui.model.cluster.platform import DiskSpace, HostFacts, NodeFacts, PodFacts
from etcdtui.model.cluster.view import ClusterView, EndpointView
from etcdtui.model.membership.members import DiskMetrics, MemberList
from etcdtui.model.sources.failures import Fault, SourceFailure
from etcdtui.model.sources.readings import Reading
from etcdtui.openshift.paths import Layout
from etcdtui.procedures.backup import backup_plan
from etcdtui.procedures.backup.script_errors import make_error_explainer
from etcdtui.procedures.engine.events import UserAnswer
from etcdtui.procedures.engine.procedure import HostJob
from etcdtui.procedures.journal.writer import Journal
from etcdtui.procedures.states import Ending, GateKind, UserChoice
from etcdtui.stores.backup_locations import ConfiguredStore
from tests.support.backups.backup_scenarios import (
    BACKUP_RUN_ID,
    BACKUP_SCRIPT_OUTPUT,
    HOST_BACKUP_DIRECTORY,
    LOCATIONS,
    NEW_BACKUP_LINES,
    OLD_BACKUP_LINES,
    SNAPSHOT_SHA256,
    STAMP,
    fail_if_store_is_opened,
    format_file_listing,
    make_backup_plan,
    make_backup_runner,
    make_host_only_plan,
    make_host_with_facts,
    make_stable_api,
    make_view_with_hosts,
    run_backup_on_host,
)
from tests.support.clusters.profiles import SECOND_ID, add_profile, make_log, make_member_profile
from tests.support.clusters.views import (
    MIB,
    NODE_NAMES,
    NOW,
    make_api_reading,
    make_down_endpoint,
    make_endpoint,
    make_healthy_view,
    make_host_view,
    make_leaderless_endpoint,
    make_member,
    make_member_status,
    make_view_with_endpoints,
)
from tests.support.ordering import assert_in_order
from tests.support.procedures.fakes import FakeContext, FakeJobs, FakeUser, run_procedure
from tests.support.records import rebuild_from_record


def get_refusal(view: ClusterView, name: str | None = None) -> str:
    with pytest.raises(NotAllowed) as caught:
        make_backup_plan(view, name)
    return str(caught.value)


class TestHostSelection:
    def test_healthy_follower_is_chosen_and_the_reasons_are_listed(self):
        procedure = make_backup_plan()
        assert procedure.decision.host == "masternode2"
        text = "\n".join(procedure.reasons)
        assert "masternode2 is chosen: a healthy follower" in text
        assert "50G free on /var" in text and "284M needed" in text
        assert "masternode1 would also work, but it is the leader" in text
        assert "masternode3 would also work, but masternode2 is just as good" in text
        assert "are not rolling out anything" in text

    def test_faster_follower_is_preferred(self):
        def make_slower_endpoint(number: int) -> EndpointView:
            return make_endpoint(number, linearizable=LatencySeries((0.012,) * 10))

        procedure = make_backup_plan(
            make_view_with_endpoints(make_endpoint(1), make_slower_endpoint(2), make_endpoint(3))
        )
        assert procedure.decision.host == "masternode3"
        assert any("answers more slowly (12.0 ms, masternode3 2.0 ms)" in r for r in procedure.reasons)

    def test_slow_or_lagging_follower_is_avoided(self):
        slow = make_endpoint(2, serializable=LatencySeries((0.5,) * 10))
        behind = make_endpoint(3, status=Reading(make_member_status(3, raft_applied=1000 - 1), NOW - 0.5))
        assert (
            make_backup_plan(make_view_with_endpoints(make_endpoint(1), slow, behind)).decision.host
            == "masternode3"
        )
        leader = make_endpoint(
            1, status=Reading(make_member_status(1, raft_index=90_000, raft_applied=90_000), NOW - 0.5)
        )
        caught_up = make_endpoint(
            3, status=Reading(make_member_status(3, raft_index=90_000, raft_applied=90_000), NOW - 0.5)
        )
        procedure = make_backup_plan(make_view_with_endpoints(leader, make_endpoint(2), caught_up))
        assert procedure.decision.host == "masternode3"
        assert any("entries behind the leader" in r for r in procedure.reasons)

    @pytest.mark.parametrize(
        ("endpoint_changes", "facts", "expected"),
        [
            # Each time masternode2 answers more quickly than the others.
            (
                {},
                {"pods": tuple(PodFacts(f"etcd-{n}", n, 2, 4, "Running") for n in NODE_NAMES[1:2])},
                "not ready yet",
            ),
            (
                {"metrics": Reading(DiskMetrics(started=int(NOW) - 20), NOW)},
                {},
                "its etcd started only 20 seconds ago",
            ),
            (
                {"serializable": LatencySeries((None,) * 9 + (0.001,) * 5)},
                {},
                "it was unreachable a moment ago",
            ),
            (
                {},
                {"nodes": (NodeFacts(NODE_NAMES[1], "", True, cordoned=True),)},
                "its node is about to go down",
            ),
        ],
    )
    def test_member_that_just_restarted_or_is_cordoned_is_chosen_last(
        self, endpoint_changes, facts, expected
    ):
        quick = {"linearizable": LatencySeries((0.001,) * 10)} | endpoint_changes
        api_reading = make_stable_api()
        view = make_healthy_view(
            endpoints=(make_endpoint(1), make_endpoint(2, **quick), make_endpoint(3)),
            api=replace(api_reading, value=replace(api_reading.value, **facts)),
        )
        procedure = make_backup_plan(view)
        assert procedure.decision.host == "masternode3"
        assert any(
            r.startswith("masternode2 would also work, but") and expected in r for r in procedure.reasons
        )
        # Even the leader is preferred over such a member.
        assert make_backup_plan(replace(view, hosts=view.hosts[:2])).decision.host == "masternode1"
        assert make_backup_plan(replace(view, hosts=view.hosts[1:2])).decision.host == "masternode2"

    def test_follower_that_is_slow_from_time_to_time_is_not_preferred(self):
        stalling = make_member_profile(SECOND_ID, log=make_log((20, 50, 80), 2.0))
        view = add_profile(stalling, view=make_healthy_view(api=make_stable_api()))
        procedure = make_backup_plan(view)
        assert procedure.decision.host == "masternode3"
        assert (
            "masternode2 would also work, but it has been slow or overloaded recently." in procedure.reasons
        )
        alone = make_backup_plan(replace(view, hosts=view.hosts[1:2]))
        assert "masternode2 is chosen: a recently slow or overloaded follower" in alone.reasons[0]

    def test_two_failed_reads_do_not_count_as_a_recent_outage(self):
        flaky = make_endpoint(2, serializable=LatencySeries((0.001,) * 9 + (None, None) + (0.001,) * 9))
        long_running = replace(flaky, metrics=Reading(DiskMetrics(started=int(NOW) - 9000), NOW))
        assert (
            make_backup_plan(
                make_view_with_endpoints(make_endpoint(1), long_running, make_endpoint(3))
            ).decision.host
            == "masternode2"
        )

    def test_failed_quorum_reads_alone_do_not_count_as_a_recent_outage(self):
        unconfirmed = LatencySeries((None,) * 30 + (0.002,) * 5)
        stayed, back = (make_endpoint(n, linearizable=unconfirmed) for n in (3, 2))
        back = replace(back, serializable=unconfirmed)
        assert (
            make_backup_plan(make_view_with_endpoints(make_endpoint(1), back, stayed)).decision.host
            == "masternode3"
        )

    def test_member_that_is_down_is_not_chosen(self):
        procedure = make_backup_plan(
            make_view_with_endpoints(make_endpoint(1), make_down_endpoint(2), make_endpoint(3))
        )
        assert procedure.decision.host == "masternode3"
        assert any("masternode2 is unhealthy (down" in r for r in procedure.reasons)

    def test_sole_reachable_member_is_chosen_if_its_quorum_reads_succeed(self):
        procedure = make_backup_plan(
            make_view_with_endpoints(make_endpoint(1), make_down_endpoint(2), make_down_endpoint(3))
        )
        assert procedure.decision.host == "masternode1"

    def test_single_node_cluster_backs_up_on_its_only_host(self):
        view = make_healthy_view(
            members=Reading(MemberList(0xC1, (make_member(1),), 0xA1), NOW - 1),
            endpoints=(make_endpoint(1),),
            hosts=(make_host_view(1),),
        )
        assert make_backup_plan(view).decision.host == "masternode1"

    def test_requested_host_is_used_and_an_unknown_host_is_refused(self):
        assert make_backup_plan(host_name="masternode1").decision.host == "masternode1"
        assert "masternode9 is not a host of prod" in get_refusal(make_healthy_view(), "masternode9")

    def test_host_known_only_by_its_address_can_be_chosen(self):
        view = make_healthy_view(
            hosts=(replace(make_host_view(3), name="10.0.0.3", node=""),), api=make_stable_api()
        )
        assert make_backup_plan(view).decision.host == "10.0.0.3"

    def test_plan_runs_the_backup_script_as_a_host_job_without_confirmation(self):
        layout = Layout(root="/lab/n2", sudo=("sudo", "-n"))
        procedure = make_backup_plan(layout=layout)
        keys = ["check", "take", "verify", "bring", "prove", "manifest", "verdict"]
        assert [s.key for s in procedure.steps] == keys
        take = procedure.get_step("take")
        assert take.argv == (
            "sudo",
            "-n",
            "/lab/n2/usr/local/bin/cluster-backup.sh",
            "/lab/n2/home/core/backup",
        )
        # The plan shows the command, so starting the plan confirms it.
        assert isinstance(take.action, HostJob) and take.gate.kind is GateKind.NONE
        assert take.action.directory == "/lab/n2/var/tmp/etcdtui"
        assert take.action.expected_bytes == 92 * MIB + 32
        assert procedure.decision.newest == ""
        assert make_backup_plan().decision.newest == "2026-09-21_020000"

    def test_plan_has_an_upload_step_per_store_and_a_prune_step(self):
        stores = (
            ConfiguredStore("nexus", fail_if_store_is_opened),
            ConfiguredStore("vault", fail_if_store_is_opened, RetentionRule(count=7)),
        )
        procedure = make_backup_plan(locations=replace(LOCATIONS, stores=stores))
        keys = [s.key for s in procedure.steps]
        assert_in_order(keys, "prove", "store nexus", "store vault", "manifest", "thin")
        assert ("To", "this machine, “nexus” and “vault”") in procedure.summary
        only = make_backup_plan(locations=replace(LOCATIONS, stores=stores), stores=["vault"])
        assert "store nexus" not in [s.key for s in only.steps]
        with pytest.raises(NotAllowed, match="no store called s3; configured: nexus and vault"):
            make_backup_plan(locations=replace(LOCATIONS, stores=stores), stores=["s3"])

    def test_summary_mentions_that_no_store_is_configured(self):
        assert ("To", "this machine only: no store is configured") in make_backup_plan().summary

    def test_plan_rebuilt_from_the_journal_has_the_same_steps(self):
        procedure = make_backup_plan()
        rebuilt = rebuild_from_record(procedure)
        assert rebuilt.decision == procedure.decision
        assert [(s.key, s.argv, getattr(s.action, "directory", "")) for s in rebuilt.steps] == [
            (s.key, s.argv, getattr(s.action, "directory", "")) for s in procedure.steps
        ]


class TestRefusals:
    def test_backup_is_refused_without_quorum(self):
        text = get_refusal(
            make_view_with_endpoints(
                make_down_endpoint(1), make_down_endpoint(2), make_leaderless_endpoint(3)
            )
        )
        assert "has no quorum" in text and "/var/lib/etcd/member" in text

    def test_backup_is_refused_while_the_cluster_state_is_unknown(self):
        assert "unknown whether" in get_refusal(ClusterView("prod", NOW))

    @pytest.mark.parametrize("name", ["etcd", "kube-apiserver", "kube-controller-manager", "kube-scheduler"])
    def test_backup_is_refused_during_a_control_plane_operator_rollout(self, name):
        assert f"The operator {name} is rolling out" in get_refusal(
            make_healthy_view(api=make_stable_api(name))
        )

    def test_rollout_of_another_operator_does_not_block_the_backup(self):
        assert make_backup_plan(make_healthy_view(api=make_stable_api("dns")))

    def test_backup_is_refused_when_no_host_is_reachable_by_ssh(self):
        problem = SourceFailure(Fault.UNREACHABLE, "No route to masternode: it is off.")
        text = get_refusal(
            make_view_with_hosts(lambda n: make_host_view(n, link=Reading(None, None, problem, NOW - 9)))
        )
        for number in (1, 2, 3):
            assert f"masternode{number} cannot be reached by SSH: No route" in text

    def test_backup_is_refused_when_no_host_has_enough_disk_space(self):
        full = DiskSpace("/var", 1000 * MIB, 200 * MIB)
        text = get_refusal(make_view_with_hosts(lambda n: make_host_with_facts(n, backup_disk=full)))
        assert "only 200M free on /var" in text and "284M is needed" in text
        assert "prune --yes" in text

    def test_host_with_enough_disk_space_is_chosen_when_the_others_are_full(self):
        full = DiskSpace("/var", 1000 * MIB, 200 * MIB)
        view = make_view_with_hosts(
            lambda n: make_host_with_facts(n, backup_disk=full) if n != 1 else make_host_view(n)
        )
        procedure = make_backup_plan(view)
        assert procedure.decision.host == "masternode1"
        assert any("masternode2 has only 200M" in r for r in procedure.reasons)

    def test_clock_skew_on_one_host_is_reported_and_on_all_hosts_blocks_the_backup(self):
        procedure = make_backup_plan(
            make_view_with_hosts(lambda n: make_host_with_facts(n, clock_offset=-7200.0 if n == 1 else 0.0))
        )
        assert any("the clock of masternode1 is 2 hours behind" in reason for reason in procedure.reasons)
        text = get_refusal(make_view_with_hosts(lambda n: make_host_with_facts(n, clock_offset=-7200.0)))
        assert text.count("this machine's clock is 2 hours ahead") == 1, "the hosts agree"

    def test_member_that_is_down_is_reported_but_does_not_block_the_backup(self):
        procedure = make_backup_plan(
            make_view_with_endpoints(make_endpoint(1), make_down_endpoint(2), make_endpoint(3))
        )
        assert (
            "masternode2 is unhealthy." in procedure.reasons
            and ("Failed", "masternode2") in procedure.summary
        )

    def test_arbiter_is_not_chosen_while_another_host_is_available(self):
        """cluster-backup.sh needs the resources of an API server, which the arbiter does not run."""
        etcd = ("etcd-pod.yaml",)
        with_apiserver = ("kube-apiserver-pod.yaml", *etcd)
        procedure = make_backup_plan(
            make_view_with_hosts(
                lambda n: make_host_with_facts(n, manifests=etcd if n == 3 else with_apiserver)
            )
        )
        assert "masternode2 is chosen" in " ".join(procedure.reasons)
        assert "it is the arbiter" in next(
            reason for reason in procedure.reasons if reason.startswith("masternode3")
        )

    def test_backup_is_refused_when_no_host_can_start_a_job(self):
        fault = "the job directory is not writable"
        text = get_refusal(make_view_with_hosts(lambda n: make_host_with_facts(n, job_directory_fault=fault)))
        assert fault in text and "layout.jobs" in text

    def test_backup_is_refused_when_the_script_is_missing(self):
        text = get_refusal(make_view_with_hosts(lambda n: make_host_with_facts(n, has_backup_script=False)))
        assert "/usr/local/bin/cluster-backup.sh is not on masternode1" in text

    def test_backup_is_refused_when_sudo_requires_a_password(self):
        problem = SourceFailure(Fault.LOGIN, "sudo wants a password.")
        text = get_refusal(
            make_view_with_hosts(lambda n: make_host_view(n, facts=Reading(None, None, problem, NOW - 9)))
        )
        assert "as root on masternode1: sudo wants a password" in text and "passwordless sudo" in text

    def test_backup_is_refused_when_host_facts_are_stale(self):
        assert "no current information" in get_refusal(
            make_view_with_hosts(lambda n: make_host_view(n, facts=Reading(HostFacts("x"), NOW - 300)))
        )

    def test_backup_is_refused_while_another_backup_is_running(self):
        assert "already running on masternode3" in get_refusal(
            make_healthy_view(backups_in_progress=frozenset({("masternode3", STAMP)}))
        )
        jobs = ("backup-20260921-take",)
        text = get_refusal(
            make_view_with_hosts(
                lambda n: make_host_with_facts(n, running_jobs=jobs) if n == 3 else make_host_view(n)
            )
        )
        assert "already running on masternode3 (as the job backup-20260921-take)" in text

    def test_backup_is_planned_with_a_note_when_operators_cannot_be_checked(self):
        problem = SourceFailure(Fault.REFUSED, "The API refuses the connection.")
        procedure = make_backup_plan(make_healthy_view(api=Reading(None, None, problem, NOW - 9)))
        assert "Could not check whether a rollout is in progress (The API refuses" in procedure.reasons[-1]
        procedure = make_backup_plan(make_healthy_view(api=Reading(), api_configured=False))
        assert "no API is configured" in procedure.reasons[-1]
        procedure = make_backup_plan(make_healthy_view())  # this view has only one operator
        assert "of kube-apiserver, kube-controller-manager and kube-scheduler" in procedure.reasons[-1]

    def test_unchecked_cluster_age_and_clock_are_noted_but_do_not_block_the_backup(self):
        procedure = make_backup_plan(
            replace(make_view_with_hosts(lambda n: make_host_with_facts(n, clock_offset=None)), api=Reading())
        )
        reasons = " ".join(procedure.reasons)
        assert "Could not check whether prod is more than 24 hours old." in reasons
        assert "Could not check whether the clock of masternode2 is correct." in reasons
        known = make_backup_plan(make_healthy_view(api=make_api_reading(installed=NOW - 1e7)))
        assert not any("24 hours" in r or "clock" in r for r in known.reasons)
        assert next(step for step in procedure.steps if step.key == "take").needs_screen, (
            "--yes is only for established clusters"
        )


class TestTakingABackup:
    def test_successful_backup_reports_its_files_and_checksum(self, tmp_path):
        ending, message, human = run_backup_on_host(
            tmp_path, make_backup_runner(format_file_listing(*OLD_BACKUP_LINES, *NEW_BACKUP_LINES))
        )
        assert ending is Ending.DONE and not human.questions
        assert (
            f"snapshot_{STAMP}.db (92M)" in message and "are in /home/core/backup on masternode2" in message
        )
        assert "matches its checksum" in message

    def test_new_backup_is_found_even_if_the_script_output_does_not_name_it(self, tmp_path):
        jobs = FakeJobs(out=b"done\n", err=b"")
        ending, message, _ = run_backup_on_host(
            tmp_path, make_backup_runner(format_file_listing(*OLD_BACKUP_LINES, *NEW_BACKUP_LINES)), jobs=jobs
        )
        assert ending is Ending.DONE and STAMP in message

    @pytest.mark.parametrize(
        ("files", "expected"),
        [
            (OLD_BACKUP_LINES, "has no backup from this run"),
            ((*OLD_BACKUP_LINES, NEW_BACKUP_LINES[0]), "is missing the static resources"),
            ((*OLD_BACKUP_LINES, NEW_BACKUP_LINES[1]), "is missing the snapshot"),
            (
                (*OLD_BACKUP_LINES, NEW_BACKUP_LINES[1], f"5 2 600 root snapshot_{STAMP}.db.part"),
                "is half-written",
            ),
            (
                (*OLD_BACKUP_LINES, NEW_BACKUP_LINES[1], f"96469000 2 600 root snapshot_{STAMP}.db"),
                "is half-written",
            ),
            (
                (*OLD_BACKUP_LINES, NEW_BACKUP_LINES[0], f"0 2 600 root static_kuberesources_{STAMP}.tar.gz"),
                "empty file",
            ),
            (
                (*OLD_BACKUP_LINES, NEW_BACKUP_LINES[1], f"20512 2 600 root snapshot_{STAMP}.db"),
                "but the database holds 61M",
            ),
        ],
    )
    def test_missing_or_incomplete_files_fail_the_backup(self, tmp_path, files, expected):
        ending, message, human = run_backup_on_host(
            tmp_path, make_backup_runner(format_file_listing(*files)), UserAnswer(UserChoice.STOP)
        )
        assert ending is Ending.FAILED
        assert expected in message
        assert UserChoice.SKIP not in human.questions[-1].choices

    @pytest.mark.parametrize(
        ("verify_output", "expected"),
        [
            (f"sum {SNAPSHOT_SHA256} {'cd' * 32}\ntar 42\n", "its checksum does not match"),
            (f"sum {SNAPSHOT_SHA256} {SNAPSHOT_SHA256}\ntar 0\n", "the archive is empty"),
            (
                f"sum {SNAPSHOT_SHA256} {SNAPSHOT_SHA256}\nbroken gzip: unexpected end of file\n",
                "unexpected end of file",
            ),
        ],
    )
    def test_corrupt_files_fail_the_backup(self, tmp_path, verify_output, expected):
        runner = make_backup_runner(format_file_listing(*OLD_BACKUP_LINES, *NEW_BACKUP_LINES), verify_output)
        ending, message, _ = run_backup_on_host(tmp_path, runner, UserAnswer(UserChoice.STOP))
        assert ending is Ending.FAILED and expected in message

    def test_result_warns_about_files_that_other_users_can_read(self, tmp_path):
        readable_files = (NEW_BACKUP_LINES[0].replace("600 root", "644 core"), NEW_BACKUP_LINES[1])
        _, message, _ = run_backup_on_host(tmp_path, make_backup_runner(format_file_listing(*readable_files)))
        assert f"Other users can read snapshot_{STAMP}.db (mode 644)" in message and "(core)" in message

    def test_backup_is_refused_when_sudo_fails_after_planning(self, tmp_path):
        runner = make_backup_runner("", status=1, err="sudo: a password is required\n")
        ending, message, _ = run_backup_on_host(tmp_path, runner)
        assert ending is Ending.REFUSED and "sudo: a password is required" in message

    def test_backup_is_refused_when_the_script_disappears_after_planning(self, tmp_path):
        ending, message, _ = run_backup_on_host(tmp_path, make_backup_runner("", status=1))
        assert ending is Ending.REFUSED and "is missing on masternode2" in message

    def test_backup_is_refused_when_a_rollout_starts_after_planning(self, tmp_path):
        view = make_healthy_view(api=make_stable_api("kube-apiserver"))
        ending, message, _ = run_backup_on_host(tmp_path, make_backup_runner(""), view=view)
        assert ending is Ending.REFUSED and "kube-apiserver" in message

    def test_cancelled_backup_lists_the_files_it_left_behind(self, tmp_path):
        leftover = f"20480 2 600 root snapshot_{STAMP}.db.part"
        jobs = FakeJobs(endless=True, out=b"", err=b"")
        human = FakeUser(UserAnswer(UserChoice.STOP))
        human.reactions.append(
            (
                lambda e: "command on" in getattr(e, "awaiting", ""),
                lambda engine: cancel_unless_prompted(human),
            )
        )
        context = FakeContext(
            make_healthy_view(api=make_stable_api()),
            make_backup_runner(format_file_listing(*OLD_BACKUP_LINES, leftover)),
        )
        finished, _ = run_procedure(
            make_host_only_plan(), Journal(tmp_path), context=context, jobs=jobs, user=human
        )
        assert finished.ending is Ending.CANCELLED
        assert (
            f"in {HOST_BACKUP_DIRECTORY} on masternode2 are not a usable backup: "
            f"snapshot_{STAMP}.db.part (20K)" in (finished.message)
        )

    def test_resumed_backup_does_not_start_the_job_again(self, tmp_path):
        runner = make_backup_runner(format_file_listing(*OLD_BACKUP_LINES, *NEW_BACKUP_LINES))
        context = FakeContext(make_healthy_view(api=make_stable_api()), runner)
        jobs = FakeJobs(out=BACKUP_SCRIPT_OUTPUT.encode(), err=b"", endless=True)
        human = FakeUser()
        human.reactions.append(
            (lambda e: "command on" in getattr(e, "awaiting", ""), lambda engine: engine.leave())
        )
        first, _ = run_procedure(
            make_host_only_plan(), Journal(tmp_path), context=context, jobs=jobs, user=human
        )
        assert first.ending is Ending.STOPPED
        jobs.endless = False
        finished, _ = run_procedure(make_host_only_plan(), Journal(tmp_path), context=context, jobs=jobs)
        assert finished.ending is Ending.DONE and STAMP in finished.message
        assert jobs.started == [f"{BACKUP_RUN_ID}-take"]

    def test_verification_is_retried_when_the_connection_drops(self, tmp_path):
        runner = make_backup_runner(format_file_listing(*OLD_BACKUP_LINES, *NEW_BACKUP_LINES))
        errors = [Unreachable("masternode2: the connection was reset.")] * 2

        def drop() -> None:
            if errors:
                raise errors.pop()

        runner.on(
            "list-backups",
            HOST_BACKUP_DIRECTORY,
            out=format_file_listing(*OLD_BACKUP_LINES, *NEW_BACKUP_LINES),
            side_effect=drop,
        )
        ending, _, _ = run_backup_on_host(tmp_path, runner)
        assert ending is Ending.DONE


def cancel_unless_prompted(human: FakeUser) -> None:
    if human.engine and not human.questions:
        human.engine.cancel()


@pytest.mark.parametrize(
    ("script_output", "expected"),
    [
        ("This script must be run as root", "was not run as root"),
        (
            "required dependencies not found, please ensure this script is run on a node with a functional",
            "cannot find etcd on masternode2",
        ),
        (
            "Currently the kube-scheduler operator is progressing. A reliable backup requires",
            "The kube-scheduler operator is rolling out",
        ),
        (
            "Could not find the status of the kube-apiserver. Check if the API server is running.",
            "could not get the status of the kube-apiserver operator,",
        ),
        (
            "Backup integrity verification failed. Backup appears corrupted. Aborting!",
            "was corrupted, and removed",
        ),
        (
            "tar: /home/core/backup/x.tar.gz: Cannot write: No space left on device",
            "The disk of /home/core/backup",
        ),
        (
            "Error: write /home/core/backup/x.db.part: no space left on device",
            "The disk of /home/core/backup",
        ),
        ("Error: write /home/core/backup/x.db.part: file too large", "The file is too large for"),
        ("etcd-common-tools: line 24: 19688 File size limit exceededcp -L etcdctl bin/", "(ulimit -f)"),
        ("sudo: a password is required", "“sudo: a password is required”"),
        ("sudo: /usr/local/bin/cluster-backup.sh: command not found", "cannot be run on masternode2"),
        ("error finding static-pod-resources for the etcd pod. please check", "After a restore, wait"),
        ("error finding manifests for the etcd pod. please check if it is running.", "The static pod etcd"),
    ],
)
def test_known_script_errors_are_explained(script_output, expected):
    explain = make_error_explainer("masternode2", HOST_BACKUP_DIRECTORY, "/usr/local/bin/cluster-backup.sh")
    text = explain(1, f"found latest etcd\n{script_output}\nbye\n")
    assert expected in text
    assert "{" not in text


def test_unknown_script_error_gets_no_explanation():
    assert make_error_explainer("masternode2", HOST_BACKUP_DIRECTORY, "/x")(1, "{something} new\n") == ""


def test_store_problems_are_reported_only_for_the_selected_stores():
    failing = Reading().with_problem(SourceFailure(Fault.UNEXPECTED_RESPONSE, "It is not encrypted."), NOW)
    view = make_healthy_view(locations=(LocationView(Location(LocationKind.STORE, "minio"), failing),))
    assert backup_plan.find_store_problems(view, ["minio"]) == ["It is not encrypted."]
    assert backup_plan.find_store_problems(view, ["another"]) == []
