"""Page for one object of a backup: its YAML, and how it differs from the cluster or another backup."""

from functools import partial
from typing import ClassVar

from textual.app import ComposeResult
from textual.binding import BindingType

from etcdtui.advice_text import Advice
from etcdtui.errors import Cancelled, EtcdTuiError
from etcdtui.model.backups.contents import parse_object_name
from etcdtui.model.backups.locations import Backup
from etcdtui.openshift.objects.backup_objects import StoredObject
from etcdtui.procedures.backup.local_backups import ReadProgress
from etcdtui.procedures.recover.object_versions import (
    find_object_of_same_kind,
    read_live_object,
    read_stored_object,
)
from etcdtui.ui import keys
from etcdtui.ui.backups.object_text import ObjectText, ObjectVersion, describe_difference, describe_object
from etcdtui.ui.backups.reading_page import BackgroundTask
from etcdtui.ui.backups.recovery_page import RecoveryPage, RecoverySelection
from etcdtui.ui.backups.symbols import format_backup_time
from etcdtui.ui.messages import SearchRequested
from etcdtui.ui.page import TextPage
from etcdtui.ui.rendering.styled_text import Role
from etcdtui.ui.widgets.bar import Bar
from etcdtui.ui.widgets.clipboard import copy_text


class ObjectScreen(RecoveryPage, TextPage):
    """Shows the object from ``before``, or from ``after`` if only that backup has it.

    If ``after`` is None, the live cluster is used instead. The text is built in a thread, because an object
    can be several megabytes large.
    """

    BINDINGS: ClassVar[list[BindingType]] = [*keys.OBJECT, *keys.RECOVER, keys.STOP, keys.COPY]

    def __init__(self, key: str, before: Backup, after: Backup | None) -> None:
        super().__init__()
        self._key, self._before, self._after = key, before, after
        self._cluster = self.app.cluster
        self._stored_objects: dict[Backup, StoredObject | None] = {}  # filled by the threads
        self._show_difference = self._secrets_revealed = False
        self._read_task: BackgroundTask[ObjectText] | None = None
        self.message_bar = Bar(classes="message", max_lines=8)

    def compose_content(self) -> ComposeResult:
        return self.message_bar, self.body, self.progress_bar

    def on_mount(self) -> None:
        self._start_reading()

    @property
    def _object_text(self) -> ObjectText | None:
        return self._read_task.result if self._read_task else None

    def check_action(self, action: str, parameters: tuple[object, ...]) -> bool | None:
        if action == "secrets":
            return self._secrets_revealed or (self._object_text is not None and self._object_text.has_secrets)
        return super().check_action(action, parameters)

    def find_selection(self) -> RecoverySelection | None:
        """Return the object in the first of the two backups that is known to contain it."""
        for backup in (self._before, self._after):
            if backup and self._stored_objects.get(backup):
                return RecoverySelection(backup, parse_object_name(self._key).namespace, (self._key,))
        return None

    def action_difference(self) -> None:
        self._show_difference = not self._show_difference
        self._start_reading()
        self.body.scroll_home(animate=False)

    def action_secrets(self) -> None:
        self._secrets_revealed = not self._secrets_revealed
        self._start_reading()

    def action_find(self) -> None:
        self.app.post_message(SearchRequested(self._key))

    def action_copy(self) -> None:
        text = self._object_text or ObjectText()
        secrets_note = ""
        if text.has_secrets:
            secrets_note = ", with its secrets" if self._secrets_revealed else ", masked"
        subject = "difference" if text.is_difference else "object"
        copy_text(self, text.full_text, f"The {subject}{secrets_note}.")

    def _start_reading(self) -> None:
        self.action_stop()
        self._read_task = self.start_task(
            partial(self._build_text, self._show_difference, self._secrets_revealed), "object"
        )
        self.show_results()

    def _build_text(self, show_difference: bool, revealed: bool, progress: ReadProgress) -> ObjectText:
        """Read the object and build its text. Runs in a thread."""
        before = self._read_from_backup(self._before, progress)
        if before.body is not None and not show_difference:
            return describe_object(before, revealed=revealed)
        if self._after:
            after = self._read_from_backup(self._after, progress)
        else:
            after = self._read_from_cluster(before, progress)
        if before.body is None:
            return describe_object(after, before, revealed=revealed)
        if after.body is None:
            return describe_object(before, after, revealed=revealed)
        return describe_difference(before, after, revealed=revealed)

    def _read_from_backup(self, backup: Backup, progress: ReadProgress) -> ObjectVersion:
        if backup not in self._stored_objects:
            self._stored_objects[backup] = read_stored_object(backup, self._key, progress)
        location = f"the backup {format_backup_time(backup)}"
        stored = self._stored_objects[backup]
        if not stored:
            return ObjectVersion(location)
        return ObjectVersion(location, stored.body, stored.unknown_fields, stored.problem)

    def _read_from_cluster(self, before: ObjectVersion, progress: ReadProgress) -> ObjectVersion:
        """Read the live object. An error is returned as the version's problem; only Cancelled is raised."""
        try:
            api = self._cluster.get_api_client()
            example = before.body or find_object_of_same_kind(self._before, self._key, progress)
            progress.update("the object from the cluster")
            return ObjectVersion("the cluster", read_live_object(api, self._key, example))
        except Cancelled:
            raise
        except EtcdTuiError as error:
            return ObjectVersion("the cluster", problem=Advice(error.message, error.hint))

    def show_results(self) -> None:
        text = self._object_text or ObjectText()
        self.title_bar.set_line(((str(parse_object_name(self._key)), Role.STRONG), *text.source))
        self.message_bar.set_lines(text.notes)
        paragraphs = text.paragraphs
        if not paragraphs and self._read_task:
            paragraphs = self._read_task.render_failure()
        self.body.set_paragraphs(paragraphs)
