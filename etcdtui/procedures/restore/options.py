"""The options for a restore: every backup and host, with its advantages or the reason against it. No I/O."""

from collections.abc import Sequence
from dataclasses import dataclass, replace

from etcdtui.advice_text import Advice
from etcdtui.errors import NeedsFetch, NotAllowed
from etcdtui.guidance.refusals import Refusal
from etcdtui.model.backups.locations import Backup
from etcdtui.model.cluster.storage.surviving_data import BackupGap, Survivor
from etcdtui.model.planning.backup_proposal import find_proposed_backup, list_restore_choices
from etcdtui.model.planning.restore_advice import RestoreAdvice
from etcdtui.model.planning.risks import AcceptableRisk
from etcdtui.procedures.restore import host_choice, selection
from etcdtui.procedures.restore.acceptance import list_restore_risks
from etcdtui.procedures.restore.advice import advise_on_survey
from etcdtui.procedures.restore.decision import NEWER_DATA_RISK
from etcdtui.procedures.restore.surveying.survey import Survey


@dataclass(frozen=True, slots=True)
class BackupOption:
    """A backup that the user can choose.

    ``refusal`` is the reason against it, ``risks`` are the risks to accept, and ``gap`` is how far it is
    behind the newest known data. ``is_only_older`` means that only its age speaks against it.
    """

    backup: Backup
    gap: BackupGap
    refusal: NotAllowed | None = None
    risks: tuple[AcceptableRisk, ...] = ()
    proposed: bool = False
    is_only_older: bool = False

    @property
    def needs_fetch(self) -> bool:
        """Whether it has to be unpacked first. Its risks are not known until then."""
        return self.refusal is None and self.backup.is_packed


@dataclass(frozen=True, slots=True)
class HostOption:
    """A possible recovery host.

    ``refusal`` is empty if it is suitable. ``checks`` lists the checks that it passed and its advantages.
    """

    name: str
    survivor: Survivor | None = None
    refusal: str = ""
    checks: tuple[str, ...] = ()
    proposed: bool = False


@dataclass(frozen=True, slots=True)
class RestoreOptions:
    """All options, and the facts behind them.

    ``unfinished_message`` describes an earlier restore that has not finished.
    """

    survey: Survey
    advice: RestoreAdvice
    backups: Sequence[BackupOption]
    unfinished_message: str = ""

    @property
    def proposed(self) -> BackupOption | None:
        return next((option for option in self.backups if option.proposed), None)


def build_restore_options(survey: Survey, unfinished_message: str = "") -> RestoreOptions:
    """Return the options that a survey allows, with the backups sorted newest first."""
    view = survey.view
    advice = advise_on_survey(survey)
    proposed_backup = find_proposed_backup(view)
    backups = [
        _make_backup_option(survey, backup, gap, backup is proposed_backup)
        for backup, gap in zip(list_restore_choices(view), advice.gaps, strict=True)
    ]
    if proposed := next((option for option in backups if option.proposed), None):
        backups = [replace(option, is_only_older=_is_only_older(option, proposed)) for option in backups]
    return RestoreOptions(survey, advice, backups, unfinished_message)


def _is_only_older(option: BackupOption, proposed: BackupOption) -> bool:
    """Return whether the backup is older than the proposed one, and has no further risk but a larger loss."""
    taken_at, proposed_taken_at = option.backup.taken_at, proposed.backup.taken_at
    if option.refusal is not None or taken_at is None or proposed_taken_at is None:
        return False
    shared_risks = {NEWER_DATA_RISK, *(risk.key for risk in proposed.risks)}
    return taken_at < proposed_taken_at and all(risk.key in shared_risks for risk in option.risks)


def _make_backup_option(survey: Survey, backup: Backup, gap: BackupGap, proposed: bool) -> BackupOption:
    try:
        chosen_backup = selection.choose_backup_files(survey.view, backup, recovery_host="")
        if selection.find_backup(survey.view, backup.stamp) is not backup:
            raise NotAllowed(
                "Another backup was taken in the same second, and is at least as new.",
                "Choose that one.",
                code=Refusal.SEVERAL_BACKUPS,
            )
    except NeedsFetch:
        return BackupOption(backup, gap, proposed=proposed)
    except NotAllowed as refusal:
        return BackupOption(backup, gap, refusal)
    risks = list_restore_risks(survey.data, backup, chosen_backup)
    return BackupOption(backup, gap, risks=risks, proposed=proposed)


def list_host_options(survey: Survey, backup: Backup) -> tuple[HostOption, ...]:
    """Return an option for every known host, the proposed one first."""
    sizes, hosts_with_copy = selection.get_backup_file_sizes(backup), selection.find_hosts_with_copy(backup)
    assessment = host_choice.assess_hosts(survey, sizes, hosts_with_copy, survey.view.hosts)
    suitable = [
        HostOption(
            candidate.host.name,
            candidate.survivor,
            checks=host_choice.list_host_advantages(candidate, assessment.newest_survivor, hosts_with_copy),
            proposed=index == 0,
        )
        for index, candidate in enumerate(assessment.suitable)
    ]
    survivors = {survivor.host: survivor for survivor in survey.survivors}
    unsuitable = [
        HostOption(name, survivors.get(name), refusal=_describe_refusal(name, refusal))
        for name, refusal in assessment.unsuitable.items()
    ]
    return (*suitable, *unsuitable)


def _describe_refusal(host: str, refusal: NotAllowed) -> str:
    message = refusal.message
    if not message.startswith((host, "etcd")):
        message = f"{message[:1].upper()}{message[1:]}"
    return Advice(message, refusal.next_step.message) if refusal.next_step else message
