"""Choosing the host for a backup, reasons to refuse, and checks of the files that the script wrote."""

from __future__ import annotations

from dataclasses import replace
from pathlib import Path

import pytest

from etcdtui.errors import NotAllowed, Unreachable
from etcdtui.model.backups.locations import Location, LocationKind, LocationView
from etcdtui.model.backups.retention import RetentionRule
from etcdtui.model.cluster.measurements.latency import LatencySeries
from etcdtui.model.cluster.platform import DiskSpace, HostFacts, NodeFacts, PodFacts
from etcdtui.model.cluster.view import ClusterView, EndpointView
from etcdtui.model.membership.members import DiskMetrics, MemberList
from etcdtui.model.sources.problems import Fault, Problem
from etcdtui.model.sources.readings import Reading
from etcdtui.openshift.paths import Layout
from etcdtui.procedures.backup import backup_plan
from etcdtui.procedures.backup.script_errors import make_error_explainer
from etcdtui.procedures.engine.events import UserAnswer
from etcdtui.procedures.engine.procedure import HostJob
from etcdtui.procedures.journal.writer import Journal
from etcdtui.procedures.states import Ending, GateKind, UserChoice
from etcdtui.stores.backup_locations import ConfiguredStore
from tests.procedures import FakeJobs, FakeWorld, Human, run
from tests.support.backups.plan import (
    FOLDER,
    GOOD,
    ID,
    LOCATIONS,
    OLD,
    SAVED,
    STAMP,
    SUM,
    each,
    listing,
    never,
    on_the_host,
    plan,
    quiet,
    runner_with,
    taken,
    with_facts,
)
from tests.support.records import rebuild_from_record
from tests.views import (
    MIB,
    NAMES,
    NOW,
    api,
    endpoint,
    gone,
    healthy,
    host,
    leaderless,
    member,
    status,
    with_endpoints,
)


def refused(view: ClusterView, name: str | None = None) -> str:
    with pytest.raises(NotAllowed) as caught:
        plan(view, name)
    return str(caught.value)


class TestChoice:
    def test_a_follower_and_the_reasons(self) -> None:
        made = plan()
        assert made.decision.host == "masternode2"
        text = "\n".join(made.reasons)
        assert "masternode2 is chosen: a healthy follower" in text
        assert "50G free on /var" in text and "284M needed" in text
        assert "masternode1 would also work, but it is the leader" in text
        assert "masternode3 would also work, but masternode2 is just as good" in text
        assert "are not rolling out anything" in text

    def test_the_quicker_follower(self) -> None:
        def slower(number: int) -> EndpointView:
            return endpoint(number, linearizable=LatencySeries((0.012,) * 10))

        made = plan(with_endpoints(endpoint(1), slower(2), endpoint(3)))
        assert made.decision.host == "masternode3"
        assert any("answers more slowly (12.0 ms, masternode3 2.0 ms)" in r for r in made.reasons)

    def test_not_a_slow_one_nor_one_behind(self) -> None:
        slow = endpoint(2, serializable=LatencySeries((0.5,) * 10))
        behind = endpoint(3, status=Reading(status(3, raft_applied=1000 - 1), NOW - 0.5))
        assert plan(with_endpoints(endpoint(1), slow, behind)).decision.host == "masternode3"
        far = endpoint(1, status=Reading(status(1, raft_index=90_000, raft_applied=90_000), NOW - 0.5))
        near = endpoint(3, status=Reading(status(3, raft_index=90_000, raft_applied=90_000), NOW - 0.5))
        made = plan(with_endpoints(far, endpoint(2), near))
        assert made.decision.host == "masternode3"
        assert any("entries behind the leader" in r for r in made.reasons)

    @pytest.mark.parametrize(
        ("ends", "facts", "why"),
        [
            # Each time masternode2 answers more quickly than the others.
            (
                {},
                {"pods": tuple(PodFacts(f"etcd-{n}", n, 2, 4, "Running") for n in NAMES[1:2])},
                "not ready yet",
            ),
            (
                {"metrics": Reading(DiskMetrics(started=int(NOW) - 20), NOW)},
                {},
                "its etcd started only 20 s ago",
            ),
            (
                {"serializable": LatencySeries((None,) * 9 + (0.001,) * 5)},
                {},
                "it was unreachable a moment ago",
            ),
            ({}, {"nodes": (NodeFacts(NAMES[1], "", True, cordoned=True),)}, "its node is about to go down"),
        ],
    )
    def test_not_one_that_has_just_come_back_or_is_about_to_go(
        self, ends: dict[str, object], facts: dict[str, object], why: str
    ) -> None:
        quick = {"linearizable": LatencySeries((0.001,) * 10)} | ends
        seen = quiet()
        view = healthy(
            endpoints=(endpoint(1), endpoint(2, **quick), endpoint(3)),
            api=replace(seen, value=replace(seen.value, **facts)),  # type: ignore[type-var]
        )
        made = plan(view)
        assert made.decision.host == "masternode3"
        assert any(r.startswith("masternode2 would also work, but") and why in r for r in made.reasons)
        # Even the leader is preferred over such a member.
        assert plan(replace(view, hosts=view.hosts[:2])).decision.host == "masternode1"
        assert plan(replace(view, hosts=view.hosts[1:2])).decision.host == "masternode2"

    def test_a_lost_read_is_no_absence(self) -> None:
        lost = endpoint(2, serializable=LatencySeries((0.001,) * 9 + (None, None) + (0.001,) * 9))
        long = replace(lost, metrics=Reading(DiskMetrics(started=int(NOW) - 9000), NOW))
        assert plan(with_endpoints(endpoint(1), long, endpoint(3))).decision.host == "masternode2"

    def test_without_a_quorum_a_member_that_stayed_was_not_away(self) -> None:
        unconfirmed = LatencySeries((None,) * 30 + (0.002,) * 5)
        stayed, back = (endpoint(n, linearizable=unconfirmed) for n in (3, 2))
        back = replace(back, serializable=unconfirmed)
        assert plan(with_endpoints(endpoint(1), back, stayed)).decision.host == "masternode3"

    def test_with_one_member_down(self) -> None:
        made = plan(with_endpoints(endpoint(1), gone(2), endpoint(3)))
        assert made.decision.host == "masternode3"
        assert any("masternode2 is unhealthy (down" in r for r in made.reasons)

    def test_the_only_one_that_answers_still_reads_through_a_quorum(self) -> None:
        made = plan(with_endpoints(endpoint(1), gone(2), gone(3)))
        assert made.decision.host == "masternode1"

    def test_a_single_node(self) -> None:
        view = healthy(
            members=Reading(MemberList(0xC1, (member(1),), 0xA1), NOW - 1),
            endpoints=(endpoint(1),),
            hosts=(host(1),),
        )
        assert plan(view).decision.host == "masternode1"

    def test_the_host_that_was_asked_for(self) -> None:
        assert plan(name="masternode1").decision.host == "masternode1"
        assert "masternode9 is not a host of prod" in refused(healthy(), "masternode9")

    def test_a_host_known_by_its_address(self) -> None:
        view = healthy(hosts=(replace(host(3), name="10.0.0.3", node=""),), api=quiet())
        assert plan(view).decision.host == "10.0.0.3"

    def test_the_steps(self) -> None:
        layout = Layout(root="/lab/n2", sudo=("sudo", "-n"))
        made = plan(layout=layout)
        keys = ["check", "take", "verify", "bring", "prove", "manifest", "verdict"]
        assert [s.key for s in made.steps] == keys
        take = made.get_step("take")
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
        assert made.decision.newest == ""
        assert plan().decision.newest == "2026-09-21_020000"

    def test_a_step_for_each_store_and_one_for_the_rules(self) -> None:
        shelves = (ConfiguredStore("nexus", never), ConfiguredStore("vault", never, RetentionRule(count=7)))
        made = plan(locations=replace(LOCATIONS, stores=shelves))
        keys = [s.key for s in made.steps]
        assert keys[4:] == ["prove", "store nexus", "store vault", "manifest", "thin", "verdict"]
        assert ("To", "this machine, “nexus” and “vault”") in made.summary
        only = plan(locations=replace(LOCATIONS, stores=shelves), stores=["vault"])
        assert "store nexus" not in [s.key for s in only.steps]
        with pytest.raises(NotAllowed, match="no store called s3; configured: nexus and vault"):
            plan(locations=replace(LOCATIONS, stores=shelves), stores=["s3"])

    def test_without_a_store_that_is_said(self) -> None:
        assert ("To", "this machine only: no store is configured") in plan().summary

    def test_rebuilt_from_its_parameters(self) -> None:
        made = plan()
        again = rebuild_from_record(made)
        assert again.decision == made.decision
        assert [(s.key, s.argv, getattr(s.action, "directory", "")) for s in again.steps] == [
            (s.key, s.argv, getattr(s.action, "directory", "")) for s in made.steps
        ]


class TestRefusals:
    def test_no_quorum(self) -> None:
        text = refused(with_endpoints(gone(1), gone(2), leaderless(3)))
        assert "has no quorum" in text and "/var/lib/etcd/member" in text

    def test_nothing_known(self) -> None:
        assert "not known" in refused(ClusterView("prod", NOW))

    @pytest.mark.parametrize("name", ["etcd", "kube-apiserver", "kube-controller-manager", "kube-scheduler"])
    def test_a_rollout(self, name: str) -> None:
        assert f"The operator {name} is rolling out" in refused(healthy(api=quiet(name)))

    def test_other_operators_may_roll(self) -> None:
        assert plan(healthy(api=quiet("dns")))

    def test_no_ssh(self) -> None:
        problem = Problem(Fault.UNREACHABLE, "No route to masternode: it is off.")
        text = refused(each(lambda n: host(n, link=Reading(None, None, problem, NOW - 9))))
        for number in (1, 2, 3):
            assert f"masternode{number} cannot be reached by SSH: No route" in text

    def test_no_room(self) -> None:
        full = DiskSpace("/var", 1000 * MIB, 200 * MIB)
        text = refused(each(lambda n: with_facts(n, backup_disk=full)))
        assert "only 200M free on /var" in text and "284M is needed" in text
        assert "Remove old backups" in text

    def test_room_on_one_only(self) -> None:
        full = DiskSpace("/var", 1000 * MIB, 200 * MIB)
        view = each(lambda n: with_facts(n, backup_disk=full) if n != 1 else host(n))
        made = plan(view)
        assert made.decision.host == "masternode1"
        assert any("masternode2 has only 200M" in r for r in made.reasons)

    def test_a_clock_that_is_off(self) -> None:
        made = plan(each(lambda n: with_facts(n, clock_offset=-7200.0 if n == 1 else 0.0)))
        assert any("the clock of masternode1 is 2 h behind" in reason for reason in made.reasons)
        text = refused(each(lambda n: with_facts(n, clock_offset=-7200.0)))
        assert text.count("this machine's clock is 2 h ahead") == 1, "the hosts agree"

    def test_a_member_that_is_down_is_minded_and_forbids_nothing(self) -> None:
        made = plan(with_endpoints(endpoint(1), gone(2), endpoint(3)))
        assert "masternode2 is unhealthy." in made.reasons and ("Failed", "masternode2") in made.summary

    def test_the_arbiter_comes_last(self) -> None:
        """cluster-backup.sh needs the resources of an API server, which the arbiter does not run."""
        etcd = ("etcd-pod.yaml",)
        beside = ("kube-apiserver-pod.yaml", *etcd)
        made = plan(each(lambda n: with_facts(n, manifests=etcd if n == 3 else beside)))
        assert "masternode2 is chosen" in " ".join(made.reasons)
        assert "it is the arbiter" in next(said for said in made.reasons if said.startswith("masternode3"))

    def test_no_script(self) -> None:
        text = refused(each(lambda n: with_facts(n, has_backup_script=False)))
        assert "/usr/local/bin/cluster-backup.sh is not on masternode1" in text

    def test_no_root(self) -> None:
        problem = Problem(Fault.LOGIN, "sudo wants a password.")
        text = refused(each(lambda n: host(n, facts=Reading(None, None, problem, NOW - 9))))
        assert "as root on masternode1: sudo wants a password" in text and "passwordless sudo" in text

    def test_old_facts(self) -> None:
        assert "no current information" in refused(
            each(lambda n: host(n, facts=Reading(HostFacts("x"), NOW - 300)))
        )

    def test_a_backup_under_way(self) -> None:
        assert "already running on masternode3" in refused(
            healthy(backups_in_progress=frozenset({("masternode3", STAMP)}))
        )
        jobs = ("backup-20260921-take",)
        text = refused(each(lambda n: with_facts(n, running_jobs=jobs) if n == 3 else host(n)))
        assert "already running on masternode3 (as the job backup-20260921-take)" in text

    def test_without_the_api_it_goes_on_and_says_so(self) -> None:
        problem = Problem(Fault.REFUSED, "The API refuses the connection.")
        made = plan(healthy(api=Reading(None, None, problem, NOW - 9)))
        assert "Could not check whether a rollout is in progress (The API refuses" in made.reasons[-1]
        made = plan(healthy(api=Reading(), api_configured=False))
        assert "no API is configured" in made.reasons[-1]
        made = plan(healthy())  # this view has only one operator
        assert "of kube-apiserver, kube-controller-manager and kube-scheduler" in made.reasons[-1]

    def test_what_could_not_be_checked_is_said_and_forbids_nothing(self) -> None:
        made = plan(replace(each(lambda n: with_facts(n, clock_offset=None)), api=Reading()))
        told = " ".join(made.reasons)
        assert "Could not check whether prod is more than 24 hours old." in told
        assert "Could not check whether the clock of masternode2 is correct." in told
        known = plan(healthy(api=api(installed=NOW - 1e7)))
        assert not any("24 hours" in r or "clock" in r for r in known.reasons)
        assert next(step for step in made.steps if step.key == "take").needs_screen, (
            "--yes is only for established clusters"
        )


class TestTaken:
    def test_a_good_backup(self, tmp_path: Path) -> None:
        ending, sentence, human = taken(tmp_path, runner_with(listing(*OLD, *GOOD)))
        assert ending is Ending.DONE and not human.questions
        assert (
            f"snapshot_{STAMP}.db (92M)" in sentence and "are in /home/core/backup on masternode2" in sentence
        )
        assert "matches its checksum" in sentence

    def test_recognised_without_the_scripts_words(self, tmp_path: Path) -> None:
        jobs = FakeJobs(out=b"done\n", err=b"")
        ending, sentence, _ = taken(tmp_path, runner_with(listing(*OLD, *GOOD)), jobs=jobs)
        assert ending is Ending.DONE and STAMP in sentence

    @pytest.mark.parametrize(
        ("files", "words"),
        [
            (OLD, "has no backup from this run"),
            ((*OLD, GOOD[0]), "is missing the static resources"),
            ((*OLD, GOOD[1]), "is missing the snapshot"),
            ((*OLD, GOOD[1], f"5 2 600 root snapshot_{STAMP}.db.part"), "is half-written"),
            ((*OLD, GOOD[1], f"96469000 2 600 root snapshot_{STAMP}.db"), "is half-written"),
            ((*OLD, GOOD[0], f"0 2 600 root static_kuberesources_{STAMP}.tar.gz"), "empty file"),
            ((*OLD, GOOD[1], f"20512 2 600 root snapshot_{STAMP}.db"), "but the database holds 61M"),
        ],
    )
    def test_bad_files(self, tmp_path: Path, files: tuple[str, ...], words: str) -> None:
        ending, sentence, human = taken(tmp_path, runner_with(listing(*files)), UserAnswer(UserChoice.STOP))
        assert ending is Ending.FAILED
        assert words in sentence
        assert UserChoice.SKIP not in human.questions[-1].choices

    @pytest.mark.parametrize(
        ("proof", "words"),
        [
            (f"sum {SUM} {'cd' * 32}\ntar 42\n", "its checksum does not match"),
            (f"sum {SUM} {SUM}\ntar 0\n", "the archive is empty"),
            (f"sum {SUM} {SUM}\nbroken gzip: unexpected end of file\n", "unexpected end of file"),
        ],
    )
    def test_damaged_files(self, tmp_path: Path, proof: str, words: str) -> None:
        runner = runner_with(listing(*OLD, *GOOD), proof)
        ending, sentence, _ = taken(tmp_path, runner, UserAnswer(UserChoice.STOP))
        assert ending is Ending.FAILED and words in sentence

    def test_files_that_others_may_read(self, tmp_path: Path) -> None:
        open_ = (GOOD[0].replace("600 root", "644 core"), GOOD[1])
        _, sentence, _ = taken(tmp_path, runner_with(listing(*open_)))
        assert f"Other users can read snapshot_{STAMP}.db (mode 644)" in sentence and "(core)" in sentence

    def test_no_root_now(self, tmp_path: Path) -> None:
        runner = runner_with("", status=1, err="sudo: a password is required\n")
        ending, sentence, _ = taken(tmp_path, runner)
        assert ending is Ending.REFUSED and "sudo: a password is required" in sentence

    def test_the_script_went_away(self, tmp_path: Path) -> None:
        ending, sentence, _ = taken(tmp_path, runner_with("", status=1))
        assert ending is Ending.REFUSED and "is missing on masternode2" in sentence

    def test_a_rollout_that_began_after_the_plan(self, tmp_path: Path) -> None:
        view = healthy(api=quiet("kube-apiserver"))
        ending, sentence, _ = taken(tmp_path, runner_with(""), view=view)
        assert ending is Ending.REFUSED and "kube-apiserver" in sentence

    def test_cancelled_with_something_left(self, tmp_path: Path) -> None:
        left = f"20480 2 600 root snapshot_{STAMP}.db.part"
        jobs = FakeJobs(endless=True, out=b"", err=b"")
        human = Human(UserAnswer(UserChoice.STOP))
        human.on.append((lambda e: "command on" in getattr(e, "awaiting", ""), lambda engine: cancel(human)))
        context = FakeWorld(healthy(api=quiet()), runner_with(listing(*OLD, left)))
        finished, _ = run(on_the_host(), Journal(tmp_path), context=context, jobs=jobs, human=human)
        assert finished.ending is Ending.CANCELLED
        assert f"in {FOLDER} on masternode2 are not a usable backup: snapshot_{STAMP}.db.part (20K)" in (
            finished.message
        )

    def test_resumed(self, tmp_path: Path) -> None:
        runner = runner_with(listing(*OLD, *GOOD))
        context = FakeWorld(healthy(api=quiet()), runner)
        jobs = FakeJobs(out=SAVED.encode(), err=b"", endless=True)
        human = Human()
        human.on.append((lambda e: "command on" in getattr(e, "awaiting", ""), lambda engine: engine.leave()))
        first, _ = run(on_the_host(), Journal(tmp_path), context=context, jobs=jobs, human=human)
        assert first.ending is Ending.STOPPED
        jobs.endless = False
        finished, _ = run(on_the_host(), Journal(tmp_path), context=context, jobs=jobs)
        assert finished.ending is Ending.DONE and STAMP in finished.message
        assert jobs.begun == [f"{ID}-take"]

    def test_a_host_that_drops_while_verifying(self, tmp_path: Path) -> None:
        runner = runner_with(listing(*OLD, *GOOD))
        troubles = [Unreachable("masternode2: the connection was reset.")] * 2

        def drop() -> None:
            if troubles:
                raise troubles.pop()

        runner.on("sh", FOLDER, out=listing(*OLD, *GOOD), does=drop)
        ending, _, _ = taken(tmp_path, runner)
        assert ending is Ending.DONE


def cancel(human: Human) -> None:
    if human.engine and not human.questions:
        human.engine.cancel()


@pytest.mark.parametrize(
    ("said", "words"),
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
        ("sudo: a password is required", "“sudo: a password is required”"),
        ("sudo: /usr/local/bin/cluster-backup.sh: command not found", "cannot be run on masternode2"),
        ("error finding manifests for the etcd pod. please check if it is running.", "The static pod etcd"),
    ],
)
def test_what_the_script_says_is_put_into_words(said: str, words: str) -> None:
    explained = make_error_explainer("masternode2", FOLDER, "/usr/local/bin/cluster-backup.sh")
    text = explained(1, f"found latest etcd\n{said}\nbye\n")
    assert words in text
    assert "{" not in text


def test_unknown_words_are_left_to_speak_for_themselves() -> None:
    assert make_error_explainer("masternode2", FOLDER, "/x")(1, "{something} new\n") == ""


def test_store_that_fails_is_named_before_the_backup():
    failing = Reading().with_problem(Problem(Fault.UNEXPECTED_RESPONSE, "It is not encrypted."), NOW)
    seen = healthy(locations=(LocationView(Location(LocationKind.STORE, "minio"), failing),))
    assert backup_plan.find_store_problems(seen, ["minio"]) == ["It is not encrypted."]
    assert backup_plan.find_store_problems(seen, ["another"]) == []
