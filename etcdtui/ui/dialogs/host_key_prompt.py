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
    """Prompts for all unknown keys together. The finding about a host prompts for its key alone."""

    def __init__(self, app: BaseApp) -> None:
        self.app = app
        self._prompted_fingerprints: set[str] = set()

    def prompt_if_due(self) -> None:
        """Prompt for the new keys, unless the user is busy, or another host may be about to present one."""
        keys = self.app.cluster.unknown_host_keys()
        if self.app.is_user_busy or all(key.fingerprint in self._prompted_fingerprints for key in keys):
            return
        if all(host.link.problem or host.link.read_at is not None for host in self.app.cluster.view().hosts):
            self.prompt_for_keys([key for key in keys if key.fingerprint not in self._prompted_fingerprints])

    def prompt_again(self) -> None:
        """Prompt for all undecided keys again."""
        if keys := self.app.cluster.unknown_host_keys():
            self.prompt_for_keys(keys)
        else:
            self.app.notify("There are no unknown SSH host keys.", timeout=4, markup=False)

    def prompt_for_keys(self, keys: Sequence[HostKeyUnknown]) -> None:
        from etcdtui.ui.dialogs.host_key import HostKeyScreen

        def handle_answer(is_trusted: bool | None) -> None:
            if is_trusted:
                self._trust_keys(offered)

        self._prompted_fingerprints.update(key.fingerprint for key in keys)
        unreadable = list(filter(None, map(_get_unreadable, keys)))
        refused = [key for key in unreadable if not key.can_trust]  # a trusted key would not be found again
        offered = sorted((key for key in keys if key not in refused), key=lambda key: (key.host, key.port))
        if offered:
            reason = next((key.reason for key in unreadable if key.can_trust), "")
            self.app.push_screen(HostKeyScreen(offered, reason), handle_answer)
        else:
            self.app.show_error(refused[0])

    def _trust_keys(self, keys: Sequence[HostKeyUnknown]) -> None:
        cluster = self.app.cluster

        def trust_all() -> None:
            for key in {key.line: key for key in keys}.values():  # hosts may share a jump host
                cluster.trust(key)

        run_in_background(self.app, trust_all, lambda _: cluster.refresh(), self.app.show_error, name="trust")
