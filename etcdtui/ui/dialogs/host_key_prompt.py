"""Prompts for unknown SSH host keys. Each prompt appears once automatically, and again on request."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace
from typing import TYPE_CHECKING

from etcdtui.errors import HostKeyUnknown
from etcdtui.guidance.next_step import make_manual_step
from etcdtui.model.findings.finding import Finding
from etcdtui.ui.background import run_in_background
from etcdtui.ui.base import BaseApp

if TYPE_CHECKING:
    from etcdtui.remote.ssh.known_hosts import KnownHostsUnreadable

REVIEW_KEY_STEP = "Press Enter (or use :trust) to check its fingerprint."


def find_host_key(finding: Finding, keys: Sequence[HostKeyUnknown]) -> HostKeyUnknown | None:
    """Return the unknown host key that a finding is about, if any."""
    return next((key for key in keys if key.fingerprint == finding.host_key), None)


def add_host_key_steps(findings: Sequence[Finding], keys: Sequence[HostKeyUnknown]) -> tuple[Finding, ...]:
    """Return the findings, with reviewing the key as the next step of those about an unknown host key."""
    if not keys:
        return tuple(findings)
    return tuple(_add_host_key_step(finding, find_host_key(finding, keys)) for finding in findings)


def _add_host_key_step(finding: Finding, key: HostKeyUnknown | None) -> Finding:
    if key is None:
        return finding
    if unreadable := _get_unreadable(key):
        return replace(finding, summary=unreadable.message, step=make_manual_step(unreadable.hint))
    return replace(finding, step=make_manual_step(REVIEW_KEY_STEP))


def _get_unreadable(key: HostKeyUnknown) -> KnownHostsUnreadable | None:
    from etcdtui.remote.ssh.known_hosts import KnownHostsUnreadable  # keeps startup fast

    return key if isinstance(key, KnownHostsUnreadable) else None


class HostKeyPrompts:
    """Prompts for unknown keys, one at a time."""

    def __init__(self, app: BaseApp) -> None:
        self.app = app
        self._prompted_fingerprints: set[str] = set()
        self._reported_reasons: set[str] = set()

    def prompt_if_due(self) -> None:
        """Prompt for the next key, unless the user is busy."""
        if self.app.is_user_busy:
            return
        for key in self.app.cluster.unknown_host_keys():
            if key.fingerprint in self._prompted_fingerprints:
                continue
            unreadable = _get_unreadable(key)
            if unreadable is not None and not unreadable.can_trust:
                if unreadable.reason in self._reported_reasons:  # it is the same for every host
                    continue
                self._reported_reasons.add(unreadable.reason)
            self.prompt_for_key(key)
            return

    def prompt_again(self) -> None:
        """Prompt for all undecided keys again."""
        if self.app.cluster.unknown_host_keys():
            self._prompted_fingerprints.clear()
            self._reported_reasons.clear()
            self.prompt_if_due()
        else:
            self.app.notify("There are no unknown SSH host keys.", timeout=4, markup=False)

    def prompt_for_key(self, key: HostKeyUnknown) -> None:
        from etcdtui.ui.dialogs.host_key import HostKeyScreen

        def handle_answer(is_trusted: bool | None) -> None:
            if is_trusted:
                self._trust_key(key)

        self._prompted_fingerprints.add(key.fingerprint)
        unreadable = _get_unreadable(key)
        if unreadable is None or unreadable.can_trust:
            self.app.push_screen(HostKeyScreen(key, unreadable.reason if unreadable else ""), handle_answer)
        else:  # a trusted key would not be found again
            self.app.show_error(unreadable)

    def _trust_key(self, key: HostKeyUnknown) -> None:
        cluster = self.app.cluster
        run_in_background(
            self.app,
            lambda: cluster.trust(key),
            lambda _: cluster.refresh(),
            self.app.show_error,
            name="trust",
        )
