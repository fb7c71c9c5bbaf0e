"""Makes the user interface tests independent of the environment and of the speed of the machine."""

import time
from pathlib import Path

import pytest
from textual.css.model import RuleSet
from textual.css.stylesheet import Stylesheet
from textual.notifications import Notification

from tests.support.ui.timers import CLOCK, START_SECONDS, wait_until_idle

_PARSED_RULES: dict[object, list[RuleSet]] = {}


@pytest.fixture(autouse=True)
def _environment(monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> None:
    monkeypatch.setenv("ETCDTUI_THEME_FILE", str(tmp_path / "theme"))
    for name in ("NO_COLOR", "TEXTUAL_THEME", "COLUMNS", "LINES"):
        monkeypatch.delenv(name, raising=False)
    monkeypatch.setenv("TZ", "UTC")
    time.tzset()


@pytest.fixture(autouse=True)
def _virtual_time(monkeypatch: pytest.MonkeyPatch) -> None:
    CLOCK.now = START_SECONDS  # or the rounding of times would depend on the tests that ran before
    monkeypatch.setattr("textual._time.get_time", lambda: CLOCK.now)
    monkeypatch.setattr("textual.timer.sleep", CLOCK.sleep)
    # Textual's own function waits for a period without CPU use.
    monkeypatch.setattr("textual.app.wait_for_idle", wait_until_idle)
    monkeypatch.setattr("textual.pilot.wait_for_idle", wait_until_idle)
    # A notice expires by its timer, and not by the real time.
    monkeypatch.setattr(Notification, "time_left", property(lambda notice: notice.timeout))
    # A long test would collect and freeze the objects of the whole test process.
    monkeypatch.setattr("etcdtui.ui.app.GC_FREEZE_DELAY_SECONDS", 3600.0)


@pytest.fixture(autouse=True)
def _shared_style_sheets(monkeypatch: pytest.MonkeyPatch) -> None:
    """Parse each style sheet once for each theme. Textual does it again for every app and kind of screen."""
    parse_rules = Stylesheet._parse_rules

    def parse_once(sheet: Stylesheet, css: str, **options: object) -> list[RuleSet]:
        key = (css, *options.values(), *sheet._variables.values())
        if key not in _PARSED_RULES:
            _PARSED_RULES[key] = parse_rules(sheet, css, **options)
        return _PARSED_RULES[key]

    monkeypatch.setattr(Stylesheet, "_parse_rules", parse_once)
