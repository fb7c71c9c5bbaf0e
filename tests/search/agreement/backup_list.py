"""Which backups exist, and which is the newest? Every command and page must say what the files show."""

import re
import shutil
from contextlib import ExitStack, contextmanager, suppress
from types import SimpleNamespace
from unittest.mock import patch

from etcdtui.errors import ConfigError, EtcdTuiError, NeedsFetch
from etcdtui.guidance.refusals import Refusal
from etcdtui.model.assessment.assessment import assess_cluster
from etcdtui.model.backups.verification import CheckOutcome
from etcdtui.model.findings.codes import FindingCode
from etcdtui.procedures.backup import rehearsal
from etcdtui.procedures.doctor import checkup
from etcdtui.procedures.recover import plan as recover_plan
from etcdtui.ui.backups.navigation import BackupActions
from etcdtui.ui.dashboard.backups import BackupsPane
from etcdtui.ui.requests import make_restore_request, parse_recover_request
from etcdtui.ui.restore.text import format_restorability_cell
from tests.search.agreement.cold_start import open_copy, open_dashboard, run_command
from tests.search.agreement.true_backups import STAMP_PATTERN, list_true_backups
from tests.search.agreement.user_files import NEIGHBOUR
from tests.sim.cluster import NODE_1, NODE_2

_NOT_OURS = re.compile(r"other cluster|another cluster|incomplete|✗ (?!unavailable)")
_ADVISES_NEW_BACKUP = re.compile(r"[Tt]ake (a|a new|another) backup|etcdtui backup(?!s)")
_DOCTOR_CHECKS_WITH_REAL_IO = (
    "check_api",
    "check_host_api",
    "_check_hosts",
    "check_local_directories",
    "check_store",
)


class Inquiry:
    """Asks at one moment. Each question gets its own copy of the cluster and of this machine's files."""

    def __init__(self, cluster, directory):
        self._cluster, self._directory = cluster, directory
        self._saved_files = directory.with_name(f"{directory.name}-saved")
        shutil.rmtree(self._saved_files, ignore_errors=True)
        shutil.copytree(directory, self._saved_files)
        backups = list_true_backups(cluster, directory)
        # Through the API, or on a host that is no longer a node, it depends on the state what can be seen.
        seen = {place["place"] for place in self.run("backups --json").json["places"] if place["listed"]}
        self.own = [
            b for b in backups if b.is_ours and (b.is_reachable if b.location in seen else self._must_see(b))
        ]
        self.not_ours = {backup.stamp for backup in backups if not backup.is_ours}
        self.stamps = [backup.stamp for backup in self.own]
        self.newest = next(iter(self.stamps), None)
        self.verified = next((backup.stamp for backup in self.own if backup.is_verified), None)
        self.metrics_path = directory / "metrics.prom"

    def _must_see(self, backup):
        state = self._cluster.state or self._cluster.last_agreed_state
        is_member = any(member.name == backup.location for member in state.members)
        return backup.is_reachable and (is_member or backup.location not in self._cluster.hosts)

    @contextmanager
    def _open_copy(self):
        try:
            with open_copy(self._cluster) as copy:
                yield copy
        finally:
            shutil.rmtree(self._directory)
            shutil.copytree(self._saved_files, self._directory)

    def run(self, command, **options):
        with self._open_copy() as cluster:
            return run_command(cluster, self._directory, command, **options)

    def read_metrics(self):
        with self._open_copy() as cluster:
            run_command(cluster, self._directory, f"backups --metrics-file {self.metrics_path}")
            return self.metrics_path.read_text()

    @contextmanager
    def open_dashboard(self):
        with self._open_copy() as cluster, open_dashboard(cluster, self._directory) as dashboard:
            yield dashboard


def list_disagreements(cluster, directory):
    inquiry = Inquiry(cluster, directory)
    for ask in ASKERS:
        for subject, answer, expected in ask(inquiry):
            if answer != expected:
                yield f"{subject}: {answer} instead of {expected}"


# Each of these yields what it asked, the answer, and the right answer.


def _ask_backups(inquiry):
    listed = inquiry.run("backups --json").json["backups"]
    yield "backups --json", _select_own_stamps(listed), inquiry.stamps
    rows = inquiry.run("backups").stdout.splitlines()
    stamps = [row[:17] for row in rows if STAMP_PATTERN.match(row) and not _NOT_OURS.search(row)]
    yield "backups", stamps, inquiry.stamps
    places = re.findall(r'^etcdtui_backup_last_proven_revision.*place="(\w+)"', inquiry.read_metrics(), re.M)
    yield "metrics", set(places), {backup.location for backup in inquiry.own if backup.is_verified}


def _select_own_stamps(entries):
    return [
        entry["stamp"] for entry in entries if (entry["complete"] or entry["packed"]) and not entry["foreign"]
    ]


def _ask_status(inquiry):
    status = inquiry.run("status --json").json
    yield "status --json", _select_own_stamps(status["known_backups"]), inquiry.stamps
    yield "status --json, last verified", (status["last_proven"] or {}).get("stamp"), inquiry.verified
    text = inquiry.run("status").text
    yield "status finds none", bool(re.search("No backup found|Backups not checked", text)), not inquiry.own
    shown = re.search(rf"(?:Backup|Latest backup) ({STAMP_PATTERN.pattern}),", text)
    expected = inquiry.verified or inquiry.newest
    if "Last verified backup off the cluster" in text:
        expected = next((b.stamp for b in inquiry.own if b.is_verified and b.location != NODE_2), "none")
    yield "status shows", shown and shown[1], expected


def _ask_doctor(inquiry):
    with ExitStack() as patches:
        for name in _DOCTOR_CHECKS_WITH_REAL_IO:
            patches.enter_context(patch.object(checkup, name, lambda *_: []))
        checks = inquiry.run("doctor --json").json["checks"]
    result = next(check for check in checks if check["check"] == "backup")
    if result["state"] != "unchecked":
        yield "doctor finds none", result["code"] == FindingCode.BACKUP_MISSING, not inquiry.own
    named = {stamp for check in checks for stamp in STAMP_PATTERN.findall(" ".join(check["commands"]))}
    yield "doctor names other backups", named - {inquiry.verified or inquiry.newest}, set()


def _ask_for_last(inquiry):
    def rehearse(path, *_):
        return rehearsal.RehearsalResult(path, CheckOutcome.OK, "")

    for command in (
        "verify last",
        "space last",
        "rehearse last",
        "extract last",
        "recover last -n shop --dry-run",
    ):
        with patch.object(rehearsal, "rehearse_restore", rehearse):
            output = inquiry.run(command)
        yield f"{command} refuses", isinstance(output.error, ConfigError), inquiry.newest is None
        yield f"{command} advises a new backup", bool(_ADVISES_NEW_BACKUP.search(output.text)), False
        if inquiry.newest:
            yield f"{command} uses", set(STAMP_PATTERN.findall(output.text)), {inquiry.newest}


def _ask_restore(inquiry):
    for option, expected in (("", inquiry.newest), ("--backup last", inquiry.newest)):
        command = f"restore --dry-run --json {option}".strip()
        output = inquiry.run(command)
        if output.error:
            yield f"{command} finds none", True, expected is None and bool(option)
            continue
        result = output.json
        stamps = {gap["stamp"] for gap in result["backups"] if not _NOT_OURS.search(gap["sentence"])}
        yield f"{command} lists", stamps, set(inquiry.stamps)
        if result["plan"] is None and result["code"] in (Refusal.NO_BACKUP, Refusal.BAD_BACKUP):
            yield f"{command} restores", None, expected
        elif result["plan"] and result["plan"]["backup"]:
            yield f"{command} restores", result["plan"]["backup"], expected


def _ask_replacement(inquiry):
    """It relies only on a verified backup off the cluster, and warns if the newest is on the host alone."""
    output = inquiry.run(f"replace {NODE_2} --dry-run --exchange")
    if output.exit_code not in (0, 1):
        return
    yield "replace names others", set(STAMP_PATTERN.findall(output.text)) & inquiry.not_ours, set()
    if "using the one from" in output.text:
        is_safe = any(backup.is_verified and backup.location != NODE_2 for backup in inquiry.own)
        yield "replace relies on a backup", True, is_safe


def _ask_pane(inquiry):
    with inquiry.open_dashboard() as (view, monitor, operations):
        pane = BackupsPane()
        with patch.multiple(pane, reformat=lambda: None, set_rows=lambda rows: None, measure_uncut_width=int):
            pane.show_view(view, assess_cluster(view).health)
        stamps = [row.stamp for row in pane._backups if not _NOT_OURS.search(pane._format_status_label(row))]
        yield "the pane", stamps, inquiry.stamps
        yield "the pane's newest", pane._newest_backup and pane._newest_backup.stamp, inquiry.newest
        yield ":recover", _press_recover(monitor), inquiry.newest
        yield ":recover shop", _find_first_searched_backup(operations, view), inquiry.newest


def _press_recover(monitor):
    """Return the backup that it opens or fetches."""
    chosen = []
    app = SimpleNamespace(
        cluster=monitor,
        controller=SimpleNamespace(fetch_backup=lambda stamp, then: chosen.append(stamp)),
        _compare_with_cluster=lambda backup, *_, **__: chosen.append(backup.stamp),
        show_error=lambda error: chosen.append(None),
        action_recover=None,
    )
    BackupActions.action_recover(app)
    return chosen[0]


def _find_first_searched_backup(operations, view):
    """Return the backup that a recovery opens or fetches first."""
    with patch.object(recover_plan, "find_recovery_source", wraps=recover_plan.find_recovery_source) as spy:
        with suppress(EtcdTuiError):
            operations.plan(parse_recover_request("shop"), view)
        return spy.call_args_list[0].args[1] if spy.called else None


def _ask_from_elsewhere(inquiry):
    """clusters.toml lists another cluster first, and each flag opens this one."""
    for command in ("backups", f"maintenance {NODE_2}", "extract last"):
        error = inquiry.run(command, has_neighbour=True).error
        is_refused = isinstance(error, ConfigError) and NEIGHBOUR in str(error) and "prod" in str(error)
        yield f"{command} asks which cluster", is_refused, True
    for command in (f"maintenance {NODE_2}", "defrag --dry-run"):
        output = inquiry.run(f"{command} --json --cluster prod", has_neighbour=True)
        yield f"{command} names", bool(output.error) or '"cluster": "prod"' in output.stdout, True
    for flag in ("--cluster prod", f"--ssh core@{NODE_1}", "--context prod"):
        listing = inquiry.run(f"backups --json {flag}", has_neighbour=True).json
        yield f"backups {flag} names", listing["cluster"], "prod"
        yield f"backups {flag}", _select_own_stamps(listing["backups"]), inquiry.stamps


def _ask_restore_pages(inquiry):
    with inquiry.open_dashboard() as (_, _, operations):
        options = operations.load_restore_options(None)
        labels = {option.backup.stamp: format_restorability_cell(option)[0] for option in options.backups}
        offered = [stamp for stamp, label in labels.items() if not _NOT_OURS.search(label)]
        yield "the restore's list", offered, inquiry.stamps
        yield (
            "the inventory of data",
            [backup.stamp for backup in options.survey.data.backups],
            inquiry.stamps,
        )
        yield "the restore proposes", options.proposed and options.proposed.backup.stamp, inquiry.newest
        if options.proposed:
            yield "Enter unpacks", options.proposed.needs_fetch, inquiry.own[0].is_packed
            yield "Enter plans", _plan_backup(operations, options) in (None, inquiry.newest), True


def _plan_backup(operations, options):
    try:
        request = make_restore_request(options.survey, options.proposed.backup.stamp, None)
        return operations.plan(request).decision.backup.stamp
    except NeedsFetch as refusal:
        return refusal.stamp
    except EtcdTuiError:
        return None


ASKERS = (
    _ask_backups,
    _ask_status,
    _ask_doctor,
    _ask_for_last,
    _ask_restore,
    _ask_replacement,
    _ask_pane,
    _ask_restore_pages,
    _ask_from_elsewhere,
)
