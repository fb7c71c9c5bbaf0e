"""Page for one object of a backup: its YAML, and how it differs from the cluster or another backup."""

from __future__ import annotations

from functools import partial
from typing import ClassVar

from textual.app import ComposeResult
from textual.binding import BindingType

from etcdtui.errors import Cancelled, EtcdTuiError
from etcdtui.model.backups.contents import key_name
from etcdtui.model.backups.locations import Backup
from etcdtui.openshift.objects.backup_objects import StoredObject
from etcdtui.procedures.backup.inspect import ReadProgress
from etcdtui.procedures.recover.object_versions import find_example, read_live, read_stored
from etcdtui.ui import bindings as keys
from etcdtui.ui.backups.object_text import ObjectText, Version, describe_difference, describe_object
from etcdtui.ui.backups.reading_page import BackgroundTask
from etcdtui.ui.backups.recovering_page import RecoveringPage, Selection
from etcdtui.ui.backups.symbols import when
from etcdtui.ui.messages import FindWanted
from etcdtui.ui.page import TextPage
from etcdtui.ui.rendering.styled_text import Role
from etcdtui.ui.widgets.bar import Bar
from etcdtui.ui.widgets.clipboard import copy_text


class ObjectScreen(RecoveringPage, TextPage):
    """Shows the object from ``before``, or from ``after`` if only that backup has it.

    If ``after`` is None, the live cluster is used instead. The text is built in a thread, because an object
    can be several megabytes large.
    """

    BINDINGS: ClassVar[list[BindingType]] = [
        *keys.OBJECT,
        *keys.RECOVER,
        keys.STOP,
        keys.BACK,
        keys.COPY,
        keys.HELP,
        keys.COMMAND,
    ]

    def __init__(self, key: str, before: Backup, after: Backup | None) -> None:
        super().__init__()
        self._key, self._before, self._after = key, before, after
        self._cluster = self.app.cluster
        self._stored: dict[Backup, StoredObject | None] = {}  # filled by the threads
        self._difference = self._revealed = False
        self._work: BackgroundTask[ObjectText] | None = None
        self.said = Bar(classes="said", most=8)

    def parts(self) -> ComposeResult:
        return self.said, self.body, self.progress

    def on_mount(self) -> None:
        self._begin()

    @property
    def _text(self) -> ObjectText | None:
        return self._work.result if self._work else None

    def check_action(self, action: str, parameters: tuple[object, ...]) -> bool | None:
        if action == "secrets":
            return self._revealed or (self._text is not None and self._text.secret)
        return super().check_action(action, parameters)

    def find_selection(self) -> Selection | None:
        backup = next((one for one in (self._before, self._after) if one and self._stored.get(one)), None)
        return Selection(backup, key_name(self._key).namespace, (self._key,)) if backup else None

    def action_difference(self) -> None:
        self._difference = not self._difference
        self._begin()
        self.body.scroll_home(animate=False)

    def action_secrets(self) -> None:
        self._revealed = not self._revealed
        self._begin()

    def action_find(self) -> None:
        self.app.post_message(FindWanted(self._key))

    def action_copy(self) -> None:
        text = self._text or ObjectText()
        secrets = ""
        if text.secret:
            secrets = ", with its secrets" if self._revealed else ", masked"
        copy_text(self, text.whole, f"The {'difference' if text.is_difference else 'object'}{secrets}.")

    def _begin(self) -> None:
        self.action_stop()
        self._work = self.read(partial(self._describe, self._difference, self._revealed), "object")
        self.show()

    def _describe(self, difference: bool, revealed: bool, look: ReadProgress) -> ObjectText:
        """Read the object and build its text. Runs in a thread."""
        before = self._read_backup(self._before, look)
        if before.body is not None and not difference:
            return describe_object(before, revealed=revealed)
        after = self._read_backup(self._after, look) if self._after else self._read_cluster(before, look)
        if before.body is None:
            return describe_object(after, before, revealed=revealed)
        if after.body is None:
            return describe_object(before, after, revealed=revealed)
        return describe_difference(before, after, revealed=revealed)

    def _read_backup(self, backup: Backup, look: ReadProgress) -> Version:
        if backup not in self._stored:
            self._stored[backup] = read_stored(backup, self._key, look)
        place, stored = f"the backup {when(backup)}", self._stored[backup]
        return Version(place, stored.body, stored.unknown, stored.problem) if stored else Version(place)

    def _read_cluster(self, before: Version, look: ReadProgress) -> Version:
        try:
            api = self._cluster.objects()
            example = before.body or find_example(self._before, self._key, look)
            look.at("the object from the cluster")
            return Version("the cluster", read_live(api, self._key, example))
        except Cancelled:
            raise
        except EtcdTuiError as error:
            return Version("the cluster", problem=f"{error.message} {error.hint}".strip())

    def show(self) -> None:
        text = self._text or ObjectText()
        self.title_bar.set_line(((str(key_name(self._key)), Role.STRONG), *text.source))
        self.said.set_lines(text.notes)
        self.body.set_paragraphs(text.paragraphs or (self._work.trouble() if self._work else ()))
