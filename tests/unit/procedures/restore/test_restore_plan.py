"""The plan of a restore: the choice of backup and host, refusals, and required phrases."""

from __future__ import annotations

import time
from dataclasses import replace

import pytest

from etcdtui.errors import NotAllowed
from etcdtui.model.advice.surviving_data import DataPosition, Survivor
from etcdtui.model.backups.locations import BackupCopy, Location, LocationKind
from etcdtui.model.backups.verification import Check, CheckOutcome
from etcdtui.model.cluster.view import HostView
from etcdtui.model.sources.problems import Fault, Problem
from etcdtui.model.sources.readings import Reading
from etcdtui.procedures.restore.selection import estimate_required_bytes
from etcdtui.procedures.states import GateKind
from tests.support.records import rebuild_from_record
from tests.support.restore.plan import (
    GIB,
    decided,
    keys,
    looked,
    lost,
    placed,
    plan,
    report,
    stamp_of,
    step_of,
    survivors,
)
from tests.views import NOW, api, endpoint, gone, healthy, host, member

# -- the backup


def test_the_newest_proven_backup_of_this_cluster_is_taken_unless_another_is_named() -> None:
    seen = looked(placed(ago=7200), placed(ago=90000), placed(ago=60, manifest=False))
    assert decided(seen).backup.stamp == stamp_of(NOW - 7200)
    assert decided(seen, backup=stamp_of(NOW - 90000)).backup.stamp == stamp_of(NOW - 90000)


@pytest.mark.parametrize(
    ("wrong", "said"),
    [
        (placed(manifest=False), "never verified"),
        (placed(good=False), "never verified"),
        (placed(only=1), "is incomplete"),
        (placed(name="other", members=(member(9, peer_urls=(), client_urls=()),)), "from another cluster"),
        (placed(Location(LocationKind.STORE, "nexus")), "only in nexus"),
    ],
)
def test_what_must_not_be_restored_is_refused(wrong: BackupCopy, said: str) -> None:
    with pytest.raises(NotAllowed, match=said):
        plan(looked(wrong), backup=wrong.file_set.stamp)


def test_without_any_and_with_an_unknown_stamp_it_is_refused() -> None:
    with pytest.raises(NotAllowed, match="No verified backup"):
        plan(looked())
    with pytest.raises(NotAllowed, match="There is no backup called"):
        plan(looked(placed()), backup="2020-01-01_000000")


def test_another_release_has_to_be_typed_and_so_has_an_unknown_one() -> None:
    (ack,) = decided(looked(placed(version="4.16.2"), found=survivors(700, 700, 700))).accept
    assert ack.key == "release" and ack.phrase == "accept 4.16.2 on 4.16.3"
    (ack,) = decided(looked(placed(version="4.15.9"), found=survivors(700, 700, 700))).accept
    assert ack.title == "Accept another minor release" and ack.phrase == "accept 4.15.9 on 4.16.3"
    (ack,) = decided(looked(placed(version=""), found=survivors(700, 700, 700))).accept
    assert "does not record its release" in ack.sentence
    assert decided(looked(placed(), found=survivors(700, 700, 700))).accept == ()


def test_whose_it_is_has_to_be_typed_where_neither_an_id_nor_an_address_tells() -> None:
    elsewhere = (member(9, peer_urls=("https://10.9.9.9:2380",), client_urls=()),)
    (ack,) = decided(looked(placed(members=elsewhere), found=survivors(700, 700, 700))).accept
    assert ack.key == "identity" and ack.phrase == f"{stamp_of(NOW - 7200)} is of prod"
    assert "would then destroy prod" in ack.sentence and "another cluster" in ack.sentence


def test_newer_data_of_a_living_member_has_to_be_given_up_in_so_many_words() -> None:
    dead = survivors(900, 900, 900, running=frozenset())
    assert decided(looked(placed(), found=dead)).accept == ()
    made = plan(looked(placed(), found=survivors(900, 850, 0, running=frozenset({2}))))
    step = step_of(made, "accept newer")
    assert step.gate.kind is GateKind.PHRASE and step.gate.phrase == "lose 50 revisions"
    assert not step.skippable and keys(made).index("accept newer") < keys(made).index("prove")


def test_a_cluster_that_answers_and_a_forced_backup_have_to_be_typed() -> None:
    seen = looked(placed(dirty=True), view=healthy(), found=survivors(800, 800, 800))
    # A forced backup is used only if it is named
    told = decided(seen, backup=stamp_of(NOW - 7200))
    assert told.accept[0].phrase == "take prod back"
    assert any(ack.key == "dirty" for ack in told.accept)


def test_a_cluster_of_which_nobody_can_tell_has_to_be_typed_too() -> None:
    found = survivors(700, 700, 700, running=frozenset())
    reads = healthy(endpoints=(endpoint(1), gone(2), gone(3)))
    (ack,) = decided(looked(placed(), view=reads, found=found)).accept
    assert ack.phrase == "take prod back" and ack.sentence.startswith("etcd has quorum. masternode2 is")
    unknown = healthy(
        endpoints=(), hosts=tuple(host(n) for n in (1, 2, 3)), api=Reading(api().value, NOW - 900)
    )
    (ack,) = decided(looked(placed(), view=unknown, found=found)).accept
    assert ack.phrase == "take prod back" and ack.title == "Accept that quorum is unknown"
    assert ack.key != "answers"  # the undo would take that key to mean that there was a quorum
    assert ack.sentence.startswith("It is unknown whether etcd has quorum")


# -- the host


def test_a_host_whose_member_lives_comes_before_newer_data_and_a_near_copy() -> None:
    found = survivors(900, 950, 900, running=frozenset({3}))
    made = plan(looked(placed(), found=found))
    assert made.decision.recovery.host == "masternode3"
    assert any(r.startswith("masternode3: SSH ok") for r in made.reasons)
    assert decided(looked(placed(), found=found), host="masternode1").recovery.host == "masternode1"


def test_the_arbiter_is_the_last_choice_though_its_member_lives_with_the_newest_data() -> None:
    """An arbiter has no API server, so its etcd would have no clients after the restore."""

    def with_pods(number: int, *pods: str) -> HostView:
        seen = host(number)
        assert seen.facts.value is not None
        return replace(seen, facts=Reading(replace(seen.facts.value, manifests=pods), NOW))

    masters = [with_pods(n, "etcd-pod.yaml", "kube-apiserver-pod.yaml") for n in (1, 2)]
    view = lost(hosts=(*masters, with_pods(3, "etcd-pod.yaml")))
    found = survivors(900, 900, 950, running=frozenset({3}))
    assert decided(looked(placed(), view=view, found=found)).recovery.host == "masternode1"
    unfit = {n: report(n, has_crictl=False) for n in (1, 2)}
    assert decided(looked(placed(), view=view, found=found, reports=unfit)).recovery.host == "masternode3"


@pytest.mark.parametrize(
    ("changes", "said"),
    [
        ({"script": "#!/bin/sh\n"}, "does not recognise the cluster-restore.sh"),
        ({"certificates": {"peer": "valid", "serving": "ended"}}, "serving certificate has expired"),
        ({"certificates": {"peer": "other", "serving": "valid"}}, "not for its own address"),
        ({"certificates": {}}, "no peer and serving certificate for masternode1"),
        ({"has_crictl": False}, "it has no crictl"),
        ({"data_size": 60 * GIB}, "50G free but needs 60G"),
        ({"disks": {}}, "free disk space is unknown"),
    ],
)
def test_a_host_that_cannot_take_it_is_not_taken(changes: dict[str, object], said: str) -> None:
    seen = looked(placed(), reports={1: report(1, **changes)})
    assert decided(seen).recovery.host != "masternode1"
    with pytest.raises(NotAllowed, match=said):
        plan(seen, host="masternode1")


def test_room_on_one_disk_is_added_up() -> None:
    """The data, its copy and the backup may each fit, but not all together."""
    small = {name: (GIB + (50 << 20), "/dev/sda4") for name in ("data", "parent", "folder")}
    with pytest.raises(NotAllowed, match=r"its /dev/sda4 has .* free but needs"):
        plan(looked(placed(), reports={1: report(1, disks=small)}), host="masternode1")
    apart = {name: (GIB + (50 << 20), f"/dev/{name}") for name in ("data", "parent", "folder")}
    # The copy is made on the parent's disk, and the script then moves the data there too.
    with pytest.raises(NotAllowed, match=r"its /dev/parent has .* free but needs 2[.]0G"):
        plan(looked(placed(), reports={1: report(1, disks=apart)}), host="masternode1")
    apart["parent"] = (2 * GIB + (50 << 20), "/dev/parent")
    assert decided(looked(placed(), reports={1: report(1, disks=apart)}), host="masternode1")


def test_what_is_moved_out_of_the_data_folder_needs_room_on_another_disk_alone() -> None:
    """Archives of members that were replaced are each as large as the database."""
    one = {name: (5 * GIB, "/dev/sda4") for name in ("data", "parent", "folder", "kept")}
    told = report(1, disks=one, other_files_size=20 * GIB, old_data_size=20 * GIB)
    assert estimate_required_bytes(told, (100, 10))["parent"] == GIB + 100
    apart = one | {"data": (5 * GIB, "/dev/sdb")}
    assert (
        estimate_required_bytes(replace(told, disks=apart), (100, 10))["parent"] == GIB + 100 + 20 * GIB + GIB
    )
    assert (
        estimate_required_bytes(replace(told, disks=apart), (0, 0))["parent"] == GIB + 20 * GIB
    )  # a quorum restore moves nothing
    apart = one | {"kept": (5 * GIB, "/dev/sdc")}
    assert estimate_required_bytes(replace(told, disks=apart), (100, 10))["parent"] == GIB + 100 + 20 * GIB
    with pytest.raises(NotAllowed, match=r"its /dev/sda4 has .* free but needs"):
        plan(looked(placed(), reports={1: replace(told, disks=apart)}), host="masternode1")


def test_a_clock_that_is_off_forbids_a_host() -> None:
    late = host(1)
    assert late.facts.value is not None
    late = replace(late, facts=Reading(replace(late.facts.value, clock_offset=-30.0), NOW))
    seen = looked(placed(), view=lost(hosts=(late, host(2), host(3))))
    with pytest.raises(NotAllowed, match="clock is 30 s behind"):
        plan(seen, host="masternode1")


def test_a_wrong_clock_of_this_machine_forbids_no_host() -> None:
    def late(number: int) -> HostView:
        one = host(number)
        assert one.facts.value is not None
        return replace(one, facts=Reading(replace(one.facts.value, clock_offset=-30.0), NOW))

    assert plan(looked(placed(), view=lost(hosts=(late(1), late(2), late(3)))))
    alone = replace(host(2), facts=Reading()), replace(host(3), facts=Reading())
    assert plan(looked(placed(), view=lost(hosts=(late(1), *alone))), host="masternode1")


def test_a_backup_that_failed_its_rehearsal_is_restored_only_if_that_is_typed() -> None:
    here, there = placed(), placed(Location(LocationKind.HOST, "masternode2"))
    two = host(2)
    assert here.manifest is not None and two.facts.value is not None
    two = replace(two, facts=Reading(replace(two.facts.value, backups=there.file_set.files), NOW))
    view = lost(hosts=(host(1), two, host(3)))
    assert "accept rehearsal" not in keys(plan(looked(here, there, view=view)))
    failed = Check("restored", CheckOutcome.FAILED, "It is NOT what was verified.")
    here = replace(here, manifest=replace(here.manifest, checks=(*here.manifest.checks, failed)))
    step = step_of(plan(looked(here, there, view=view)), "accept rehearsal")
    assert step.gate.phrase.startswith("restore ") and failed.message in step.explanation


def test_a_member_whose_host_nobody_named_stops_the_plan() -> None:
    found = (*survivors(900, 900, 900), Survivor("masternode4", "", error="Unknown."))
    with pytest.raises(NotAllowed, match="host of masternode4 is unknown"):
        plan(looked(placed(), found=found))


def test_a_host_whose_etcd_could_not_be_asked_afterwards_is_not_taken() -> None:
    """The check after the script could never pass."""
    silent = member(1, name="masternode1", client_urls=())
    listing = replace(healthy().members.value, members=(silent, member(2), member(3)))  # type: ignore[type-var]
    view = lost(members=Reading(listing, NOW - 1))
    found = survivors(900, 900, 900, running=frozenset())
    with pytest.raises(NotAllowed, match="client URL of etcd on masternode1 is unknown"):
        plan(looked(placed(), view=view, found=found), host="masternode1")
    assert plan(looked(placed(), view=view, found=found), host="masternode2")


@pytest.mark.parametrize(
    ("api", "backup", "guard"),
    [
        ("4.16.3", "4.16.3", True),
        ("4.4.9", "4.16.3", True),
        ("", "4.16.3", True),
        ("", "", True),
        ("", "4.9.1", False),
        ("4.9.1", "", False),
    ],
)
def test_where_the_release_is_not_known_the_guard_is_taken_off(api: str, backup: str, guard: bool) -> None:
    base = lost()
    assert base.api.value is not None
    view = replace(base, api=Reading(replace(base.api.value, version=api), NOW - 900))
    found = survivors(700, 700, 700, running=frozenset())
    assert decided(looked(placed(version=backup), view=view, found=found)).guard is guard


# -- the steps


def test_the_steps_come_in_an_order_in_which_nothing_is_lost() -> None:
    made = plan(looked(placed(), found=survivors(900, 900, 900, running=frozenset({3}))))
    order = [k for k in keys(made) if not k.startswith("accept")]
    assert order[:5] == ["check", "prove", "deliver", "fresh", "without"]
    first = [f"{what} masternode1" for what in ("stop etcd", "stop kube-apiserver")]
    assert order[5:9] == ["no rollout", "begin", *first]
    assert order.index("aside masternode1") > order.index("stop kube-scheduler masternode1")
    assert order.index("stop etcd masternode3") > order.index("aside masternode2")
    assert order[order.index("stop etcd masternode3") :][:4] == [
        "stop etcd masternode3",
        "safe",
        "restore",
        "etcd",
    ]
    assert order.index("guard off") < order.index("redeploy etcd") < order.index("members")
    assert order.index("members") < order.index("guard on") < order.index("redeploy kubeapiserver")
    assert order.index("approve client") < order.index("nodes") < order.index("approve serving")
    assert order[-10:] == [
        *("whole", "write", "past", "watchers"),
        *("take", "verify", "bring", "prove anew", "manifest"),
        "report",
    ]
    assert len(set(order)) == len(order)


def test_the_gates_name_cluster_point_in_time_and_what_is_lost() -> None:
    made = plan(looked(placed(), found=survivors(900, 900, 900, running=frozenset({3}))))
    # It prompts even if everything is already stopped
    assert step_of(made, "begin").already_done is None
    assert step_of(made, "begin").gate.phrase == "prod"
    when = time.strftime("%Y-%m-%d %H:%M", time.localtime(NOW - 7200))
    gate = step_of(made, "restore").gate
    assert gate.kind is GateKind.PHRASE and gate.phrase == f"prod {when}"
    assert f"100 revisions: everything written since {when}." in gate.prompt


def test_nothing_is_deleted_and_nothing_is_written_over() -> None:
    made = plan(looked(placed(), found=survivors(900, 900, 900, running=frozenset({3}))))
    for step in made.steps:
        words = step.argv[2:] if step.argv[:2] == ("sudo", "-n") else step.argv
        if words[:1] == ("mv",) or step.key.startswith("stop"):
            assert "mv -n" in " ".join(words), step.argv
        assert "rm" not in words
        if step.key.startswith("aside"):
            assert step.argv[-1] == "/var/lib/etcd-restore-20260921-143000"


def test_a_host_that_does_not_answer_has_to_be_off_by_somebodys_word() -> None:
    silent = replace(host(2), link=Reading(None, None, Problem(Fault.SILENT, "No answer."), NOW - 60))
    seen = looked(placed(), view=lost(hosts=(host(1), silent, host(3))), reports={2: "No answer."})
    made = plan(seen, host="masternode3")
    assert [m.host for m in made.decision.powered_off_others] == ["masternode2"]
    step = step_of(made, "off masternode2")
    assert step.gate.phrase == "masternode2 is off" and not step.skippable
    assert not any(key.startswith("stop") and key.endswith("masternode2") for key in keys(made))
    assert keys(made).index("off masternode2") < keys(made).index("stop etcd masternode1")


def test_with_hosts_that_are_off_the_end_is_done_but_not_whole() -> None:
    silent = Reading[float](None, None, Problem(Fault.SILENT, "No answer."), NOW - 60)
    off = [replace(host(n), link=silent) for n in (1, 2)]
    told = {1: "No answer.", 2: "No answer."}
    both = plan(looked(placed(), view=lost(hosts=(*off, host(3))), reports=told), host="masternode3")
    assert both.incomplete == "2 control plane nodes are missing"
    assert rebuild_from_record(both).incomplete == both.incomplete
    one = plan(looked(placed(), view=lost(hosts=(host(1), off[1], host(3))), reports={2: "No answer."}))
    assert one.incomplete == "1 control plane node is missing"
    assert plan(looked(placed())).incomplete == ""


def test_what_is_down_already_is_not_said_to_go_down() -> None:
    begin = step_of(plan(looked(placed())), "begin")
    assert begin.title == "Confirm stopping prod" and "has already lost quorum" in begin.explanation
    answers = looked(placed(), view=healthy(), found=survivors(900, 900, 900))
    begin = step_of(plan(answers), "begin")
    assert "prod will be down until" in begin.explanation


def test_one_number_says_everywhere_what_the_newest_data_has_beyond_the_backup() -> None:
    """Revisions that were observed on a member that is gone are reported separately."""
    seen = looked(placed(), found=survivors(850, 840, 840, running=frozenset({1})))
    made = plan(seen)
    assert "You will lose 50 revisions that masternode1 has" in step_of(made, "accept newer").explanation
    assert step_of(made, "accept newer").gate.phrase == "lose 50 revisions"
    told = made.decision
    assert told.lost.startswith("50 revisions that masternode1 has, and 50 more seen earlier: ")
    assert told.highest_revision == 900, "API clients may remember that revision"
    assert plan(looked(placed())).decision.lost.startswith("100 revisions: ")


def test_a_cluster_that_has_the_name_of_its_host_is_told_from_it() -> None:
    """With --ssh it is named after the host."""
    made = plan(looked(placed(), view=lost(name="masternode1")), host="masternode1")
    assert made.title.startswith("Restore cluster masternode1 from")
    begin, script = step_of(made, "begin"), step_of(made, "restore")
    assert begin.gate.phrase == "cluster masternode1" == begin.title.removeprefix("Confirm stopping ")
    assert script.gate.phrase.startswith("cluster masternode1 20")


def test_without_a_kubeconfig_the_rollouts_are_left_to_the_human_in_full() -> None:
    made = plan(looked(placed(), view=lost(api_configured=False)))
    assert "redeploy etcd" not in keys(made) and "guard off" not in keys(made)
    commands = " ".join(manual.command for manual in step_of(made, "by hand").manual_commands)
    assert all(f"oc patch {name}/cluster" in commands for name in ("etcd", "kubeapiserver", "kubescheduler"))


def test_it_is_made_again_from_its_record_step_by_step() -> None:
    made = plan(looked(placed(version="4.16.2")))
    again = rebuild_from_record(made)
    assert [(s.key, s.host, s.argv, s.gate) for s in again.steps] == [
        (s.key, s.host, s.argv, s.gate) for s in made.steps
    ]


def test_every_step_has_an_estimate() -> None:
    made = plan(looked(placed()))
    assert all(0 < step.duration <= 3600 for step in made.steps)


def test_a_loss_that_is_unknown_is_not_called_certain() -> None:
    restored = DataPosition(1000, 900, 7, members=(0xB1, 0xB2))
    found = tuple(replace(one, position=restored, last_write_time=None) for one in survivors(900, 900, 900))
    step = step_of(plan(looked(placed(), found=found)), "accept newer")
    assert "may be lost" in step.explanation and step.gate.phrase == "lose newer data"
