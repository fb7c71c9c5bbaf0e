"""Explain the error messages of cluster-backup.sh."""

from __future__ import annotations

import re

from etcdtui.etcd import stderr_causes as causes
from etcdtui.procedures.engine.procedure import Explain
from etcdtui.text import clean

_KNOWN = (
    (
        r"sudo: .*password is required|sudo: .*not allowed|is not in the sudoers",
        "sudo on {host} refused to run the script: “{line}”. Give the login user passwordless sudo there.",
    ),
    (
        r"This script must be run as root",
        "The script on {host} was not run as root. Check the configured sudo (layout.sudo).",
    ),
    (
        r"required dependencies not found",
        "The script cannot find etcd on {host}: etcd.env or etcd-common-tools is missing. Take the "
        "backup on a host where the etcd pod is running.",
    ),
    (
        r"Currently the (?P<what>\S+) operator is progressing",
        "The {what} operator is rolling out a change, so the script refused to run and wrote nothing. "
        "Wait for the rollout to finish and try again.",
    ),
    (
        r"Could not find the status of the (?P<what>[\w-]+)",
        "The script could not get the status of the {what} operator, so it refused to run and wrote nothing. "
        "Check why the API does not answer on {host}.",
    ),
    (
        r"[Bb]ackup integrity verification failed",
        "The script found that the snapshot it had saved on {host} was corrupted, and removed both "
        "files. Take the backup on another host, and check the disk of this one.",
    ),
    (
        r"[Nn]o space left on device|[Dd]isk quota exceeded",
        "The disk of {folder} on {host} is full. The partial backup is unusable. Remove old backups that are "
        "safely stored elsewhere, then try again.",
    ),
    (
        r"[Ff]ile too large",
        "The file is too large for {folder} on {host}: “{line}”. The partial backup is unusable. Choose "
        "another directory (layout.backups).",
    ),
    (
        r"[Rr]ead-only file system",
        "{folder} on {host} is on a read-only filesystem: “{line}”.",
    ),
    (
        r"{script}: (?:command not found|No such file|not found|Permission denied)",
        "{script} cannot be run on {host}: “{line}”.",
    ),
    (
        r"error finding (?:manifests|static-pod-resources) for the (?P<what>[\w-]+) pod",
        "The static pod {what} is not in the manifests on {host}, so the script stopped. Take the backup "
        "on another host.",
    ),
)


def explain(host: str, folder: str, script: str) -> Explain:
    """Return a function that explains a failure of cluster-backup.sh, or returns "" for an unknown one."""

    def words(status: int, output: str) -> str:
        for pattern, sentence in _KNOWN:
            match = re.search(pattern.replace("{script}", re.escape(script)), output)
            if match:
                return sentence.format(
                    host=host,
                    folder=folder,
                    script=script,
                    line=_line_of(output, match.start()),
                    what=match.groupdict().get("what", ""),
                )
        problem = causes.explain(output)
        if problem is not None:
            return (
                f"The script on {host} exited with code {status}: {problem.message}. Its last output was "
                f"“{causes.last_words(output)}”."
            )
        return ""

    return words


def _line_of(said: str, position: int) -> str:
    start = said.rfind("\n", 0, position) + 1
    end = said.find("\n", position)
    return clean(said[start : end if end >= 0 else len(said)].strip(), 200)
