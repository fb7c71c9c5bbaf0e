"""Parses the output of the scripts in ``probe_scripts``. Invalid output is an error."""

from __future__ import annotations

import re
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import replace
from typing import Any

from etcdtui.errors import UnexpectedOutput
from etcdtui.etcd.log_signatures import SERVES, WINDOW, recognise, spoken
from etcdtui.etcd.stderr_causes import explain
from etcdtui.model.cluster.platform import DiskSpace
from etcdtui.model.cluster.probe import (
    ContainerSeen,
    DataSeen,
    HostSeen,
    MachineSeen,
    Page,
    Port,
    Shown,
    Startup,
    Try,
)
from etcdtui.model.problems import Fault, Problem
from etcdtui.openshift.host import host_clock
from etcdtui.openshift.host.etcd_startup import own_url, startup
from etcdtui.openshift.host.host_output import time_source
from etcdtui.openshift.host.printed_values import by_word, disk_space, first_line, openssl_date
from etcdtui.openshift.host.probe_scripts import MANIFEST
from etcdtui.openshift.json_values import dicts_at, moment, text_at, value_at
from etcdtui.openshift.machines import in_control_plane, read_instance_state
from etcdtui.openshift.paths import Layout
from etcdtui.text import clean

_VERIFY = re.compile(r"Verify return code: (\d{1,4}) \((.*)\)")
_VERIFY_ERROR = re.compile(r"verify error:num=(\d{1,4}):(.*)")
_PAGE = re.compile(r"HTTP/1\.[01] ([1-5]\d\d)")
_FIELD = re.compile(r'\s*"(\w+)": "?([^",]*)"?,?\s*\Z')
_TIMED_OUT = frozenset({"124", "137", "143"})  # of timeout(1), and of processes it killed
_LINES = 2000
SHOWN = 50


def parse_try(stdout: bytes, host: str, targets: Mapping[Port, str], seconds: int) -> tuple[Try, ...]:
    """Parse the output of ``build_connect_script``, which ran on ``host`` with a timeout of ``seconds``.

    Raises UnexpectedOutput if there is no output.
    """
    lines = _lines(stdout, "etcdtui try", host)
    return tuple(
        _try(
            host,
            port,
            target,
            [line.partition(" ")[2] for line in lines if line.startswith(f"{port} ")],
            seconds,
        )
        for port, target in targets.items()
    )


def parse_member(stdout: bytes, host: str, layout: Layout, asked: host_clock.Asked | None = None) -> HostSeen:
    """Parse the output of ``build_member_script`` on ``host``.

    Without ``request_times`` the clock offset is unknown. Raises UnexpectedOutput if there is no output.
    """
    lines = _lines(stdout, "etcdtui member", host)
    split = next((n for n, line in enumerate(lines) if line.startswith("container ")), len(lines))
    sections = by_word(lines[:split])
    date = host_clock.first_time(sections.get("date", ()))
    units = dict(line.partition("=")[::2] for line in sections.get("unit", ()))
    offset, error = host_clock.measure(sections.get("date", ()), by_word(lines).get("ended", ()), asked)
    return HostSeen(
        name=host,
        hostname=clean(first_line(sections, "hostname"), 100),
        clock_offset=offset,
        clock_error=error,
        time_source=time_source(sections),
        manifest={"yes": True, "no": False}.get(first_line(sections, "manifest")),
        manifest_path=f"{layout.at(layout.manifests)}/{MANIFEST}",
        runtime=first_line(sections, "runtime") == "0",
        containers=speaking(tuple(_containers(lines[split:], date)), date),
        kubelet=clean(units.get("ActiveState", ""), 40) if units.get("LoadState") == "loaded" else "",
        data=_data(sections, layout),
        disk=_disk(sections),
        load=_load(sections.get("load", ())),
    )


def parse_machine(items: Sequence[Mapping[str, Any]], node: str) -> MachineSeen:
    """Return the Machine of ``node`` among those in the Machine API. Its name is empty if there is none."""
    control_plane = [item for item in items if in_control_plane(item)]
    for item in control_plane or items:
        names = [value_at(item, "status", "nodeRef", "name")]
        names += [a.get("address") for a in dicts_at(item, "status", "addresses")]
        if node not in names:
            continue
        provider_kind = _word(item, "spec", "providerSpec", "value", "kind")
        return MachineSeen(
            name=_word(item, "metadata", "name"),
            phase=_word(item, "status", "phase"),
            state=clean(read_instance_state(item), 200),
            message=_word(item, "status", "errorMessage"),
            bare_metal="BareMetal" in provider_kind,
            provider_kind=provider_kind,
        )
    return MachineSeen(bare_metal=not control_plane)


def _word(item: Any, *path: str) -> str:
    return clean(text_at(item, *path), 200)


def _lines(stdout: bytes, first: str, host: str) -> list[str]:
    lines = stdout.decode("utf-8", "replace").split("\n")[:_LINES]
    if lines[0].strip() != first:
        said = clean(lines[0], 200) or "an empty line"
        raise UnexpectedOutput(f"The state of etcd on {host} cannot be read: unexpected output, {said}.")
    return lines[1:]


def _number(word: str) -> float | None:
    try:
        return float(word)
    except ValueError:
        return None


# -- connection attempts


def _try(host: str, port: Port, target: str, lines: Sequence[str], seconds: int) -> Try:
    sections = by_word(lines)
    output = "\n".join(sections.get("line", ()))
    certificate = _certificate(sections.get("cert", ()))
    verified, verdict = _verified(sections.get("line", ()), certificate is not None)
    pages = _pages(sections.get("http", ()))
    code, ended = first_line(sections, "code"), first_line(sections, "ended")
    connected = "tcp" in sections
    return Try(
        host=host,
        port=port,
        target=target,
        connected=connected,
        certificate=certificate,
        verified=verified,
        verdict=clean(verdict, 200),
        health=pages[0] if pages and port is Port.CLIENT else None,
        readyz=pages[1] if len(pages) > 1 else None,
        problem=_problem(
            port, output, code, ended, connected, certificate, verified, verdict, pages, seconds
        ),
    )


def _problem(
    port: Port,
    output: str,
    code: str,
    unanswered: str,
    connected: bool,
    certificate: Shown | None,
    verified: int | None,
    verdict: str,
    pages: Sequence[Page],
    seconds: int,
) -> Problem | None:
    """Return why the attempt failed, or None if there was a response and the certificate is valid."""
    late = code in _TIMED_OUT
    if certificate is not None and verified:
        return Problem(Fault.TLS, f"its certificate is invalid: {clean(verdict, 200)}")
    if pages:
        return None
    explained = explain(output)
    if explained is not None and not (late and explained.fault is Fault.TLS):
        return explained
    if late and not connected:
        return Problem(Fault.SILENT, f"no connection within {seconds} s")
    if late and certificate is None:
        return Problem(Fault.SILENT, f"it accepts the connection, but no TLS handshake within {seconds} s")
    if late or unanswered in _TIMED_OUT:
        return Problem(Fault.SILENT, f"TLS works, no HTTP answer within {seconds} s")
    if not code:
        return Problem(Fault.NOT_ASKED, "it was not tried")
    if port is Port.PEER and certificate is not None:
        return None
    if not connected:
        return Problem(Fault.UNREACHABLE, "no connection")
    return Problem(Fault.DROPPED, "it closes the connection without answering")


def _verified(lines: Sequence[str], shown: bool) -> tuple[int | None, str]:
    """Return openssl's result for the server certificate. The first error is more specific than the last."""
    if not shown:
        return None, ""
    for pattern in (_VERIFY_ERROR, _VERIFY):
        for line in lines:
            match = pattern.search(line)
            if match:
                return int(match[1]), match[2].strip()
    return None, ""


def _pages(lines: Sequence[str]) -> list[Page]:
    """Parse consecutive HTTP responses. They can share a line if a body does not end with a line break."""
    text = "\n".join(lines).strip().removesuffix("closed")
    starts = list(_PAGE.finditer(text))
    ends = [*(match.start() for match in starts), len(text)][1:]
    return [
        Page(int(match[1]), clean(text[match.end() : end].partition("\n\n")[2].strip(), 300))
        for match, end in zip(starts, ends, strict=False)
    ]


def _certificate(lines: Sequence[str]) -> Shown | None:
    if not lines:
        return None
    fields = dict(line.strip().partition("=")[::2] for line in lines if "=" in line)
    names: tuple[str, ...] = ()
    for line in lines:
        if "DNS:" in line or "IP Address:" in line:
            names = tuple(clean(n.strip().partition(":")[2], 100) for n in line.split(",")[:40])
    return Shown(
        subject=clean(fields.get("subject", "").strip(), 200),
        issuer=clean(fields.get("issuer", "").strip(), 200),
        not_before=openssl_date(fields.get("notBefore", "")),
        not_after=openssl_date(fields.get("notAfter", "")),
        names=names,
    )


# -- the member's host


def _containers(lines: Sequence[str], now: float | None) -> Iterable[ContainerSeen]:
    groups: list[list[str]] = []
    for line in lines:
        if line.startswith("container "):
            groups.append([line])
        elif groups and line.startswith(("inspect ", "process ", "url ", "log ", "logged ")):
            groups[-1].append(line)
    for group in groups:
        sections = by_word(group)
        fields: dict[str, str] = {}
        for line in sections.get("inspect", ()):
            match = _FIELD.match(line)
            if match:
                fields.setdefault(match[1], match[2])
        state = fields.get("state", "").removeprefix("CONTAINER_").lower()
        running = state == "running"
        late = first_line(sections, "logged") in _TIMED_OUT
        log = [] if late else [line for line in sections.get("log", ()) if line.strip()]
        yield ContainerSeen(
            id=clean(first_line(sections, "container"), 64),
            state=clean(state, 20),
            attempt=int(_number(fields.get("attempt", "")) or 0),
            exit_code=None if running else _whole(fields.get("exitCode", "")),
            started=_moment(fields.get("startedAt", "") or fields.get("createdAt", "")),
            ended=None if running else _moment(fields.get("finishedAt", "")),
            reason=clean(fields.get("reason", ""), 60),
            process=first_line(sections, "process")[:1],
            last_lines=tuple(clean(spoken(line), 300) for line in log[-SHOWN:]),
            signatures=recognise(log, running=running, now=now),
            startup=startup(log),
            peer_url=clean(first_line(sections, "url") or own_url(log), 200),
        )


def speaking(containers: tuple[ContainerSeen, ...], now: float | None) -> tuple[ContainerSeen, ...]:
    """Drop the log signatures of earlier containers if the newest shows that their cause no longer exists.

    ``containers`` must be sorted newest first.
    """
    if not containers or not _cause_is_over(containers[0], now):
        return containers
    newest, *former = containers
    return (newest, *(replace(container, signatures=()) for container in former))


def _cause_is_over(newest: ContainerSeen, now: float | None) -> bool:
    """Return whether the cause that ended an earlier container no longer applies.

    That is so if etcd has started completely, has run for a while, or was stopped from outside.
    """
    if newest.killed or any(signature.name == SERVES for signature in newest.signatures):
        return True
    if newest.startup is not Startup.OVER:  # in this container, etcd has not read its data yet
        return False
    end = now if newest.running else newest.ended
    return end is not None and newest.started is not None and end - newest.started > WINDOW


def _whole(word: str) -> int | None:
    number = _number(word)
    return None if number is None else int(number)


def _moment(told: str) -> float | None:
    """Parse a time from crictl. The year 1, which it prints for what has not happened yet, becomes None."""
    seconds = moment(told)
    return seconds if seconds is not None and seconds > 0 else None


def _data(found: Mapping[str, Sequence[str]], layout: Layout) -> DataSeen:
    database, wal = _whole(first_line(found, "database")), _whole(first_line(found, "wal"))
    rewritten, born = _number(first_line(found, "rewritten")), _number(first_line(found, "born"))
    return DataSeen(layout.at(layout.data), "data" in found, database, wal, rewritten, born or None)


def _load(lines: Sequence[str]) -> float | None:
    """Return the runnable processes per processor, averaged over a minute."""
    average, processors = ([_number(line) for line in lines] + [None, None])[:2]
    return average / processors if average is not None and processors else None


def _disk(sections: Mapping[str, Sequence[str]]) -> DiskSpace | None:
    found = disk_space(first_line(sections, "df"), first_line(sections, "di"))
    return replace(found, path=clean(found.path, 200)) if found else None
