"""Prompts for unknown SSH host keys. Each prompt appears once automatically, and again on request."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace

from etcdtui.errors import HostKeyUnknown
from etcdtui.model.findings.finding import Finding
from etcdtui.ui.background import in_background
from etcdtui.ui.base import BaseApp

HOW = "Press Enter (or use :trust) to check its fingerprint."


def key_of(finding: Finding, keys: Sequence[HostKeyUnknown]) -> HostKeyUnknown | None:
    """Return the unknown host key that a finding is about, if any."""
    return next((key for key in keys if key.fingerprint == finding.host_key), None)


def offered(findings: Sequence[Finding], keys: Sequence[HostKeyUnknown]) -> tuple[Finding, ...]:
    """Return the findings, with reviewing the key as the next step of those about an unknown host key."""
    if not keys:
        return tuple(findings)
    return tuple(replace(f, next_step=HOW) if key_of(f, keys) else f for f in findings)


class HostKeys:
    """Prompts for unknown keys, one at a time."""

    def __init__(self, app: BaseApp) -> None:
        self.app = app
        self._asked: set[str] = set()

    def ask(self) -> None:
        """Prompt for the next key, unless the user is busy."""
        if self.app.busy:
            return
        for key in self.app.cluster.unknown_host_keys():
            if key.fingerprint not in self._asked:
                self.about(key)
                return

    def again(self) -> None:
        """Prompt for all undecided keys again."""
        if self.app.cluster.unknown_host_keys():
            self._asked.clear()
            self.ask()
        else:
            self.app.notify("There are no unknown SSH host keys.", timeout=4, markup=False)

    def about(self, key: HostKeyUnknown) -> None:
        from etcdtui.ui.dialogs.host_key import HostKeyScreen

        self._asked.add(key.fingerprint)
        self.app.push_screen(HostKeyScreen(key), lambda trusted: self._trust(key) if trusted else None)

    def _trust(self, key: HostKeyUnknown) -> None:
        cluster = self.app.cluster
        in_background(
            self.app, lambda: cluster.trust(key), lambda _: cluster.refresh(), self.app.tell, name="trust"
        )
