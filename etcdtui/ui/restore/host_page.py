"""Third page of a restore: the possible hosts, each with its passed checks or why it cannot be used."""

from __future__ import annotations

import time
from pathlib import Path
from typing import ClassVar

from textual import on
from textual.app import ComposeResult
from textual.binding import Binding, BindingType

from etcdtui.errors import NotAllowed
from etcdtui.procedures.restore.options import BackupOffer, HostOffer, hosts
from etcdtui.procedures.restore.text import whole
from etcdtui.text import clean
from etcdtui.ui import bindings as keys
from etcdtui.ui import requests
from etcdtui.ui.background import in_background
from etcdtui.ui.backups.symbols import when
from etcdtui.ui.rendering.styled_text import Role, plain
from etcdtui.ui.restore.base_page import Found, RestorePage
from etcdtui.ui.restore.text import copied, host_paragraphs
from etcdtui.ui.widgets.clipboard import copy_text
from etcdtui.ui.widgets.item_list import Item, Listing


class HostListing(Listing):
    BINDINGS: ClassVar[list[BindingType]] = [Binding("enter", "choose", "Plan…", show=True)]


class RestoreHostScreen(RestorePage):
    """Lists the hosts, with the cursor on the proposed one."""

    NUMBER, QUESTION = 3, "On which host?"
    AUTO_FOCUS = "#hosts"
    BINDINGS: ClassVar[list[BindingType]] = [*keys.RESTORE_HOST, *keys.PAGE]

    def __init__(self, found: Found, chosen: BackupOffer) -> None:
        super().__init__(found)
        self.chosen = chosen
        self.hosts: dict[str, HostOffer] = {one.name: one for one in hosts(found.offer.looked, chosen.backup)}
        self.listing = HostListing(id="hosts", classes="text", empty="No control plane host is known.")

    def parts(self) -> ComposeResult:
        return self.listing, self.said

    def on_mount(self) -> None:
        self.listing.set_items([Item(one.name, host_paragraphs(one)) for one in self.hosts.values()])
        self._explain()

    def action_copy(self) -> None:
        copy_text(self, self.listing.current_text())

    @on(Listing.Moved)
    def _explain(self) -> None:
        words = f"Backup {when(self.chosen.backup)} is restored on one host. The others then join it."
        self.said.set_lines([plain(words)], indent=0)

    @on(Listing.Chosen)
    def _chosen(self, event: Listing.Chosen) -> None:
        event.stop()
        one = self.hosts.get(event.key)
        if one is None or self.found is None:
            return
        if one.refusal:
            self._refuse(one)
        else:
            self.plan(lambda looked: requests.restore(looked, self.chosen.backup.stamp, one.name))

    def action_export(self) -> None:
        """Save the whole plan with every step to a file that only its owner can read."""
        procedures, found, host = self.app.procedures, self.found, self._current
        if found is None or host is None:
            return
        if host.refusal:
            self._refuse(host)
            return
        stamp, name = self.chosen.backup.stamp, host.name

        def write() -> Path:
            offer = found.offer
            made = procedures.plan(requests.restore(offer.looked, stamp, name))
            at = time.strftime("%Y-%m-%d %H:%M", time.localtime(offer.looked.view.now))
            head = f"{clean(made.cluster, 100)}: restore plan, based on the state at {at}."
            text = f"{head}\n\n{copied(whole(made, offer.advice))}\n"
            return procedures.keep_restore_plan(made.cluster, text)

        def written(path: Path) -> None:
            words = f"Written to {clean(str(path), 1000)}; only you can read it."
            self.said.set_line((("✓ ", Role.GOOD), (words, Role.PLAIN)))

        in_background(self.app, write, written, self.refuse, name="restore-export")

    def _refuse(self, host: HostOffer) -> None:
        hint = "Fix that and refresh, or choose another host."
        self.refuse(NotAllowed(f"{host.name}: {host.refusal}", hint))

    @property
    def _current(self) -> HostOffer | None:
        item = self.listing.current
        return self.hosts.get(item.key) if item is not None else None
