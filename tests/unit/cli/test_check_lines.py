"""How ``maintenance`` and ``doctor`` word their checks for people."""

from etcdtui.cli.doctor import format_results
from etcdtui.cli.maintenance.question import _format_rows, _verdict_to_json
from etcdtui.model.planning.node_maintenance import MaintenanceVerdict
from etcdtui.procedures.doctor.results import DoctorCode, DoctorResult, Topic


def test_yes_is_followed_by_the_main_checks_and_the_number_of_the_others():
    checks = ("Quorum holds.", "No alarm is active.", "No rollout is running.")
    verdict = MaintenanceVerdict(True, "m1 can go down now.", passed_checks=checks, main_checks=checks[:1])
    assert list(_format_rows(verdict))[1:] == [
        "  ✓ Quorum holds.",
        "  ✓ 2 other checks passed. Add --json to list them.",
    ]
    assert tuple(reason["sentence"] for reason in _verdict_to_json(verdict)["reasons"]) == checks


def test_doctor_shows_labels_instead_of_stored_ids():
    result = DoctorResult(Topic.PERMISSIONS, DoctorCode.NO_ANSWER, "Unknown.", blocked=(Topic.DISK_SPACE,))
    text = "\n".join(format_results("prod", [result], ()))
    assert "? permissions Unknown." in text and "Skipped as a result: disk space." in text
