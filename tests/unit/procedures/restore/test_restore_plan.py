"""The plan of a restore: the choice of backup and host, refusals, and required phrases."""

import time
from dataclasses import replace

import pytest

from etcdtui.errors import NotAllowed
from etcdtui.model.backups.locations import BackupCopy, Location, LocationKind
from etcdtui.model.backups.verification import Check, CheckOutcome
from etcdtui.model.cluster.storage.surviving_data import DataPosition, Survivor
from etcdtui.model.cluster.view import HostView
from etcdtui.model.sources.failures import Fault, SourceFailure
from etcdtui.model.sources.readings import Reading
from etcdtui.openshift.containers import RunningContainer
from etcdtui.procedures.restore.host_choice import estimate_required_bytes
from etcdtui.procedures.states import GateKind
from tests.support.clusters.api_facts import (
    change_facts,
)
from tests.support.clusters.views import (
    NOW,
    make_api_reading,
    make_down_endpoint,
    make_endpoint,
    make_healthy_view,
    make_host_view,
    make_member,
)
from tests.support.records import rebuild_from_record
from tests.support.restore.builders import (
    GIB,
    format_stamp,
    get_plan_step,
    list_step_keys,
    make_backup_copy,
    make_host_report,
    make_restore_decision,
    make_restore_plan,
    make_restore_survey,
    make_survivors,
    make_view_without_quorum,
    remove_host_backups,
)

# -- the backup


def test_newest_backup_is_chosen_unless_another_is_named() -> None:
    survey = make_restore_survey(
        make_backup_copy(ago=7200), make_backup_copy(ago=90000), make_backup_copy(ago=60, manifest=False)
    )
    assert make_restore_decision(survey).backup.stamp == format_stamp(NOW - 60)
    assert make_restore_decision(survey, backup=format_stamp(NOW - 90000)).backup.stamp == format_stamp(
        NOW - 90000
    )


@pytest.mark.parametrize(
    ("wrong", "expected"),
    [
        (make_backup_copy(manifest=False, damage="It is torn."), "cannot be restored. It is torn"),
        (make_backup_copy(verified=False), "cannot be restored. So"),
        (make_backup_copy(file_count=1), "is incomplete"),
        (
            make_backup_copy(name="other", members=(make_member(9, peer_urls=(), client_urls=()),)),
            "from another cluster",
        ),
    ],
)
def test_backup_that_is_damaged_incomplete_or_from_another_cluster_is_refused(
    wrong: BackupCopy, expected: str
) -> None:
    with pytest.raises(NotAllowed, match=expected):
        make_restore_plan(make_restore_survey(wrong), backup=wrong.file_set.stamp)


def test_plan_is_refused_if_there_is_no_backup_or_the_named_backup_does_not_exist() -> None:
    with pytest.raises(NotAllowed, match="No usable backup"):
        make_restore_plan(make_restore_survey(view=remove_host_backups(make_view_without_quorum())))
    with pytest.raises(NotAllowed, match="No backup called 2020-01-01_000000 was found"):
        make_restore_plan(make_restore_survey(make_backup_copy()), backup="2020-01-01_000000")


def test_backup_of_a_different_or_unknown_release_requires_a_typed_phrase() -> None:
    (risk,) = make_restore_decision(
        make_restore_survey(make_backup_copy(version="4.16.2"), surviving=make_survivors(700, 700, 700))
    ).accept
    assert risk.key == "release" and risk.phrase == "accept 4.16.2 on 4.16.3"
    (risk,) = make_restore_decision(
        make_restore_survey(make_backup_copy(version="4.15.9"), surviving=make_survivors(700, 700, 700))
    ).accept
    assert risk.title == "Accept another minor release" and risk.phrase == "accept 4.15.9 on 4.16.3"
    (risk,) = make_restore_decision(
        make_restore_survey(make_backup_copy(version=""), surviving=make_survivors(700, 700, 700))
    ).accept
    assert "does not record its release" in risk.sentence
    assert (
        make_restore_decision(
            make_restore_survey(make_backup_copy(), surviving=make_survivors(700, 700, 700))
        ).accept
        == ()
    )


def test_backup_whose_cluster_cannot_be_identified_requires_a_typed_phrase() -> None:
    elsewhere = (make_member(9, peer_urls=("https://10.9.9.9:2380",), client_urls=()),)
    (risk,) = make_restore_decision(
        make_restore_survey(make_backup_copy(members=elsewhere), surviving=make_survivors(700, 700, 700)),
        backup=format_stamp(NOW - 7200),
    ).accept
    assert risk.key == "identity" and risk.phrase == f"{format_stamp(NOW - 7200)} is of prod"
    assert "would then destroy prod" in risk.sentence and "another cluster" in risk.sentence


def test_discarding_newer_data_of_a_running_member_requires_a_typed_phrase() -> None:
    all_stopped = make_survivors(900, 900, 900, running=frozenset())
    assert make_restore_decision(make_restore_survey(make_backup_copy(), surviving=all_stopped)).accept == ()
    restore_plan = make_restore_plan(
        make_restore_survey(make_backup_copy(), surviving=make_survivors(900, 850, 0, running=frozenset({2})))
    )
    step = get_plan_step(restore_plan, "begin")
    assert step.gate.kind is GateKind.PHRASE and "You will lose 100 revisions" in step.gate.prompt
    assert not step.skippable and "accept newer" not in list_step_keys(restore_plan)


def test_restoring_a_healthy_cluster_and_using_a_forced_backup_each_require_a_typed_phrase() -> None:
    survey = make_restore_survey(
        make_backup_copy(dirty=True), view=make_healthy_view(), surviving=make_survivors(800, 800, 800)
    )
    # A forced backup is used only if it is named
    decision = make_restore_decision(survey, backup=format_stamp(NOW - 7200))
    assert decision.accept[0].phrase == "take prod back"
    assert any(risk.key == "dirty" for risk in decision.accept)


def test_restore_requires_a_typed_phrase_if_the_cluster_has_or_may_have_quorum() -> None:
    surviving = make_survivors(700, 700, 700, running=frozenset())
    reads = make_healthy_view(endpoints=(make_endpoint(1), make_down_endpoint(2), make_down_endpoint(3)))
    (risk,) = make_restore_decision(
        make_restore_survey(make_backup_copy(), view=reads, surviving=surviving)
    ).accept
    assert risk.phrase == "take prod back" and risk.sentence.startswith("etcd has quorum. masternode2 is")
    unknown = make_healthy_view(
        endpoints=(),
        hosts=tuple(make_host_view(n) for n in (1, 2, 3)),
        api=Reading(make_api_reading().value, NOW - 900),
    )
    (risk,) = make_restore_decision(
        make_restore_survey(make_backup_copy(), view=unknown, surviving=surviving)
    ).accept
    assert risk.phrase == "take prod back" and risk.title == "Accept that quorum is unknown"
    assert risk.key != "answers"  # the undo would take that key to mean that there was a quorum
    assert risk.sentence.startswith("It is unknown whether etcd has quorum")


# -- the host


def test_host_with_a_running_member_is_preferred_over_a_host_with_newer_data() -> None:
    surviving = make_survivors(900, 950, 900, running=frozenset({3}))
    restore_plan = make_restore_plan(make_restore_survey(make_backup_copy(), surviving=surviving))
    assert restore_plan.decision.recovery.host == "masternode3"
    assert any(r.startswith("masternode3: SSH ok") for r in restore_plan.reasons)
    assert (
        make_restore_decision(
            make_restore_survey(make_backup_copy(), surviving=surviving), host="masternode1"
        ).recovery.host
        == "masternode1"
    )


def test_arbiter_is_the_last_choice_even_with_the_newest_data() -> None:
    """An arbiter has no API server, so its etcd would have no clients after the restore."""

    def with_pods(number: int, *pods: str) -> HostView:
        host_view = make_host_view(number)
        assert host_view.facts.value is not None
        return replace(host_view, facts=Reading(replace(host_view.facts.value, manifests=pods), NOW))

    nodes = [with_pods(n, "etcd-pod.yaml", "kube-apiserver-pod.yaml") for n in (1, 2)]
    view = make_view_without_quorum(hosts=(*nodes, with_pods(3, "etcd-pod.yaml")))
    surviving = make_survivors(900, 900, 950, running=frozenset({3}))
    assert (
        make_restore_decision(
            make_restore_survey(make_backup_copy(), view=view, surviving=surviving)
        ).recovery.host
        == "masternode1"
    )
    unfit = {n: make_host_report(n, has_crictl=False) for n in (1, 2)}
    assert (
        make_restore_decision(
            make_restore_survey(make_backup_copy(), view=view, surviving=surviving, reports=unfit)
        ).recovery.host
        == "masternode3"
    )


@pytest.mark.parametrize(
    ("changes", "expected"),
    [
        ({"script": "#!/bin/sh\n"}, "does not recognise the cluster-restore.sh"),
        ({"certificates": {"peer": "other", "serving": "valid"}}, "not for its own address"),
        ({"certificates": {}}, "no peer and serving certificate for masternode1"),
        ({"has_crictl": False}, "it has no crictl"),
        ({"data_size": 60 * GIB}, "50G free but needs 60G"),
        ({"disks": {}}, "free disk space is unknown"),
    ],
)
def test_unsuitable_host_is_not_proposed_and_is_refused_if_named(
    changes: dict[str, object], expected: str
) -> None:
    survey = make_restore_survey(make_backup_copy(), reports={1: make_host_report(1, **changes)})
    assert make_restore_decision(survey).recovery.host != "masternode1"
    with pytest.raises(NotAllowed, match=expected):
        make_restore_plan(survey, host="masternode1")


def test_space_needed_on_the_same_disk_is_added_up() -> None:
    """The data, its copy and the backup may each fit, but not all together."""
    small = {name: (GIB + (50 << 20), "/dev/sda4") for name in ("data", "parent", "folder")}
    with pytest.raises(NotAllowed, match=r"its /dev/sda4 has .* free but needs"):
        make_restore_plan(
            make_restore_survey(make_backup_copy(), reports={1: make_host_report(1, disks=small)}),
            host="masternode1",
        )
    apart = {name: (GIB + (50 << 20), f"/dev/{name}") for name in ("data", "parent", "folder")}
    # The copy is made on the parent's disk, and the script then moves the data there too.
    with pytest.raises(NotAllowed, match=r"its /dev/parent has .* free but needs 2[.]0G"):
        make_restore_plan(
            make_restore_survey(make_backup_copy(), reports={1: make_host_report(1, disks=apart)}),
            host="masternode1",
        )
    apart["parent"] = (2 * GIB + (50 << 20), "/dev/parent")
    assert make_restore_decision(
        make_restore_survey(make_backup_copy(), reports={1: make_host_report(1, disks=apart)}),
        host="masternode1",
    )


def test_files_moved_out_of_the_data_directory_need_space_only_on_another_disk() -> None:
    """Archives of members that were replaced are each as large as the database."""
    same_disk = {name: (5 * GIB, "/dev/sda4") for name in ("data", "parent", "folder", "kept")}
    host_report = make_host_report(1, disks=same_disk, other_files_size=20 * GIB, old_data_size=20 * GIB)
    assert estimate_required_bytes(host_report, (100, 10))["parent"] == GIB + 100
    apart = same_disk | {"data": (5 * GIB, "/dev/sdb")}
    assert (
        estimate_required_bytes(replace(host_report, disks=apart), (100, 10))["parent"]
        == GIB + 100 + 20 * GIB + GIB
    )
    assert (
        estimate_required_bytes(replace(host_report, disks=apart), (0, 0))["parent"] == GIB + 20 * GIB
    )  # a quorum restore moves nothing
    apart = same_disk | {"kept": (5 * GIB, "/dev/sdc")}
    assert (
        estimate_required_bytes(replace(host_report, disks=apart), (100, 10))["parent"]
        == GIB + 100 + 20 * GIB
    )
    with pytest.raises(NotAllowed, match=r"its /dev/sda4 has .* free but needs"):
        make_restore_plan(
            make_restore_survey(make_backup_copy(), reports={1: replace(host_report, disks=apart)}),
            host="masternode1",
        )


def test_host_with_a_skewed_clock_is_not_proposed_and_needs_a_phrase() -> None:
    late = make_host_view(1)
    assert late.facts.value is not None
    late = replace(late, facts=Reading(replace(late.facts.value, clock_offset=-30.0), NOW))
    survey = make_restore_survey(
        make_backup_copy(), view=make_view_without_quorum(hosts=(late, make_host_view(2), make_host_view(3)))
    )
    assert make_restore_decision(survey).recovery.host != "masternode1"
    risks = make_restore_decision(survey, host="masternode1").accept
    assert [risk.phrase for risk in risks if "30 seconds behind" in risk.sentence] == ["masternode1 may fail"]


def test_skewed_local_clock_does_not_rule_out_any_host() -> None:
    def late(number: int) -> HostView:
        host_view = make_host_view(number)
        assert host_view.facts.value is not None
        return replace(host_view, facts=Reading(replace(host_view.facts.value, clock_offset=-30.0), NOW))

    assert make_restore_plan(
        make_restore_survey(
            make_backup_copy(), view=make_view_without_quorum(hosts=(late(1), late(2), late(3)))
        )
    )
    alone = replace(make_host_view(2), facts=Reading()), replace(make_host_view(3), facts=Reading())
    assert make_restore_plan(
        make_restore_survey(make_backup_copy(), view=make_view_without_quorum(hosts=(late(1), *alone))),
        host="masternode1",
    )


def test_backup_that_failed_its_rehearsal_requires_a_typed_phrase() -> None:
    local_copy, host_copy = make_backup_copy(), make_backup_copy(Location(LocationKind.HOST, "masternode2"))
    second_host = make_host_view(2)
    assert local_copy.manifest is not None and second_host.facts.value is not None
    second_host = replace(
        second_host, facts=Reading(replace(second_host.facts.value, backups=host_copy.file_set.files), NOW)
    )
    view = make_view_without_quorum(hosts=(make_host_view(1), second_host, make_host_view(3)))
    assert "accept rehearsal" not in list_step_keys(
        make_restore_plan(make_restore_survey(local_copy, host_copy, view=view))
    )
    failed = Check("restored", CheckOutcome.FAILED, "It is NOT what was verified.")
    local_copy = replace(
        local_copy, manifest=replace(local_copy.manifest, checks=(*local_copy.manifest.checks, failed))
    )
    step = get_plan_step(
        make_restore_plan(make_restore_survey(local_copy, host_copy, view=view)), "accept rehearsal"
    )
    assert step.gate.phrase.startswith("restore ") and failed.message in step.explanation


def test_plan_is_refused_if_the_host_of_a_member_is_unknown() -> None:
    surviving = (*make_survivors(900, 900, 900), Survivor("masternode4", "", error="Unknown."))
    with pytest.raises(NotAllowed, match="host of masternode4 is unknown"):
        make_restore_plan(make_restore_survey(make_backup_copy(), surviving=surviving))


def test_host_without_a_known_client_url_is_refused() -> None:
    """The check after the script could never pass."""
    silent = make_member(1, name="masternode1", client_urls=())
    listing = replace(make_healthy_view().members.value, members=(silent, make_member(2), make_member(3)))  # type: ignore[type-var]
    view = make_view_without_quorum(members=Reading(listing, NOW - 1))
    surviving = make_survivors(900, 900, 900, running=frozenset())
    with pytest.raises(NotAllowed, match="client URL of etcd on masternode1 is unknown"):
        make_restore_plan(
            make_restore_survey(make_backup_copy(), view=view, surviving=surviving), host="masternode1"
        )
    assert make_restore_plan(
        make_restore_survey(make_backup_copy(), view=view, surviving=surviving), host="masternode2"
    )


@pytest.mark.parametrize(
    ("api", "backup", "guard"),
    [
        ("4.16.3", "4.16.3", True),
        ("4.4.9", "4.16.3", True),
        ("", "4.16.3", True),
        ("", "", True),
        ("", "4.7.1", False),
        ("4.7.1", "", False),
    ],
)
def test_quorum_guard_is_turned_off_unless_the_release_is_known_to_predate_it(
    api: str, backup: str, guard: bool
) -> None:
    base = make_view_without_quorum()
    assert base.api.value is not None
    view = replace(base, api=Reading(change_facts(base.api.value, version=api), NOW - 900))
    surviving = make_survivors(700, 700, 700, running=frozenset())
    assert (
        make_restore_decision(
            make_restore_survey(make_backup_copy(version=backup), view=view, surviving=surviving)
        ).guard
        is guard
    )


# -- the steps


def test_confirmations_name_the_cluster_the_backup_time_and_the_data_loss() -> None:
    restore_plan = make_restore_plan(
        make_restore_survey(
            make_backup_copy(), surviving=make_survivors(900, 900, 900, running=frozenset({3}))
        )
    )
    # It prompts even if everything is already stopped
    assert get_plan_step(restore_plan, "begin").already_done is None
    when = time.strftime("%Y-%m-%d %H:%M", time.localtime(NOW - 7200))
    gate = get_plan_step(restore_plan, "begin").gate
    assert gate.kind is GateKind.PHRASE and gate.phrase == f"prod {when}"
    assert f"100 revisions: everything written since {when}." in gate.prompt


def test_no_step_deletes_or_overwrites_a_file() -> None:
    restore_plan = make_restore_plan(
        make_restore_survey(
            make_backup_copy(), surviving=make_survivors(900, 900, 900, running=frozenset({3}))
        )
    )
    for step in restore_plan.steps:
        args = step.argv[2:] if step.argv[:2] == ("sudo", "-n") else step.argv
        if args[:1] == ("mv",) or step.key.startswith("stop "):
            assert "mv -n" in " ".join(args), step.argv
        assert "rm" not in args
        if step.key.startswith("aside"):
            assert step.argv[-1] == "/var/lib/etcd-restore-20260921-143000"


def test_unreachable_host_must_be_confirmed_as_powered_off() -> None:
    silent = replace(
        make_host_view(2), link=Reading(None, None, SourceFailure(Fault.SILENT, "No answer."), NOW - 60)
    )
    survey = make_restore_survey(
        make_backup_copy(),
        view=make_view_without_quorum(hosts=(make_host_view(1), silent, make_host_view(3))),
        reports={2: "No answer."},
    )
    restore_plan = make_restore_plan(survey, host="masternode3")
    assert [m.host for m in restore_plan.decision.powered_off_others] == ["masternode2"]
    step = get_plan_step(restore_plan, "off masternode2")
    assert step.gate.phrase == "masternode2 is off" and not step.skippable
    assert not any(
        key.startswith("stop") and key.endswith("masternode2") for key in list_step_keys(restore_plan)
    )
    assert list_step_keys(restore_plan).index("off masternode2") < list_step_keys(restore_plan).index(
        "stop etcd masternode1"
    )


def test_plan_with_hosts_that_are_off_is_marked_incomplete() -> None:
    silent = Reading[float](None, None, SourceFailure(Fault.SILENT, "No answer."), NOW - 60)
    off = [replace(make_host_view(n), link=silent) for n in (1, 2)]
    errors = {1: "No answer.", 2: "No answer."}
    both_off = make_restore_plan(
        make_restore_survey(
            make_backup_copy(), view=make_view_without_quorum(hosts=(*off, make_host_view(3))), reports=errors
        ),
        host="masternode3",
    )
    assert both_off.incomplete == "2 control plane nodes are missing"
    assert rebuild_from_record(both_off).incomplete == both_off.incomplete
    single_off = make_restore_plan(
        make_restore_survey(
            make_backup_copy(),
            view=make_view_without_quorum(hosts=(make_host_view(1), off[1], make_host_view(3))),
            reports={2: "No answer."},
        )
    )
    assert single_off.incomplete == "1 control plane node is missing"
    assert make_restore_plan(make_restore_survey(make_backup_copy())).incomplete == ""


def test_first_confirmation_warns_of_downtime_only_if_the_cluster_has_quorum() -> None:
    first_gate = get_plan_step(make_restore_plan(make_restore_survey(make_backup_copy())), "begin")
    assert first_gate.title == "Confirm the restore" and "has already lost quorum" in first_gate.explanation
    healthy_survey = make_restore_survey(
        make_backup_copy(), view=make_healthy_view(), surviving=make_survivors(900, 900, 900)
    )
    first_gate = get_plan_step(make_restore_plan(healthy_survey), "begin")
    assert "prod will be down until" in first_gate.explanation


def test_lost_revision_count_is_consistent_across_the_plan() -> None:
    """Revisions that were observed on a member that is gone are reported separately."""
    survey = make_restore_survey(
        make_backup_copy(), surviving=make_survivors(850, 840, 840, running=frozenset({1}))
    )
    restore_plan = make_restore_plan(survey)
    assert "You will lose 50 revisions that masternode1 has" in restore_plan.decision.accept[0].sentence
    assert "You will lose 100 revisions" in get_plan_step(restore_plan, "begin").gate.prompt
    decision = restore_plan.decision
    assert decision.lost.startswith("50 revisions that masternode1 has, and 50 more seen earlier: ")
    assert decision.highest_revision == 900, "API clients may remember that revision"
    assert make_restore_plan(make_restore_survey(make_backup_copy())).decision.lost.startswith(
        "100 revisions: "
    )


def test_plan_puts_the_word_cluster_before_a_cluster_name_that_is_also_a_host_name() -> None:
    """With --ssh it is named after the host."""
    restore_plan = make_restore_plan(
        make_restore_survey(make_backup_copy(), view=make_view_without_quorum(name="masternode1")),
        host="masternode1",
    )
    assert restore_plan.title.startswith("Restore cluster masternode1 from")
    assert get_plan_step(restore_plan, "begin").gate.phrase.startswith("cluster masternode1 20")


def test_plan_warns_that_it_will_stop_if_no_api_can_be_had() -> None:
    restore_plan = make_restore_plan(
        make_restore_survey(make_backup_copy(), view=make_view_without_quorum(api_configured=False))
    )
    assert {"guard off", "redeploy etcd"} <= set(list_step_keys(restore_plan))


def test_plan_is_rebuilt_identically_from_the_journal() -> None:
    restore_plan = make_restore_plan(make_restore_survey(make_backup_copy(version="4.16.2")))
    again = rebuild_from_record(restore_plan)
    assert [(s.key, s.host, s.argv, s.gate) for s in again.steps] == [
        (s.key, s.host, s.argv, s.gate) for s in restore_plan.steps
    ]


def test_every_step_has_an_estimated_duration() -> None:
    restore_plan = make_restore_plan(make_restore_survey(make_backup_copy()))
    assert all(0 < step.duration <= 3600 for step in restore_plan.steps)


def test_plan_names_the_lost_period_if_the_lost_revisions_cannot_be_counted() -> None:
    restored = DataPosition(1000, 900, 7, members=(0xB1, 0xB2))
    surviving = tuple(
        replace(survivor, position=restored, last_write_time=None)
        for survivor in make_survivors(900, 900, 900)
    )
    step = get_plan_step(
        make_restore_plan(make_restore_survey(make_backup_copy(), surviving=surviving)), "begin"
    )
    assert "You will lose everything written since" in step.gate.prompt


def test_host_whose_pod_would_hold_up_the_script_is_avoided_or_needs_a_phrase() -> None:
    report = make_host_report(1, containers=(RunningContainer("etcd", "shop", "db-0"),))
    survey = make_restore_survey(make_backup_copy(), reports={1: report})
    assert make_restore_decision(survey).recovery.host != "masternode1"
    risks = make_restore_decision(survey, host="masternode1").early_risks
    assert any("shop/db-0" in risk.sentence and risk.phrase for risk in risks)
