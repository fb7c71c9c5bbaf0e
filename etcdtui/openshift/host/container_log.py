"""Adds what their logs show to etcd's containers, whether they were read on the host or through the API."""

from collections.abc import Iterable
from dataclasses import replace

from etcdtui.etcd.log_signatures import LOG_WINDOW_SECONDS, find_signatures
from etcdtui.etcd.logs.catalogue import SERVING
from etcdtui.etcd.logs.go_stack import is_stack_line
from etcdtui.etcd.logs.quotes import quote_log_message
from etcdtui.model.cluster.probes.probe import FATAL_LOG_WEIGHT, ContainerInfo, StartupPhase
from etcdtui.openshift.host.etcd_startup import has_never_served, parse_own_peer_url, parse_startup_phase
from etcdtui.text import sanitize

MAX_DISPLAYED_LOG_LINES = 50


def add_log(container: ContainerInfo, log: Iterable[str], now: float | None) -> ContainerInfo:
    """Return the container with the findings from its log. ``now`` is the host's time."""
    lines = [line for line in log if line.strip()]
    displayed = [line for line in lines if not is_stack_line(line)][-MAX_DISPLAYED_LOG_LINES:]
    end = now if container.is_running else container.finished
    run_seconds = end - container.started if end and container.started else 0.0
    return replace(
        container,
        last_lines=tuple(map(quote_log_message, displayed)),
        signatures=find_signatures(
            lines,
            running=container.is_running,
            now=end,
            exit_code=container.exit_code,
            run_seconds=run_seconds,
        ),
        startup=parse_startup_phase(lines, run_seconds),
        has_never_served=has_never_served(lines),
        peer_url=container.peer_url or sanitize(parse_own_peer_url(lines), 200),
    )


def drop_stale_signatures(
    containers: tuple[ContainerInfo, ...], now: float | None
) -> tuple[ContainerInfo, ...]:
    """Drop the log signatures of earlier containers if the newest shows that their cause no longer exists.

    ``containers`` must be sorted newest first.
    """
    if not containers or not _is_cause_resolved(containers[0], now):
        return containers
    newest, *earlier = containers
    return (newest, *map(_keep_only_crash, earlier))


def _keep_only_crash(container: ContainerInfo) -> ContainerInfo:
    """Drop all signatures but that of a crash which a successful start does not disprove, such as a bug."""
    if (crash := container.crash) and crash.weight < FATAL_LOG_WEIGHT:
        return replace(container, signatures=(crash,))
    is_resolved = any(signature.ended_run for signature in container.signatures)
    return replace(container, signatures=(), is_cause_resolved=is_resolved)


def _is_cause_resolved(newest: ContainerInfo, now: float | None) -> bool:
    """Return whether the cause that ended an earlier container no longer applies.

    That is so if etcd has started completely, has run for a while, was stopped from outside, or has exited
    for a reason of its own.
    """
    if newest.was_killed or newest.find_signature(SERVING.name):
        return True
    if any(signature.ended_run for signature in newest.signatures):
        return True
    if newest.startup is not StartupPhase.FINISHED:  # in this container, etcd has not read its data yet
        return False
    if newest.state == "exited" and newest.last_lines:
        return True
    end = now if newest.is_running else newest.finished
    return end is not None and newest.started is not None and end - newest.started > LOG_WINDOW_SECONDS
